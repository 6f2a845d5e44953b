//! Throttles: rules that limit the number of tokens, or the total cost of calls.
//!
//! A window opens at its first counted request or follows the calendar. Only granted requests
//! count. Granting and counting are atomic, so limits are exact under any concurrency.

use std::collections::BTreeMap;

use super::{
    Amount, Calendar, Charge, Counted, Per, Periods, PolicyResult, RuleRef, Schedule, ThrottleKey,
    Window, schedule::Bounds,
};
use crate::{
    Hash, Millis, Rejection, State, Version,
    agent::Agent,
    id::{PersonId, Tenant},
    limits,
    reply::Throttled,
    text::invalid,
};

/// The result of checking a request against throttles.
pub(crate) enum ThrottleCheck {
    /// No throttle is exceeded. Granting the request updates these windows.
    Passed(Vec<(ThrottleKey, Window)>),
    /// This throttle is exceeded.
    Exceeded(Throttled),
}

/// Checks a request in `tenant` against the throttles of `result`, in order.
///
/// # Errors
///
/// [`Rejection::Stale`] if a referenced rule is no longer a throttle because the policies changed,
/// or if `at` is outside a charge's periods.
pub(crate) fn check(
    state: &State,
    at: Millis,
    tenant: Tenant,
    person: Option<PersonId>,
    result: &PolicyResult,
) -> Result<ThrottleCheck, Rejection> {
    if result.throttles.len() > limits::THROTTLES_PER_EVALUATION_MAX {
        return Err(invalid("evaluation", "has too many budgets"));
    }
    if !result.has_bounded_errors() {
        return Err(invalid("evaluation", "has errors that are too large to store"));
    }

    let mut counted: BTreeMap<ThrottleKey, Window> = BTreeMap::new();
    for &Charge { rule: place, agent, cost, periods } in &result.throttles {
        let (rule, digest) = state.policies.rule(tenant, place).ok_or(Rejection::Stale)?;
        let throttle = rule.throttle().ok_or(Rejection::Stale)?;
        let agent = state
            .agents
            .get(&agent)
            .filter(|agent| agent.tenant == tenant)
            .ok_or(Rejection::Stale)?;
        let key = key(place, digest, throttle.per, agent, person);

        let bounds = throttle.schedule.at(state.version, at, periods)?;
        let stored = state.policies.windows.open.get(&key);
        let open = stored.and_then(|window| window.if_open_at(bounds, at));
        let window = Window::for_charge(open, bounds, at);
        let count = window.count + cost;
        let limit = Amount::whole(throttle.limit);
        if count > limit {
            let until = open.unwrap_or(window).ends_at;
            return Ok(ThrottleCheck::Exceeded(Throttled {
                rule: place,
                until,
                retry_after_s: (until - at).div_ceil(1000).max(1),
                cost,
                remaining: limit.less(window.count),
            }));
        }

        // A counter that several rules or agents share is charged once, at the highest cost.
        let charged = counted.entry(key).or_insert(window);
        charged.count = charged.count.max(count);
    }

    Ok(ThrottleCheck::Passed(counted.into_iter().collect()))
}

pub(super) fn key(
    place: RuleRef,
    rule: Hash,
    per: Per,
    agent: &Agent,
    person: Option<PersonId>,
) -> ThrottleKey {
    let counted = match per {
        Per::Agent => Counted::Agent(agent.id),
        Per::Person => person.map_or(Counted::Agent(agent.id), Counted::Person),
        Per::Owner => Counted::Owner(agent.owner.clone()),
        Per::Organization => Counted::Organization,
    };
    ThrottleKey { policy: place.policy, rule, counted }
}

/// Returns the bounds to use when displaying a budget's windows. If the schedule cannot be
/// resolved, the bounds are unlimited, so the windows are shown as they were stored.
pub(super) fn display_bounds(
    schedule: &Schedule,
    version: Version,
    at: Millis,
    periods: Option<Periods>,
) -> Bounds {
    schedule.at(version, at, periods).unwrap_or(Bounds::Length(Millis::MAX))
}

impl State {
    /// Returns the windows of the budget at `place` that are open at `at`. `periods_at` looks up a
    /// calendar's periods, because the core has no time zone data.
    pub fn open_windows(
        &self,
        tenant: Tenant,
        place: RuleRef,
        at: Millis,
        periods_at: fn(&Calendar, Millis) -> Option<Periods>,
    ) -> Vec<(&Counted, Window)> {
        let Some((rule, digest)) = self.policies.rule(tenant, place) else { return Vec::new() };
        let Some(throttle) = rule.throttle() else { return Vec::new() };

        let periods = throttle.schedule.calendar().and_then(|calendar| periods_at(calendar, at));
        let bounds = display_bounds(&throttle.schedule, self.version, at, periods);

        self.policies
            .windows
            .between(place.policy, digest, digest)
            .filter_map(|(key, window)| Some((&key.counted, window.if_open_at(bounds, at)?)))
            .collect()
    }

    /// Returns the throttle in `result` that is currently blocking `agent`, if any. The calendar
    /// periods of the charges in `result` must be filled in.
    pub fn throttled(
        &self,
        at: Millis,
        agent: &Agent,
        person: Option<PersonId>,
        result: &PolicyResult,
    ) -> Option<Throttled> {
        match check(self, at, agent.tenant, person, result) {
            Ok(ThrottleCheck::Exceeded(by)) => Some(by),
            Ok(ThrottleCheck::Passed(_)) | Err(_) => None,
        }
    }
}
