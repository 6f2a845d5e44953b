//! Rate limits: per key, as set by the plan, and per address, which is off by default.

use std::time::Instant;

use reqwest::Method;
use serde_json::json;
use tokio::task::JoinSet;

use crate::{
    api::audit::log::Stream,
    testkit::{
        clock::{Clock, MINUTE, SECOND},
        harness::{Caller, TestNode, TestResponse, text, until},
    },
};

const PLANS: &str = "[\
    { name = 'slow', price = 'Free', self_service = true, requests_per_second = 5 }, \
    { name = 'quick', price = 'Free', self_service = true, requests_per_second = 100000 }]";

async fn node_on(plan: &str) -> TestNode {
    TestNode::start_with(&[("plans.offered", PLANS), ("dev.plan", plan)]).await
}

/// Returns the remaining requests and the limit, from the rate-limit headers.
fn rate_limit(response: &TestResponse) -> (u64, u64) {
    let number = |header: &str, name: &str| {
        let text = response.header(header).unwrap_or_else(|| panic!("no {header}"));
        let rest = text.strip_prefix("\"requests\";").unwrap_or_else(|| panic!("{text}"));
        let value = rest.split(';').find_map(|parameter| parameter.strip_prefix(name));
        value.and_then(|value| value.parse().ok()).unwrap_or_else(|| panic!("{name} in {text}"))
    };
    assert_eq!(number("ratelimit-policy", "w="), 1);
    (number("ratelimit", "r="), number("ratelimit-policy", "q="))
}

/// Sends concurrent requests with all keys of an organization on the `slow` plan. Returns the
/// rejected ones.
async fn rejected(keys: &[Caller], times: usize) -> Vec<TestResponse> {
    let began = Instant::now();
    let mut requests = JoinSet::new();
    for key in keys.iter().cycle().take(times) {
        let key = key.clone();
        requests.spawn(async move { key.get("/v1/agents").await });
    }
    let mut responses = requests.join_all().await;
    responses.retain(|response| response.status != 200);
    let (granted, took) = (times - responses.len(), began.elapsed());
    assert!(granted <= 5 + 5 * (took.as_secs() as usize + 1), "{granted} within {took:?}");
    for response in &responses {
        response.expect_problem(429, "rate_limited");
        assert_eq!(response.header("retry-after"), Some("1"));
        assert_eq!(rate_limit(response), (0, 5));
    }
    responses
}

#[tokio::test]
async fn only_responses_to_a_valid_key_contain_its_rate_limit() {
    let node = node_on("quick").await;
    let limited = node.key("live", &["agents:read"]).await;
    for (what, response) in [
        ("a success", limited.get("/v1/agents").await),
        ("a 403", limited.get("/v1/tokens").await),
        ("a 403 for the wrong kind of key", limited.get("/v1/organizations").await),
        ("a 404", limited.get("/v1/agents/agent_x").await),
        ("a 400", limited.get("/v1/agents?limit=x").await),
        ("a 422", node.api.post("/v1/agents", &json!({})).await),
    ] {
        let (left, most) = rate_limit(&response);
        assert!(most == 100_000 && left < most, "{what}: {left} of {most}");
    }
    let (_, most) = rate_limit(&node.operator.get("/v1/organizations").await);
    assert_eq!(most, 10_000, "an operator key must have its own rate");
    let nobody = node.api.with_key(None);
    for response in [
        nobody.get("/v1/agents").await,
        nobody.with_key(Some("rai_pk_live_x")).get("/v1/agents").await,
        nobody.get("/healthz").await,
        nobody.post("/v1/tokens/verify", &json!({"token": "x"})).await,
    ] {
        assert_eq!(response.header("ratelimit"), None, "{}", response.status);
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_key_over_its_rate_gets_a_429_and_other_keys_are_not_affected() {
    let Some(clock) = Clock::own() else { return };
    let node = node_on("slow").await;
    // Requests made during startup count too.
    clock.advance(MINUTE);
    assert_eq!(rate_limit(&node.api.get("/v1/agents").await).0, 4);
    let rejected = rejected(std::slice::from_ref(&node.api), 40).await;
    assert!(rejected.len() <= 36, "the full bucket permits four requests");
    // The rate limit is checked before permissions.
    let empty = until("an empty bucket", || async {
        let response = node.api.get("/v1/organizations").await;
        (response.status == 429).then_some(response)
    })
    .await;
    empty.expect_problem(429, "rate_limited");
    node.operator.get("/v1/organizations").await.expect(200);
    node.api.with_key(Some("rai_pk_live_x")).get("/v1/agents").await.expect(401);
    clock.advance(SECOND);
    node.api.get("/v1/agents").await.expect(200);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn all_keys_of_an_organization_share_one_rate_limit() {
    let node = TestNode::start_with(&[("plans.offered", PLANS), ("plans.default", "slow")]).await;
    let (organization, first) = node.tenant("Many keys", "live").await;
    let path = format!("/v1/organizations/{organization}/api-keys");
    let mut keys = vec![first];
    for number in 0..11 {
        let body = json!({"name": format!("{number}"), "environment": "live"});
        let made = node.operator.post(&path, &body).await.expect(201);
        keys.push(node.api.with_key(made["key"].as_str()));
    }
    let rejected = rejected(&keys, 5 * keys.len()).await;
    let detail = text(&rejected.first().expect("a rejected request").json(), "detail");
    assert!(detail.contains("All keys in this organization and environment combined"), "{detail}");
    // Other organizations are not affected.
    let (_, other) = node.tenant("Other", "live").await;
    other.get("/v1/agents").await.expect(200);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_event_stream_does_not_count_toward_its_keys_rate_limit() {
    let settings = [("plans.offered", PLANS), ("dev.plan", "slow"), ("plans.default", "quick")];
    let node = TestNode::start_with(&settings).await;
    let (_, busy) = node.tenant("Busy", "live").await;
    let mut stream = Stream::open(&node.api, "", None).await;
    for number in 0..100 {
        busy.agent(&format!("agent {number}")).await;
    }
    // This key has sent only two requests: for the stream, and this one.
    let (left, most) = rate_limit(&node.api.get("/v1/agents").await);
    assert!(left >= most - 2, "{left} of {most}");
    node.api.agent("own").await;
    let (_, event, _) = stream.event().await.expect("an event");
    assert_eq!(event, "agent.created");
    node.stop().await;
}

#[tokio::test]
async fn a_plan_change_updates_the_rate_limit_immediately() {
    let Some(clock) = Clock::own() else { return };
    let node = node_on("slow").await;
    // Requests made during startup count too.
    clock.advance(SECOND);
    node.api.put("/v1/billing/plan", &json!({"plan": "quick"})).await.expect(200);
    for _ in 0..20 {
        assert_eq!(rate_limit(&node.api.get("/v1/agents").await).1, 100_000);
    }
    node.stop().await;
}

async fn verify(node: &Caller) -> TestResponse {
    let body = json!({"token": "rai_live_x"});
    node.with_key(None).send(Method::POST, "/v1/tokens/verify", Some(&body)).await
}

#[tokio::test]
async fn verifications_per_address_are_limited_only_if_configured() {
    let node = TestNode::start_with(&[("rate_limits.verify_per_address", "3")]).await;
    let over = until("a rejected verification", || async {
        let response = verify(&node.api).await;
        let (left, most) = rate_limit(&response);
        assert!(most == 3 && left < 3);
        (response.status == 429).then_some(response)
    })
    .await;
    over.expect_problem(429, "rate_limited");
    assert_eq!(over.header("retry-after"), Some("1"));
    let batch = node.api.with_key(None);
    let batch = until("a rejected batch", || async {
        let response = batch.post("/v1/tokens/verify/batch", &json!({"tokens": ["x"]})).await;
        (response.status == 429).then_some(response)
    })
    .await;
    batch.expect_problem(429, "rate_limited");
    // Other routes are not affected.
    node.api.get("/v1/agents").await.expect(200);
    node.stop().await;

    let node = TestNode::start().await;
    for _ in 0..50 {
        let response = verify(&node.api).await;
        assert_eq!((response.status.as_u16(), response.header("ratelimit")), (200, None));
    }
    node.stop().await;
}

#[tokio::test]
async fn only_a_trusted_proxy_can_name_the_addresses_that_are_limited() {
    for (proxies, all_pass) in [("127.0.0.0/8", true), ("192.0.2.1", false)] {
        let settings =
            [("rate_limits.verify_per_address", "1"), ("server.trusted_proxies", proxies)];
        let node = TestNode::start_with(&settings).await;
        let mut requests = JoinSet::new();
        for client in 1..=50 {
            let node = node.api.with_key(None);
            requests.spawn(async move {
                let address = format!("198.51.100.{client}");
                // The proxy has appended the address to what the client sent.
                let appended = format!("é, {address}");
                let headers =
                    [("x-forwarded-for", appended.as_str()), ("forwarded", "for=203.0.113.5")];
                let body = json!({"token": "rai_live_x"});
                node.send_with(Method::POST, "/v1/tokens/verify", Some(&body), &headers).await
            });
        }
        let responses = requests.join_all().await;
        assert_eq!(responses.iter().all(|response| response.status == 200), all_pass, "{proxies}");
        node.stop().await;
    }
}
