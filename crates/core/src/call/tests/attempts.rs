//! Tests for retrying a call with its `attempt_id`.

use super::*;

impl Node {
    /// Makes a call of 5 cents under the `attempt_id` that all these tests use.
    fn attempt(&mut self, bearer: u128, change: impl FnOnce(&mut CallRequest)) -> Answered {
        let call = self.propose(bearer, 5, change);
        self.run(&by_caller(call.with(|request| request.attempt = hash(1))))
    }
}

/// Returns a node whose whole budget that attempt has spent, and the reply to it.
fn admitted(bearer: u128) -> (Node, Answered) {
    let mut node = Node::new(vec![budget("b", 5, Per::Organization)]);
    let first = node.attempt(bearer, |_| {});
    assert_eq!(kind(first.clone()), ALLOWED);
    (node, first)
}

#[test]
fn a_retry_gets_the_same_reply_and_changes_nothing() {
    let (mut node, first) = admitted(DANA);
    node.refresh(30);
    let before = node.world.state.clone();
    for bearer in [DANA, 30] {
        assert_eq!(node.attempt(bearer, |_| {}), first);
    }
    assert!(node.world.state == before);
    assert_eq!(node.call(DANA, 5), THROTTLED, "a new attempt is a new call");
}

#[test]
fn an_attempt_belongs_to_one_caller() {
    let callers = [OWN, DELEGATED, OTHER_AGENT, DANA, SAM];
    for owner in callers {
        let (mut node, _) = admitted(owner);
        for other in callers.into_iter().filter(|it| *it != owner) {
            let answer = node.attempt(other, |_| {});
            assert_eq!(answer, Err(Rejection::AttemptReused), "{owner}, then {other}");
        }
    }
}

#[test]
fn an_attempt_belongs_to_one_request() {
    const ELSEWHERE: &str = "https://r2.example";
    let (mut node, first) = admitted(OWN);
    node.world.events(ALICE, new_resource(2).into());
    node.issue(30, 1, |it| it.target_service = ELSEWHERE.into());
    let answers = [
        node.attempt(OWN, |it| {
            it.call = Arc::new(refund(json!({ "cents": 5, "iban": "other" }), 1));
        }),
        node.attempt(OWN, with_tool("other", None)),
        node.attempt(OWN, with_tool("refund", Some("1"))),
        node.attempt(OWN, with_scope("db.write")),
        node.attempt(OWN, |it| it.approval = Some(apr(1))),
        node.attempt(30, |it| it.target_service = ELSEWHERE.into()),
    ];
    assert_eq!(answers.map(kind), ["AttemptReused"; 6]);
    assert_eq!(node.attempt(OWN, with_tool("refund", None)), first);
}

#[test]
fn tenants_do_not_share_attempts() {
    let mut node = Node::new(Vec::new());
    let same_url = CreateResource { id: res(2), ..new_resource(1) };
    node.world.events(BOB, same_url.into());
    node.issue(30, 3, |_| {});
    for bearer in [OWN, 30] {
        assert_eq!(kind(node.attempt(bearer, |_| {})), ALLOWED);
        assert_eq!(node.names(), ["call.allowed"]);
    }
}

#[test]
fn an_attempt_survives_a_snapshot_and_is_forgotten_after_a_minute() {
    let (mut node, first) = admitted(OWN);
    node.restart();
    node.world.tick_until(T0 + 59_999);
    assert_eq!(node.attempt(OWN, |_| {}), first);
    node.world.state.clock += 1;
    assert_eq!(kind(node.attempt(OWN, |_| {})), THROTTLED, "even before the next tick");
    node.world.tick_until(T0 + 60_000);
    assert_eq!(node.world.state.attempts, Attempts::default());
}

#[test]
fn only_an_admitted_attempt_is_remembered_and_needs_no_second_approval() {
    let mut node = Node::new(vec![review_rule()]);
    let id = held(node.attempt(OWN, |_| {}));
    node.approve(id);
    let first = node.attempt(OWN, |_| {});
    assert_eq!(node.names(), ["approval.consumed", "call.allowed"]);
    assert_eq!(node.attempt(OWN, |_| {}), first);
    assert_eq!(node.names(), [""; 0]);
}
