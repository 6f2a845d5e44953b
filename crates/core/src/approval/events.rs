//! Approval events.

use std::sync::Arc;

use serde_json::{Value, json};

use crate::{
    Data, State, Subject,
    approval::{Approval, Progress, waiting_for},
    audited::{events, object, only, time, without_secrets},
    capacity::stored::Size,
    id::ApprovalId,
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
        Canceled(approval: Arc<Approval>) = "approval.canceled" about audit_subject(approval),
            only(data(approval), &["approval_id", "status", "target_service", "resource_id"]);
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

fn data(approval: &Approval) -> Data {
    let progress = approval.progress_with(&approval.reviews);
    let mut data = object(json!({
        "approval_id": approval.id.to_string(),
        "status": approval.status.as_str(),
        "scope": approval.scope,
        "ttl": approval.ttl_s.unwrap_or(0),
        "target_service": without_secrets(&approval.target_service),
        "intent": approval.intent,
        "rule": approval.rule.rule,
        "requirements": progress.iter().map(requirement).collect::<Vec<_>>(),
        "waiting_for": waiting_for(&progress),
        "expires_at": time(approval.expires_at),
    }));

    data.extend(approval.resource.map(|id| ("resource_id".to_owned(), id.to_string().into())));
    data.extend(approval.error.as_ref().map(|error| error.event_field()));
    if let Some(call) = &approval.call {
        data.extend(call.data());
        data.insert("call_hash".into(), call.hash().into());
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

fn review_data(approval: &Approval) -> Data {
    let mut data = data(approval);
    if let Some(comment) = approval.reviews.last().and_then(|newest| newest.comment.as_deref()) {
        data.insert("comment".into(), comment.into());
    }
    data
}

fn denial_data(approval: &Approval) -> Data {
    let mut data = data(approval);
    data.insert("reason".into(), json!(approval.reason));
    data
}

fn request_data(approval: &Approval, from: &Provenance) -> Data {
    let mut data = data(approval);
    data.extend(from.data(approval.ttl_s));
    data.extend(from.call.iter().flat_map(|call| call.shared_data()));
    data.insert("approval_url".into(), json!(approval.url));
    data.insert("may_act".into(), json!(from.may_act.map(|id| id.to_string())));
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
