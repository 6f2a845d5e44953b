//! Plans are metered, and nothing that revokes access waits for them or for other long work.

use std::{sync::mpsc, time::Duration};

use authrai_api_base::{app::App, request::client::Client};
use authrai_core::id::{OrgId, Tenant};
use authrai_scheduling::check::poll;
use serde_json::{Value, json};

use crate::testkit::{
    browser::Person,
    harness::{Caller, TestNode, text},
    tool_caller::payments,
};

pub(super) async fn tenant_of(api: &Caller) -> Tenant {
    let session = api.get("/v1/session").await.expect(200);
    Tenant::live(text(&session, "organization_id").parse().expect("an ID"))
}

fn no_agents() -> Value {
    json!({"configuration": {"agents": []}, "prune": true})
}

/// Returns a job that runs until its sender, which is added to `senders`, is dropped.
fn endless_job(senders: &mut Vec<mpsc::Sender<()>>) -> impl FnOnce() -> bool + use<> {
    let (send, receive) = mpsc::channel();
    senders.push(send);
    move || receive.recv().is_ok()
}

/// Occupies every thread for plans, large bodies, lists and audit reads until the result is dropped.
/// One poll starts a job if a thread is free, and the job outlives its future.
async fn occupy_threads(app: &App, own: Tenant) -> Vec<mpsc::Sender<()>> {
    let others = (1..=16).map(|org| Tenant::live(OrgId::from_ulid(org)));

    let mut senders = Vec::new();
    for tenant in [own].into_iter().chain(others) {
        let turn = app.plan_queue.turn(tenant.into()).await.expect("a turn");
        let client = Client::Organization(tenant.org).into();
        poll(Box::pin(turn.run(endless_job(&mut senders))).as_mut());
        poll(Box::pin(app.input_queue.run_unmetered(client, endless_job(&mut senders))).as_mut());
        poll(Box::pin(app.pages.run(tenant.org, endless_job(&mut senders))).as_mut());
        poll(Box::pin(app.audit.run(tenant, 1, endless_job(&mut senders))).as_mut());
    }
    senders
}

#[tokio::test(flavor = "multi_thread")]
async fn revocations_succeed_while_long_work_occupies_every_thread() {
    let node = TestNode::start().await;
    let api = &node.api;
    let resource = payments(api).await;
    let tools =
        |hidden| json!({"tools": [{"name": "refund", "scope": "refund", "hidden": hidden}]});
    api.patch(&resource, &tools(false)).await.expect(200);
    let (token, _) = api.token(&api.agent("bot").await, &["a"]).await;
    let person = format!("/v1/people/{}", Person::new(api, "Eve", &["member"]).await.id);
    let key = api.post("/v1/api-keys", &json!({"name": "leaked", "environment": "live"})).await;
    let contain = format!("/v1/api-keys/{}/contain", text(&key.expect(201), "id"));

    let jobs = occupy_threads(node.server().app(), tenant_of(api).await).await;

    api.patch(&person, &json!({"status": "suspended"})).await.expect(200);
    // The second containment is that of a deleted key.
    for path in [&contain, &contain, &format!("{person}/offboard")] {
        api.get(path).await.expect(200);
        api.post(path, &json!({})).await.expect(200);
    }
    for rule in [
        json!({"effect": "deny", "tools": ["refund"]}),
        json!({"effect": "deny", "condition": "agent.name == 'bot'"}),
    ] {
        let policy = api.post("/v1/policies", &json!({"name": "stop", "rules": [rule]})).await;
        api.delete(&format!("/v1/policies/{}", text(&policy.expect(201), "id"))).await.expect(200);
    }
    api.patch(&resource, &tools(true)).await.expect(200);
    api.delete(&resource).await.expect(200);

    let mut pruning = no_agents();
    pruning["overwrite"] = json!(["bot"]);
    api.post("/v1/configuration/apply", &pruning).await.expect(200);
    assert_ne!(api.verdict(&token).await, "valid");

    drop(jobs);
    node.stop().await;
}

#[tokio::test]
async fn a_tenant_that_has_used_its_time_for_plans_can_still_apply() {
    let node = TestNode::start().await;
    let reader = node.key("live", &["agents:read"]).await;
    let other = node.key("test", &["agents:read"]).await;
    let tenant = tenant_of(&node.api).await;
    let turn = node.server().app().plan_queue.turn(tenant.into()).await.expect("a turn");
    turn.charge(Duration::from_secs(600));

    for (caller, route) in [(&node.api, "plan"), (&reader, "apply")] {
        let rejected = caller.post(&format!("/v1/configuration/{route}"), &no_agents()).await;
        rejected.expect_problem(429, "rate_limited");
        assert!(rejected.header("retry-after").is_some());
    }
    other.post("/v1/configuration/plan", &no_agents()).await.expect(200);
    node.api.post("/v1/configuration/apply", &no_agents()).await.expect(200);
    node.stop().await;
}
