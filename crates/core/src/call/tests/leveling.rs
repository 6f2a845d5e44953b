//! Shows, in virtual time, that a steady load of calls and approvals stops growing the state.

use super::*;

const DAY_MS: Millis = 86_400_000;

/// Runs a day of calls whose approvals are consumed, left unused or never reviewed. Every tick also
/// compares the state with a copy from its snapshot, so no index can keep an entry of a removed record.
fn run_day(node: &mut Node) {
    node.last += 1;
    let bearer = node.last;
    node.issue(bearer, 1, |_| {});

    node.approved(bearer, 1);
    assert_eq!(node.call(bearer, 1), ALLOWED);
    node.approved(bearer, 2);
    assert_eq!(node.call(bearer, 3), PENDING);

    node.world.tick_until(node.world.state.clock + DAY_MS);
    // The reviewer's session has expired.
    node.world.join(2, &["admin"]);
}

/// Returns the state's size, without the chains' Merkle frontiers, which grow logarithmically.
fn stored_bytes(state: &State) -> usize {
    let mut state = state.clone();
    state.chain_mut(ALICE_TENANT).head = Head::default();

    let mut bytes = Vec::new();
    snapshot::write(&state, &mut bytes).expect("written");
    bytes.len()
}

#[test]
fn the_state_stops_growing_once_approvals_reach_their_retention() {
    let mut node = Node::new(vec![budget("daily", 1_000, Per::Agent), review_rule()]);
    let retention_days = limits::APPROVAL_RETENTION_S * 1000 / DAY_MS;
    for _ in 0..=retention_days {
        run_day(&mut node);
    }
    let approvals = node.world.state.approvals.len();
    let level = stored_bytes(&node.world.state);
    assert_eq!(approvals as u64, 3 * retention_days);

    for day in 0..2 * retention_days {
        run_day(&mut node);
        assert_eq!(node.world.state.approvals.len(), approvals);

        // Counters take a few more bytes as they grow. One leaked ID per day would exceed this.
        let size = stored_bytes(&node.world.state);
        assert!(size <= level + 64, "day {day}: {size} bytes, up from {level}");
    }

    node.world.tick_until(node.world.state.clock + (retention_days + 1) * DAY_MS);
    assert_eq!(node.world.state.approvals, Approvals::default());
    assert!(node.world.state.attempts.admitted.is_empty());
}
