//! Limits how many of a writer's denials are recorded in detail. The rest are only counted.
//!
//! The budget is a leaky bucket, stored as the time at which it will have drained. Half of it is
//! available as a burst and the other half refills over a day, so a writer cannot exceed it in any
//! 24-hour window.

use super::{Denial, DenialSeries};
use crate::{
    Millis, State,
    approval::Requester,
    capacity::{Writer, admission::Write},
    id::AgentId,
    limits,
};

const DAY_MS: u64 = 86_400_000;

/// Whether `denial`'s writer can pay for one more detailed event.
pub(super) fn is_affordable(state: &State, denial: &Denial) -> bool {
    // A tick writes the event of a repeated denial, so the shares must be checked here.
    let write = Write::of(denial.tenant, Some(denial.writer()));
    drained_at(state, denial.writer()) <= denial.at.saturating_add(DAY_MS)
        && write.check_event(state, denial.at).is_ok()
}

/// Charges `denial` to its writer if it causes a detailed event.
pub(super) fn charge(state: &mut State, denial: &Denial, series: &DenialSeries) {
    if !series.is_charged() {
        return;
    }

    let max = limits::DENIAL_BUDGET_BASE_MAX_BYTES;
    let quota = state.plan_of(denial.tenant.org).and_then(|plan| plan.limits.event_bytes_per_day());
    let budget = quota.unwrap_or(max).min(max) / 64;
    let bytes = series.data.len() as u64 + limits::EVENT_ENVELOPE_BYTES;
    let cost_ms = bytes.saturating_mul(DAY_MS) / (budget / 2);

    let start = drained_at(state, denial.writer()).max(state.clock);
    state.denials.budgets.insert(denial.writer(), start.saturating_add(cost_ms));
}

fn drained_at(state: &State, writer: Writer) -> Millis {
    state.denials.budgets.get(&writer).copied().unwrap_or(0)
}

impl State {
    /// Whether `agent` has no live token, and was recently denied or is waiting for an approval.
    pub fn is_unprivileged_requester(&self, agent: AgentId) -> bool {
        let was_denied = drained_at(self, Writer::Agent(agent)) > self.clock;
        let is_waiting = self.approvals.open_counts.get(&Requester::Agent(agent)) > 0;
        (was_denied || is_waiting) && self.tokens.lists.live_of_agent(agent) == 0
    }
}
