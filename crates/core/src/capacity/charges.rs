//! Which events are charged to which [`Writer`] and [`Budget`].
//!
//! Events that end a session, grant or approval are not charged to a budget, because revocations
//! must always succeed. They cannot flood the log, since each one follows a creation event that was
//! charged.

use super::{Writer, budgets::Budget, requester::Requester};
use crate::{
    Actor, BudgetSpent, Event, Fact, Millis, Rejection, State,
    approval::ApprovalEvent,
    call::CallEvent,
    grant::GrantEvent,
    id::{AgentId, OrgId},
    limits,
    person::PersonEvent,
    session::SessionEvent,
    token::TokenEvent,
};

const DAY_MS: u64 = 86_400_000;

impl Budget {
    /// Checks that the budget can pay for one more event at `at`.
    pub(crate) fn check(self, state: &State, at: Millis) -> Result<(), Rejection> {
        let drained_at = state.budgets.get(&self).copied().unwrap_or(0);
        // The bucket holds one day's refill. If it would take longer than a day to drain, the
        // caller must wait for the difference.
        match drained_at.saturating_sub(at).saturating_sub(DAY_MS) {
            0 => Ok(()),
            wait_ms => Err(Rejection::BudgetSpent(BudgetSpent {
                what: self.describe(),
                retry_after_s: wait_ms.div_ceil(1000),
            })),
        }
    }

    fn charge(self, state: &mut State, org: OrgId, bytes: u64) {
        let Some(plan) = state.plan_of(org) else { return };
        let refill_per_day = self.share(plan.limits.event_bytes_per_day()) / 2;
        // Round the cost down. If every event cost at least a millisecond, even an unlimited plan
        // would be capped at 1,000 events per second.
        let cost_ms = bytes.saturating_mul(DAY_MS) / refill_per_day.max(1);
        if cost_ms == 0 {
            return;
        }

        let drained_at = state.budgets.get(&self).copied().unwrap_or(0).max(state.clock);
        state.budgets.insert(self, drained_at.saturating_add(cost_ms));
    }
}

/// Returns the budgets charged for `fact`, and the size of its data.
fn charge_for(fact: &Fact) -> Option<(Vec<Budget>, usize)> {
    if let Fact::Token(
        TokenEvent::Denied(denial, series)
        | TokenEvent::CallDenied(denial, series)
        | TokenEvent::DenialCounted(denial, series),
    ) = fact
    {
        return series.is_charged().then(|| (denial.budgets(), series.data.len()));
    }
    if let Fact::Call(CallEvent::Allowed(call)) = fact {
        return Some((call.budgets(), call.estimated_bytes()));
    }

    let budgets = if let Fact::Approval(ApprovalEvent::Requested(approval, _)) = fact {
        approval.charged_to().into_iter().map(Budget::Approvals).collect()
    } else if let Fact::Session(SessionEvent::Started(session)) = fact {
        vec![Budget::SignIns(session.person)]
    } else if let Fact::Grant(GrantEvent::Created(grant)) = fact {
        vec![Budget::Consents(grant.person)]
    } else {
        return None;
    };
    Some((budgets, fact.data().get().len()))
}

/// Rejects `events` if any budget they are charged to is exhausted.
pub(crate) fn check(state: &State, at: Millis, events: &[Event]) -> Result<(), Rejection> {
    // A sign-in that changes a person's groups can revoke access, so never block it. Only the
    // provider can trigger such a change.
    if events.iter().any(|event| matches!(event.fact, Fact::Person(PersonEvent::Updated(..)))) {
        return Ok(());
    }

    for (budgets, _) in events.iter().filter_map(|event| charge_for(&event.fact)) {
        for budget in budgets {
            budget.check(state, at)?;
        }
    }
    Ok(())
}

impl Fact {
    /// Returns the writer of the token request or call that this event records, if any.
    pub(crate) fn requester(&self) -> Option<Writer> {
        if let Self::Token(TokenEvent::Issued(details, .., provenance)) = self {
            Some(Writer::new(details.agent, provenance.person()))
        } else if let Self::Call(CallEvent::Allowed(call)) = self {
            Some(Writer::new(call.agent, call.provenance.person()))
        } else if let Self::Token(
            TokenEvent::Denied(denial, _)
            | TokenEvent::CallDenied(denial, _)
            | TokenEvent::DenialCounted(denial, _),
        ) = self
        {
            Some(denial.writer())
        } else if let Self::Grant(GrantEvent::UpstreamTokenReleased(grant, _)) = self {
            Some(Writer::new(grant.agent, Some(grant.person)))
        } else if let Self::Approval(ApprovalEvent::Requested(approval, _)) = self {
            let on_behalf_of = approval.source.as_ref().and_then(|source| source.on_behalf_of);
            Some(Writer::new(approval.agent, on_behalf_of.map(|authority| authority.person)))
        } else {
            None
        }
    }
}

impl Actor {
    /// Returns the actor if it is an agent or a person.
    pub(crate) const fn writer(self) -> Option<Writer> {
        match self {
            Self::Agent(id) => Some(Writer::Agent(id)),
            Self::Person(id) => Some(Writer::Person(id)),
            Self::ApiKey(_)
            | Self::Operator(_)
            | Self::Node(_)
            | Self::Setup(())
            | Self::Provider(_) => None,
        }
    }
}

impl State {
    /// Applies an event and charges it to its budgets. Does no validation, and does not panic if
    /// the event is inconsistent with the state.
    pub fn apply(&mut self, event: &Event) {
        self.track_withdrawals(event);
        self.usage.forget_past_day(self.clock);
        event.fact.apply(self);
        self.extend_retention(event);

        let Some((budgets, bytes)) = charge_for(&event.fact) else { return };
        for budget in budgets {
            budget.charge(self, event.chain.org, bytes as u64 + limits::EVENT_ENVELOPE_BYTES);
        }
    }

    /// Charges an audit event of this many `bytes` to its organization and its writer.
    pub fn count_event(&mut self, actor: Actor, event: &Event, bytes: u64) {
        if !self.organizations.is_open(event.chain.org) {
            return;
        }

        // What was written before the disk became scarce does not count. Otherwise, whoever filled
        // half of the disk would have used up everyone's share for the day.
        let disk_bytes = if self.capacity.is_disk_scarce() { size_on_disk(bytes) } else { 0 };
        let writer = event.fact.requester().or(actor.writer());
        self.usage.count_event(event.chain.org, writer, self.clock, bytes, disk_bytes);
    }

    /// Whether `agent` has no live token and recently made a request that was denied or needed
    /// approval.
    pub fn is_unprivileged_requester(&self, agent: AgentId) -> bool {
        let requester = Requester::Agent(agent);
        let was_recently_charged = [Budget::Denials(requester), Budget::Approvals(requester)]
            .iter()
            .any(|budget| self.budgets.get(budget).is_some_and(|until| *until > self.clock));
        was_recently_charged && self.tokens.lists.live_of_agent(agent) == 0
    }
}

/// Estimates the compressed size of an event. Up to a typical size, it is mostly field names and
/// ids. Any further bytes may be random, so they count in full.
fn size_on_disk(bytes: u64) -> u64 {
    let usual = bytes.min(limits::EVENT_COMPRESSIBLE_BYTES);
    usual / limits::EVENT_COMPRESSION_RATIO + (bytes - usual)
}
