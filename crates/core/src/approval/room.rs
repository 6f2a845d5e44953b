//! Makes room for a new approval, within the limits of its requesters, its tenant and the cluster.

use std::{collections::BTreeMap, sync::Arc};

use super::{Approval, ApprovalEvent};
use crate::{
    Event, Millis, Refusal, State,
    capacity::{
        requester::Requester,
        shares::{self, Bound},
    },
    collections::Record,
    id::Tenant,
    limits,
};

/// Returns the events that forget old approvals so that `new` fits.
///
/// # Errors
///
/// If approvals that are still in use fill a limit.
pub(super) fn make_room(state: &State, at: Millis, new: &Approval) -> Result<Vec<Event>, Refusal> {
    let mut evicted = Vec::from_iter(evict_for_count(state, at, new.tenant)?);
    for requester in new.charged_to() {
        evicted.extend(evict_for_share(state, at, requester, new)?);
    }
    let unique: BTreeMap<_, _> = evicted.iter().map(|old| (old.id, old.tenant)).collect();
    let forget = |(id, tenant)| Event::new(tenant, ApprovalEvent::Forgotten(id));
    Ok(unique.into_iter().map(forget).collect())
}

/// Returns the oldest closed approvals. One with an unconsumed token stays, or a flood of requests
/// could detach that token from its approval and outrun a revocation.
fn evictable(
    state: &State,
    at: Millis,
    of: Option<Requester>,
) -> impl Iterator<Item = &Arc<Approval>> {
    let oldest = state.approvals.ended_of(of).take(limits::APPROVALS_EVICTED_MAX);
    oldest.filter(move |old| state.unconsumed_token(old, at).is_none())
}

fn evict_for_share<'a>(
    state: &'a State,
    at: Millis,
    requester: Requester,
    new: &Approval,
) -> Result<Vec<&'a Arc<Approval>>, Refusal> {
    let (org, bytes) = new.quota();
    let quota = state.plan_of(org).map_or(u64::MAX, |plan| plan.limits.state_bytes());
    let (open_max, share) = match requester {
        Requester::Agent(_) | Requester::Person(_) => {
            (limits::OPEN_APPROVALS_PER_REQUESTER_MAX, quota / 16)
        }
        Requester::Delegate(_) => (limits::OPEN_APPROVALS_PER_DELEGATE_MAX, quota / 8),
        Requester::Tenant(_) => (u64::MAX, quota / 4),
    };
    let full = || Refusal::ApprovalBacklog(requester.phrase().into());
    if state.approvals.open_counts.get(&requester) >= open_max {
        return Err(full());
    }
    // A requester above its share, as after a plan downgrade, only has to stop growing.
    let mut missing =
        (state.approvals.bytes.get(&requester) + bytes).saturating_sub(share).min(bytes);
    let (mut candidates, mut evicted) = (evictable(state, at, Some(requester)), Vec::new());
    while missing > 0 {
        let old = candidates.next().ok_or_else(full)?;
        missing = missing.saturating_sub(old.quota().1);
        evicted.push(old);
    }
    Ok(evicted)
}

/// Returns the approval that the state forgets to make room for one more of `tenant`, if it must:
/// the oldest that is no longer open, of the same tenant if possible. An open approval is never
/// forgotten.
///
/// # Errors
///
/// If all approvals that could be forgotten are open.
fn evict_for_count(
    state: &State,
    at: Millis,
    tenant: Tenant,
) -> Result<Option<&Arc<Approval>>, Refusal> {
    let own = Bound {
        used: state.approvals.count_of(tenant) as u64,
        most: limits::APPROVALS_PER_TENANT_MAX as u64,
        what: "approvals in this environment, answered ones included",
    };
    let all = Bound {
        used: state.approvals.len() as u64,
        most: limits::APPROVALS_MAX as u64,
        what: "approvals in the cluster, answered ones included",
    };
    let Err(full) = shares::check(1, &own, &all) else { return Ok(None) };
    // The state forgets an approval of another tenant only if the cluster has no room at all.
    let is_cluster_full = all.used >= all.most && own.used < own.most;
    let any = || evictable(state, at, None).next().filter(|_| is_cluster_full);
    evictable(state, at, Some(Requester::Tenant(tenant))).next().or_else(any).map(Some).ok_or(full)
}
