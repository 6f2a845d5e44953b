//! Granter tests, mostly table-driven.

use super::*;
use crate::lease::params::GRANTS_PER_HOLDER_MAX;

const MS: u64 = 1_000_000;
const ME: NodeId = 1;
const BOOT: Boot = Boot(70);
/// The wait for one-second leases, rounded up to a whole millisecond.
const WAIT_MS: u64 = 1_021;

fn at(ms: u64) -> Reading {
    Reading { boottime_ns: ms * MS, raw_ns: ms * MS }
}

fn granter() -> Granter {
    let params = Params::new(1_000 * MS, 250 * MS, 10_000).expect("in bounds");
    let mut granter = Granter::new(params, ME, BOOT);
    granter.set_members(BTreeSet::from([1, 2, 3, 9]));
    granter.set_voters(BTreeSet::from([1, 2, 3]));
    granter
}

/// Returns a granter whose epoch in term 5 began at 0 ms, with its barrier applied.
fn leading() -> Granter {
    let mut granter = granter();
    let barrier = vec![Action::ProposeBarrier { term: 5, boot: BOOT }];
    assert_eq!(granter.lead(at(0), 5), barrier);
    granter.barrier_applied(5, BOOT);
    granter
}

fn request(node: NodeId, nonce: u64) -> Request {
    Request { node, boot: Boot(node * 10), nonce, published: 0, digest: 0, wall_ms: 0 }
}

fn ask(granter: &mut Granter, ms: u64, node: NodeId, nonce: u64) -> Vec<Action> {
    granter.request(at(ms), 0, node, &request(node, nonce))
}

fn granted(node: NodeId, nonce: u64, commit: u64) -> Action {
    let grant = LeaseGrant { boot: Boot(node * 10), nonce, commit, time: TimeBounds::default() };
    Action::LeaseResponse { to: node, response: LeaseResponse::Granted(grant) }
}

fn rejected(node: NodeId, nonce: u64, reason: Reason) -> Action {
    let response = LeaseResponse::Rejected { boot: Boot(node * 10), nonce, reason };
    Action::LeaseResponse { to: node, response }
}

/// Grants `node` a lease at `ms` with the commit index `commit`.
fn grant(granter: &mut Granter, ms: u64, node: NodeId, commit: u64) {
    let started = ask(granter, ms, node, ms);
    let [Action::StartRound(round)] = started[..] else { panic!("{started:?}") };
    let actions = granter.round_done(at(ms), TimeBounds::default(), round, Some(commit));
    assert_eq!(actions, [granted(node, ms, commit)]);
}

fn wait(granter: &mut Granter, ms: u64, index: u64) -> RevokeDecision {
    granter.revoke_decision(at(ms), EntryLeader { term: 5, node: ME }, index)
}

fn assert_waits_for(nodes: &[NodeId], granter: &mut Granter, ms: u64, index: u64) {
    match wait(granter, ms, index) {
        RevokeDecision::WaitUntil { left_ns: Some(_), holders } => {
            assert_eq!(holders, nodes, "{ms}");
        }
        other => panic!("at {ms}: {other:?}"),
    }
}

fn report(granter: &mut Granter, node: NodeId, published: u64) {
    let report = Report { node, boot: Boot(node * 10), published, released: false };
    granter.report(at(0), node, &report);
}

#[test]
fn requests_are_rejected_with_a_reason() {
    let mut idle = granter();
    assert_eq!(ask(&mut idle, 0, 2, 1), [rejected(2, 1, Reason::NotLeader)]);

    let mut new = granter();
    new.lead(at(0), 5);
    assert_eq!(ask(&mut new, 9_000, 2, 1), [rejected(2, 1, Reason::EpochStarting)]);
    for (term, boot) in [(4, BOOT), (6, BOOT), (5, Boot(71))] {
        new.barrier_applied(term, boot);
        let response = ask(&mut new, 9_000, 2, 1);
        assert_eq!(response, [rejected(2, 1, Reason::EpochStarting)], "barrier of {term} {boot:?}");
    }
    new.barrier_applied(5, BOOT);
    assert!(matches!(ask(&mut new, 9_000, 2, 1)[..], [Action::StartRound(_)]));

    let mut leader = leading();
    assert_eq!(ask(&mut leader, 1, 4, 1), [rejected(4, 1, Reason::NotMember)]);
    let forged = Request { node: 3, ..request(2, 1) };
    let response = leader.request(at(1), 0, 2, &forged);
    assert_eq!(response, [rejected(2, 1, Reason::NotMember)], "a peer uses the id of another");
}

#[test]
fn waiting_requests_share_the_next_round() {
    let mut granter = leading();
    let started = ask(&mut granter, 1, 2, 1);
    let [Action::StartRound(first)] = started[..] else { panic!("{started:?}") };
    assert_eq!(ask(&mut granter, 2, 3, 1), []);
    assert_eq!(ask(&mut granter, 2, 9, 1), []);
    let actions = granter.round_done(at(3), TimeBounds::default(), first, Some(40));
    let [response, Action::StartRound(second)] = actions[..] else { panic!("{actions:?}") };
    assert_eq!(response, granted(2, 1, 40));
    assert_eq!(
        granter.round_done(at(4), TimeBounds::default(), first, Some(41)),
        [],
        "the round is already done"
    );
    let actions = granter.round_done(at(4), TimeBounds::default(), second, Some(42));
    assert_eq!(actions, [granted(3, 1, 42), granted(9, 1, 42)]);
}

#[test]
fn failed_round_does_not_delay_revocations() {
    let mut granter = leading();
    let started = ask(&mut granter, 2_000, 2, 1);
    let [Action::StartRound(round)] = started[..] else { panic!("{started:?}") };
    assert_waits_for(&[], &mut granter, 2_001, 1);
    let actions = granter.round_done(at(2_001), TimeBounds::default(), round, None);
    assert_eq!(actions, [rejected(2, 1, Reason::NoQuorum)]);
    assert_eq!(wait(&mut granter, 2_001, 1), RevokeDecision::Ready);
}

#[test]
fn revocations_wait_for_leases_from_earlier_epochs() {
    let mut granter = leading();
    assert_waits_for(&[], &mut granter, 0, 7);
    assert_waits_for(&[], &mut granter, WAIT_MS - 1, 7);
    assert_eq!(wait(&mut granter, WAIT_MS, 7), RevokeDecision::Ready);
    // While the machine is suspended, the granter's clock does not advance.
    let suspended = Reading { boottime_ns: 9_000 * MS, raw_ns: 5 * MS };
    let leader = EntryLeader { term: 5, node: ME };
    assert!(matches!(
        granter.revoke_decision(suspended, leader, 7),
        RevokeDecision::WaitUntil { .. }
    ));
}

#[test]
fn revocation_waits_only_for_grants_below_its_index() {
    let mut granter = leading();
    grant(&mut granter, 2_000, 2, 10);
    grant(&mut granter, 2_100, 3, 20);
    // Columns: the revocation's index, and the nodes it waits for at 2,200 ms.
    let rows: [(u64, &[NodeId]); 4] = [(10, &[]), (11, &[2]), (20, &[2]), (21, &[2, 3])];
    for (index, nodes) in rows {
        if nodes.is_empty() {
            assert_eq!(wait(&mut granter, 2_200, index), RevokeDecision::Ready, "{index}");
        } else {
            assert_waits_for(nodes, &mut granter, 2_200, index);
        }
    }
    assert_waits_for(&[3], &mut granter, 2_000 + WAIT_MS, 21);
    assert_eq!(wait(&mut granter, 2_100 + WAIT_MS, 21), RevokeDecision::Ready);
}

#[test]
fn grant_without_a_commit_index_delays_revocations() {
    let mut granter = leading();
    grant(&mut granter, 2_000, 3, 10);
    ask(&mut granter, 2_100, 2, 1);
    ask(&mut granter, 2_100, 3, 2);
    assert_waits_for(&[], &mut granter, 2_101, 1);
    assert_waits_for(&[3], &mut granter, 2_101, 11);
}

#[test]
fn a_newer_grant_does_not_hide_an_older_one() {
    let mut granter = leading();
    grant(&mut granter, 2_000, 2, 10);
    grant(&mut granter, 2_100, 2, 20);
    assert_waits_for(&[2], &mut granter, 2_200, 15);
    assert_eq!(wait(&mut granter, 2_000 + WAIT_MS, 15), RevokeDecision::Ready);
}

#[test]
fn a_report_counts_only_for_its_own_boot() {
    let mut granter = leading();
    grant(&mut granter, 2_000, 2, 10);
    report(&mut granter, 2, 14);
    assert_waits_for(&[2], &mut granter, 2_001, 15);
    let other = Report { node: 2, boot: Boot(21), published: 15, released: false };
    granter.report(at(0), 2, &other);
    assert_waits_for(&[2], &mut granter, 2_001, 15);
    let forged = Report { node: 2, boot: Boot(20), published: 15, released: true };
    granter.report(at(0), 3, &forged);
    assert_waits_for(&[2], &mut granter, 2_001, 15);
    report(&mut granter, 2, 15);
    assert_eq!(wait(&mut granter, 2_001, 15), RevokeDecision::Ready);
    report(&mut granter, 2, 3);
    assert_eq!(wait(&mut granter, 2_001, 15), RevokeDecision::Ready, "it never decreases");
}

#[test]
fn a_request_counts_as_a_report() {
    let mut granter = leading();
    grant(&mut granter, 2_000, 2, 10);
    let renewal = Request { published: 15, ..request(2, 77) };
    let started = granter.request(at(2_100), 0, 2, &renewal);
    let [Action::StartRound(round)] = started[..] else { panic!("{started:?}") };
    granter.round_done(at(2_100), TimeBounds::default(), round, Some(15));
    assert_eq!(wait(&mut granter, 2_101, 15), RevokeDecision::Ready);
    assert_waits_for(&[2], &mut granter, 2_101, 16);
}

#[test]
fn a_release_counts_only_for_its_own_boot() {
    let mut granter = leading();
    grant(&mut granter, 2_000, 2, 10);
    let released = |boot| Report { node: 2, boot, published: 10, released: true };
    granter.report(at(0), 2, &released(Boot(19)));
    assert_waits_for(&[2], &mut granter, 2_001, 15);
    granter.report(at(0), 2, &released(Boot(20)));
    assert_eq!(wait(&mut granter, 2_001, 15), RevokeDecision::Ready);
}

#[test]
fn only_the_epoch_that_appended_an_entry_acknowledges_it() {
    // Columns: the terms in which epochs began, whether the last is still active, the entry's
    // leader, and the decision once all leases have expired.
    let unnoticed = RevokeDecision::WaitUntil { left_ns: None, holders: Vec::new() };
    let rows = [
        (&[5][..], true, (5, ME), RevokeDecision::Ready),
        (&[5], true, (5, 2), RevokeDecision::EpochEnded),
        (&[5], true, (4, ME), RevokeDecision::EpochEnded),
        (&[5], true, (7, ME), unnoticed.clone()),
        (&[5], false, (5, ME), RevokeDecision::EpochEnded),
        (&[5], false, (6, ME), unnoticed.clone()),
        (&[5, 7], true, (5, ME), RevokeDecision::EpochEnded),
        (&[5, 7], true, (7, ME), RevokeDecision::Ready),
        (&[7, 5], true, (5, ME), RevokeDecision::EpochEnded),
        (&[], false, (1, ME), unnoticed),
        (&[], false, (1, 2), RevokeDecision::EpochEnded),
    ];
    for (terms, leads, (term, node), decision) in rows {
        let mut granter = granter();
        for term in terms {
            granter.lead(at(0), *term);
        }
        if !leads {
            granter.follow();
        }
        let found = granter.revoke_decision(at(9_000), EntryLeader { term, node }, 3);
        assert_eq!(found, decision, "epochs {terms:?} ({leads}), appended by {node} in {term}");
    }
}

#[test]
fn new_epoch_discards_grants_and_rejects_waiting_requests() {
    let mut granter = leading();
    let started = ask(&mut granter, 2_000, 2, 1);
    let [Action::StartRound(round)] = started[..] else { panic!("{started:?}") };
    ask(&mut granter, 2_000, 3, 1);
    assert_eq!(granter.lead(at(2_001), 5), [], "the epoch is the same");
    let actions = granter.lead(at(2_001), 7);
    let expected = [
        rejected(2, 1, Reason::NotLeader),
        rejected(3, 1, Reason::NotLeader),
        Action::ProposeBarrier { term: 7, boot: BOOT },
    ];
    assert_eq!(actions, expected);
    assert_eq!(
        granter.round_done(at(2_002), TimeBounds::default(), round, Some(9)),
        [],
        "the old epoch's round"
    );
    assert_eq!(granter.leases(at(2_002)), []);
    let leader = EntryLeader { term: 7, node: ME };
    assert!(matches!(
        granter.revoke_decision(at(2_002), leader, 9),
        RevokeDecision::WaitUntil { .. }
    ));
    assert_eq!(granter.revoke_decision(at(2_001 + WAIT_MS), leader, 9), RevokeDecision::Ready);
}

#[test]
fn an_interrupted_epoch_starts_again() {
    let mut granter = leading();
    grant(&mut granter, 2_000, 2, 10);
    granter.follow();
    let barrier = [Action::ProposeBarrier { term: 5, boot: BOOT }];
    assert_eq!(granter.lead(at(2_001), 5), barrier);
    assert_waits_for(&[], &mut granter, 2_000 + WAIT_MS, 10);
}

#[test]
fn a_view_that_is_half_a_lease_old_gets_no_lease() {
    let mut granter = leading();
    grant(&mut granter, 2_000, 2, 10);
    grant(&mut granter, 2_200, 2, 20);
    // Columns: published index, request time, whether it is rejected.
    let rows = [
        (0, 2_499, false),
        (9, 2_500, true),
        (10, 2_500, false),
        (10, 2_699, false),
        (19, 2_700, true),
        (20, 2_700, false),
    ];
    for (published, ms, lags) in rows {
        let lagging = Request { published, ..request(3, ms) };
        let response = granter.request(at(ms), 0, 3, &lagging);
        let rejection = [rejected(3, ms, Reason::Lagging)];
        assert_eq!(response == rejection, lags, "{published} at {ms}: {response:?}");
        if let [Action::StartRound(round)] = response[..] {
            granter.round_done(at(ms), TimeBounds::default(), round, None);
        }
    }
}

#[test]
fn grants_per_holder_are_bounded() {
    let mut granter = leading();
    for n in 0..GRANTS_PER_HOLDER_MAX as u64 {
        grant(&mut granter, 2_000 + n, 2, 1);
    }
    assert_eq!(ask(&mut granter, 2_100, 2, 1), [rejected(2, 1, Reason::TooMany)]);
    let later = Request { published: 1, ..request(2, 1) };
    let response = granter.request(at(2_000 + WAIT_MS), 0, 2, &later);
    assert!(matches!(response[..], [Action::StartRound(_)]), "the first has expired: {response:?}");
}

#[test]
fn status_shows_every_unexpired_lease() {
    let mut granter = leading();
    grant(&mut granter, 2_000, 2, 10);
    grant(&mut granter, 2_400, 2, 10);
    report(&mut granter, 2, 12);
    let leases = granter.leases(at(2_400 + WAIT_MS - 1));
    let [lease] = leases[..] else { panic!("{leases:?}") };
    assert_eq!((lease.holder, lease.reported, lease.grants), ((2, Boot(20)), 12, 1));
    assert!(lease.left_ns > 0 && lease.left_ns <= MS);
    assert_eq!(granter.leases(at(2_400 + WAIT_MS)), []);
}

#[test]
fn a_wall_clock_far_from_the_median_does_not_agree() {
    let mut granter = leading();
    assert_eq!(granter.wall_clock_agrees(&[1, 2, 3]), None, "too few clocks are known");
    for (theirs_ms, wrong) in [(100_000, false), (105_000, false), (105_001, true), (90_000, true)]
    {
        for node in [2, 3] {
            let request = Request { wall_ms: theirs_ms, ..request(node, 1) };
            granter.request(at(1), 100_000, node, &request);
        }
        assert_eq!(granter.wall_clock_agrees(&[1, 2, 3]), Some(!wrong), "{theirs_ms}");
    }
}

#[test]
fn always_sole_member_has_no_earlier_leases() {
    let mut granter = leading();
    assert_waits_for(&[], &mut granter, 1, 9);
    granter.set_sole_member(true);
    assert_eq!(wait(&mut granter, 1, 9), RevokeDecision::Ready);
    // The node's own lease from this epoch still counts.
    grant(&mut granter, 1, ME, 8);
    assert_waits_for(&[ME], &mut granter, 2, 9);
    report(&mut granter, ME, 9);
    assert_eq!(wait(&mut granter, 2, 9), RevokeDecision::Ready);
    granter.set_sole_member(false);
    assert_waits_for(&[], &mut granter, 2, 9);
}

/// Requests a lease for `node`, whose view has reached `index`. Returns the rejection reason, if
/// any.
fn renew(granter: &mut Granter, ms: u64, node: NodeId, index: u64) -> Option<Reason> {
    let request = Request { published: index, ..request(node, ms) };
    match granter.request(at(ms), 0, node, &request)[..] {
        [Action::StartRound(round)] => {
            granter.round_done(at(ms), TimeBounds::default(), round, Some(index))
        }
        [Action::LeaseResponse { response: LeaseResponse::Rejected { reason, .. }, .. }] => {
            return Some(reason);
        }
        ref other => panic!("{other:?}"),
    };
    None
}

/// Returns a granter at 3,200 ms. `slow` has delayed the revocations at 11 and 12 by 600 ms each,
/// and has not reported the second. Every voter got its last lease at 2,600 ms.
fn delayed_twice_by(slow: NodeId) -> Granter {
    let mut granter = leading();
    for (ms, index) in [(2_000, 11), (2_600, 12)] {
        for node in 1..=3 {
            assert_eq!(renew(&mut granter, ms, node, index - 1), None, "one delay has no penalty");
        }
        (1..=3).filter(|node| *node != slow).for_each(|node| report(&mut granter, node, index));
        assert_waits_for(&[slow], &mut granter, ms, index);
        assert_waits_for(&[slow], &mut granter, ms + 600, index);
    }
    granter
}

#[test]
fn revocation_waits_for_leases_granted_before_a_penalty() {
    let mut granter = delayed_twice_by(2);
    assert_eq!(renew(&mut granter, 3_200, 2, 11), Some(Reason::Slow));
    assert_waits_for(&[2], &mut granter, 2_599 + WAIT_MS, 12);
    assert_eq!(wait(&mut granter, 2_600 + WAIT_MS, 12), RevokeDecision::Ready);
}

#[test]
fn leader_is_never_penalized() {
    assert_eq!(renew(&mut delayed_twice_by(ME), 3_200, ME, 12), None);
}

#[test]
fn voter_penalty_ends_once_another_voter_fails() {
    // Node 3 stops requesting leases.
    let mut granter = delayed_twice_by(2);
    assert_eq!(renew(&mut granter, 3_200, ME, 12), None);
    assert_eq!(renew(&mut granter, 2_599 + WAIT_MS, 2, 12), Some(Reason::Slow));
    assert_eq!(renew(&mut granter, 2_600 + WAIT_MS, 2, 12), None);
    assert_eq!(renew(&mut granter, 3_700, 3, 12), None);
    assert_eq!(renew(&mut granter, 3_700, 2, 12), None, "the penalty does not return");
    // Node 3 shuts down.
    let mut granter = delayed_twice_by(2);
    let released = Report { node: 3, boot: Boot(30), published: 12, released: true };
    granter.report(at(3_200), 3, &released);
    assert_eq!(renew(&mut granter, 3_200, 2, 12), None);
}

#[test]
fn learner_penalty_does_not_depend_on_the_voters() {
    let mut granter = leading();
    assert_eq!(renew(&mut granter, 2_000, 9, 10), None);
    assert_waits_for(&[9], &mut granter, 2_000, 11);
    assert_eq!(renew(&mut granter, 2_501, 9, 11), Some(Reason::Slow));
    assert_eq!(renew(&mut granter, 4_501, 9, 11), None);
}
