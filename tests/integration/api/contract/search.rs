//! Search by name, id or pasted secret, limited to what the caller may read.

use reqwest::Method;
use serde_json::{Value, json};

use crate::{
    api::people::grants::Fixture,
    testkit::{
        harness::{Caller, text},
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
    api.get("/v1/search?kind=event").await.expect_problem(422, "validation_failed");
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
    assert_eq!(paste(api, &grant.refresh).await, [""; 0]);
    scene.node.stop().await;
}

#[tokio::test]
async fn a_list_of_ids_finds_the_existing_objects_in_its_own_order() {
    let scene = Fixture::start().await;
    let api = &scene.node.api;
    let agent = api.agent("mailer").await;
    let (_, token) = api.token(&agent, &["a"]).await;
    let ids = [&token, "tok_01j1qz4zk8e6m2v7x9c3b5n0ah", RESOURCE, &agent].join(",");

    let expected = ["token mailer valid", "resource Files -", "agent mailer active"];
    assert_eq!(get(api, &format!("q={ids}")).await, expected);
    assert_eq!(get(api, &format!("q={ids}&kind=agent")).await, ["agent mailer active"]);
    for (limit, is_truncated) in [(2, true), (3, false)] {
        let page = api.get(&format!("/v1/search?q={ids}&limit={limit}")).await.expect(200);
        assert_eq!(summary(&page), expected[..limit]);
        assert_eq!(page["truncated"], is_truncated);
    }
    scene.node.stop().await;
}
