//! Tests the checker on correct histories, and on histories that break one guarantee each.

use super::*;
use crate::checker::tests::{MS, span};

#[track_caller]
fn expect(history: &[Event], rules: &[Rule]) {
    let mut verdict = Verdict::default();
    let told = Event::Told { told: 1, missing: Vec::new() };
    let history: Vec<_> = [&[told], history].concat();
    check(&history, &mut verdict);
    let broken: Vec<_> = verdict.violations.keys().copied().collect();
    assert_eq!(broken, rules, "{:#?}", verdict.described);
}

fn once(key: u32, outcome: Outcome, made: Option<&str>) -> Event {
    Event::IdempotentRequest {
        node: 1,
        span: span(0, 1),
        outcome,
        key,
        made: made.map(str::to_owned),
    }
}

#[test]
fn an_idempotency_key_that_created_two_objects_is_caught() {
    let done = |key, made| once(key, Outcome::Done, Some(made));
    let found = |keys: &[u32]| Event::OnceFound { keys: keys.to_vec() };
    let unknown = once(2, Outcome::Unknown, None);
    expect(&[done(1, "a"), done(1, "a"), unknown.clone(), found(&[1, 2])], &[]);
    expect(&[unknown.clone(), found(&[])], &[]);
    expect(&[done(1, "a"), done(1, "b"), found(&[1])], &[Rule::CreatedTwice]);
    expect(&[done(1, "a"), found(&[1, 1])], &[Rule::CreatedTwice]);
    expect(&[unknown, found(&[2, 2])], &[Rule::CreatedTwice]);
}

#[test]
fn an_agent_counts_as_lost_only_if_the_final_list_lacks_it() {
    let done = |key, made| once(key, Outcome::Done, Some(made));
    let found = |keys: &[u32]| Event::OnceFound { keys: keys.to_vec() };
    expect(&[done(1, "a"), found(&[])], &[Rule::WriteLost]);
    expect(&[done(1, "a"), done(7, "b"), found(&[1])], &[Rule::WriteLost]);
    expect(&[done(1, "a")], &[Rule::NotChecked]);
}

/// Returns a write to register 3, which takes 5 ms.
fn wrote(at_ms: u64, outcome: Outcome, value: u64) -> Event {
    Event::Wrote { node: 1, span: span(at_ms, at_ms + 5), outcome, register: 3, value }
}

fn pressed(bound: Bound, client: u32, outcome: Outcome, full: bool) -> Event {
    Event::Pressed { bound, subject: 1, client, outcome, full }
}

#[test]
fn a_read_older_than_its_clients_own_write_is_caught() {
    use Outcome::{Done, Refused, Unknown};
    // The outcomes of writes at 0, 10 and 20, the value read at 30, and whether that value is
    // permitted.
    let rows = [
        ([Done, Done, Done], Some(3), true),
        ([Done, Done, Done], Some(2), false),
        ([Done, Done, Done], None, false),
        ([Done, Done, Done], Some(9), false),
        ([Done, Done, Refused], Some(2), true),
        ([Done, Done, Refused], Some(3), false),
        ([Done, Unknown, Done], Some(2), true),
        ([Done, Done, Unknown], Some(2), true),
        ([Done, Done, Unknown], Some(1), false),
        ([Unknown, Unknown, Unknown], None, true),
    ];
    for (outcomes, value, may) in rows {
        let mut events: Vec<_> = (1..)
            .zip(outcomes)
            .map(|(value, outcome)| wrote((value - 1) * 10, outcome, value))
            .collect();
        events.push(Event::ReadBack { node: 2, span: span(30, 31), register: 3, value });
        // A later write.
        events.push(wrote(40, Done, 4));
        expect(&events, if may { &[] } else { &[Rule::StaleRead] });
    }
    let early = Event::ReadBack { node: 2, span: span(1, 2), register: 3, value: Some(4) };
    expect(&[early, wrote(40, Done, 4)], &[Rule::StaleRead]);
    let missing = Event::NotFound { node: 2, span: span(30, 31), register: 3 };
    expect(&[wrote(0, Done, 1), missing], &[Rule::StaleRead]);
}

#[test]
fn a_register_that_was_not_read_at_every_node_at_the_end_is_caught() {
    let read = |node, at, value| Event::ReadBack {
        node,
        span: span(at, at + 1),
        register: 3,
        value: Some(value),
    };
    let end = Event::Final { at: 10 * MS, nodes: vec![1, 2] };
    let write = wrote(0, Outcome::Done, 1);
    let history = |last| vec![write.clone(), read(2, 6, 1), end.clone(), read(1, 11, 1), last];
    expect(&history(read(2, 12, 1)), &[]);
    expect(&history(read(2, 9, 1)), &[Rule::NotChecked]);
    // The last write is lost.
    let mut lost = history(read(2, 12, 1));
    lost.push(wrote(6, Outcome::Done, 2));
    expect(&lost, &[Rule::StaleRead]);
}

#[test]
fn a_limit_that_is_off_by_one_is_caught() {
    let pressed = |client, outcome, full| pressed(Bound::Throttle, client, outcome, full);
    let limit = |found| Event::Limit { bound: Bound::Throttle, subject: 1, limit: 2, found };
    let done = |client| pressed(client, Outcome::Done, false);
    let (unknown, full) = (pressed(1, Outcome::Unknown, false), pressed(1, Outcome::Refused, true));
    expect(&[done(1), done(2), full.clone(), unknown.clone(), limit(2)], &[]);
    expect(&[done(1), unknown.clone(), full.clone(), limit(2)], &[]);
    expect(&[done(1), pressed(2, Outcome::Refused, false), limit(1)], &[]);
    expect(&[done(1), unknown, limit(3)], &[Rule::LimitNotKept]);
    expect(&[done(1), done(1), done(2), limit(3)], &[Rule::LimitNotKept]);
    expect(&[done(1), full, limit(1)], &[Rule::LimitNotKept]);
    expect(&[done(1), done(2), limit(1)], &[Rule::WriteLost]);
    expect(&[done(1), done(2)], &[Rule::NotChecked]);
}

#[test]
fn limits_count_as_reached_only_by_several_clients() {
    let reached = |second, full| {
        let pressed = |client, outcome, full| pressed(Bound::Plan, client, outcome, full);
        let (first, second) =
            (pressed(1, Outcome::Done, false), pressed(second, Outcome::Done, false));
        let limit = Event::Limit { bound: Bound::Plan, subject: 1, limit: 2, found: 2 };
        let mut verdict = Verdict::default();
        check(&[first, second, pressed(1, Outcome::Refused, full), limit], &mut verdict);
        verdict.promises.get(PLANS).copied().unwrap_or(0)
    };
    assert_eq!((reached(2, true), reached(1, true), reached(2, false)), (1, 0, 0));
}

#[test]
fn an_internal_error_that_a_hostile_tenant_causes_is_caught() {
    let hostile = |status| Event::Hostile { node: 1, what: "scans".into(), status };
    expect(&[hostile(None), hostile(Some(429)), hostile(Some(503))], &[]);
    expect(&[hostile(Some(500))], &[Rule::UnexpectedResponse]);
}

#[test]
fn an_undelivered_event_is_caught() {
    let told = |missing: &[&str]| Event::Told {
        told: 7,
        missing: missing.iter().map(|&one| one.to_owned()).collect(),
    };
    expect(&[told(&[])], &[]);
    expect(&[told(&["agent.created 1"])], &[Rule::Undelivered]);
    let mut verdict = Verdict::default();
    check(&[], &mut verdict);
    assert_eq!(verdict.violations.keys().collect::<Vec<_>>(), [&Rule::NotChecked]);
}
