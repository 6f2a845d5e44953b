//! DTOs for tool calls.

use authrai_api_base::{
    extract::{
        fields::{Fields, FromFields},
        request_body, rules,
    },
    limits::{ATTEMPT_ID_MAX_CHARS, ATTEMPT_ID_MIN_CHARS},
    problem::denial::{evaluation_error_message, throttle_message, unevaluated_throttle_message},
};
use authrai_call::{CallError, ToolCall};
use authrai_core::{
    Hash, State,
    approval::{Approval, ApprovalStatus},
    call::Call,
    id::{ApprovalId, Environment, OrgId},
    limits::SCOPES_MAX,
    policy::{self, RuleRef},
    reply::Throttled,
    token::Rejected,
    verify::VerifyRequest,
};
use serde::Serialize;
use serde_json::{Value, json, value::RawValue};
use sha2::{Digest, Sha256};
use utoipa::ToSchema;

use super::{
    AN_ORGANIZATION_ID, environment,
    evaluation_error::EvaluationError,
    schema, time,
    token::{scopes, target_service, verdict::ValidToken},
};

/// The tool under which a call is recorded if its own name is invalid.
const INVALID_TOOL: &str = "invalid_tool_name";

/// The reasons for which a resource can say that it rejected a call.
const REJECTED_PARTS: [(&str, Rejected); 5] = [
    ("tool", Rejected::Tool),
    ("route", Rejected::Route),
    ("scope", Rejected::TokenScope),
    ("arguments", Rejected::ArgumentValue),
    ("request", Rejected::Request),
];

request_body! {
    /// A call that you are about to run, and the conditions that the caller's token must meet.
    pub struct DecideCall {
        /// The name of the tool.
        required tool: String as schema::ToolName = rules::string,
        /// The arguments exactly as the tool will receive them.
        required_verbatim arguments: (Value, String) as schema::Arguments = rules::with_source,
        /// The resource that runs the tool. The token must be for this resource.
        required target_service: String as schema::TargetService = target_service,
        /// The scopes that the call needs, without `*`. If the resource lists the tool, the tool's
        /// own scope is needed too.
        required required_scope: Vec<String> as schema::RequiredScopes = scopes(0),
        /// A random string of at least 16 characters, new for each execution of a tool. Reuse it
        /// only to retry a request whose response was lost.
        required attempt_id: String as schema::AttemptId =
            rules::text(ATTEMPT_ID_MIN_CHARS..=ATTEMPT_ID_MAX_CHARS),
        /// Distinguishes calls with equal arguments, so that each needs its own approval.
        optional call_id: String as schema::CallId = rules::string,
        /// The approval to consume. If set, only this approval can admit the call, and no new
        /// approval is created.
        optional approval_id: ApprovalId as schema::ApprovalId =
            rules::parsed("an approval ID (apr_ followed by 26 characters)"),
        /// Set this if you have already rejected the call, so that it is only recorded as denied.
        /// `tool` is for a hidden or unknown tool, and `request` for any other cause. `route` is for
        /// an unknown HTTP operation, and records the arguments `method` and `path`.
        optional rejected: (&'static str, Rejected) as schema::RejectedPart =
            rules::one_of(REJECTED_PARTS, |(name, _)| name),
        /// The environment that the resource belongs to. Take it from your configuration, never from
        /// the token.
        required environment: Environment as schema::Environment = environment,
        /// The organization that the resource belongs to. Take it from your configuration, never from
        /// the token, because any tenant can get a token for your URL.
        required organization_id: OrgId as schema::OrganizationId = rules::parsed(AN_ORGANIZATION_ID),
    }
}

/// A [`DecideCall`] whose call has been validated and hashed. Both happen while the body is parsed,
/// so that for a large body they run on the CPU pool too.
pub struct CallBody {
    /// If the call is `invalid`, this is what can be recorded of it.
    pub call: ToolCall,
    pub invalid: Option<CallError>,
    /// Why the call is only recorded: the resource has rejected it, or it is `invalid`.
    pub rejected: Option<Rejected>,
    pub target_service: String,
    pub required_scope: Vec<String>,
    /// SHA-256 of the `attempt_id`.
    pub attempt: Hash,
    pub approval: Option<ApprovalId>,
    environment: Environment,
    organization: OrgId,
}

impl FromFields for CallBody {
    fn read(fields: &mut Fields) -> Option<Self> {
        let body = DecideCall::read(fields)?;
        let (value, json) = body.arguments;
        let mut rejected = body.rejected.map(|(_, part)| part);
        let mut invalid = None;

        let call = match ToolCall::with_value(body.tool.clone(), &json, Some(value), body.call_id) {
            Ok(call) => call,
            Err(error) if error.field == "tool" => {
                invalid = rejected.is_none().then_some(error);
                rejected = Some(Rejected::ToolName);
                for_the_record(INVALID_TOOL, &json!({ "name": body.tool }).to_string())?
            }
            Err(error) => {
                invalid = rejected.is_none().then_some(error);
                rejected = rejected.or(Some(Rejected::ArgumentValue));
                for_the_record(&body.tool, &json)?
            }
        };

        Some(Self {
            call,
            invalid,
            rejected,
            target_service: body.target_service,
            required_scope: body.required_scope,
            attempt: Sha256::digest(body.attempt_id).into(),
            approval: body.approval_id,
            environment: body.environment,
            organization: body.organization_id,
        })
    }
}

/// Describes an invalid call. Rules see none of its `arguments`, but the audited ones are recorded,
/// so that adding an invalid member cannot hide what was tried.
fn for_the_record(tool: &str, arguments: &str) -> Option<ToolCall> {
    let empty = ToolCall::new(tool.to_owned(), "{}", None).ok()?;
    Some(ToolCall { arguments: arguments.into(), ..empty })
}

impl CallBody {
    /// Returns the conditions that the token must meet, other than the required scopes.
    pub fn conditions(&self) -> VerifyRequest<'_> {
        VerifyRequest {
            target_service: Some(&self.target_service),
            environment: Some(self.environment),
            organization: Some(self.organization),
            ..VerifyRequest::default()
        }
    }
}

/// Adds the tool's own scope, and sorts the scopes so that their order cannot affect an approval.
///
/// # Errors
///
/// The rule that `required` violates.
pub fn needed_scope(
    mut required: Vec<String>,
    tool_scope: Option<&String>,
) -> Result<Vec<String>, String> {
    required.extend(tool_scope.cloned());
    required.sort_unstable();
    required.dedup();

    if required.is_empty() {
        let rule =
            "must have at least one scope, because the resource lists no scope for this tool";
        return Err(rule.to_owned());
    }
    if required.len() > SCOPES_MAX {
        return Err(format!("must have at most {SCOPES_MAX} scopes, including the tool's own"));
    }
    if let Some(wildcard) = required.iter().find(|scope| scope.contains('*')) {
        return Err(format!("must not contain *; got {}", authrai_token::scope::shown(wildcard)));
    }

    Ok(required)
}

/// A call that needs approval.
#[derive(Debug, Serialize, ToSchema)]
pub struct ApprovalCall {
    /// The name of the tool.
    pub tool: String,
    /// The call's `call_id`. Omitted if it has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub call_id: Option<String>,
    /// The arguments exactly as the tool would receive them.
    pub arguments: schema::Arguments,
}

impl ApprovalCall {
    /// Describes a call. Returns `None` if its arguments were not kept.
    pub(crate) fn new(call: &Call) -> Option<Self> {
        let arguments = RawValue::from_string(call.arguments.as_deref()?.to_owned()).ok()?;
        Some(Self {
            tool: call.tool.clone(),
            call_id: call.call_id.clone(),
            arguments: schema::Arguments(arguments),
        })
    }
}

/// The decision on a call. Run the tool only if it is `allowed`.
#[derive(Debug, Serialize, ToSchema)]
#[serde(untagged)]
#[expect(clippy::large_enum_variant, reason = "short-lived, and boxing would allocate")]
pub enum CallDecision<'a> {
    /// The call may run.
    Allowed(AllowedCall<'a>),
    /// The call must not run.
    Denied(DeniedCall),
    /// The call exceeds a budget.
    Throttled(ThrottledCall),
    /// The call is waiting for approval.
    Pending(PendingCall),
}

/// An allowed call, with the same caller details as a token verification.
#[derive(Debug, Serialize, ToSchema)]
pub struct AllowedCall<'a> {
    /// Always `allowed`.
    #[schema(value_type = schema::Allowed)]
    decision: &'static str,
    /// The sequence number of the call's `call.allowed` event.
    seq: u64,
    /// Send this to `POST /v1/calls/results` with the call's result. Keep it from the agent.
    /// Omitted until the cluster's version is at least 2.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    result_handle: Option<schema::ResultHandle>,
    /// The caller.
    #[serde(flatten)]
    caller: ValidToken<'a>,
}

/// A call that a rule or a reviewer denied.
#[derive(Debug, Serialize, ToSchema)]
pub struct DeniedCall {
    /// Always `denied`.
    #[schema(value_type = schema::Denied)]
    decision: &'static str,
    /// The explanation for the model, with the rule's `message` or the reviewer's reason.
    message: String,
    /// The ID of the policy that denied the call, or null.
    #[schema(required)]
    policy_id: Option<schema::PolicyId>,
    /// Present if the call is denied because a rule could not be evaluated.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    evaluation_error: Option<EvaluationError>,
}

/// A call that would exceed a budget. Nothing was charged.
#[derive(Debug, Serialize, ToSchema)]
pub struct ThrottledCall {
    /// Always `throttled`.
    #[schema(value_type = schema::Throttled)]
    decision: &'static str,
    /// The explanation for the model.
    message: String,
    /// The number of seconds until the budget resets.
    retry_after: u64,
    /// The amount left in the budget until it resets, rounded down.
    remaining: u64,
    /// The ID of the policy with the budget.
    policy_id: schema::PolicyId,
    /// Present if the budget applies only because its condition could not be evaluated.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    evaluation_error: Option<EvaluationError>,
}

/// A call that has not run because it needs approval. Retry it once it is approved.
#[derive(Debug, Serialize, ToSchema)]
pub struct PendingCall {
    /// Always `pending`.
    #[schema(value_type = schema::Pending)]
    decision: &'static str,
    /// The approval's ID.
    approval_id: schema::ApprovalId,
    /// The URL of the page where a reviewer approves or denies the call.
    approval_url: String,
    /// The deadline for approving and retrying the call.
    expires_at: schema::Timestamp,
    /// Present if a rule requires the approval only because it could not be evaluated.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    evaluation_error: Option<EvaluationError>,
}

impl<'a> CallDecision<'a> {
    pub fn allowed(seq: u64, handle: Option<String>, caller: ValidToken<'a>) -> Self {
        let result_handle = handle.map(schema::ResultHandle);
        Self::Allowed(AllowedCall { decision: "allowed", seq, result_handle, caller })
    }

    pub fn denied(message: impl Into<String>, rule: Option<RuleRef>) -> Self {
        let policy_id = rule.map(|rule| schema::PolicyId(rule.policy.to_string()));
        Self::Denied(DeniedCall {
            decision: "denied",
            message: message.into(),
            policy_id,
            evaluation_error: None,
        })
    }

    pub fn unevaluated(error: &policy::EvaluationError) -> Self {
        Self::Denied(DeniedCall {
            decision: "denied",
            message: evaluation_error_message(error),
            policy_id: Some(schema::PolicyId(error.rule.policy.to_string())),
            evaluation_error: Some(error.into()),
        })
    }

    pub fn throttled(
        state: &State,
        throttled: &Throttled,
        error: Option<&policy::EvaluationError>,
    ) -> Self {
        let message = match error {
            Some(error) => unevaluated_throttle_message(error),
            None => throttle_message(state, throttled),
        };

        Self::Throttled(ThrottledCall {
            decision: "throttled",
            message,
            evaluation_error: error.map(Into::into),
            retry_after: throttled.retry_after_s,
            remaining: throttled.remaining.floor(),
            policy_id: schema::PolicyId(throttled.rule.policy.to_string()),
        })
    }

    pub fn pending(approval: &Approval) -> Self {
        Self::Pending(PendingCall {
            decision: "pending",
            evaluation_error: approval.error.as_deref().map(Into::into),
            approval_id: schema::ApprovalId(approval.id.to_string()),
            approval_url: approval.url.clone(),
            expires_at: time(approval.expires_at),
        })
    }
}

/// A call that was held for approval. To run it, send it to `POST /v1/calls` with its `approval_id`.
#[derive(Debug, Serialize, ToSchema)]
pub struct HeldCall {
    /// The approval's ID.
    approval_id: schema::ApprovalId,
    /// The approval's status: `consumed` once the call was admitted, `stale` if it is unusable.
    status: schema::ApprovalStatus,
    /// The name of the tool.
    tool: String,
    /// The arguments that the reviewer sees.
    arguments: schema::Arguments,
    /// The call's `call_id`, or null.
    #[schema(required)]
    call_id: Option<String>,
    /// The resource that runs the tool.
    target_service: String,
    /// The scopes that the call needs.
    required_scope: Vec<String>,
    /// The reviewer's reason for denying the call, or null.
    #[schema(required)]
    reason: Option<String>,
    /// The URL of the page where a reviewer approves or denies the call.
    approval_url: String,
    /// The deadline for approving and retrying the call.
    expires_at: schema::Timestamp,
}

impl HeldCall {
    /// Describes the approval's call, if it has one.
    pub fn new(approval: &Approval, status: ApprovalStatus) -> Option<Self> {
        let ApprovalCall { tool, call_id, arguments } =
            ApprovalCall::new(approval.call.as_deref()?)?;

        Some(Self {
            approval_id: schema::ApprovalId(approval.id.to_string()),
            status: schema::ApprovalStatus(status.as_str()),
            tool,
            arguments,
            call_id,
            target_service: approval.target_service.to_string(),
            required_scope: approval.scope.clone(),
            reason: if status == ApprovalStatus::Denied { approval.reason.clone() } else { None },
            approval_url: approval.url.clone(),
            expires_at: time(approval.expires_at),
        })
    }
}
