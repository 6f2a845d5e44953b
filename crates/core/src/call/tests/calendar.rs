//! Tests for budgets that follow the calendar.

use proptest::{collection::vec, prelude::*};

use super::*;

const DAY: Millis = 86_400_000;
/// The first midnight after [`T0`].
const MIDNIGHT: Millis = T0.next_multiple_of(DAY);
const SKEW: Millis = limits::EVALUATION_AGE_MAX_MS;

/// Plays a node's time zone data, in which a month has 30 days and starts at a multiple of them.
pub(super) fn periods_at(calendar: &Calendar, at: Millis) -> Option<Periods> {
    let length = match calendar.period {
        Period::Day => DAY,
        Period::Week => 7 * DAY,
        Period::Month => 30 * DAY,
    };
    let starts_at = (at - SKEW) / length * length;
    Some(Periods { starts_at, ends_at: starts_at + length, next_ends_at: starts_at + 2 * length })
}

fn every(period: Period) -> Schedule {
    Schedule::Calendar(Calendar { period, time_zone: "UTC".into() })
}

/// Returns a budget of 100 cents.
fn rules(schedule: Schedule) -> Vec<Rule> {
    let rule = budget("b", 100, Per::Agent);
    let throttle = Throttle { schedule, ..rule.throttle().expect("a budget").clone() };
    vec![Rule { effect: Effect::Throttle(throttle), ..rule }]
}

impl Node {
    /// Proposes a call with the clock at `proposed_at`, and has the leader stamp it `stamped_at`.
    fn call_at(&mut self, proposed_at: Millis, stamped_at: Millis, cents: u64) -> Answered {
        self.world.state.clock = stamped_at;
        self.last += 1;
        let bearer = self.last;
        self.issue(bearer, 1, |_| {});

        self.world.state.clock = proposed_at;
        let call = self.propose(bearer, cents, |_| {});
        self.world.state.clock = stamped_at;
        self.run(&by_caller(call))
    }

    fn resets_at(&self) -> Option<Millis> {
        let state = &self.world.state;
        let policy = &state.policies[&pol(1)];
        let place = RuleRef { policy: policy.id, rule: 0 };

        let windows = state.open_windows(policy.tenant, place, state.clock, periods_at);
        windows.first().map(|(_, window)| window.ends_at)
    }
}

proptest! {
    #[tier::extended]
    #[test]
    fn a_call_is_charged_to_the_day_of_its_stamp_whatever_the_proposers_clock_says(
        calls in vec((0..SKEW / 2, 0..=2 * SKEW, 0u64..70), 1..10),
    ) {
        let mut node = Node::new(rules(every(Period::Day)));
        let mut at = MIDNIGHT - SKEW;
        let mut spent_by_day = [0, 0];

        for (step, lead, cents) in calls {
            at += step;
            let day = usize::from(at >= MIDNIGHT);
            let until = at.saturating_add(1).next_multiple_of(DAY);
            let answer = node.call_at(at + lead - SKEW, at, cents);

            if spent_by_day[day] + cents <= 100 {
                spent_by_day[day] += cents;
                prop_assert_eq!(kind(answer), ALLOWED);
                prop_assert_eq!(node.resets_at(), Some(until));
            } else {
                prop_assert!(matches!(answer, Ok(Outcome::TokenThrottled(by)) if by.until == until));
            }
            prop_assert_eq!(node.spent().iter().sum::<u64>(), spent_by_day[day]);
        }
    }
}

#[test]
fn a_call_that_straddles_midnight_is_charged_to_the_new_day() {
    let mut node = Node::new(rules(every(Period::Day)));
    assert_eq!(kind(node.call_at(T0, T0, 100)), ALLOWED);

    assert_eq!(kind(node.call_at(MIDNIGHT + 1, MIDNIGHT - 1, 1)), THROTTLED);
    assert_eq!(kind(node.call_at(MIDNIGHT - 1, MIDNIGHT, 60)), ALLOWED);
    assert_eq!(node.spent(), [60]);
    assert_eq!(node.resets_at(), Some(MIDNIGHT + DAY));
}

#[test]
fn periods_that_are_missing_too_long_or_elsewhere_charge_nothing() {
    let mut node = Node::new(rules(every(Period::Day)));
    for (bounds, rejection) in [
        (None, "Invalid"),
        (Some([T0, T0 + 2 * DAY + 1, Millis::MAX]), "Invalid"),
        (Some([T0 - DAY, T0, Millis::MAX]), "Invalid"),
        (Some([T0 - 2 * DAY, T0 - DAY, T0]), "Stale"),
        (Some([T0 + 1, T0 + DAY, T0 + 2 * DAY]), "Stale"),
        (Some([Millis::MAX, 0, 0]), "Stale"),
    ] {
        let mut call = node.propose(OWN, 1, |_| {});
        call.evaluation.result.throttles[0].periods = bounds
            .map(|[starts_at, ends_at, next_ends_at]| Periods { starts_at, ends_at, next_ends_at });
        assert_eq!(kind(node.run(&by_caller(call))), rejection, "{bounds:?}");
    }
    assert_eq!(node.usage(), []);
}

#[test]
fn a_new_schedule_keeps_what_was_spent_but_not_past_its_own_end() {
    let end_of_month = T0.next_multiple_of(30 * DAY);
    assert!(end_of_month > MIDNIGHT);

    let mut node = Node::new(rules(every(Period::Day)));
    assert_eq!(node.call(OWN, 60), ALLOWED);
    node.set_rules(rules(every(Period::Month)));
    assert_eq!([41, 40].map(|cents| node.call(OWN, cents)), [THROTTLED, ALLOWED]);
    assert_eq!(node.resets_at(), Some(end_of_month));

    // No call fits any more, so none can move the window's end.
    for (schedule, end) in
        [(every(Period::Day), MIDNIGHT), (Schedule::FromFirstCharge(60), T0 + 60_000)]
    {
        let mut node = node.clone();
        node.set_rules(rules(schedule));
        assert_eq!(node.resets_at(), Some(end));
        assert_eq!(kind(node.call_at(end - 1, end - 1, 1)), THROTTLED);
        assert_eq!(kind(node.call_at(end, end, 100)), ALLOWED);
    }
}

#[test]
fn a_budget_resets_once_when_new_zone_data_postpones_midnight() {
    const HOUR: Millis = DAY / 24;

    /// Calls at `at`, through a node whose zone data has a midnight at `midnight`.
    fn call(node: &mut Node, midnight: Millis, at: Millis, cents: u64) -> Answered {
        node.world.tick_until(at);
        node.world.state.clock = at;
        node.last += 1;
        let bearer = node.last;
        node.issue(bearer, 1, |_| {});

        let mut call = node.propose(bearer, cents, |_| {});
        call.evaluation.result.throttles[0].periods = Some(Periods {
            starts_at: midnight - DAY,
            ends_at: midnight,
            next_ends_at: midnight + DAY,
        });
        node.run(&by_caller(call))
    }

    let old = MIDNIGHT + DAY;

    let mut node = Node::new(rules(every(Period::Day)));
    node.world.state.version = crate::Gate::MovedPeriods.since();
    assert_eq!(kind(call(&mut node, old, old - 12 * HOUR, 100)), ALLOWED);
    assert_eq!(kind(call(&mut node, old + HOUR, old + HOUR / 2, 100)), THROTTLED);
    assert_eq!(kind(call(&mut node, old + HOUR, old + HOUR, 100)), ALLOWED);
}
