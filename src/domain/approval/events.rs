//! Events of approvals.

use std::sync::Arc;

use serde_json::json;

use crate::domain::{
    Approval, ApprovalId, ApprovalSource, Data, Hash, State, Subject,
    audited::{events, object, time, without_secrets},
    stored::Size,
};

events! {
    /// An event of an approval, which it holds as it is after the event.
    pub enum ApprovalEvent {
        /// A token request needs an approval. The event holds a digest of the agent as the approver
        /// sees it, and the source of the request if the token has an origin.
        Requested(
            approval: Arc<Approval>,
            subject: Option<Hash>,
            source: Option<Arc<ApprovalSource>>
        ) = "approval.requested" about resource(approval), data_with(approval, source.as_deref());
        /// The request was approved.
        Approved(approval: Arc<Approval>) =
            "approval.approved" about resource(approval), data(approval);
        /// The request was denied.
        Denied(approval: Arc<Approval>) =
            "approval.denied" about resource(approval), denial(approval);
        /// The token was issued.
        Consumed(approval: Arc<Approval>) =
            "approval.consumed" about resource(approval), data(approval);
    }
    bookkeeping {
        /// Another API key made the same request.
        Joined(Arc<Approval>);
        /// The approval has expired.
        Expired(Arc<Approval>);
        /// The state no longer needs the approval.
        Forgotten(ApprovalId);
    }
}

fn resource(approval: &Approval) -> Subject {
    Subject {
        agent: Some(approval.agent),
        token: approval.token,
        policy: Some(approval.rule.policy),
    }
}

fn data(approval: &Approval) -> Data {
    object(json!({
        "approval_id": approval.id.to_string(),
        "status": approval.status.as_str(),
        "scope": approval.scope,
        "ttl": approval.ttl_s,
        "target_service": without_secrets(&approval.target_service),
        "intent": approval.intent,
        "rule": approval.rule.rule,
        "expires_at": time(approval.expires_at),
    }))
}

fn denial(approval: &Approval) -> Data {
    let mut data = data(approval);
    data.insert("reason".into(), json!(approval.reason));
    data
}

fn data_with(approval: &Approval, source: Option<&ApprovalSource>) -> Data {
    let mut data = data(approval);
    if let Some(source) = source {
        data.insert("subject".into(), json!(source.subject));
        data.insert("may_act".into(), json!(source.may_act.map(|agent| agent.to_string())));
    }
    data
}

impl ApprovalEvent {
    pub(in crate::domain) fn stored(&self, _state: &State) -> Option<Size> {
        match self {
            Self::Requested(approval, ..) | Self::Joined(approval) => Size::new("scope", approval),
            Self::Denied(approval) => Size::uncounted("reason", approval),
            Self::Approved(_) | Self::Consumed(_) | Self::Expired(_) | Self::Forgotten(_) => None,
        }
    }

    pub(in crate::domain) fn apply(&self, state: &mut State) {
        let approvals = &mut state.approvals;
        match self {
            Self::Requested(approval, subject, source) => {
                approvals.insert(Arc::clone(approval));
                if let Some(source) = source {
                    approvals.insert_source(approval.id, Arc::clone(source));
                }
                if let Some(subject) = subject {
                    approvals.insert_subject(approval.id, *subject);
                }
            }
            Self::Approved(approval)
            | Self::Denied(approval)
            | Self::Consumed(approval)
            | Self::Joined(approval)
            | Self::Expired(approval) => approvals.insert(Arc::clone(approval)),
            Self::Forgotten(id) => approvals.remove(*id),
        }
    }
}
