//! Webhooks: the received messages, their signatures, and the handling of failed deliveries.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use authrai_core::limits;
use futures_util::{StreamExt, stream};
use reqwest::Method;
use serde_json::{Value, json};

use crate::testkit::{
    clock::{Clock, DAY, MINUTE},
    harness::{Caller, TIMEOUT, TestNode, assert_fields, free_address, text, until, until_true},
    receiver::{Arrived, Receiver, Reply, deliveries, register},
};

/// Two retries, which come only when a test advances the clock by [`RETRY_DELAY`].
const TWO_RETRIES: &[(&str, &str)] = &[("webhooks.retry_schedule", "600,600")];
const RETRY_DELAY: Duration = Duration::from_secs(600);

async fn audit(api: &Caller) -> BTreeMap<String, Value> {
    let page = api.get("/v1/audit?limit=100").await.expect(200);
    let events = page["data"].as_array().cloned().expect("events");
    events.into_iter().map(|event| (text(&event, "id"), event)).collect()
}

async fn agents(api: &Caller, number: usize) -> BTreeSet<String> {
    let calls = (0..number).map(|_| async { api.agent("notified").await });
    stream::iter(calls).buffer_unordered(16).collect().await
}

/// Waits for a delivery with this status.
async fn delivery_with(api: &Caller, webhook: &str, status: &str) -> Value {
    until(status, || async {
        let log = deliveries(api, webhook).await;
        log.into_iter().find(|delivery| delivery["status"] == status)
    })
    .await
}

fn agents_in(arrived: &[Arrived]) -> BTreeSet<String> {
    arrived.iter().map(|one| text(&one.body()["data"], "agent_id")).collect()
}

#[tokio::test]
async fn every_event_is_delivered_once_with_a_valid_signature() {
    let node = TestNode::start_with(&[("dev.plan", "free")]).await;
    let receiver = Receiver::start().await;
    node.api.agent("before").await;
    let (webhook, secret) = register(&node.api, &receiver.url(), &["*"]).await;

    let agent = node.api.agent("watched").await;
    let (_, token) = node.api.token(&agent, &["db.read"]).await;
    let rule = json!({"effect": "deny", "scopes": ["db.write"]});
    let policy = json!({"name": "p", "rules": [rule]});
    let policy = text(&node.api.post("/v1/policies", &policy).await.expect(201), "id");
    let write = json!({"agent_id": agent, "scope": ["db.write"]});
    node.api.post("/v1/tokens", &write).await.expect_problem(403, "policy_denied");
    let path = format!("/v1/policies/{policy}");
    node.api.patch(&path, &json!({"is_active": false})).await.expect(200);
    node.api.post("/v1/tokens/revoke", &json!({"token_id": token})).await.expect(200);
    node.api.delete(&format!("/v1/agents/{agent}")).await.expect(200);
    node.api.put("/v1/billing/plan", &json!({"plan": "team"})).await.expect(200);

    let expected = [
        "agent.created",
        "token.issued",
        "policy.created",
        "token.denied",
        "policy.deactivated",
        "token.revoked",
        "agent.revoked",
        "billing.plan_upgraded",
    ];
    let arrived = receiver.until_arrived(expected.len()).await;
    let mut kinds: Vec<_> = arrived.iter().map(Arrived::kind).collect();
    kinds.sort_unstable();
    let mut sorted = expected;
    sorted.sort_unstable();
    assert_eq!(kinds, sorted, "each event since the registration once, and no earlier one");
    let received = audit(&node.api).await;
    for message in &arrived {
        assert!(message.is_signed_with(&secret) && message.signatures.len() == 1);
        let body = message.body();
        let event = &received[&message.id];
        let mut data = event["data"].clone();
        for subject in ["agent_id", "token_id", "policy_id"] {
            if !event[subject].is_null() {
                data[subject] = event[subject].clone();
            }
        }
        let expected = json!({
            "id": message.id, "type": event["event"], "timestamp": event["at"],
            "organization_id": body["organization_id"], "environment": "live", "data": data,
        });
        assert_eq!(body, expected);
        assert!(text(&body, "organization_id").starts_with("org_"));
    }
    let of_kind = |kind: &str| arrived.iter().find(|one| one.kind() == kind).expect(kind).body();
    let denied = json!({"reason": "policy_denied", "policy_id": policy, "agent_id": agent});
    assert_fields(&of_kind("token.denied")["data"], denied);
    assert_eq!(of_kind("token.revoked")["data"]["token_id"], token);

    let log = until("the deliveries in the log", || async {
        let log = deliveries(&node.api, &webhook).await;
        (log.len() == expected.len()).then_some(log)
    })
    .await;
    for delivery in log {
        assert_fields(&delivery, json!({"status": "delivered", "attempts": 1}));
        assert_fields(&delivery, json!({"response_status": 204, "error": null}));
        assert!(text(&delivery, "id").starts_with("dlv_"));
    }
    let metrics = node.api.get("/metrics").await.text;
    for series in [
        r#"authrai_webhook_attempts_total{outcome="delivered"} "#,
        r#"authrai_webhook_attempt_seconds_bucket{le="0.005"} "#,
        "authrai_webhook_open_retries ",
    ] {
        assert!(metrics.contains(series), "{series} in {metrics}");
    }
    node.stop().await;
}

#[tokio::test]
async fn an_endpoint_receives_only_subscribed_events_of_its_own_tenant() {
    let node = TestNode::start().await;
    let receiver = Receiver::start().await;
    let test_key =
        node.key("test", &["agents:write", "webhooks:write", "webhooks:read", "audit:read"]).await;
    let (_, other) = node.tenant("Other", "live").await;
    let (webhook, secret) = register(&node.api, &receiver.url(), &["agent.revoked"]).await;
    for api in [&node.api, &test_key, &other] {
        let agent = api.agent("x").await;
        api.delete(&format!("/v1/agents/{agent}")).await.expect(200);
    }
    let path = format!("/v1/webhooks/{webhook}");
    let patched = node.api.patch(&path, &json!({"events": ["agent.paused"]})).await.expect(200);
    assert_eq!(patched["events"], json!(["agent.paused"]));
    let agent = node.api.agent("y").await;
    let pause = json!({"status": "paused"});
    node.api.patch(&format!("/v1/agents/{agent}"), &pause).await.expect(200);
    let arrived = receiver.until_arrived(2).await;
    let kinds: BTreeSet<_> = arrived.iter().map(Arrived::kind).collect();
    assert_eq!(kinds, ["agent.paused".to_owned(), "agent.revoked".to_owned()].into());
    assert_eq!(arrived.len(), 2, "no event of another tenant");

    for stranger in [&test_key, &other] {
        stranger.get(&path).await.expect_problem(404, "not_found");
        stranger.delete(&path).await.expect_problem(404, "not_found");
        assert_eq!(stranger.get("/v1/webhooks").await.expect(200)["total"], 0);
    }
    let listed = node.api.get("/v1/webhooks").await;
    assert_eq!(listed.expect(200)["data"][0]["id"], webhook);
    assert!(!listed.text.contains(&secret), "the secret must be shown only once");
    assert!(!node.api.get("/v1/audit?limit=100").await.text.contains(&secret));
    assert_eq!(node.api.delete(&path).await.expect(200), json!({"id": webhook, "deleted": true}));
    node.api.get(&path).await.expect_problem(404, "not_found");
    node.stop().await;
}

#[tokio::test]
async fn a_failed_delivery_is_retried_with_the_same_id_and_its_response_is_stored() {
    let Some(clock) = Clock::own() else { return };
    let node = TestNode::start_with(TWO_RETRIES).await;
    let receiver = Receiver::start().await;
    receiver.answer_with(Reply { body: "x".repeat(5_000), ..Reply::status(500) });
    let (webhook, secret) = register(&node.api, &receiver.url(), &["agent.created"]).await;
    node.api.agent("x").await;
    let failed = until("the failed delivery", || async {
        deliveries(&node.api, &webhook).await.into_iter().next()
    })
    .await;
    let stored = json!({"response_status": 500, "response_body": "x".repeat(1_024)});
    assert_fields(&failed, stored);
    assert_fields(&failed, json!({"status": "pending", "error": "bad_status"}));
    assert!(failed["next_attempt_at"].is_string());
    let health = async || node.api.get(&format!("/v1/webhooks/{webhook}")).await.expect(200);
    let failing = health().await;
    assert_eq!(failing["last_error"], "the server responded with status 500");
    clock.advance(RETRY_DELAY);
    let attempts = async || delivery_with(&node.api, &webhook, "pending").await["attempts"].take();
    until_true("a second attempt", async || attempts().await == 2).await;
    let listed = node.api.get("/v1/webhooks").await.expect(200);
    assert_eq!(listed["data"][0]["failing_since"], text(&failing, "failing_since"));
    receiver.answer_with(Reply::status(200));
    clock.advance(RETRY_DELAY);
    let delivered = delivery_with(&node.api, &webhook, "delivered").await;
    let arrived = receiver.arrived();
    let expected = json!({"id": failed["id"], "response_body": null, "attempts": arrived.len()});
    assert_fields(&delivered, expected);
    assert_fields(&health().await, json!({"failing_since": null, "last_error": null}));
    assert_eq!(receiver.ids().len(), 1, "every attempt must have the same id");
    assert!(arrived.iter().all(|one| one.raw == arrived[0].raw && one.is_signed_with(&secret)));
    node.stop().await;
}

#[tokio::test]
async fn a_delivery_fails_after_its_last_retry_and_can_be_retried_manually() {
    let Some(clock) = Clock::own() else { return };
    let node = TestNode::start_with(&[("webhooks.retry_schedule", "600")]).await;
    let receiver = Receiver::start().await;
    receiver.answer_with(Reply::status(404));
    let (webhook, _) = register(&node.api, &receiver.url(), &["agent.created"]).await;
    node.api.agent("x").await;
    delivery_with(&node.api, &webhook, "pending").await;
    clock.advance(RETRY_DELAY);
    let failed = delivery_with(&node.api, &webhook, "failed").await;
    assert_fields(&failed, json!({"attempts": 2, "next_attempt_at": null}));
    receiver.answer_with(Reply::status(204));
    let base = format!("/v1/webhooks/{webhook}/deliveries");
    let retry = format!("{base}/{}/retry", text(&failed, "id"));
    let due = node.api.send(Method::POST, &retry, None).await.expect(200);
    assert_fields(&due, json!({"id": failed["id"], "status": "pending"}));
    assert_eq!(delivery_with(&node.api, &webhook, "delivered").await["attempts"], 3);
    assert_eq!(receiver.ids().into_values().collect::<Vec<_>>(), [3]);
    // A successful delivery can be retried too.
    node.api.send(Method::POST, &retry, None).await.expect(200);
    until_true("a repeated delivery", async || receiver.arrived().len() == 4).await;
    let unknown = format!("{base}/dlv_01j1qz4zk8e6m2v7x9c3b5n0ah/retry");
    node.api.send(Method::POST, &unknown, None).await.expect_problem(404, "not_found");
    node.stop().await;
}

#[tokio::test]
async fn a_410_disables_the_endpoint_with_its_reason_and_keeps_the_event() {
    let Some(clock) = Clock::own() else { return };
    let node = TestNode::start_with(TWO_RETRIES).await;
    let receiver = Receiver::start().await;
    receiver.answer_with(Reply::status(410));
    let (webhook, _) = register(&node.api, &receiver.url(), &["agent.created"]).await;
    let path = format!("/v1/webhooks/{webhook}");
    node.api.agent("x").await;

    let disabled = until("the webhook to be disabled", || async {
        let webhook = node.api.get(&path).await.expect(200);
        (webhook["enabled"] == false).then_some(webhook)
    })
    .await;
    let last_error = "the server responded with status 410";
    assert_fields(&disabled, json!({"disabled_reason": "gone", "last_error": last_error}));
    let events = node.api.get("/v1/audit?event=webhook.disabled").await.expect(200);
    assert_eq!(events["data"][0]["data"]["reason"], "gone");

    receiver.answer_with(Reply::status(204));
    node.api.patch(&path, &json!({"enabled": true})).await.expect(200);
    clock.advance(RETRY_DELAY);
    assert_eq!(delivery_with(&node.api, &webhook, "delivered").await["attempts"], 2);
    node.stop().await;
}

fn retry_after(status: u16, value: &str) -> Reply {
    let mut reply = Reply::status(status);
    reply.headers.insert("retry-after", value.parse().expect("a header value"));
    reply
}

#[tokio::test]
async fn a_brief_429_uses_up_no_retry() {
    let Some(clock) = Clock::own() else { return };
    let node = TestNode::start_with(TWO_RETRIES).await;
    let receiver = Receiver::start().await;
    receiver.answer_with(retry_after(429, "30"));
    let (webhook, _) = register(&node.api, &receiver.url(), &["agent.created"]).await;
    node.api.agent("x").await;
    receiver.until_arrived(1).await;

    receiver.answer_with(Reply::status(204));
    clock.run_until(MINUTE, "another attempt", async || receiver.arrived().len() == 2).await;
    assert_eq!(delivery_with(&node.api, &webhook, "delivered").await["attempts"], 1);
    node.stop().await;
}

#[tokio::test]
async fn retry_after_pauses_the_whole_endpoint_until_the_webhook_is_updated() {
    let Some(clock) = Clock::own() else { return };
    let node = TestNode::start_with(TWO_RETRIES).await;
    for reply in [retry_after(429, "3000"), retry_after(503, "Fri, 31 Dec 9999 23:59:59 GMT")] {
        let paused = Receiver::start().await;
        let other = Receiver::start().await;
        paused.answer_with(reply);
        let (webhook, _) = register(&node.api, &paused.url(), &["agent.created"]).await;
        node.api.agent("first").await;
        delivery_with(&node.api, &webhook, "pending").await;

        // Another endpoint's retry shows that this one's would have been due too.
        other.answer_with(Reply::status(500));
        let (other_webhook, _) = register(&node.api, &other.url(), &["agent.created"]).await;
        let during = node.api.agent("during").await;
        delivery_with(&node.api, &other_webhook, "pending").await;
        clock.advance(RETRY_DELAY);
        until_true("a retry", async || other.arrived().len() >= 2).await;
        assert_eq!(paused.arrived().len(), 1);

        let moved = Receiver::start().await;
        let path = format!("/v1/webhooks/{webhook}");
        node.api.patch(&path, &json!({"url": moved.url()})).await.expect(200);
        assert_eq!(agents_in(&moved.until_arrived(1).await), [during].into());
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_target_receives_all_events_after_an_outage() {
    let Some(clock) = Clock::own() else { return };
    let node = TestNode::start_with(TWO_RETRIES).await;
    let address = free_address();
    let url = format!("http://{address}/hook");
    let (webhook, _) = register(&node.api, &url, &["agent.created"]).await;
    let made = agents(&node.api, 150).await;
    until_true("failed deliveries", async || {
        let log = deliveries(&node.api, &webhook).await;
        log.len() == 100 && log.iter().all(|delivery| delivery["error"] == "connection_refused")
    })
    .await;
    let receiver = Receiver::start_at(address).await;
    clock.run_until(RETRY_DELAY, "all events", async || receiver.ids().len() >= made.len()).await;
    assert_eq!(agents_in(&receiver.arrived()), made);
    assert!(receiver.ids().values().all(|times| *times == 1));
    node.stop().await;
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn events_beyond_the_limit_of_open_retries_are_delivered_later() {
    let Some(clock) = Clock::own() else { return };
    let node = TestNode::start_with(TWO_RETRIES).await;
    let address = free_address();
    register(&node.api, &format!("http://{address}/hook"), &["agent.created"]).await;
    let made = agents(&node.api, limits::WEBHOOK_OPEN_RETRIES_MAX + 200).await;
    let full = format!("authrai_webhook_open_retries {}\n", limits::WEBHOOK_OPEN_RETRIES_MAX);
    until_true("the limit of open retries", async || {
        node.api.get("/metrics").await.text.contains(&full)
    })
    .await;
    let receiver = Receiver::start_at(address).await;
    clock.run_until(RETRY_DELAY, "all events", async || receiver.ids().len() >= made.len()).await;
    assert_eq!(agents_in(&receiver.arrived()), made);
    assert!(receiver.ids().values().all(|times| *times == 1));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_and_unreachable_endpoints_do_not_delay_others() {
    let node = TestNode::start().await;
    let (slow, quick) = (Receiver::start().await, Receiver::start().await);
    slow.answer_with(Reply { delay: TIMEOUT, ..Reply::status(200) });
    for _ in 0..3 {
        register(&node.api, &slow.url(), &["*"]).await;
        register(&node.api, &format!("http://{}/", free_address()), &["*"]).await;
    }
    register(&node.api, &quick.url(), &["agent.created"]).await;
    agents(&node.api, 200).await;
    quick.until_arrived(200).await;
    slow.until_arrived(1).await;
    node.api.agent("last").await;
    quick.until_arrived(201).await;
    assert!(slow.arrived().len() < 3 * 200, "the last event waited for the slow endpoints");
    node.stop().await;
}

#[tokio::test]
async fn a_disabled_endpoint_never_receives_events_from_while_it_was_disabled() {
    let node = TestNode::start().await;
    let receiver = Receiver::start().await;
    let (webhook, _) = register(&node.api, &receiver.url(), &["agent.created"]).await;
    let first = node.api.agent("first").await;
    receiver.until_arrived(1).await;
    let path = format!("/v1/webhooks/{webhook}");
    let delivery = until("the log", || async {
        Some(text(deliveries(&node.api, &webhook).await.first()?, "id"))
    })
    .await;
    let off = node.api.patch(&path, &json!({"enabled": false})).await.expect(200);
    assert_fields(&off, json!({"status": "disabled", "disabled_reason": "requested"}));
    assert!(off["disabled_at"].is_string());
    let retry = format!("{path}/deliveries/{delivery}/retry");
    let rejected = node.api.send(Method::POST, &retry, None).await;
    rejected.expect_problem(409, "webhook_disabled");
    node.api.agent("unseen").await;
    let on = node.api.patch(&path, &json!({"enabled": true})).await.expect(200);
    assert_fields(&on, json!({"status": "enabled", "disabled_at": null}));
    let last = node.api.agent("last").await;
    let arrived = receiver.until_arrived(2).await;
    let received: Vec<_> =
        arrived.iter().map(|one| text(&one.body()["data"], "agent_id")).collect();
    assert_eq!(received, [first, last]);
    for event in ["webhook.disabled", "webhook.enabled"] {
        assert!(node.api.count(event).await > 0, "{event}");
    }
    node.stop().await;
}

#[tokio::test]
async fn both_secrets_sign_after_a_rotation_until_the_old_one_expires() {
    let Some(clock) = Clock::own() else { return };
    let node = TestNode::start().await;
    let receiver = Receiver::start().await;
    let (webhook, first) = register(&node.api, &receiver.url(), &["agent.created"]).await;
    let path = format!("/v1/webhooks/{webhook}/rotate-secret");
    let rotated = node.api.send(Method::POST, &path, None).await.expect(200);
    let second = text(&rotated, "secret");
    assert_ne!(first, second);
    assert!(rotated["previous_secret_expires_at"].is_string());
    node.api.agent("x").await;
    let both = receiver.until_arrived(1).await.remove(0);
    assert_eq!(both.signatures.len(), 2);
    assert!(both.is_signed_with(&first) && both.is_signed_with(&second));

    clock.advance(DAY);
    node.api.agent("a day later").await;
    let later = receiver.until_arrived(2).await.remove(1);
    assert!(later.signatures.len() == 1 && later.is_signed_with(&second));

    let again = node.api.post(&path, &json!({"grace_seconds": 0})).await.expect(200);
    let third = text(&again, "secret");
    assert_eq!(again["previous_secret_expires_at"], Value::Null);
    node.api.agent("y").await;
    let one = receiver.until_arrived(3).await.remove(2);
    assert_eq!(one.signatures.len(), 1);
    assert!(one.is_signed_with(&third) && !one.is_signed_with(&second));
    let far = json!({"grace_seconds": 10_000_000});
    node.api.post(&path, &far).await.expect_problem(422, "validation_failed");
    node.stop().await;
}

#[tokio::test]
async fn the_plan_limits_the_endpoints_of_both_environments_together() {
    let node = TestNode::start_with(&[("dev.plan", "free")]).await;
    let test_key = node.key("test", &["webhooks:write", "audit:read"]).await;
    let url = "http://127.0.0.1:9/";
    register(&node.api, url, &["*"]).await;
    let (second, _) = register(&test_key, url, &["*"]).await;
    let body = json!({"url": url, "events": ["*"]});
    let over = node.api.post("/v1/webhooks", &body).await;
    let over = over.expect_problem(402, "plan_limit_reached");
    assert_fields(&over, json!({"quota": "webhooks", "usage": 2}));
    assert_eq!(node.api.get("/v1/billing").await.expect(200)["usage"]["webhooks"], 2);
    test_key.delete(&format!("/v1/webhooks/{second}")).await.expect(200);
    register(&node.api, url, &["*"]).await;
    node.stop().await;
}

#[tokio::test]
async fn a_webhook_test_returns_the_targets_response() {
    let node = TestNode::start().await;
    let receiver = Receiver::start().await;
    let (webhook, secret) = register(&node.api, &receiver.url(), &["agent.created"]).await;
    receiver.answer_with(Reply { body: "thanks".into(), ..Reply::status(202) });
    let path = format!("/v1/webhooks/{webhook}/test");
    let result = node.api.send(Method::POST, &path, None).await.expect(200);
    let expected = json!({"delivered": true, "response_status": 202, "response_body": "thanks"});
    assert_fields(&result, expected);
    assert!(result["latency_ms"].is_u64());
    let message = receiver.arrived().remove(0);
    assert!(message.is_signed_with(&secret));
    assert_eq!(message.kind(), "webhook.test");
    receiver.answer_with(Reply { body: "oops".into(), ..Reply::status(500) });
    let failed = node.api.send(Method::POST, &path, None).await;
    let failed = failed.expect_problem(502, "webhook_test_failed");
    assert_fields(&failed["target"], json!({"response_status": 500, "response_body": "oops"}));
    drop(receiver);
    let dead = format!("http://{}/", free_address());
    let (dead, _) = register(&node.api, &dead, &["*"]).await;
    let unreachable = node.api.send(Method::POST, &format!("/v1/webhooks/{dead}/test"), None).await;
    let unreachable = unreachable.expect_problem(502, "webhook_test_failed");
    assert_eq!(unreachable["target"]["error"], "connection_refused");
    let log = deliveries(&node.api, &webhook).await;
    assert!(log.is_empty(), "a test must not appear as a delivery: {log:?}");
    node.stop().await;
}

#[tokio::test]
async fn private_addresses_are_rejected_unless_configured() {
    let node = TestNode::start_with(&[("webhooks.private_hosts", "")]).await;
    let receiver = Receiver::start().await;
    let port = receiver.address.port();
    for url in [
        receiver.url(),
        format!("https://127.0.0.1:{port}/"),
        format!("https://2130706433:{port}/"),
        format!("https://0x7f.1:{port}/"),
        format!("https://[::ffff:127.0.0.1]:{port}/"),
        format!("https://localhost:{port}/"),
        "nonsense".to_owned(),
    ] {
        let body = json!({"url": url, "events": ["*"]});
        let problem = node.api.post("/v1/webhooks", &body).await;
        let problem = problem.expect_problem(422, "validation_failed");
        assert_eq!(problem["errors"][0]["field"], "url", "{url}: {problem}");
    }
    // A host name is checked when it is resolved for the connection.
    let name = format!("https://localhost.localdomain.invalid:{port}/");
    let (webhook, _) = register(&node.api, &name, &["agent.created"]).await;
    let test = node.api.send(Method::POST, &format!("/v1/webhooks/{webhook}/test"), None).await;
    test.expect_problem(502, "webhook_test_failed");
    assert!(receiver.arrived().is_empty());
    node.stop().await;
}

#[tokio::test]
async fn no_event_is_duplicated_by_a_clean_restart_or_lost_with_a_killed_actor() {
    let node = TestNode::start().await;
    let receiver = Receiver::start().await;
    register(&node.api, &receiver.url(), &["agent.created"]).await;
    let mut made = agents(&node.api, 20).await;
    receiver.until_arrived(20).await;
    let node = node.restart().await;
    made.extend(agents(&node.api, 20).await);
    receiver.until_arrived(40).await;
    assert!(receiver.ids().values().all(|times| *times == 1), "{:?}", receiver.ids());
    node.server().supervisor().kill_webhooks();
    made.extend(agents(&node.api, 20).await);
    let arrived = receiver.until_arrived(60).await;
    assert_eq!(agents_in(&arrived), made);
    node.stop().await;
}

#[tokio::test]
async fn only_a_caller_who_can_change_a_webhook_sees_the_path_of_its_url() {
    let node = TestNode::start().await;
    let (api, url) = (&node.api, "http://127.0.0.1:9/services/secret?token=secret");
    let body = json!({"url": url, "events": ["agent.revoked"]});
    let id = text(&api.post("/v1/webhooks", &body).await.expect(201), "id");
    let key = json!({"name": "reader", "environment": "live", "permissions": ["webhooks:read"]});
    let reader = api.with_key(api.post("/v1/api-keys", &key).await.expect(201)["key"].as_str());
    for (caller, shown) in [(api, url), (&reader, "http://127.0.0.1:9")] {
        assert_eq!(caller.get(&format!("/v1/webhooks/{id}")).await.expect(200)["url"], shown);
        assert_eq!(caller.get("/v1/webhooks").await.expect(200)["data"][0]["url"], shown);
    }
    node.stop().await;
}
