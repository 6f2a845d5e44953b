//! Approval events.

use std::sync::Arc;

use serde_json::{Value, json};

use crate::{
    State, Subject,
    approval::{Approval, Progress, waiting_for},
    audited::{events, time, without_secrets},
    capacity::stored::Size,
    fields::Fields,
    id::{AgentId, ApprovalId, ResourceId},
    token::Provenance,
};

events! {
    /// An approval event. Carries the approval's state after the change.
    pub enum ApprovalEvent {
        /// A token request or a call needs an approval.
        Requested(approval: Arc<Approval>, from: Arc<Provenance>) =
            "approval.requested" about audit_subject(approval), request_data(approval, from);
        /// A review was added, but a requirement is still open.
        Reviewed(approval: Arc<Approval>) =
            "approval.reviewed" about audit_subject(approval), review_data(approval);
        /// The request was approved.
        Approved(approval: Arc<Approval>) =
            "approval.approved" about audit_subject(approval), review_data(approval);
        /// The request was denied.
        Denied(approval: Arc<Approval>) =
            "approval.denied" about audit_subject(approval), denial_data(approval);
        /// A revocation canceled the approval.
        Canceled(approval: Arc<Approval>) =
            "approval.canceled" about audit_subject(approval), basic_data(approval);
        /// The token was issued, or the call was admitted.
        Consumed(approval: Arc<Approval>) =
            "approval.consumed" about audit_subject(approval), data(approval);
    }
    bookkeeping {
        /// Another caller made the same request.
        Joined(Arc<Approval>);
        /// The approval has expired.
        Expired(Arc<Approval>);
        /// The approval was removed from the state.
        Forgotten(ApprovalId);
    }
}

fn audit_subject(approval: &Approval) -> Subject {
    Subject {
        agent: Some(approval.agent),
        token: approval.token,
        policy: Some(approval.rule.policy),
    }
}

fn basic_data(approval: &Approval) -> Fields {
    let mut data = Fields::new();
    data.set_text("approval_id", approval.id.text());
    data.set_text("resource_id", approval.resource.map(ResourceId::text));
    data.set("status", approval.status.as_str());
    data.set("target_service", without_secrets(&approval.target_service));
    data
}

fn data(approval: &Approval) -> Fields {
    let progress = approval.progress_with(&approval.reviews);
    let mut data = basic_data(approval);
    data.set_some("evaluation_error", approval.error.as_ref().map(|error| error.event_field()));
    data.set("expires_at", time(approval.expires_at));
    data.set("intent", &approval.intent);
    data.set("requirements", progress.iter().map(requirement).collect::<Value>());
    data.set("rule", approval.rule.rule);
    data.set("scope", &approval.scope);
    data.set("ttl", approval.ttl_s.unwrap_or(0));
    data.set("waiting_for", waiting_for(&progress));

    if let Some(call) = &approval.call {
        call.add_to(&mut data);
        data.set("call_hash", call.hash());
    }
    data
}

fn requirement(progress: &Progress<'_>) -> Value {
    let rules = progress
        .requirement
        .rules
        .iter()
        .map(|rule| json!({ "policy_id": rule.policy.to_string(), "rule": rule.rule }));

    json!({
        "approvers": progress.requirement.approvers.to_json(),
        "rules": rules.collect::<Vec<_>>(),
        "approved_by": progress.approved_by.iter().map(ToString::to_string).collect::<Vec<_>>(),
        "missing": progress.missing(),
    })
}

fn review_data(approval: &Approval) -> Fields {
    let mut data = data(approval);
    data.set_some("comment", approval.reviews.last().and_then(|newest| newest.comment.as_deref()));
    data
}

fn denial_data(approval: &Approval) -> Fields {
    let mut data = data(approval);
    data.set("reason", &approval.reason);
    data
}

fn request_data(approval: &Approval, from: &Provenance) -> Fields {
    let mut data = data(approval);
    from.add_to(&mut data, approval.ttl_s);
    data.set("approval_url", &approval.url);
    data.set("may_act", from.may_act.map(AgentId::text));
    data
}

impl ApprovalEvent {
    pub(crate) fn stored(&self, _state: &State) -> Option<Size> {
        match self {
            Self::Requested(approval, _) | Self::Joined(approval) => Size::new("scope", approval),
            Self::Denied(approval) => Size::uncounted("reason", approval),
            Self::Reviewed(approval) | Self::Approved(approval) => {
                Size::uncounted("comment", approval)
            }
            Self::Consumed(_) | Self::Canceled(_) | Self::Expired(_) | Self::Forgotten(_) => None,
        }
    }

    pub(crate) fn apply(&self, state: &mut State) {
        let approvals = &mut state.approvals;
        match self {
            Self::Requested(approval, _)
            | Self::Reviewed(approval)
            | Self::Approved(approval)
            | Self::Denied(approval)
            | Self::Consumed(approval)
            | Self::Canceled(approval)
            | Self::Joined(approval)
            | Self::Expired(approval) => approvals.insert(Arc::clone(approval)),
            Self::Forgotten(id) => approvals.remove(*id),
        }
    }
}
