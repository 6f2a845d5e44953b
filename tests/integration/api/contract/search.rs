//! Search by name, id or pasted secret, limited to what the caller may read.

use authrai_api_base::app::{Parts, views::PublishedViews};
use authrai_core::{
    State,
    verify::{View, Views},
};
use reqwest::Method;
use serde_json::{Value, json};

use crate::{
    api::people::grants::Fixture,
    testkit::{
        harness::{Caller, TestNode, assert_fields, caller_of, text},
        mcp_host::RESOURCE,
    },
};

/// Returns each result on a page as its kind, name and status.
fn summary(page: &Value) -> Vec<String> {
    let line = |it: &Value| {
        let status = it["status"].as_str().unwrap_or("-");
        format!("{} {} {status}", text(it, "kind"), text(it, "name"))
    };
    page["data"].as_array().expect("results").iter().map(line).collect()
}

async fn get(caller: &Caller, query: &str) -> Vec<String> {
    summary(&caller.get(&format!("/v1/search?{query}")).await.expect(200))
}

async fn paste(caller: &Caller, q: &str) -> Vec<String> {
    summary(&caller.post("/v1/search", &json!({"q": q})).await.expect(200))
}

#[tokio::test]
async fn a_query_ranks_the_best_match_first_among_what_the_caller_can_read() {
    let scene = Fixture::start().await;
    let (node, api) = (&scene.node, &scene.node.api);
    let revoked = api.agent("mail").await;
    api.delete(&format!("/v1/agents/{revoked}")).await.expect(200);
    let best = api.agent("Mail").await;
    for name in ["Mailer", "bulk-mail", "hotmail", "ÄRGER"] {
        api.agent(name).await;
    }
    node.operator.organization("mail order", "free").await.agent("mail").await;

    let agents =
        ["Mail active", "mail revoked", "Mailer active", "bulk-mail active", "hotmail active"];
    assert_eq!(get(api, "q=MAIL").await, agents.map(|it| format!("agent {it}")));
    assert_eq!(get(api, "q=MAIL&limit=2").await, ["agent Mail active", "agent mail revoked"]);
    assert_eq!(get(api, "q=MAIL+bulk").await, ["agent bulk-mail active"]);
    assert_eq!(get(api, "q=engineering+hot").await, ["agent hotmail active"]);
    assert_eq!(get(api, "q=bulk+hot").await, [""; 0]);
    assert_eq!(get(api, "q=%C3%A4rg").await, ["agent ÄRGER active"]);
    assert_eq!(get(api, &format!("q={}", &best[20..])).await, ["agent Mail active"]);
    assert_eq!(get(api, "q=ada@example").await, ["person Ada active"]);
    assert_eq!(get(api, "q=HTTPS://mcp.example.com:443/mcp").await, ["resource Files -"]);
    let newest = api.get("/v1/search?kind=agent&limit=1").await.expect(200);
    assert_eq!((summary(&newest).len(), &newest["truncated"]), (1, &json!(true)));
    assert_eq!(get(api, "kind=event&limit=1").await, ["event agent.created -"]);
    api.get("/v1/search?kind=token&q=mail").await.expect_problem(422, "validation_failed");
    assert_eq!(api.get("/v1/agents?q=MAIL").await.expect(200)["total"], 5);

    assert_eq!(get(&node.operator, "q=mail").await, ["organization mail order active"]);
    let member = scene.person.browser.caller("live");
    for blind in [&node.key("live", &["people:read"]).await, &member] {
        assert_eq!(get(blind, "q=mail").await, [""; 0]);
        assert_eq!(get(blind, &format!("q={best}")).await, [""; 0]);
        blind.get("/v1/search?kind=agent").await.expect_problem(403, "missing_permission");
    }
    assert_eq!(get(&node.key("test", &["agents:read"]).await, "q=mail").await, [""; 0]);
    scene.node.stop().await;
}

#[tokio::test]
async fn a_pasted_secret_finds_its_owner_only_in_its_own_tenant_and_changes_nothing() {
    let scene = Fixture::start().await;
    let (node, api, grant) = (&scene.node, &scene.node.api, scene.connect().await);
    let agent = api.post("/v1/agents", &json!({"name": "mailer", "owner": "o"})).await.expect(201);
    let (token, token_id) = api.token(&text(&agent, "id"), &["a"]).await;
    let key =
        api.post("/v1/api-keys", &json!({"name": "ci", "environment": "live"})).await.expect(201);
    let hook = json!({"url": "https://siem.example.com/in", "events": ["domain.lost"]});
    let hook = api.post("/v1/webhooks", &hook).await.expect(201);
    let granted = api.get(&grant.grant_path()).await.expect(200);
    let host = api.get(&format!("/v1/agents/{}", text(&granted, "agent_id"))).await.expect(200);
    let (client, host) = (text(&granted, "client_name"), text(&host, "name"));
    assert!(grant.access.starts_with("eyJ"), "the token endpoint gives a plain JWT");
    let stranger = node.operator.organization("other", "unlimited").await;
    let of_tests = node
        .key(
            "test",
            &[
                "agents:read",
                "tokens:read",
                "api_keys:read",
                "grants:read",
                "audit:read",
                "webhooks:read",
            ],
        )
        .await;
    let outsiders =
        [stranger, of_tests, node.key("live", &["audit:read"]).await, node.operator.clone()];

    for (secret, expected) in [
        (token.clone(), "token mailer valid".to_owned()),
        (token.replace("rai_live_", ""), "token mailer valid".into()),
        (grant.access.clone(), format!("token {host} valid")),
        (text(&agent, "secret_key"), "agent mailer active".into()),
        (text(&key, "key"), "api_key ci active".into()),
        (text(&hook, "secret"), "webhook siem.example.com enabled".into()),
        (grant.refresh.clone(), format!("grant {client} active")),
    ] {
        let body = json!({"q": format!("Authorization: Bearer {secret}\n")});
        let found = api
            .send_with(Method::POST, "/v1/search", Some(&body), &[("Idempotency-Key", "same")])
            .await;
        assert_eq!(summary(&found.expect(200)), [expected]);
        assert!(found.header("authrai-log-index").is_none() && !found.text.contains(&secret));
        let rejected =
            api.get(&format!("/v1/search?q=Bearer+{}", secret.replace('+', "%2B"))).await;
        rejected.expect_problem(422, "validation_failed");
        assert!(!rejected.text.contains(&secret));
        assert_eq!(paste(api, &secret[..secret.len() - 4]).await, [""; 0], "an altered secret");
        for outsider in &outsiders {
            assert_eq!(paste(outsider, &secret).await, [""; 0]);
        }
    }
    api.post("/v1/tokens/revoke", &json!({"token_id": token_id})).await.expect(200);
    assert_eq!(paste(api, &token).await, ["token mailer revoked"]);
    api.delete(&grant.grant_path()).await.expect(200);
    assert!(paste(api, &grant.refresh).await[0].ends_with(" ended"));
    scene.node.stop().await;
}

#[tokio::test]
async fn the_audit_log_finds_events_and_objects_removed_from_the_state() {
    let scene = Fixture::start().await;
    let (node, api) = (&scene.node, &scene.node.api);
    let agent = api.agent("mailer").await;
    let (_, with_all) = api.token(&agent, &["a"]).await;
    api.post(&format!("/v1/agents/{agent}/revoke-tokens"), &json!({})).await.expect(200);
    let ((token, expired), (_, alone)) =
        (api.token(&agent, &["a", "b"]).await, api.token(&agent, &["a"]).await);
    api.post("/v1/tokens/revoke", &json!({"token_id": alone})).await.expect(200);
    let key =
        api.post("/v1/api-keys", &json!({"name": "ci", "environment": "live"})).await.expect(201);
    let key = text(&key, "id");
    api.delete(&format!("/v1/api-keys/{key}")).await.expect(200);
    let event = api.newest("token.revoked").await;
    let only_live = node.key("live", &["tokens:read"]).await;

    let later = after_the_tokens(node).await;
    let unknown = "tok_01j1qz4zk8e6m2v7x9c3b5n0ah";
    let ids = [&with_all, &alone, unknown, &expired, &key, &text(&event, "id"), RESOURCE].join(",");
    let page = later.get(&format!("/v1/search?q={ids}")).await.expect(200);
    let expected = [
        "token mailer revoked",
        "token mailer revoked",
        "token mailer expired",
        "api_key ci deleted",
        "event token.revoked -",
        "resource Files -",
    ];
    assert_eq!(summary(&page), expected);
    assert_fields(
        &page["data"][2],
        json!({"id": expired, "agent_id": agent, "detail": "a b at any resource"}),
    );
    assert_eq!((&page["data"][4]["seq"], &page["truncated"]), (&event["seq"], &json!(false)));
    assert_eq!(paste(&later, &token).await, ["token mailer expired"]);
    assert_eq!(paste(&later.with_key(only_live.key.as_deref()), &token).await, [""; 0]);
    scene.node.stop().await;
}

#[tokio::test]
async fn a_request_id_finds_its_events_for_those_who_can_read_them() {
    let node = TestNode::start().await;
    let (api, body) = (&node.api, json!({"name": "mailer", "owner": "o"}));
    let created = api.post("/v1/agents", &body).await;
    let generated = created.header("x-request-id").expect("a request ID");
    let path = format!("/v1/agents/{}", text(&created.expect(201), "id"));
    api.send_with(Method::DELETE, &path, None, &[("X-Request-Id", "deploy-7")]).await.expect(200);

    let line = format!("POST {path} failed (request_id={generated})");
    assert_eq!(paste(api, &line).await, ["event agent.created -"]);
    for query in ["q=deploy-7", "q=deploy-7&kind=event"] {
        assert_eq!(get(api, query).await, ["event agent.revoked -"]);
    }
    assert_eq!(get(api, "q=deploy").await, [""; 0]);
    for outsider in [
        node.key("live", &["agents:read"]).await,
        node.key("test", &["audit:read"]).await,
        node.operator.organization("other", "unlimited").await,
    ] {
        assert_eq!(get(&outsider, "q=deploy-7").await, [""; 0]);
    }
    node.stop().await;
}

/// Serves the API of `node` from its state as of one minute after its tokens expire.
async fn after_the_tokens(node: &TestNode) -> Caller {
    let (app, views) = (node.server().app(), Views::default());
    let view = app.views.without_lease();
    let state = State { tokens: State::default().tokens, ..view.state.clone() };
    views.publish(View { index: view.index, state });
    caller_of(node, Parts { views: PublishedViews::new(views), ..Parts::clone(app) }).await
}
