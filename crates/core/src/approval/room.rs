//! Evicts old approvals to keep a new one within requester, tenant and cluster limits.

use std::{collections::BTreeMap, sync::Arc};

use super::{Approval, ApprovalEvent};
use crate::{
    Event, Millis, Rejection, State,
    capacity::{
        requester::Requester,
        shares::{self, Bound},
    },
    collections::Record,
    id::Tenant,
    limits,
};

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
    evicted.extend(evict_for_count(state, at, new.tenant)?);
    for requester in new.charged_to() {
        evicted.extend(evict_for_share(state, at, requester, new)?);
    }

    let unique: BTreeMap<_, _> = evicted.iter().map(|old| (old.id, old.tenant)).collect();
    Ok(unique
        .into_iter()
        .map(|(id, tenant)| Event::new(tenant, ApprovalEvent::Forgotten(id)))
        .collect())
}

/// Returns the oldest closed approvals, skipping those with an unconsumed token. Otherwise a flood
/// of requests could detach a token from its approval and let it escape revocation.
fn eviction_candidates(
    state: &State,
    at: Millis,
    requester: Option<Requester>,
) -> impl Iterator<Item = &Arc<Approval>> {
    let oldest = state.approvals.ended_of(requester).take(limits::APPROVALS_EVICTED_MAX);
    oldest.filter(move |old| state.unconsumed_token(old, at).is_none())
}

/// Picks closed approvals to evict so that `new` fits in `requester`'s share of the storage quota.
fn evict_for_share<'a>(
    state: &'a State,
    at: Millis,
    requester: Requester,
    new: &Approval,
) -> Result<Vec<&'a Arc<Approval>>, Rejection> {
    let (org, bytes) = new.quota();
    let quota = state.plan_of(org).map_or(u64::MAX, |plan| plan.limits.state_bytes());
    let memory = state.capacity.memory_bytes();
    let quota = quota.min(memory / limits::MEMORY_PER_STORED_BYTE);
    let (open_max, share) = match requester {
        Requester::Agent(_) | Requester::Person(_) => {
            (limits::OPEN_APPROVALS_PER_REQUESTER_MAX, quota / 16)
        }
        Requester::Delegate(_) => (limits::OPEN_APPROVALS_PER_DELEGATE_MAX, quota / 8),
        Requester::Tenant(_) => (u64::MAX, quota / 4),
    };

    if state.approvals.open_counts.get(&requester) >= open_max {
        return Err(backlog_full(requester));
    }

    // A requester may already be over its share, for example after a plan downgrade. In that case,
    // free only as many bytes as the new approval needs.
    let mut missing =
        (state.approvals.bytes.get(&requester) + bytes).saturating_sub(share).min(bytes);
    let mut candidates = eviction_candidates(state, at, Some(requester));
    let mut evicted = Vec::new();
    while missing > 0 {
        let old = candidates.next().ok_or_else(|| backlog_full(requester))?;
        let (_, freed) = old.quota();
        missing = missing.saturating_sub(freed);
        evicted.push(old);
    }
    Ok(evicted)
}

fn backlog_full(requester: Requester) -> Rejection {
    Rejection::ApprovalBacklog(requester.phrase().into())
}

/// Picks an approval to evict if a count limit requires it: the oldest closed one, preferably from
/// `tenant`. Open approvals are never evicted.
///
/// # Errors
///
/// If every eviction candidate is open.
fn evict_for_count(
    state: &State,
    at: Millis,
    tenant: Tenant,
) -> Result<Option<&Arc<Approval>>, Rejection> {
    let tenant_bound = Bound {
        used: state.approvals.count_of(tenant) as u64,
        max: limits::APPROVALS_PER_TENANT_MAX as u64,
        what: "approvals in this environment, including decided ones",
    };
    let cluster_bound = Bound {
        used: state.approvals.len() as u64,
        max: limits::APPROVALS_MAX as u64,
        what: "approvals in the cluster, including decided ones",
    };
    let Err(full) = shares::check(1, &tenant_bound, &cluster_bound) else { return Ok(None) };

    if let Some(oldest) = eviction_candidates(state, at, Some(Requester::Tenant(tenant))).next() {
        return Ok(Some(oldest));
    }

    // Evict from another tenant only if the cluster is completely full.
    let is_cluster_full =
        cluster_bound.used >= cluster_bound.max && tenant_bound.used < tenant_bound.max;
    if is_cluster_full && let Some(oldest) = eviction_candidates(state, at, None).next() {
        return Ok(Some(oldest));
    }
    Err(full)
}
