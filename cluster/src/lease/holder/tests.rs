//! Holder tests, mostly table-driven.

use super::*;
use crate::lease::TimeBounds;

const MS: u64 = 1_000_000;
const BOOT: Boot = Boot(7);

fn at(ms: u64) -> Reading {
    Reading { boottime_ns: ms * MS, raw_ns: ms * MS }
}

/// Returns a holder with one-second leases, renewed four times a second.
fn holder() -> Holder {
    let params = Params::new(1_000 * MS, 250 * MS, 10_000).expect("in bounds");
    Holder::new(params, 3, BOOT)
}

fn grant(nonce: u64, commit: u64) -> LeaseGrant {
    LeaseGrant { boot: BOOT, nonce, commit, time: TimeBounds::default() }
}

fn ask(holder: &mut Holder, ms: u64) -> u64 {
    holder.request(at(ms), 0).expect("not closed").nonce
}

#[test]
fn a_request_contains_the_node_and_its_published_index() {
    let mut holder = holder();
    holder.published(41, false);
    holder.set_digest(6);
    assert_eq!(
        holder.request(at(5), 99),
        Some(Request { node: 3, boot: BOOT, nonce: 1, published: 41, digest: 6, wall_ms: 99 })
    );
    assert_eq!(holder.request(at(6), 99).map(|request| request.nonce), Some(2));
}

#[test]
fn a_lease_runs_from_before_its_request_was_sent() {
    // Columns: request time, grant time, result, lease expiry.
    let rows = [
        (100, 110, GrantResult::Usable, 1_100),
        (100, 1_099, GrantResult::Usable, 1_100),
        (100, 1_100, GrantResult::Expired, 0),
        (100, 9_000, GrantResult::Expired, 0),
    ];
    for (requested, granted, result, end) in rows {
        let mut holder = holder();
        let nonce = ask(&mut holder, requested);
        assert_eq!(holder.granted(at(granted), &grant(nonce, 0)), result, "{granted}");
        let gate = holder.gate();
        assert_eq!(gate.usable(at(end.max(1) - 1)), end > 0, "{granted}");
        assert!(!gate.usable(at(end)), "{granted}");
    }
}

#[test]
fn a_lease_counts_as_waiting_until_the_view_reaches_it() {
    let mut holder = holder();
    let nonce = ask(&mut holder, 100);
    assert!(!holder.has_waiting_lease());

    holder.granted(at(110), &grant(nonce, 5));
    for (index, waits) in [(4, true), (5, false)] {
        holder.published(index, false);
        assert_eq!(holder.has_waiting_lease(), waits, "{index}");
    }
}

#[test]
fn suspend_expires_a_lease() {
    let mut holder = holder();
    let nonce = ask(&mut holder, 100);
    let suspended = Reading { boottime_ns: 1_100 * MS, raw_ns: 101 * MS };
    assert_eq!(holder.granted(suspended, &grant(nonce, 0)), GrantResult::Expired);
    let nonce = holder.request(suspended, 0).expect("not closed").nonce;
    assert_eq!(holder.granted(suspended, &grant(nonce, 0)), GrantResult::Usable);
    let later = Reading { boottime_ns: 2_100 * MS, raw_ns: 102 * MS };
    assert!(!holder.gate().usable(later));
}

#[test]
fn an_older_lease_is_used_until_the_view_has_caught_up() {
    let mut holder = holder();
    holder.published(5, false);
    let first = ask(&mut holder, 0);
    assert_eq!(holder.granted(at(10), &grant(first, 5)), GrantResult::Usable);
    let second = ask(&mut holder, 500);
    assert_eq!(holder.granted(at(510), &grant(second, 9)), GrantResult::Waits { until: 9 });
    let gate = holder.gate();
    assert!(gate.usable(at(999)), "the older lease is usable");
    assert!(!gate.usable(at(1_000)), "the newer lease still waits");
    holder.published(8, false);
    assert!(!gate.usable(at(1_000)), "the view lacks one entry");
    holder.published(9, false);
    assert!(gate.usable(at(1_499)));
    assert!(!gate.usable(at(1_500)));
}

#[test]
fn the_newest_lease_that_the_view_has_reached_is_used() {
    // Columns: commit indexes of the leases requested at 0, 100 and 200 ms; published index; expiry
    // of the lease in use.
    let rows = [
        ([1, 2, 3], 0, 0),
        ([1, 2, 3], 1, 1_000),
        ([1, 2, 3], 2, 1_100),
        ([1, 2, 3], 7, 1_200),
        ([3, 2, 1], 1, 1_200),
        ([2, 9, 2], 2, 1_200),
        ([2, 2, 9], 2, 1_100),
    ];
    for (commits, published, end) in rows {
        let mut holder = holder();
        let nonces = [0, 100, 200].map(|ms| ask(&mut holder, ms));
        for (nonce, commit) in nonces.into_iter().zip(commits) {
            holder.granted(at(300), &grant(nonce, commit));
        }
        holder.published(published, false);
        let left_ns = holder.gate().left_ns(at(300));
        assert_eq!(left_ns, if end == 0 { 0 } else { (end - 300) * MS }, "{commits:?} {published}");
    }
}

#[test]
fn grants_that_arrive_out_of_order_do_not_shorten_the_lease() {
    let mut holder = holder();
    let (older, newer) = (ask(&mut holder, 0), ask(&mut holder, 300));
    assert_eq!(holder.granted(at(310), &grant(newer, 0)), GrantResult::Usable);
    assert_eq!(holder.granted(at(320), &grant(older, 0)), GrantResult::Usable);
    assert!(holder.gate().usable(at(1_299)));
}

#[test]
fn response_counts_once_and_only_for_its_own_request_and_boot() {
    let mut holder = holder();
    let (first, second) = (ask(&mut holder, 0), ask(&mut holder, 10));
    let foreign = LeaseGrant { boot: Boot(8), ..grant(first, 0) };
    assert_eq!(holder.granted(at(20), &foreign), GrantResult::Unmatched);
    assert_eq!(holder.granted(at(20), &grant(99, 0)), GrantResult::Unmatched);
    assert!(!holder.gate().usable(at(20)));
    holder.rejected(second, Reason::NoQuorum);
    assert_eq!(
        holder.granted(at(20), &grant(second, 0)),
        GrantResult::Unmatched,
        "already rejected"
    );
    assert_eq!(holder.granted(at(20), &grant(first, 0)), GrantResult::Usable);
    assert_eq!(holder.granted(at(21), &grant(first, 0)), GrantResult::Unmatched, "already granted");
}

#[test]
fn waiting_requests_and_leases_are_bounded() {
    let mut holder = holder();
    let nonces: Vec<u64> = (0..40).map(|ms| ask(&mut holder, ms)).collect();
    assert_eq!(holder.sent.len(), HOLDER_PENDING_MAX);
    assert_eq!(holder.granted(at(50), &grant(nonces[0], 0)), GrantResult::Unmatched, "dropped");
    for ms in 100..140 {
        let nonce = ask(&mut holder, ms);
        holder.granted(at(ms), &grant(nonce, 1_000));
    }
    assert_eq!(holder.waiting.len(), HOLDER_PENDING_MAX);
}

#[test]
fn only_revocations_are_reported_on_publish() {
    let mut holder = holder();
    assert_eq!(holder.published(4, false), None);
    let report = Report { node: 3, boot: BOOT, published: 6, released: false };
    assert_eq!(holder.published(6, true), Some(report));
    assert_eq!(holder.published(5, true), Some(report), "the reported index never decreases");
}

#[test]
fn released_leases_are_neither_used_nor_renewed() {
    let mut holder = holder();
    let (first, second) = (ask(&mut holder, 0), ask(&mut holder, 1));
    holder.granted(at(2), &grant(first, 0));
    holder.published(3, false);
    assert!(holder.gate().usable(at(3)));
    let released = Report { node: 3, boot: BOOT, published: 3, released: true };
    assert_eq!(holder.release(), released);
    assert!(!holder.gate().usable(at(3)));
    assert_eq!(holder.granted(at(4), &grant(second, 0)), GrantResult::Closed);
    assert_eq!(holder.request(at(5), 0), None);
    assert_eq!(holder.published(9, true), None);
    assert!(!holder.gate().usable(at(5)));
}

#[test]
fn requests_are_due_at_the_renewal_interval() {
    let mut holder = holder();
    assert_eq!(holder.due_in_ns(at(70)), 0);
    ask(&mut holder, 70);
    for (ms, due_ms) in [(70, 250), (100, 220), (320, 0), (999, 0)] {
        assert_eq!(holder.due_in_ns(at(ms)), due_ms * MS, "{ms}");
    }
}

#[test]
fn an_expired_lease_is_not_revived_by_the_view_catching_up() {
    let mut holder = holder();
    let nonce = ask(&mut holder, 0);
    assert_eq!(holder.granted(at(10), &grant(nonce, 2)), GrantResult::Waits { until: 2 });
    holder.published(2, false);
    assert!(holder.gate().usable(at(999)) && !holder.gate().usable(at(1_000)));
}

#[test]
fn rejected_node_serves_no_stale_reads_until_a_later_grant() {
    for reason in [Reason::Diverged, Reason::NotMember] {
        let mut holder = holder();
        let gate = holder.gate();
        let [first, late, rejected, failed, last] = [1, 2, 3, 4, 5].map(|ms| ask(&mut holder, ms));
        holder.granted(at(10), &grant(first, 0));
        assert!(gate.staleness(at(5_000)).is_some());
        holder.rejected(rejected, reason);
        holder.granted(at(10), &grant(late, 0));
        holder.rejected(failed, Reason::NoQuorum);
        assert_eq!(gate.staleness(at(5_000)), None, "{reason}");
        holder.granted(at(10), &grant(last, 0));
        assert!(gate.staleness(at(5_000)).is_some());
    }
}
