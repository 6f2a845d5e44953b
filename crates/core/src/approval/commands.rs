//! Commands on approvals.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::{
    Decide, Decided, Decision, Millis, Refusal, ResourceKind, State,
    approval::{Approval, ApprovalEvent, ApprovalStatus},
    authority::caller::Caller,
    id::ApprovalId,
    text,
};

/// Approves a token request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Approve(pub ApprovalId);

impl Decide for Approve {
    type Reply = Arc<Approval>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let old = find(state, caller, self.0)?;
        if caller.api_key().is_some_and(|key| old.asked_by.contains(&key.id)) {
            return Err(Refusal::forbidden(
                "the key that asked for a token cannot approve it; another one has to",
            ));
        }
        if old.status_at(at) == ApprovalStatus::Pending && !state.is_approval_agent_same(old) {
            return Err(Refusal::ApprovalStale(()));
        }
        answer(old, at, caller, ApprovalStatus::Approved, None, ApprovalEvent::Approved)
    }
}

/// Denies a token request, or withdraws an approval whose token was not collected.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DenyApproval {
    pub id: ApprovalId,
    /// Up to 1,000 characters. A repeated denial keeps the first reason.
    pub reason: Option<String>,
}

impl Decide for DenyApproval {
    type Reply = Arc<Approval>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let old = find(state, caller, self.id)?;
        text::reason(self.reason.as_deref())?;
        answer(old, at, caller, ApprovalStatus::Denied, self.reason.clone(), ApprovalEvent::Denied)
    }
}

/// Returns the approval if the caller's tenant has it.
fn find<'a>(
    state: &'a State,
    caller: Caller<'_>,
    id: ApprovalId,
) -> Result<&'a Arc<Approval>, Refusal> {
    let approval = state.approvals.find(caller.tenant()?, id);
    approval.ok_or(Refusal::NotFound(ResourceKind::Approval(())))
}

fn answer(
    old: &Arc<Approval>,
    at: Millis,
    caller: Caller<'_>,
    status: ApprovalStatus,
    reason: Option<String>,
    event: fn(Arc<Approval>) -> ApprovalEvent,
) -> Decided<Arc<Approval>> {
    match old.status_at(at) {
        ApprovalStatus::Pending => {}
        same if same == status => return Ok(Decision::unchanged(Arc::clone(old))),
        ApprovalStatus::Approved if status == ApprovalStatus::Denied => {}
        other => return Err(Refusal::ApprovalNot(other)),
    }
    let approval = Approval {
        status,
        answered_by: caller.api_key().map(|key| key.id),
        answered_at: Some(at),
        reason,
        ..Approval::clone(old)
    };
    Ok(Decision::storing(approval.tenant, approval, event))
}
