//! Byte quotas for stored data and for daily audit events. Exceeding either is reported, and never
//! blocks revocation.

use authrai_core::limits;
use serde_json::{Value, json};

use crate::testkit::harness::{Caller, TestNode, TestResponse, assert_fields, text};

/// Two plans: a larger one, and one with the smallest quotas and enough tokens that the state quota
/// runs out before the daily event quota.
const PLANS: &str = "[\
    { name = 'small', price = 'Free', self_service = true, agents = 1, tokens_per_month = 4000, webhooks = 0, requests_per_second = 100000 }, \
    { name = 'large', price = 'Free', self_service = true, agents = 9, tokens_per_month = 90000, webhooks = 0, requests_per_second = 100000 }]";
/// The number of rules in a policy of nearly maximum size.
const RULES: usize = limits::POLICY_MAX_BYTES / (limits::CONDITION_MAX_BYTES + 60);
/// More requests than either quota permits.
const REQUESTS_MAX: usize = 1_000;

/// Returns the rules for a policy of nearly maximum size, filled with `letter`.
fn rules(letter: &str) -> Value {
    let filling = letter.repeat(limits::CONDITION_MAX_BYTES - 40);
    let rule = json!({"effect": "deny", "condition": format!("request.intent == '{filling}'")});
    json!(vec![rule; RULES])
}

async fn create(api: &Caller) -> TestResponse {
    let body = json!({"name": "p", "priority": 1, "rules": rules("a"), "is_active": false});
    api.post("/v1/policies", &body).await
}

/// Repeats a request until its status is no longer `status`. Returns the number of successes, and
/// the last response.
async fn repeat_until_rejected<F: Future<Output = TestResponse>>(
    status: u16,
    mut ask: impl FnMut(usize) -> F,
) -> (usize, TestResponse) {
    for number in 0..REQUESTS_MAX {
        let response = ask(number).await;
        if response.status != status {
            return (number, response);
        }
    }
    panic!("none of {REQUESTS_MAX} requests was rejected");
}

#[tier::nightly]
#[tokio::test]
async fn exhausted_quotas_are_reported_and_do_not_prevent_revocation() {
    let node = TestNode::start_with(&[
        ("plans.offered", PLANS),
        ("plans.default", "small"),
        ("dev.plan", "small"),
    ])
    .await;
    let api = &node.api;
    let agent = api.agent("a").await;
    let tokens = [api.token(&agent, &["a.read"]).await, api.token(&agent, &["b.read"]).await];

    // The quota for stored bytes.
    let (created, rejected) = repeat_until_rejected(201, |_| create(api)).await;
    let body = rejected.expect_problem(402, "plan_limit_reached");
    let expected = json!({"quota": "state_bytes", "plan": "small", "upgrade_to": "large"});
    assert_fields(&body, expected);
    let billing = api.get("/v1/billing").await.expect(200);
    let [used, most] = [&billing["usage"], &billing["limits"]]
        .map(|of| of["state_bytes"].as_u64().expect("a number"));
    assert!(used >= most && used < most + 2 * limits::POLICY_MAX_BYTES as u64, "{used} of {most}");
    assert!(created as u64 >= most / (limits::POLICY_MAX_BYTES as u64 + 1024), "{created}");
    api.post("/v1/tokens", &json!({"agent_id": agent, "scope": ["c.read"]}))
        .await
        .expect_problem(402, "plan_limit_reached");
    // Deleted data no longer counts.
    let listed = api.get("/v1/policies?limit=3").await.expect(200);
    let ids: Vec<_> = listed["data"].as_array().expect("a list").iter().collect();
    let path = |place: usize| format!("/v1/policies/{}", text(ids[place], "id"));
    for place in [1, 2] {
        api.delete(&path(place)).await.expect(200);
    }
    create(api).await.expect(201);

    // The daily event quota, which also counts changes that do not grow the stored data.
    let change = |number: usize| {
        let (path, body) = (path(0), json!({"rules": rules(["b", "c"][number % 2])}));
        async move { api.patch(&path, &body).await }
    };
    let (_, rejected) = repeat_until_rejected(200, change).await;
    rejected.expect_problem(429, "event_quota_reached");
    let wait: u64 = rejected.header("retry-after").and_then(|s| s.parse().ok()).expect("seconds");
    assert!((1..=86_400).contains(&wait), "the wait must end at midnight: {wait}");
    let billing = api.get("/v1/billing").await.expect(200);
    let [used, most] = [("usage", "event_bytes_today"), ("limits", "event_bytes_per_day")]
        .map(|(of, name)| billing[of][name].as_u64().unwrap_or_else(|| panic!("{billing}")));
    assert!(used >= most, "{used} of {most}");

    // Revocations and verifications still succeed.
    assert_eq!(api.verdict(&tokens[0].0).await, "valid");
    api.post("/v1/tokens/revoke", &json!({"token_id": tokens[0].1})).await.expect(200);
    assert_eq!(api.verdict(&tokens[0].0).await, "revoked");
    api.patch(&format!("/v1/agents/{agent}"), &json!({"status": "paused"})).await.expect(200);
    api.delete(&path(0)).await.expect(200);
    // Other organizations are not affected.
    let (_, other) = node.tenant("other", "live").await;
    other.agent("b").await;
    // A larger plan has larger quotas.
    api.put("/v1/billing/plan", &json!({"plan": "large"})).await.expect(200);
    create(api).await.expect(201);
    node.stop().await;
}
