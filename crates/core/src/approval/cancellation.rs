//! Cancels the approvals that would otherwise outlive a revocation.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use super::{Approval, ApprovalEvent, ApprovalStatus, Requester};
use crate::{
    Event, Fact, Millis, State,
    id::{AgentId, OrgId},
    limits,
};

pub(crate) fn cancel(approval: &Approval) -> Event {
    let canceled = Approval { status: ApprovalStatus::Canceled, ..approval.clone() };
    Event::new(approval.tenant, ApprovalEvent::Canceled(Arc::new(canceled)))
}

/// Cancels open approvals that depend on access revoked by `events`, and all of `agent`'s open
/// approvals.
pub(crate) fn canceled_by(
    state: &State,
    at: Millis,
    agent: Option<AgentId>,
    events: &[Event],
) -> Vec<Event> {
    let mut affected = find_invalidated(state, at, events);
    if let Some(id) = agent {
        affected.extend(state.approvals.open_of(Requester::Agent(id)));
        affected.extend(state.approvals.open_of(Requester::Delegate(id)));
    }

    let unique: BTreeMap<_, _> =
        affected.into_iter().map(|approval| (approval.id, approval)).collect();
    unique
        .into_values()
        .filter(|approval| approval.status_at(at).is_open())
        .map(|approval| cancel(approval))
        .collect()
}

/// Finds the open approvals that `events` invalidate.
///
/// Each approval is checked against the state before and after the events, which catches every way
/// of revoking a person, grant, token or target. At most [`limits::APPROVALS_RECHECKED_MAX`]
/// approvals are checked per tenant. Invalid approvals beyond that limit stay listed, but cannot be
/// approved or collected.
fn find_invalidated<'a>(state: &'a State, at: Millis, events: &[Event]) -> Vec<&'a Arc<Approval>> {
    let orgs: BTreeSet<_> = events.iter().map(|event| event.chain.org).collect();
    let revokes_target = events.iter().any(
        |event| matches!(&event.fact, Fact::Resource(event) if !event.revoked_targets().is_empty()),
    );
    let candidates = orgs.into_iter().flat_map(OrgId::tenants).flat_map(|tenant| {
        let open = state.approvals.open_of(Requester::Tenant(tenant));
        // Approvals with a source come first. The rest are affected only if a target is revoked.
        open.take_while(move |approval| revokes_target || approval.source.is_some())
            .take(limits::APPROVALS_RECHECKED_MAX)
    });
    let mut approvals: Vec<_> = candidates.collect();
    if approvals.is_empty() {
        return approvals;
    }

    let mut after = state.clone();
    for event in events {
        after.apply(event);
    }

    approvals.retain(|approval| {
        // Skip approvals that `events` already cancel.
        let is_open = after.approvals.get(&approval.id).is_some_and(|new| new.status.is_open());
        is_open && !after.source_holds(approval, at) && state.source_holds(approval, at)
    });
    approvals
}

impl State {
    /// Whether the target, the person, the grant and the subject token behind `approval` are still
    /// valid.
    pub(super) fn source_holds(&self, approval: &Approval, at: Millis) -> bool {
        let Approval { tenant, target_service, policy_epoch, .. } = approval;
        if self.revoked_targets.revokes(*tenant, target_service, *policy_epoch) {
            return false;
        }
        let Some(source) = &approval.source else { return true };

        if let Some(on_behalf_of) = &source.on_behalf_of {
            if !self.holds(on_behalf_of) {
                return false;
            }
            if let Some(id) = on_behalf_of.grant
                && !self.grants.get(&id).is_some_and(|grant| self.is_live(grant, at))
            {
                return false;
            }
        }

        let Some(parent) = source.parent else { return true };
        self.tokens.get(&parent).is_some_and(|token| !self.has_ended(token, at / 1000))
    }
}
