//! Checks `GET /v1/stats` against a naive count of the audit log. Also covers an agent's
//! `last_token_at`.

use std::collections::BTreeMap;

use authrai_node::limits::SUMMARY_BEHIND_MAX_RECORDS;
use futures_util::{StreamExt, stream};
use serde_json::{Value, json};

use crate::testkit::{
    clock::{Clock, HOUR, SECOND},
    harness::{Caller, TestNode, assert_fields, text, until_true},
};

async fn stats(api: &Caller, query: &str) -> Value {
    api.get(&format!("/v1/stats?{query}")).await.expect(200)
}

fn counts(of: &Value) -> [u64; 3] {
    ["issued", "denied", "revoked"].map(|name| of[name].as_u64().expect("a count"))
}

fn add(sum: &mut [u64; 3], counts: [u64; 3]) {
    *sum = [0, 1, 2].map(|it| sum[it] + counts[it]);
}

/// Asserts that the totals, series and groups of each kind match an export of the log.
async fn assert_equal_to_log(api: &Caller) {
    let export = api.get("/v1/audit/export").await.expect(200);
    for by in ["agent", "scope", "resource", "policy"] {
        let (mut totals, mut groups) = ([0; 3], BTreeMap::new());
        for event in export.as_array().expect("events") {
            let data = &event["data"];
            let counts = match text(event, "event").as_str() {
                "token.issued" => [1, 0, 0],
                "token.denied" => [0, data["count"].as_u64().expect("a count"), 0],
                "token.revoked" => [0, 0, 1],
                _ => [0, 0, data["tokens_invalidated"].as_u64().unwrap_or(0)],
            };
            let keys = match by {
                "scope" => data["scope"].as_array().cloned().unwrap_or_default(),
                "resource" => vec![data["target_service"].clone()],
                _ => vec![event[format!("{by}_id")].clone()],
            };
            add(&mut totals, counts);
            for key in keys.iter().filter_map(Value::as_str).filter(|_| counts != [0; 3]) {
                add(groups.entry(key.to_owned()).or_default(), counts);
            }
        }
        let response = stats(api, &format!("group_by={by}")).await;
        let list = |name: &str| response[name].as_array().expect("a list").iter();
        let mut series = [0; 3];
        list("series").for_each(|bucket| add(&mut series, counts(bucket)));
        assert_eq!([counts(&response["totals"]), series], [totals; 2], "{by}");
        let found = list("groups").map(|group| (text(group, "key"), counts(group)));
        assert_eq!(found.collect::<BTreeMap<_, _>>(), groups, "{by}");
    }
}

async fn ask(api: &Caller, agent: &str, scope: &str, target: &str, status: u16) {
    let body = json!({"agent_id": agent, "scope": [scope, "mail.read"], "target_service": target});
    api.post("/v1/tokens", &body).await.expect(status);
}

/// Issues, denies and revokes tokens for two agents. Returns their ids and the policy's.
async fn work(api: &Caller) -> [String; 3] {
    let (mailer, crawler) = (api.agent("mailer").await, api.agent("crawler").await);
    let rules = json!([{"effect": "deny", "scopes": ["db.write"]}, {"effect": "allow"}]);
    let policy = api.post("/v1/policies", &json!({"name": "Reads", "rules": rules})).await;
    for _ in 0..3 {
        ask(api, &mailer, "db.write", "db", 403).await;
        ask(api, &crawler, "web.read", "https://web.example/?key=1", 201).await;
    }
    ask(api, &mailer, "db.read", "db", 201).await;
    let (token, _) = api.token(&mailer, &["mail.send"]).await;
    api.post("/v1/tokens/revoke", &json!({"token": token})).await.expect(200);
    api.post(&format!("/v1/agents/{crawler}/revoke-tokens"), &json!({})).await.expect(200);
    api.token(&crawler, &["web.read"]).await;
    [mailer, crawler, text(&policy.expect(201), "id")]
}

#[tokio::test(flavor = "multi_thread")]
async fn filters_rankings_and_names_stay_within_the_tenant_and_the_permissions() {
    let node = TestNode::start().await;
    let api = &node.api;
    let [mailer, crawler, policy] = work(api).await;
    for (filter, totals, active_agents, live_tokens) in [
        (String::new(), [6, 3, 4], 2, 2),
        (format!("agent_id={mailer}"), [2, 3, 1], 1, 1),
        (format!("agent_id={mailer}&target_service=db"), [1, 3, 0], 1, 1),
        ("target_service=https://web.example/%3Fkey=1".into(), [3, 0, 0], 1, 2),
        (format!("policy_id={policy}"), [0, 3, 0], 1, 2),
        ("to=2020-01-01T00:00:00Z".into(), [0; 3], 0, 2),
    ] {
        let response = stats(api, &filter).await;
        assert_eq!(counts(&response["totals"]), totals, "{filter}");
        let expected =
            json!({"active_agents": active_agents, "live_tokens": live_tokens, "groups": []});
        assert_fields(&response, expected);
    }
    for (order, id, name) in [("issued", &crawler, "crawler"), ("denied", &mailer, "mailer")] {
        let response = stats(api, &format!("group_by=agent&limit=1&order_by={order}")).await;
        assert_eq!(response["groups"][0]["key"], *id);
        assert_fields(&response, json!({"groups_total": 2, "names": {id: name}}));
    }

    let auditor = node.key("live", &["audit:read"]).await;
    assert_fields(
        &stats(&auditor, "group_by=agent").await,
        json!({"groups_total": 2, "names": {}}),
    );
    node.key("live", &["agents:read", "tokens:read"]).await.get("/v1/stats").await.expect(403);
    for stranger in [node.tenant("Other", "live").await.1, node.key("test", &["audit:read"]).await]
    {
        let response = stats(&stranger, &format!("agent_id={mailer}")).await;
        assert_eq!((counts(&response["totals"]), &response["live_tokens"]), ([0; 3], &json!(0)));
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_period_is_not_rounded_and_has_a_limited_number_of_buckets() {
    let node = TestNode::start().await;
    let (from, to) = ("2026-07-01T00:00:00.250Z", "2026-07-01T02:30:00Z");
    let response = stats(&node.api, &format!("from={from}&to={to}&interval=3600")).await;
    assert_fields(&response, json!({"from": from, "to": to, "complete_from": null}));
    let last = json!({
        "at": "2026-07-01T02:00:00.250Z", "issued": 0, "denied": 0, "revoked": 0,
        "calls_allowed": 0, "calls_denied": 0, "calls_throttled": 0, "calls_held": 0,
        "calls_failed": 0, "evaluation_errors": 0,
    });
    assert_eq!(response["series"].as_array().expect("buckets")[2..], [last]);
    assert_eq!(stats(&node.api, "").await["interval"], 900);
    let ever = stats(&node.api, "from=0001-01-01T00:00:00Z&to=9999-12-31T23:59:59-23:00").await;
    assert_eq!(ever["series"].as_array().expect("buckets").len(), 100);
    for (query, remedy) in [
        (format!("from={to}&to={to}"), "must be before `to`"),
        ("interval=34".into(), "at least 35 seconds"),
        ("group_by=owner".into(), "agent, scope, resource, policy"),
    ] {
        let rejected = node.api.get(&format!("/v1/stats?{query}")).await.expect(422);
        assert!(text(&rejected["errors"][0], "message").contains(remedy), "{rejected}");
    }
    node.stop().await;
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn counts_equal_the_log_after_a_restart_and_after_pruning_which_last_token_at_outlasts() {
    let Some(clock) = Clock::own() else { return };
    let node = TestNode::start_with(&[("storage.snapshot_every_entries", "100")]).await;
    let api = &node.api;
    let [mailer, ..] = work(api).await;
    let (newest, _) = api.token(&mailer, &["mail.send"]).await;
    let verdict = api.post("/v1/tokens/verify", &json!({"token": newest})).await.expect(200);
    let idle = api.agent("idle").await;
    let denials = (0..SUMMARY_BEHIND_MAX_RECORDS).map(|n| {
        // Identical denials would share one event.
        let body = json!({"agent_id": idle, "scope": ["db.write"], "intent": n.to_string()});
        async move { drop(api.post("/v1/tokens", &body).await.expect(403)) }
    });
    // At a concurrency of 16, these produce enough log entries for a snapshot.
    stream::iter(denials).for_each_concurrent(16, |denial| denial).await;
    let snapshots = node.folder().join("data/snapshots");
    until_true("a snapshot", async || snapshots.read_dir().is_ok_and(|it| it.count() > 0)).await;
    let folder = node.folder().join("data/summaries");
    let summaries = || {
        let chains = std::fs::read_dir(&folder).into_iter().flatten().flatten();
        chains.flat_map(|chain| std::fs::read_dir(chain.path()).into_iter().flatten()).count()
    };
    until_true("a summary without a request", async || summaries() > 0).await;

    let node = node.restart().await;
    let path = format!("/v1/audit?event=token.denied&agent_id={mailer}");
    clock
        .run_until(SECOND, "the coalesced denials", async || {
            crate::api::tokens::denials::count_in(&node.api, &path).await == 3
        })
        .await;
    assert_equal_to_log(&node.api).await;

    node.update_settings(json!({"audit_retention": "1h"})).await;
    let api = &node.api;
    clock.advance(HOUR);
    let is_pruned = async || counts(&stats(api, "").await["totals"]) == [0; 3];
    clock.run_until(SECOND, "the pruning", is_pruned).await;
    assert!(stats(api, "").await["complete_from"].is_string());
    until_true("the removal of the summary", async || summaries() == 0).await;

    let agent = api.get(&format!("/v1/agents/{mailer}")).await.expect(200);
    assert_eq!(text(&agent, "last_token_at"), text(&verdict, "issued_at"));
    let page = api.get("/v1/agents").await.expect(200);
    assert_fields(&page["data"][0], json!({"id": idle, "last_token_at": null}));
    assert_eq!(page["data"][2], agent);
    node.stop().await;
}
