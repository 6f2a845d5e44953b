//! Shows a reviewer how similar requests were decided, since an agent that keeps asking deserves a
//! second look.

use std::collections::BTreeSet;

use authrai_core::{
    Millis, State,
    approval::{Approval, ApprovalStatus},
};
use authrai_text::units::counted;

use crate::limits::DECISIONS_SEARCHED_MAX;

const DAY_MS: Millis = 86_400_000;
/// The statuses that an approved request can have.
const APPROVED: [ApprovalStatus; 3] =
    [ApprovalStatus::Approved, ApprovalStatus::Consumed, ApprovalStatus::Expired];

/// Summarizes how the agent's similar requests from the last 24 hours were decided. For a call,
/// similar requests are those for the same tool. For a token request, they are those that share a
/// scope with it. Returns `None` if there are none.
pub fn decisions(state: &State, at: Millis, approval: &Approval) -> Option<String> {
    let denials = count_similar(state, at, approval, &[ApprovalStatus::Denied]);
    let approvals = count_similar(state, at, approval, &APPROVED);
    if approvals.count == 0 && denials.count == 0 {
        return None;
    }

    let qualifier = if approvals.is_partial || denials.is_partial { "at least " } else { "" };
    let subject = match (&approval.call, approval.scope.len()) {
        (Some(_), _) => "this tool",
        (None, 1) => "this scope",
        (None, _) => "these scopes",
    };
    Some(format!(
        "This agent had {qualifier}{} and {} for {subject} in the last 24 hours.",
        counted(approvals.count, "approval"),
        counted(denials.count, "denial")
    ))
}

#[derive(Default)]
struct Tally {
    count: usize,
    /// Whether the search hit its limit, which makes `count` a lower bound.
    is_partial: bool,
}

fn count_similar(
    state: &State,
    at: Millis,
    approval: &Approval,
    statuses: &[ApprovalStatus],
) -> Tally {
    let scopes: BTreeSet<_> = approval.scope.iter().collect();
    let mut tally = Tally::default();

    for &status in statuses {
        let mut recent = state
            .approvals
            .list(&(approval.tenant, status))
            .rev()
            .take_while(|other| at.saturating_sub(other.created_at) < DAY_MS)
            .fuse();

        tally.count += recent
            .by_ref()
            .take(DECISIONS_SEARCHED_MAX)
            .filter(|other| other.agent == approval.agent && other.decided_at.is_some())
            .filter(|other| match &approval.call {
                Some(call) => other.call.as_ref().is_some_and(|other| other.tool == call.tool),
                None => other.scope.iter().any(|scope| scopes.contains(scope)),
            })
            .count();
        tally.is_partial |= recent.next().is_some();
    }
    tally
}
