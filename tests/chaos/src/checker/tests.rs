//! Tests the checker: each incorrect history breaks one rule, and each correct one passes.

use super::*;
use crate::history::Status;

pub const MS: u64 = 1_000_000;

pub fn span(from_ms: u64, to_ms: u64) -> Span {
    Span { from: from_ms * MS, to: to_ms * MS }
}

/// Returns a history that starts with one agent and one token, number 0, followed by these events.
fn history(events: Vec<Event>) -> Vec<Event> {
    let token = Credential::Token { agent: 7, signed_by: 3, parent: None };
    let mut all = vec![
        Event::Begun {
            seed: 1,
            lease_ms: 2_000,
            again: String::new(),
            every_kind: true,
            skipped: Vec::new(),
            steady: false,
            gateways: 0,
            levels_off: false,
        },
        made(7),
        Event::Issued {
            node: 1,
            span: span(10, 20),
            outcome: Outcome::Done,
            credential: Some((0, token)),
        },
    ];
    all.extend(events);
    all
}

/// Like [`history`], plus final checks on two nodes: `said` for the token, and `shown` for the
/// agent.
fn ended(events: Vec<Event>, said: VerifyResult, shown: Status) -> Vec<Event> {
    let mut all = history(events);
    all.push(Event::Final { at: 100_000 * MS, nodes: vec![1, 2] });
    for node in [1, 2] {
        all.push(verified(node, 100_001, 100_002, said));
        all.push(Event::AgentSeen { node, agent: 7, shown });
    }
    all.extend(chains::tests::correct());
    all.push(Event::Told { told: 1, missing: Vec::new() });
    all
}

fn made(agent: u32) -> Event {
    Event::AgentMade { node: 1, span: span(0, 5), outcome: Outcome::Done, agent: Some(agent) }
}

fn verified(node: u64, from: u64, to: u64, said: VerifyResult) -> Event {
    let said = said.letter().to_string();
    Event::Verified { node, span: span(from, to), credentials: vec![0], said }
}

fn revoked(from: u64, to: u64, outcome: Outcome, target: Target) -> Event {
    Event::Revoked { node: 1, span: span(from, to), outcome, target }
}

const TOKEN: Target = Target::Credential(0);

#[track_caller]
fn expect(history: &[Event], rules: &[Rule]) {
    let verdict = check(history);
    let broken: Vec<_> = verdict.violations.keys().copied().collect();
    assert_eq!(broken, rules, "{:#?}", verdict.described);
}

#[test]
fn a_correct_history_passes() {
    let good = ended(
        vec![
            verified(2, 21, 22, VerifyResult::Valid),
            revoked(100, 200, Outcome::Done, TOKEN),
            // Both overlap the revocation, so either verdict is correct.
            verified(1, 99, 150, VerifyResult::Dead),
            verified(2, 150, 201, VerifyResult::Valid),
            verified(2, 201, 202, VerifyResult::Refused),
            verified(1, 203, 204, VerifyResult::Missing),
            verified(1, 205, 206, VerifyResult::Dead),
        ],
        VerifyResult::Dead,
        Status::Active,
    );
    expect(&good, &[]);
    let verdict = check(&good);
    assert_eq!(verdict.verified, Count { done: 6, refused: 1, unknown: 1 });
    assert_eq!(verdict.verified_valid, 2);
    assert_eq!(verdict.acknowledged_writes(), 3);
    assert_eq!(verdict.certainly_dead, 1);
    assert_eq!(verdict.final_checks, 4);
    assert_eq!(evidence::REVOCATIONS.map(|third| verdict.counted(third)), [1, 0, 0]);
}

#[test]
fn a_valid_verdict_after_any_acknowledged_revocation_is_caught() {
    let targets = [TOKEN, Target::AgentTokens(7), Target::Agent(7), Target::SigningKey(3)];
    for target in targets {
        let revoke = revoked(100, 200, Outcome::Done, target);
        let shown = if target == Target::Agent(7) { Status::Revoked } else { Status::Active };
        let late = vec![revoke.clone(), verified(2, 201, 202, VerifyResult::Valid)];
        expect(&ended(late, VerifyResult::Dead, shown), &[Rule::ValidAfterRevoke]);
        let overlapping = vec![revoke, verified(2, 200, 202, VerifyResult::Valid)];
        expect(&ended(overlapping, VerifyResult::Dead, shown), &[]);
    }
}

#[test]
fn only_verdicts_on_a_once_valid_token_after_its_revocation_could_have_gone_wrong() {
    use VerifyResult::{Dead, Missing, Refused, Valid};

    for (before, outcome, sent_ms, after, expected) in [
        (Valid, Outcome::Done, 201, Dead, [1, 1]),
        (Valid, Outcome::Done, 2_200, Valid, [1, 1]),
        (Valid, Outcome::Done, 2_201, Dead, [1, 0]),
        (Valid, Outcome::Done, 200, Dead, [0, 0]),
        (Valid, Outcome::Done, 201, Refused, [0, 0]),
        (Valid, Outcome::Done, 201, Missing, [0, 0]),
        (Valid, Outcome::Unknown, 201, Dead, [0, 0]),
        (Refused, Outcome::Done, 201, Dead, [0, 0]),
    ] {
        let verdict = check(&history(vec![
            verified(2, 30, 31, before),
            revoked(100, 200, outcome, TOKEN),
            verified(2, sent_ms, sent_ms + 1, after),
        ]));

        let labels = [evidence::AT_RISK, evidence::AT_RISK_WITHIN_LEASE];
        let counted = labels.map(|label| verdict.counted(label));
        assert_eq!(counted, expected, "{before:?}, {outcome:?}, {after:?} at {sent_ms}");
    }
}

#[test]
fn a_lost_acknowledged_revocation_is_caught() {
    let revoke = vec![revoked(100, 200, Outcome::Done, TOKEN)];
    expect(&ended(revoke, VerifyResult::Valid, Status::Active), &[Rule::ValidAfterRevoke]);
}

#[test]
fn a_revocation_with_unknown_outcome_permits_either_verdict() {
    let revoke = || revoked(100, 200, Outcome::Unknown, TOKEN);
    for said in [VerifyResult::Valid, VerifyResult::Dead] {
        expect(&ended(vec![revoke(), verified(2, 300, 301, said)], said, Status::Active), &[]);
    }
    // A revocation with an unknown outcome may take effect at any later time.
    let late = vec![revoke(), verified(2, 300, 301, VerifyResult::Valid)];
    expect(&ended(late, VerifyResult::Dead, Status::Active), &[]);
}

#[test]
fn a_dead_credential_that_is_valid_again_is_caught() {
    let revoke = || revoked(100, 200, Outcome::Unknown, TOKEN);
    let dead = || verified(1, 300, 310, VerifyResult::Dead);
    // Node, send time, and whether `valid` is allowed.
    let rows =
        [(1, 309, true), (1, 311, false), (2, 311, true), (2, 2_409, true), (2, 2_411, false)];
    for (node, from, may) in rows {
        let events = vec![revoke(), dead(), verified(node, from, from + 1, VerifyResult::Valid)];
        let rules: &[Rule] = if may { &[] } else { &[Rule::ValidAfterDead] };
        expect(&ended(events, VerifyResult::Dead, Status::Active), rules);
    }
}

#[test]
fn a_live_token_reported_dead_or_unknown_is_caught() {
    let rows = [
        // No revocation took effect.
        vec![verified(2, 30, 31, VerifyResult::Dead), verified(1, 40, 41, VerifyResult::Valid)],
        vec![verified(2, 30, 31, VerifyResult::Wrong), verified(1, 40, 41, VerifyResult::Valid)],
    ];
    for events in rows {
        let verdict = check(&ended(events, VerifyResult::Valid, Status::Active));
        assert!(verdict.violations.contains_key(&Rule::LiveRejected), "{:?}", verdict.described);
    }
    let early =
        vec![verified(2, 30, 99, VerifyResult::Dead), revoked(100, 200, Outcome::Done, TOKEN)];
    expect(&ended(early, VerifyResult::Dead, Status::Active), &[Rule::LiveRejected]);
    let rejected = vec![revoked(100, 200, Outcome::Refused, TOKEN)];
    expect(&ended(rejected, VerifyResult::Dead, Status::Active), &[Rule::LiveRejected]);
}

#[test]
fn revoking_an_agents_tokens_covers_only_earlier_ones() {
    // Revocation start and end, final verdict, and violated rule. The token is issued from 10 to
    // 20.
    let rows: [(u64, u64, VerifyResult, &[Rule]); 5] = [
        (21, 30, VerifyResult::Dead, &[]),
        (21, 30, VerifyResult::Valid, &[Rule::ValidAfterRevoke]),
        (1, 9, VerifyResult::Valid, &[]),
        (1, 9, VerifyResult::Dead, &[Rule::LiveRejected]),
        // Concurrent, so either verdict is correct.
        (15, 30, VerifyResult::Valid, &[]),
    ];
    for (from, to, said, rules) in rows {
        let revoke = revoked(from, to, Outcome::Done, Target::AgentTokens(7));
        expect(&ended(vec![revoke], said, Status::Active), rules);
    }
}

#[test]
fn a_lost_or_revived_agent_is_caught() {
    let revoke = |outcome| vec![revoked(100, 200, outcome, Target::Agent(7))];
    expect(&ended(Vec::new(), VerifyResult::Valid, Status::Missing), &[Rule::WriteLost]);
    expect(&ended(Vec::new(), VerifyResult::Valid, Status::Revoked), &[Rule::WriteLost]);
    expect(&ended(revoke(Outcome::Done), VerifyResult::Dead, Status::Active), &[Rule::WriteLost]);
    expect(&ended(revoke(Outcome::Unknown), VerifyResult::Dead, Status::Revoked), &[]);
    expect(
        &ended(revoke(Outcome::Refused), VerifyResult::Valid, Status::Revoked),
        &[Rule::WriteLost],
    );
}

#[test]
fn a_history_without_final_checks_at_every_node_is_caught() {
    expect(&history(Vec::new()), &[Rule::NotChecked]);
    let mut rejected = ended(Vec::new(), VerifyResult::Valid, Status::Active);
    rejected.retain(|event| !matches!(event, Event::Verified { node: 2, .. }));
    rejected.push(verified(2, 100_001, 100_002, VerifyResult::Refused));
    expect(&rejected, &[Rule::NotChecked]);
}

#[test]
fn failure_to_recover_and_an_unexpected_response_are_caught() {
    let mut bad = ended(Vec::new(), VerifyResult::Valid, Status::Active);
    bad.push(Event::Unwell { at: 0, why: "no leader".into() });
    bad.push(Event::Unclassifiable { at: 0, node: 1, answer: "500".into() });
    expect(&bad, &[Rule::NotRecovered, Rule::UnexpectedResponse]);
}

#[test]
fn a_token_is_dead_once_an_ancestor_is() {
    let child = |parent| {
        let credential = Credential::Token { agent: 8, signed_by: 3, parent: Some(parent) };
        let number = parent + 1;
        let credential = Some((number, credential));
        Event::Issued { node: 1, span: span(30, 40), outcome: Outcome::Done, credential }
    };
    let said = |said: VerifyResult, from, to| {
        let said = said.letter().to_string();
        Event::Verified { node: 2, span: span(from, to), credentials: vec![2], said }
    };
    let revoke = || revoked(100, 200, Outcome::Done, TOKEN);
    let begin = || vec![made(8), child(0), child(1)];
    let wrong = |event| history([begin(), vec![revoke(), event]].concat());
    let verdict = check(&wrong(said(VerifyResult::Valid, 201, 202)));
    assert!(verdict.violations.contains_key(&Rule::ValidAfterRevoke));
    assert_eq!(verdict.derived_dead, 2);
    let verdict = check(&wrong(said(VerifyResult::Dead, 50, 60)));
    assert!(verdict.violations.contains_key(&Rule::LiveRejected));
    let verdict = check(&wrong(said(VerifyResult::Dead, 201, 202)));
    assert!(!verdict.violations.contains_key(&Rule::LiveRejected));
}

#[test]
fn a_stale_verdict_must_reflect_revocations_older_than_its_staleness() {
    // The revocation was sent at 100 ms and acknowledged at 200 ms. The requests allow five seconds
    // of staleness.
    for (sent_ms, said, stale_s, broken) in [
        (2_200, VerifyResult::Valid, 2, &[][..]),
        (2_201, VerifyResult::Valid, 2, &[Rule::TooStale]),
        (9_000, VerifyResult::Dead, 5, &[]),
        (9_000, VerifyResult::Dead, 6, &[Rule::TooStale]),
        (50, VerifyResult::Dead, 1, &[Rule::LiveRejected]),
        (9_000, VerifyResult::Wrong, 1, &[Rule::LiveRejected]),
    ] {
        let (span, said) = (span(sent_ms, sent_ms + 1), said.letter());
        let stale = Event::VerifiedStale {
            node: 2,
            span,
            credential: 0,
            said,
            max_staleness_s: 5,
            stale_s,
        };
        let events = vec![revoked(100, 200, Outcome::Done, TOKEN), stale];
        expect(&ended(events, VerifyResult::Dead, Status::Active), broken);
    }
}
