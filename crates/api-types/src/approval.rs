//! DTOs for approvals.

mod argument;
mod filter;
mod outlook;
mod requirement;
mod viewer;

use std::{collections::BTreeSet, sync::Arc};

use authrai_api_base::objects::{Reader, names::Names};
use authrai_core::{
    Party, State,
    agent::Agent,
    approval::{ApprovalStatus, waiting_for},
    grant::Grant,
};
use authrai_node::{
    actors::Forecast, call_layout::Layout, call_summary, limits::BATCHED_LINES_MAX,
};
use serde::Serialize;
use url::Url;
use utoipa::ToSchema;

pub use self::{
    argument::Argument,
    filter::ApprovalFilter,
    outlook::ApprovalBudget,
    requirement::{ApprovalRequirement, ApprovalRule},
    viewer::Viewer,
};
use super::{call::ApprovalCall, evaluation_error::EvaluationError, schema, time};

/// A token request that is waiting for approval. Retry it until you get the token.
#[derive(Debug, Serialize, ToSchema)]
pub struct PendingApproval {
    /// Always `pending_approval`.
    #[schema(examples("pending_approval"))]
    pub status: &'static str,
    /// The approval's ID.
    pub approval_id: schema::ApprovalId,
    /// The URL of the page where a reviewer approves or denies the request.
    pub approval_url: String,
    /// The deadline for approving the request and collecting the token.
    pub expires_at: schema::Timestamp,
    /// Present if a rule requires the approval only because it could not be evaluated.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub evaluation_error: Option<EvaluationError>,
}

impl From<&authrai_core::approval::Approval> for PendingApproval {
    fn from(approval: &authrai_core::approval::Approval) -> Self {
        Self {
            status: "pending_approval",
            evaluation_error: approval.error.as_deref().map(Into::into),
            approval_id: schema::ApprovalId(approval.id.to_string()),
            approval_url: approval.url.clone(),
            expires_at: time(approval.expires_at),
        }
    }
}

/// The token request or call that needs approval.
#[derive(Debug, Serialize, ToSchema)]
pub struct ApprovalRequest {
    /// The ID of the requesting agent.
    pub agent_id: schema::AgentId,
    /// The requested scopes.
    pub scope: Vec<String>,
    /// The requested token lifetime, in seconds. Null for a call made with an access token, which
    /// gets no new token.
    #[schema(required)]
    pub ttl: Option<schema::TtlSeconds>,
    /// The resource that the token is for. `any` means every resource.
    pub target_service: String,
    /// The ID of the resource that had this identifier when the request was made, or null.
    #[schema(required)]
    pub resource_id: Option<schema::ResourceId>,
    /// The token's stated purpose.
    #[schema(required)]
    pub intent: Option<String>,
    /// The call to approve, with all its arguments. Omitted if the request has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub call: Option<ApprovalCall>,
    /// The ID of the agent or person on whose behalf the token would act. Omitted if that is the
    /// agent itself.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub subject: Option<String>,
    /// The current name of that agent or person, if it has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub subject_name: Option<String>,
    /// The ID of the token that would be exchanged. Present only for an exchange, while that token
    /// is unexpired, and if it did not come directly from a grant.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub parent_token_id: Option<schema::TokenId>,
    /// The ID of an agent that could exchange the token. Present only if the request specifies one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub may_act: Option<schema::AgentId>,
}

impl ApprovalRequest {
    fn new(state: &State, reader: &Reader, approval: &authrai_core::approval::Approval) -> Self {
        let agent = approval.agent.to_string();
        let source = approval.source.as_ref();
        let subject = source.map(|source| source.subject.clone()).filter(|id| *id != agent);
        let parent = source.and_then(|source| source.parent);
        let may_act = source.and_then(|source| source.may_act);

        Self {
            scope: approval.scope.clone(),
            ttl: approval.ttl_s.map(schema::TtlSeconds),
            target_service: approval.target_service.to_string(),
            resource_id: approval.resource.map(|id| schema::ResourceId(id.to_string())),
            intent: approval.intent.clone(),
            subject_name: subject.as_ref().and_then(|id| reader.name_of(state, id)),
            subject,
            call: approval.call.as_deref().and_then(ApprovalCall::new),
            parent_token_id: parent.map(|parent| schema::TokenId(parent.to_string())),
            may_act: may_act.map(|id| schema::AgentId(id.to_string())),
            agent_id: schema::AgentId(agent),
        }
    }
}

/// Returns the current name of a key or person.
pub fn name_of(state: &State, party: Party) -> Option<String> {
    match party {
        Party::ApiKey(id) => Some(state.api_keys.get(&id)?.name.clone()),
        Party::Person(id) => state.people.get(&id)?.name.clone(),
    }
}

/// Returns the names that the approval page shows to anyone who can read it.
pub fn names_of(viewer: &Viewer<'_>, approval: &authrai_core::approval::Approval) -> Names {
    let mut keys = vec![approval.agent.to_string()];
    if let Some(source) = &approval.source {
        keys.push(source.subject.clone());
        keys.extend(source.may_act.map(|agent| agent.to_string()));
    }

    keys.extend(approval.reviews.iter().map(|review| review.by.to_string()));
    keys.extend(approval.decided_by.map(|party| party.to_string()));
    for requirement in &approval.requirements {
        keys.extend(requirement.rules.iter().map(|rule| rule.policy.to_string()));
    }
    // The agent chooses the target, and could pass any object's ID to reveal that object's name.
    if let Some(id) = approval.resource {
        keys.extend([id.to_string(), approval.target_service.to_string()]);
    }

    Names::revealed(viewer.state, approval.tenant, viewer.party, keys)
}

fn party_id(party: Party) -> schema::PartyId {
    schema::PartyId(party.to_string())
}

/// One reviewer's approval.
#[derive(Debug, Serialize, ToSchema)]
pub struct Review {
    /// The ID of the API key or person that approved.
    pub by: schema::PartyId,
    /// The reviewer's current name, or null if there is none.
    #[schema(required)]
    pub name: Option<String>,
    /// When the reviewer approved.
    pub at: schema::Timestamp,
    /// The reviewer's comment, or null.
    #[schema(required)]
    pub comment: Option<String>,
}

/// The requesting agent's current details.
#[derive(Debug, Serialize, ToSchema)]
pub struct ApprovalAgent {
    /// The agent's name.
    pub name: String,
    /// The team or service that owns the agent.
    pub owner: String,
    /// The model provider, such as `openai` or `anthropic`.
    #[schema(required)]
    pub model_provider: Option<String>,
    /// The model name, such as `gpt-4` or `claude-3`.
    #[schema(required)]
    pub model_name: Option<String>,
}

impl From<&Agent> for ApprovalAgent {
    fn from(agent: &Agent) -> Self {
        Self {
            name: agent.name.clone(),
            owner: agent.owner.clone(),
            model_provider: agent.model_provider.clone(),
            model_name: agent.model_name.clone(),
        }
    }
}

/// The client that a person connected, such as an MCP host.
#[derive(Debug, Serialize, ToSchema)]
pub struct ApprovalClient {
    /// The name that the person saw when they consented.
    #[schema(examples("Claude"))]
    pub name: String,
    /// False if the client registered itself, in which case it could choose any name.
    pub verified: bool,
    /// The host that serves the client's metadata document and so vouches for its name, or null.
    #[schema(required, examples("claude.ai"))]
    pub host: Option<String>,
}

impl ApprovalClient {
    /// Returns the client through which the request was made, even if it has been disconnected.
    pub fn of(state: &State, approval: &authrai_core::approval::Approval) -> Option<Self> {
        let Some(Grant { client, .. }) = grant_of(state, approval) else {
            let stored = approval.client.as_ref()?;
            return Some(Self {
                name: stored.name.clone(),
                verified: !stored.is_unverified,
                host: None,
            });
        };

        Some(Self {
            name: client.name.clone(),
            verified: !client.is_registered(),
            host: Url::parse(&client.id).ok().and_then(|url| url.host_str().map(str::to_owned)),
        })
    }
}

/// Returns the grant under which the request was made, if there was one and it still exists.
fn grant_of<'a>(
    state: &'a State,
    approval: &authrai_core::approval::Approval,
) -> Option<&'a Grant> {
    state.grants.get(&approval.source.as_ref()?.on_behalf_of?.grant?).map(Arc::as_ref)
}

/// A part of a call's headline.
#[derive(Debug, Serialize, ToSchema)]
pub struct SummaryPart {
    /// The kind of part.
    pub kind: schema::SummaryPartKind,
    /// The text to show, on one line and with invisible characters escaped. A value longer than 60
    /// characters is truncated, and ends in `…`.
    #[schema(examples("4900"))]
    pub text: String,
}

impl From<call_summary::SummaryPart> for SummaryPart {
    fn from(part: call_summary::SummaryPart) -> Self {
        Self { kind: schema::SummaryPartKind(part.kind.as_str()), text: part.text }
    }
}

/// A token request or call that a policy held for review, and its outcome.
#[derive(Debug, Serialize, ToSchema)]
pub struct Approval {
    /// The approval's unique identifier.
    pub id: schema::ApprovalId,
    /// The approval's status. `consumed` means that the token was issued or the call was admitted.
    /// `stale` means that a retry would not use the approval, and `obstacle` says why.
    pub status: schema::ApprovalStatus,
    /// The name of the tool, or null if the request has no call.
    #[schema(required, examples("refund"))]
    pub tool: Option<String>,
    /// The tool's `title`, or null if it has none.
    #[schema(required, examples("Refund an order"))]
    pub tool_title: Option<String>,
    /// The call's headline, or null if the request has no call. Join the parts without a separator.
    /// They fill in the tool's current `summary`, name the resource, and count the other arguments.
    /// Without a `summary`, they list the first short arguments.
    #[schema(required)]
    pub summary: Option<Vec<SummaryPart>>,
    /// The call's argument values in display order: short before long, and declared before
    /// undeclared. Empty if the request has no call.
    pub arguments: Vec<Argument>,
    /// How many values the call has, at any depth.
    pub argument_count: u64,
    /// Whether the request is short enough to review in a batch. If false, review it individually.
    pub fits_batch: bool,
    /// The token request or call.
    pub request: ApprovalRequest,
    /// The client that the person connected. Null if the request has no grant.
    #[schema(required)]
    pub client: Option<ApprovalClient>,
    /// The agent's current details, or null if it no longer exists.
    #[schema(required)]
    pub agent: Option<ApprovalAgent>,
    /// The ID of the first policy that requires the approval. `requirements` lists all.
    pub policy_id: schema::PolicyId,
    /// The zero-based index of the rule in that policy.
    #[schema(maximum = 99)]
    pub rule: u16,
    /// The URL of the page where a reviewer approves or denies the request.
    pub approval_url: String,
    /// Who must approve, according to the matching rules. All requirements must be met.
    pub requirements: Vec<ApprovalRequirement>,
    /// Present if a rule requires the approval only because it could not be evaluated.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub evaluation_error: Option<EvaluationError>,
    /// A human-readable summary of the unmet requirements, or null if all are met or the request
    /// was denied.
    #[schema(required, examples("1 reviewer in dba"))]
    pub waiting_for: Option<String>,
    /// Why your review would not count, or null if it would.
    #[schema(required, examples("You have already approved this request."))]
    pub cannot_approve: Option<String>,
    /// The budgets that the request would be charged to if it ran now. Empty unless the approval is
    /// `pending` or `approved`, and its rules are unchanged.
    pub budgets: Vec<ApprovalBudget>,
    /// Why the request would fail now even if fully approved, or a note that it could not be
    /// checked. Null if nothing blocks it, or if the approval is not `pending`, `approved` or
    /// `stale`. This check has a lower time limit in list responses.
    #[schema(required, examples("A policy now denies this request, even with approval."))]
    pub obstacle: Option<String>,
    /// The reviews that count, oldest first.
    pub reviews: Vec<Review>,
    /// The IDs of the API keys and people behind the request. None of them can be a reviewer.
    pub requested_by: Vec<schema::PartyId>,
    /// The ID of the API key or person that denied the request or gave the final approval.
    #[schema(required)]
    pub decided_by: Option<schema::PartyId>,
    /// The current name of that key or person, if it has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub decided_by_name: Option<String>,
    /// Whether the request had been fully approved when it was denied.
    #[schema(required = false)]
    pub withdrawn: bool,
    /// When the request was approved or denied.
    #[schema(required)]
    pub decided_at: Option<schema::Timestamp>,
    /// The reason given for the denial.
    #[schema(required)]
    pub reason: Option<String>,
    /// The ID of the issued token.
    #[schema(required)]
    pub token_id: Option<schema::TokenId>,
    /// The result of the call that consumed the approval. Omitted if none was reported, and from
    /// lists.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub call_result: Option<crate::call_result::CallResult>,
    /// When the request was made.
    pub created_at: schema::Timestamp,
    /// The deadline for approving the request and using the approval.
    pub expires_at: schema::Timestamp,
}

impl Approval {
    /// Returns the approval as `viewer` sees it now, with the current data of its agent and tool.
    pub fn new(
        viewer: &Viewer<'_>,
        approval: &authrai_core::approval::Approval,
        forecast: &Forecast,
    ) -> Self {
        let Viewer { state, at, party, .. } = *viewer;
        let reader = Reader::administrator(approval.tenant, party);
        let agent = state.agents.get(&approval.agent);
        let resource = approval.resource_in(state);
        let tool = approval.call.as_ref().and_then(|call| resource?.tool(&call.tool));
        let layout = Layout::of(state, approval);
        let requesters: BTreeSet<_> =
            approval.requesters.parties(approval.allows_local()).collect();

        let status = forecast.status(state, approval, at);
        let progress = state.approval_progress(approval, at);
        let waiting_for = waiting_for(&progress);
        let reviews = approval
            .reviews
            .iter()
            .filter(|review| {
                progress.iter().any(|progress| progress.approved_by.contains(&review.by))
            })
            .map(|review| Review {
                by: party_id(review.by),
                name: reader.name_of(state, &review.by.to_string()),
                at: time(review.at),
                comment: review.comment.clone(),
            });

        Self {
            id: schema::ApprovalId(approval.id.to_string()),
            status: schema::ApprovalStatus(status.as_str()),
            call_result: None,
            tool: approval.call.as_ref().map(|call| call.tool.clone()),
            tool_title: tool.and_then(|tool| tool.title.clone()),
            summary: call_summary::summary(state, approval)
                .map(|parts| parts.into_iter().map(Into::into).collect()),
            argument_count: layout.count as u64,
            fits_batch: layout.fits_batch() && approval.scope.len() <= BATCHED_LINES_MAX,
            arguments: layout.arguments.into_iter().map(Into::into).collect(),
            request: ApprovalRequest::new(state, &reader, approval),
            client: ApprovalClient::of(state, approval),
            agent: agent.map(|agent| agent.as_ref().into()),
            policy_id: schema::PolicyId(approval.rule.policy.to_string()),
            rule: approval.rule.rule,
            approval_url: approval.url.clone(),
            requirements: requirement::all(viewer, approval, &progress),
            evaluation_error: approval.error.as_deref().map(Into::into),
            withdrawn: status == ApprovalStatus::Denied && waiting_for.is_none(),
            waiting_for: waiting_for.filter(|_| status != ApprovalStatus::Denied),
            cannot_approve: viewer.cannot_approve(approval, status),
            budgets: outlook::budgets(viewer, approval, forecast),
            obstacle: outlook::obstacle(viewer, approval, forecast, status),
            reviews: reviews.collect(),
            requested_by: requesters.into_iter().map(party_id).collect(),
            decided_by: approval.decided_by.map(party_id),
            decided_by_name: approval
                .decided_by
                .and_then(|party| reader.name_of(state, &party.to_string())),
            decided_at: approval.decided_at.map(time),
            reason: approval.reason.clone(),
            token_id: approval.token.map(|token| schema::TokenId(token.to_string())),
            created_at: time(approval.created_at),
            expires_at: time(approval.expires_at),
        }
    }
}
