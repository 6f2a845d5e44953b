//! Calls in a cluster of real processes: budgets and approvals are exact across nodes, and nothing
//! is admitted after a revocation or without a quorum.

use futures_util::future::join_all;
use serde_json::{Value, json};

use crate::testkit::{
    cluster::{Script, caller, leader, signal},
    harness::{Caller, TestResponse, text, until},
    tool_caller::{
        ToolCaller, approval_above, approve, assert_same_admission, budget, decided, outcomes,
        policy, send_batch, spent,
    },
};

/// Sends an attempt, and retries it while the node is unavailable.
async fn settled(caller: &ToolCaller, body: &Value) -> TestResponse {
    let send = || async { Some(caller.send(body).await).filter(|it| it.status != 503) };
    until("a decision", send).await
}

/// Sends all bodies at once, round-robin across `nodes`, and returns the decisions.
async fn race(caller: &ToolCaller, nodes: &[Caller], bodies: &[Value]) -> Vec<Value> {
    let send = async |(body, node)| settled(&caller.at(node), body).await.expect(200);
    join_all(bodies.iter().zip(nodes.iter().cycle()).map(send)).await
}

fn refunds(caller: &ToolCaller, count: usize, cents: u64) -> Vec<Value> {
    (0..count).map(|_| caller.body("refund", &json!({"cents": cents}))).collect()
}

fn count(decisions: &[Value], wanted: &str) -> usize {
    decisions.iter().filter(|it| it["decision"] == wanted).count()
}

async fn reviewer(admin: &Caller) -> Caller {
    let key =
        json!({"name": "reviewer", "environment": "live", "permissions": ["approvals:write"]});
    admin.with_key(Some(&text(&admin.post("/v1/api-keys", &key).await.expect(201), "key")))
}

fn log_index(response: &TestResponse) -> u64 {
    response.header("authrai-log-index").and_then(|index| index.parse().ok()).expect("an index")
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn three_nodes_share_one_budget_one_attempt_and_one_approval() {
    let dir = tempfile::tempdir().expect("a directory");
    let script = Script::new(dir.path());
    let info = script.start();
    let nodes = [0, 1, 2].map(|node| caller(&info, node, "api_key"));
    let (api, reviewer) = (&nodes[0], reviewer(&nodes[0]).await);
    let path = policy(api, &[approval_above(100), budget(1_000)]).await;
    let caller = ToolCaller::of(api, &api.agent("bot").await).await;

    let retries = race(&caller, &nodes, &vec![refunds(&caller, 1, 99).remove(0); 30]).await;
    assert!(retries[0]["seq"].is_u64(), "{retries:?}");
    for retry in &retries {
        assert_same_admission(&retries[0], retry);
    }

    let pending = race(&caller, &nodes, &refunds(&caller, 30, 200)).await;
    assert!(pending.iter().all(|it| *it == pending[0]), "{pending:?}");
    approve(&reviewer, &pending[0]).await.expect(200);
    let naming: Vec<_> = (0..30).map(|_| caller.resuming(&pending[0], 200)).collect();
    let decisions = race(&caller, &nodes, &naming).await;
    assert_eq!((count(&decisions, "allowed"), count(&decisions, "denied")), (1, 29));

    approve(&reviewer, &caller.refund(201).await).await.expect(200);
    let decisions = race(&caller, &nodes, &refunds(&caller, 30, 201)).await;
    assert_eq!((count(&decisions, "allowed"), count(&decisions, "pending")), (1, 29));

    // 500 cents are left.
    let decisions = race(&caller, &nodes, &refunds(&caller, 120, 7)).await;
    assert_eq!((count(&decisions, "allowed"), count(&decisions, "throttled")), (71, 49));
    decided("allowed", caller.refund(3).await);
    assert_eq!((spent(api, &path).await, api.count("call.allowed").await), (1_000, 75));
    assert_eq!(api.count("approval.requested").await, 3);
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn a_learner_forwards_calls_and_serves_held_ones() {
    let dir = tempfile::tempdir().expect("a directory");
    let script = Script::new(dir.path());
    let info = script.start_with("--nodes 1 --learners 1");
    let (voter, learner) = (caller(&info, 0, "api_key"), caller(&info, 1, "api_key"));
    policy(&voter, &[approval_above(100), budget(1_000)]).await;
    let caller = ToolCaller::of(&voter, &voter.agent("bot").await).await.at(&learner);
    let large = json!({"cents": 100, "note": "x".repeat(8 << 20)});
    decided("allowed", caller.call("refund", &large).await);

    let pending = caller.at(&voter).refund(900).await;
    assert_eq!(caller.held(&pending).await.expect(200)["arguments"], json!({"cents": 900}));
    approve(&reviewer(&learner).await, &pending).await.expect(200);
    decided("allowed", caller.refund(900).await);
    decided("throttled", caller.at(&voter).refund(1).await);

    voter.post("/v1/tokens/revoke", &json!({"token": caller.token()})).await.expect(200);
    caller.send(&caller.body("lookup", &json!({}))).await.expect_problem(401, "invalid_token");
    caller.held(&pending).await.expect_problem(401, "invalid_token");
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn a_learner_limits_batched_calls_per_caller_and_not_per_address() {
    let dir = tempfile::tempdir().expect("a directory");
    let script = Script::new(dir.path());
    let info = script.start_with("--nodes 1 --learners 1");
    let learner = caller(&info, 1, "api_key");

    // Together, the batches exceed what one address can have forwarded.
    let mut batches = Vec::new();
    for name in ["first", "second"] {
        let caller = ToolCaller::of(&learner, &learner.agent(name).await).await;
        let mut items: Vec<_> = (0..99).map(|cents| caller.batched_refund(cents)).collect();
        items.push(json!({"token": "unknown", "call": {}}));
        batches.push(items);
    }

    for response in join_all(batches.iter().map(|items| send_batch(&learner, items))).await {
        let results = outcomes(&response);
        assert_eq!(results[..99], ["allowed"; 99]);
        assert_eq!(results[99], "send_alone");
    }
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn no_call_is_admitted_after_a_revocation_or_without_a_quorum() {
    let dir = tempfile::tempdir().expect("a directory");
    let script = Script::new(dir.path());
    let info = script.start();
    let nodes = [0, 1, 2].map(|node| caller(&info, node, "api_key"));
    let (operator, agent) = (caller(&info, 0, "operator_key"), nodes[0].agent("bot").await);
    for round in 0..27 {
        let (here, there) = (&nodes[round % 3], &nodes[round / 3 % 3]);
        let caller = ToolCaller::of(here, &agent).await;
        let (bodies, token) = (refunds(&caller, 8, 1), json!({"token": caller.token()}));
        let calls = join_all(bodies.iter().map(|body| caller.send(body)));
        let (responses, revoked) = tokio::join!(calls, there.post("/v1/tokens/revoke", &token));
        revoked.expect(200);
        for admitted in responses.iter().filter(|it| it.status == 200) {
            assert!(log_index(admitted) < log_index(&revoked), "{}", admitted.text);
        }
        for node in &nodes {
            settled(&caller.at(node), &bodies[0]).await.expect_problem(401, "invalid_token");
        }
    }

    // The leader still holds its lease when the others die, so only the log can stop the call.
    let leads = until("a leader", || leader(&operator)).await;
    let caller = ToolCaller::of(&nodes[leads], &agent).await;
    let bodies = refunds(&caller, 2, 1);
    decided("allowed", settled(&caller, &bodies[0]).await.expect(200));
    for follower in [leads + 1, leads + 2] {
        signal(&info, follower % 3, "-9");
    }
    for response in join_all(bodies.iter().map(|body| caller.send(body))).await {
        response.expect(503);
    }
}
