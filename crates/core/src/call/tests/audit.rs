//! Tests for what the audit log and the Raft log record about calls.

use super::*;

fn audited(rules: Vec<Rule>) -> Node {
    let mut node = Node::new(rules);
    node.set_tools(vec![new_tool("refund", "db.read")]);
    node
}

impl Node {
    /// Returns the data of the last command's last event.
    fn data(&self) -> &Value {
        &self.events.last().expect("an event").1
    }

    /// Runs a tick in five seconds, which flushes counted denials.
    fn flush(&mut self) {
        self.world.state.clock += 5_000;
        self.run(&command(NODE, Tick.into())).expect("accepted");
    }
}

#[test]
fn the_event_of_a_call_shows_who_called_what_and_who_approved_it() {
    let mut node = audited(vec![budget("b", 100, Per::Agent), review_rule()]);
    let id = held(node.call_with(DANA, 49, |_| {}));
    let requested = node.data().clone();
    node.approve(id);
    assert_eq!(node.call(DANA, 49), ALLOWED);
    let expected = json!({
        "subject": usr(1).to_string(),
        "act": { "sub": agent(1).to_string() },
        "grant_id": grt(1).to_string(),
        "client_name": "Client",
        "scope": ["db.read"],
        "target_service": SERVICE,
        "resource_id": crate::testing::client_samples::res(1).to_string(),
        "tool": "refund",
        "arguments": { "cents": 49 },
        "call_hash": requested["call_hash"],
        "cost": 49,
        "rule": 1,
        "approval_id": id.to_string(),
        "approved_by": [usr(2).to_string()],
    });
    assert_eq!(*node.data(), expected);
}

#[test]
fn call_events_show_the_tool_its_audited_arguments_and_its_cost() {
    let fields = |node: &Node| ["tool", "arguments", "cost"].map(|it| node.data()[it].clone());
    let mut node = audited(vec![budget("b", 100, Per::Agent)]);
    for (cents, name) in [(5, "call.allowed"), (500, "call.denied")] {
        let expected = [json!("refund"), json!({ "cents": cents }), json!(cents)];
        node.call(OWN, cents);
        assert_eq!((node.names(), fields(&node)), (vec![name], expected));
        assert!(node.data()["call_hash"].is_string());
    }
}

#[test]
fn an_admission_has_the_sequence_number_of_its_event() {
    for needs_approval in [false, true] {
        let rules = [budget("b", 100, Per::Agent)].into_iter();
        let mut node = Node::new(rules.chain(needs_approval.then(review_rule)).collect());
        if needs_approval {
            node.approved(OWN, 5);
        }
        let answer = node.call_with(OWN, 5, |_| {});
        assert_eq!(node.names().last(), Some(&"call.allowed"));
        let seq = node.world.state.chain_end(ALICE_TENANT);
        assert_eq!(answer, Ok(Outcome::CallAdmitted(Admission { seq })));
    }
}

#[test]
fn only_the_command_that_opens_an_approval_has_unaudited_arguments_and_no_event_does() {
    let limit = || budget("b", 100, Per::Agent);
    for (rules, is_approved, cents, answer) in [
        (vec![limit()], false, 5, ALLOWED),
        (vec![limit()], false, 500, THROTTLED),
        (vec![call_rule(Effect::Deny)], false, 5, "TokenDenied"),
        (vec![review_rule()], false, 5, PENDING),
        (vec![review_rule()], true, 5, ALLOWED),
    ] {
        let mut node = audited(rules);
        if is_approved {
            node.approved(OWN, cents);
        }
        let call = node.propose(OWN, cents, |_| {});
        let digest = hex::encode(call.request.call.digest);
        let logged = String::from_utf8_lossy(&codec::encode(&call)).into_owned();
        assert_eq!(logged.contains("private"), answer == PENDING, "{answer}");
        assert_eq!(kind(node.run(&by_caller(call))), answer);
        assert_eq!(node.data()["arguments"], json!({ "cents": cents }));
        let events = json!(node.events).to_string();
        assert!(!events.contains("private") && !events.contains(&digest), "{events}");
    }
}

#[test]
fn a_call_shows_no_arguments_unless_its_resource_lists_them() {
    let mut node = Node::new(Vec::new());
    assert_eq!(node.call(OWN, 5), ALLOWED);
    let first = node.data().clone();
    assert_eq!(first.get("arguments"), None);
    assert_eq!(node.call(OWN, 5), ALLOWED);
    assert_ne!(node.data()["call_hash"], first["call_hash"], "equal calls cannot be linked");
}

#[test]
fn a_command_with_more_arguments_than_a_node_would_log_is_rejected() {
    let argument = |name: usize, text: usize| AuditedArgument {
        name: "n".repeat(name),
        form: ArgumentForm::Text,
        text: "t".repeat(text),
    };
    let sample = || refund(json!({}), 1);
    let node = Node::new(Vec::new());
    for call in [
        refund(arguments_of(limits::REVIEWED_ARGUMENTS_MAX_BYTES + 1), 1),
        Call { bytes: 1, ..sample() },
        Call { audited: vec![argument(1, 1); limits::AUDITED_ARGUMENTS_MAX + 1], ..sample() },
        Call { audited: vec![argument(limits::ARGUMENT_NAME_MAX_BYTES + 1, 1)], ..sample() },
        Call { audited: vec![argument(1, 2 * limits::AUDITED_ARGUMENT_MAX_BYTES)], ..sample() },
    ] {
        let call = by_caller(node.world.call(1, OWN).with(|it| it.call = Arc::new(call)));
        assert_eq!(invalid_field(node.world.state.decide(T0, &call)), "arguments");
    }
}

#[test]
fn denied_and_throttled_calls_coalesce_and_a_retried_command_counts_once() {
    for (rule, reason) in [
        (call_rule(Effect::Deny), "policy_denied"),
        (budget("b", 1, Per::Agent), "policy_throttled"),
    ] {
        let (mut node, mut written) = (audited(vec![rule]), Vec::new());
        let first_seq = node.world.state.chain_end(ALICE_TENANT) + 1;
        for _ in 0..20 {
            let call = by_caller(node.propose(DANA, 5, |_| {}));
            let answer = node.run(&call);
            written.append(&mut node.events);
            assert_eq!((node.run(&call), node.names()), (answer, vec![]));
        }
        node.restart();
        node.flush();
        assert_eq!(node.data()["repeat_of"], first_seq);
        written.append(&mut node.events);
        let shown =
            written.iter().map(|(name, it)| json!([name, it["reason"], it["count"], it["tool"]]));
        let expected = [1, 19].map(|count| json!(["call.denied", reason, count, "refund"]));
        assert_eq!(shown.collect::<Vec<_>>(), expected);
    }
}

#[test]
fn a_flood_of_distinct_denials_is_summarized_and_all_are_counted() {
    let (mut node, mut written) = (audited(vec![call_rule(Effect::Deny)]), Vec::new());
    node.set_plan(100);
    for cents in 0..400 {
        assert_eq!(node.call(OWN, cents), "TokenDenied");
        written.append(&mut node.events);
    }
    node.flush();
    assert_eq!((node.names(), &node.data()["reason"]), (vec!["call.denied"], &json!("summarized")));
    written.append(&mut node.events);
    assert!(written.len() < 250, "{} events", written.len());
    assert_eq!(written.iter().filter_map(|(_, it)| it["count"].as_u64()).sum::<u64>(), 400);
}

#[tier::extended]
#[test]
fn one_agent_or_person_cannot_spend_the_whole_event_quota() {
    let scope: Vec<_> = (0..limits::SCOPES_MAX).map(|n| format!("db.{n:0>120}")).collect();
    for (bearer, owner, other) in
        [(OWN, capacity::ShareOwner::Agent, OTHER_AGENT), (30, capacity::ShareOwner::Person, SAM)]
    {
        let mut node = Node::new(Vec::new());
        let token =
            node.world.asserted_token(30, 1).with(|request| request.scope = texts(&["db.*"]));
        node.world.accepts(&by_holder(token));
        node.set_plan(2_000);
        let large = |node: &mut Node| node.call_with(bearer, 5, |it| it.scope.clone_from(&scope));
        let rejection = (0..2_000).find_map(|_| large(&mut node).err());
        let Some(Rejection::CapacityExceeded(spent)) = rejection else { panic!("{rejection:?}") };
        assert_eq!((spent.kind, spent.owner), (capacity::CapacityKind::EventQuota, owner));
        let state = &node.world.state;
        let quota =
            state.plan_of(org(1)).expect("a plan").limits.event_bytes_per_day().expect("a quota");
        let used = state.usage_of(org(1), T0).event_bytes_today;
        assert!((quota / 10..quota / 2).contains(&used), "{owner:?}: {used} of {quota} bytes");
        assert_eq!(node.call(other, 5), ALLOWED);
    }
}
