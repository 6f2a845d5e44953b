//! Tests for rejected calls and for results, which version 2 records.

use super::*;

fn node(rules: Vec<Rule>) -> Node {
    let mut node = Node::new(rules);
    node.world.state.version = Version(2);
    node
}

impl Node {
    /// Reports results, and returns which were the first for their call.
    fn report(&mut self, seqs: impl IntoIterator<Item = u64>) -> Result<Vec<bool>, Rejection> {
        let outcome = self.run(&command(NODE, new_results(seqs).into()))?;
        Ok(ResultsRecorded::read(outcome).expect("the reply").are_first)
    }
}

#[test]
fn only_the_first_result_of_a_call_is_recorded_while_its_handle_lasts() {
    let mut node = node(Vec::new());
    assert_eq!(node.report([1, 2, 1]), Ok(vec![true, true, false]));
    let failure =
        |seq| json!({"seq": seq, "result": "error", "duration_ms": 7, "http_status": 409});
    let data = json!({"count": 2, "errors": 2, "results": [failure(1), failure(2)]});
    assert_eq!(node.events, [("call.results", data)]);

    node.restart();
    node.world.state.version = Version(2);
    node.world.tick_until(T0 + (limits::RESULT_HANDLE_TTL_S + 60) * 1000);
    assert_eq!(node.report([2]), Ok(vec![false]));
    assert!(node.events.is_empty());

    node.world.tick_until(T0 + 2 * limits::RESULT_HANDLE_TTL_S * 1000);
    assert_eq!(node.world.state.reported, Reported::default());
}

#[test]
fn an_event_holds_the_results_of_one_page() {
    let mut node = node(Vec::new());
    node.world.state.chain_mut(ALICE_TENANT).head.seq = 3 * PAGE_EVENTS;
    let results = new_results([PAGE_EVENTS - 1, 2 * PAGE_EVENTS + 1, PAGE_EVENTS + 1, 1]);

    let decision = node.world.state.decide(T0, &command(NODE, results.into())).expect("accepted");
    let counts: Vec<_> =
        decision.events.iter().map(|event| data_of(&event.fact)["count"].clone()).collect();
    assert_eq!(counts, [2, 1, 1]);
}

#[test]
fn a_result_needs_an_existing_event_of_an_existing_organization() {
    let mut node = node(Vec::new());
    let head = node.world.state.chain_end(ALICE_TENANT);
    assert!(node.report([0]).is_err() && node.report([head + 1]).is_err());

    node.world.events(OPERATOR, restrict_org(1, Some(true)));
    assert_eq!(node.report([head]), Ok(vec![true]), "a suspension does not hide what ran");
    node.world.events(OPERATOR, DeleteOrganization(org(1)).into());
    assert_eq!(node.report([1]), Err(Rejection::NotFound(ResourceKind::Organization)));
}

#[test]
fn a_rejected_call_is_recorded_but_never_admitted_held_or_charged() {
    for rules in [vec![budget("b", 5, Per::Organization)], vec![call_rule(approval_rule().effect)]]
    {
        for scope in [texts(&["db.read"]), texts(&["mail.send"]), Vec::new()] {
            let mut node = node(rules.clone());
            let outcome = node.call_with(OWN, 5, |request| {
                request.scope = scope;
                request.rejected = Since::new(Some(Rejected::TokenScope));
            });

            assert_eq!(outcome, Ok(Outcome::NotAllowed(Rejected::TokenScope)));
            assert_eq!(node.names(), ["call.denied"]);
            assert!(node.usage().is_empty() && node.world.state.approvals.is_empty());
        }
    }
}

#[test]
fn a_denied_attempt_counts_once_however_many_nodes_it_reaches() {
    let mut node = node(vec![call_rule(Effect::Deny)]);
    let first = node.call_with(OWN, 5, |request| request.attempt = hash(1));
    let before = node.world.state.clone();

    assert_eq!(node.call_with(OWN, 5, |request| request.attempt = hash(1)), first);
    assert!(node.world.state == before);
    assert_eq!(node.call_with(OWN, 5, |request| request.attempt = hash(2)), first);
    assert_eq!(node.world.state.denials.unwritten(ALICE_TENANT).count(), 1);
}

#[test]
fn a_call_is_a_use_of_its_grant_from_version_2() {
    for (version, last_used_at) in [(Version::FIRST, T0), (Version(2), T0 + 5_000)] {
        let mut node = node(Vec::new());
        node.world.state.version = version;
        node.world.state.clock = T0 + 5_000;
        assert_eq!(node.call(DANA, 5), ALLOWED);

        let uses: Vec<_> =
            node.world.state.grants.values().map(|grant| grant.last_used_at).collect();
        assert_eq!(uses, [last_used_at, T0]);
    }
}

#[test]
fn revoking_an_agents_expired_tokens_interrupts_its_calls_once() {
    let mut node = node(Vec::new());
    node.world.tick_until(T0 + 3_600_000);
    assert_eq!(node.world.state.tokens.lists.live_of_agent(agent(4)), 0);

    for later_ms in [0, 60_000] {
        node.world.state.clock += later_ms;
        node.run(&command(ALICE, RevokeAgentTokens(agent(4)).into())).expect("accepted");
        assert_eq!(node.world.state.agents[&agent(4)].token_epoch, 1);
    }
}
