//! Evicts old approvals to keep a new one within the limits of its requesters.

use std::{collections::BTreeSet, sync::Arc};

use super::{Approval, ApprovalEvent, ApprovalStatus, Requester};
use crate::{
    Event, LimitReached, Millis, Rejection, State, collections::Record, expiry::wait_s, id::OrgId,
    limits,
};

impl Requester {
    /// Returns how many stored bytes the requester's approvals may take. It belongs to `org`.
    pub(crate) fn bytes_max(self, state: &State, org: OrgId) -> u64 {
        let quota = state.plan_of(org).and_then(|plan| plan.limits.state_bytes());
        let memory = state.capacity.memory_bytes();
        let quota = quota.unwrap_or(u64::MAX).min(memory / limits::MEMORY_PER_STORED_BYTE);
        match self {
            Self::Agent(_) | Self::Person(_) => quota / 16,
            Self::Delegate(_) => quota / 8,
            Self::Tenant(_) => quota / 4,
        }
    }
}

/// Returns the events that evict old approvals so that `new` fits.
///
/// # Errors
///
/// If a limit has been reached and every approval counted against it is still in use.
pub(super) fn make_room(
    state: &State,
    at: Millis,
    new: &Approval,
) -> Result<Vec<Event>, Rejection> {
    let mut evicted = Vec::new();
    if state.approvals.count_of(new.tenant) >= limits::APPROVALS_PER_TENANT_MAX {
        let tenant = Requester::Tenant(new.tenant);
        let oldest = state.approvals.ended_of(tenant).next();
        let max = limits::APPROVALS_PER_TENANT_MAX as u64;
        evicted.push(oldest.ok_or_else(|| backlog_full(state, at, tenant, max, "open approvals"))?);
    }
    for requester in new.charged_to() {
        evicted.extend(evict_for_share(state, at, requester, new)?);
    }

    let unique: BTreeSet<_> = evicted.iter().map(|old| old.id).collect();
    Ok(unique.into_iter().map(|id| Event::new(new.tenant, ApprovalEvent::Forgotten(id))).collect())
}

/// Returns open approvals that no retry would use: the oldest if they are stale, and those that
/// `new` replaces. The second kind covers a newly matching rule, which the core cannot see earlier.
fn unusable<'a>(
    state: &'a State,
    at: Millis,
    requester: Requester,
    new: &'a Approval,
) -> impl Iterator<Item = &'a Arc<Approval>> {
    let is_stale =
        move |old: &&Arc<Approval>| state.approval_status(old, at) == ApprovalStatus::Stale;
    let oldest = || {
        state
            .approvals
            .open_of(requester)
            .rev()
            .take(limits::OPEN_APPROVALS_PER_DELEGATE_MAX as usize)
    };

    let replaced = oldest().filter(move |old| old.has_request_of(new) && !is_stale(old));
    oldest().take_while(is_stale).chain(replaced).take(limits::APPROVALS_EVICTED_MAX)
}

/// Picks approvals to evict so that `new` fits in `requester`'s limits.
fn evict_for_share<'a>(
    state: &'a State,
    at: Millis,
    requester: Requester,
    new: &'a Approval,
) -> Result<Vec<&'a Arc<Approval>>, Rejection> {
    let (org, bytes) = new.quota();
    let share = requester.bytes_max(state, org);

    let mut evicted = Vec::new();
    let open_max = requester.open_max();
    if state.approvals.open_counts.get(&requester) >= open_max {
        let old = unusable(state, at, requester, new).next();
        evicted.push(
            old.ok_or_else(|| backlog_full(state, at, requester, open_max, "open approvals"))?,
        );
    }

    // A requester may already be over its share, for example after a plan downgrade. In that case,
    // free only as many bytes as the new approval needs.
    let mut missing =
        (state.approvals.bytes.get(&requester) + bytes).saturating_sub(share).min(bytes);
    let closed = state.approvals.ended_of(requester).take(limits::APPROVALS_EVICTED_MAX);
    let mut candidates = closed.chain(unusable(state, at, requester, new));
    while missing > 0 {
        let old = candidates
            .next()
            .ok_or_else(|| backlog_full(state, at, requester, share, "bytes of open approvals"))?;
        let (_, freed) = old.quota();
        missing = missing.saturating_sub(freed);
        evicted.push(old);
    }
    Ok(evicted)
}

fn backlog_full(
    state: &State,
    at: Millis,
    requester: Requester,
    limit: u64,
    what: &str,
) -> Rejection {
    // Any approval's expiry makes room, so a sample gives a time by which a retry works.
    let sample =
        state.approvals.open_of(requester).take(limits::OPEN_APPROVALS_PER_DELEGATE_MAX as usize);
    let expires_at = sample.map(|approval| approval.expires_at).min();

    Rejection::TooMany(LimitReached {
        what: format!("{what} {}", requester.phrase()),
        limit,
        remedy: "Have a reviewer decide some, or wait until they expire. To cancel all of an \
                 agent's approvals, revoke its tokens."
            .into(),
        retry_after_s: expires_at.map(|expires_at| wait_s(at, expires_at)),
    })
}
