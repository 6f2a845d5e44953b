//! Cancels the approvals that would otherwise outlive a revocation.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use super::{Approval, ApprovalEvent, ApprovalStatus};
use crate::{
    Event, Fact, Millis, State,
    capacity::requester::Requester,
    id::{AgentId, OrgId},
    limits,
    token::{TokenFingerprint, TokenRecord},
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
    let requesters =
        agent.into_iter().flat_map(|id| [Requester::Agent(id), Requester::Delegate(id)]);
    let own = requesters.flat_map(|requester| state.approvals.open_of(requester));
    let all: BTreeMap<_, _> =
        own.chain(orphaned_by(state, at, events)).map(|it| (it.id, it)).collect();
    all.into_values().filter(|it| it.status_at(at).is_open()).map(|it| cancel(it)).collect()
}

/// Finds the open approvals that `events` invalidate. Diffing the state before and after catches
/// every way of revoking a person, grant, token or target. Approvals beyond the recheck limit stay listed
/// but cannot be approved or collected.
fn orphaned_by<'a>(state: &'a State, at: Millis, events: &[Event]) -> Vec<&'a Arc<Approval>> {
    let orgs: BTreeSet<_> = events.iter().map(|event| event.chain.org).collect();
    let revokes_target = events.iter().any(
        |event| matches!(&event.fact, Fact::Resource(event) if !event.revoked_targets().is_empty()),
    );
    let candidates = orgs.into_iter().flat_map(OrgId::tenants).flat_map(|tenant| {
        let open = state.approvals.open_of(Requester::Tenant(tenant));
        open.take_while(move |approval| revokes_target || approval.source.is_some())
            .take(limits::APPROVALS_RECHECKED_MAX)
    });
    let mut approvals: Vec<_> = candidates.collect();
    if !approvals.is_empty() {
        let mut after = state.clone();
        events.iter().for_each(|event| after.apply(event));
        // `events` may already cancel some.
        approvals.retain(|it| after.approvals.get(&it.id).is_some_and(|it| it.status.is_open()));
        approvals.retain(|it| !after.source_holds(it, at) && state.source_holds(it, at));
    }
    approvals
}

impl State {
    /// Whether no resource was created, moved or deleted at the approval's target since the request.
    pub(super) fn target_holds(&self, approval: &Approval) -> bool {
        let Approval { tenant, target_service, policy_epoch, .. } = approval;
        !self.revoked_targets.revokes(*tenant, target_service, *policy_epoch)
    }

    /// Whether the target, the person, the grant and the subject token behind `approval` are still valid.
    pub(super) fn source_holds(&self, approval: &Approval, at: Millis) -> bool {
        let is_live = |id| self.tokens.get(&id).is_some_and(|it| !self.has_ended(it, at / 1000));
        let is_granted = |id| self.grants.get(&id).is_some_and(|it| self.is_live(it, at));
        self.target_holds(approval)
            && approval.source.as_ref().is_none_or(|source| {
                source
                    .on_behalf_of
                    .is_none_or(|it| self.holds(&it) && it.grant.is_none_or(is_granted))
                    && source.parent.is_none_or(is_live)
            })
    }

    /// Returns the approval's single-use token if it was collected and could still be consumed.
    pub fn unconsumed_token(&self, approval: &Approval, at: Millis) -> Option<&TokenRecord> {
        let is_collected = approval.single_use && approval.status == ApprovalStatus::Consumed;
        let id =
            approval.token.filter(|id| is_collected && !self.tokens.consumed.contains_key(id))?;
        self.tokens.get(&id).filter(|token| !self.has_ended(token, at / 1000))
    }

    /// Returns the record to revoke for `token`. If the token was replaced by collecting its
    /// approval again, this is the newest replacement, even after `token` has expired.
    pub fn revocation_target(&self, token: &TokenFingerprint) -> Option<&TokenRecord> {
        let approval = self.approvals.of_token(token.id).filter(|it| it.replaced.contains(token));
        approval.and_then(|it| self.tokens.get(&it.token?)).or_else(|| self.tokens.find(token))
    }
}
