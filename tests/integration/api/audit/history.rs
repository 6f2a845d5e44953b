//! An object's history in the audit log, and what its change events show.

use serde_json::{Value, json};

use crate::testkit::{
    browser::Person,
    harness::{Caller, TestNode, text},
    mcp_host::{Host, resource},
};

async fn history(api: &Caller, id: &str) -> Vec<Value> {
    let page = api.get(&format!("/v1/audit?limit=100&about={id}")).await.expect(200);
    page["data"].as_array().expect("events").clone()
}

async fn assert_history(api: &Caller, id: &str, expected: &str) {
    let names: Vec<_> = history(api, id).await.iter().map(|event| text(event, "event")).collect();
    assert_eq!(names.join(" "), expected, "{id}");
}

#[tokio::test]
async fn each_object_has_its_own_history() {
    let node = TestNode::start().await;
    let api = &node.api;
    let (service, agent) = (text(&resource(api).await, "id"), api.agent("mailer").await);
    let dana = Person::new(api, "Dana", &["admin"]).await;
    Host::register(api).await.connect(&dana.browser, &[]).await;
    let grant = text(&api.newest("grant.created").await["data"], "grant_id");
    let policy = json!({"name": "Sales", "rules": [{"effect": "deny", "scopes": ["db.*"]}]});
    let policy = text(&dana.browser.post("/v1/policies", &policy).await.expect(201), "id");
    api.post("/v1/tokens", &json!({"agent_id": agent, "scope": ["db.write"]})).await.expect(403);
    let (_, token) = api.token(&agent, &["mail.send"]).await;
    let (_, other) = api.token(&agent, &["mail.send"]).await;
    for id in [&token, &other] {
        api.post("/v1/tokens/revoke", &json!({"token_id": id})).await.expect(200);
    }
    api.delete(&format!("/v1/policies/{policy}")).await.expect(200);

    let of_dana =
        "person.created person.signed_in agent.created grant.created token.issued policy.created";
    let of_agent =
        "agent.created token.denied token.issued token.issued token.revoked token.revoked";
    for (id, expected) in [
        (&dana.id, of_dana),
        (&grant, "grant.created token.issued"),
        (&service, "resource.created grant.created token.issued"),
        (&policy, "policy.created token.denied policy.deactivated policy.deleted"),
        (&token, "token.issued token.revoked"),
        (&agent, of_agent),
    ] {
        assert_history(api, id, expected).await;
    }
    let changes = api.get(&format!("/v1/audit?about={policy}&event=policy.*,agent.paused")).await;
    assert_eq!(changes.expect(200)["total"], 3);
    let (_, stranger) = node.tenant("other", "live").await;
    assert_history(&stranger, &policy, "").await;
    let mistake = api.get("/v1/audit?event=token.isued&about=mailer").await.expect(422).to_string();
    assert!(
        mistake.contains("did you mean token.issued?") && mistake.contains("pol_"),
        "{mistake}"
    );

    let founding = node.operator.get("/v1/audit?limit=1").await.expect(200);
    assert!(!text(&founding["data"][0], "at").starts_with("1970"), "{founding}");
    node.stop().await;
}

#[tokio::test]
async fn a_change_has_the_old_and_new_values_of_the_api_and_nothing_hidden() {
    let node = TestNode::start().await;
    let api = &node.api;
    let provider = json!({"name": "n", "issuer": "https://id.acme.example", "client_id": "c", "client_secret": "hidden-1"});
    let mut made = vec![("resources", resource(api).await)];
    for (kind, body) in [
        ("agents", json!({"name": "a", "owner": "o", "metadata": {"team": "x"}})),
        ("policies", json!({"name": "p", "rules": [{"effect": "deny", "scopes": ["a"]}]})),
        ("api-keys", json!({"name": "k", "environment": "live"})),
        ("webhooks", json!({"url": "https://example.com/a?hidden", "events": ["domain.lost"]})),
        ("identity-providers", provider),
    ] {
        made.push((kind, api.post(&format!("/v1/{kind}"), &body).await.expect(201)));
    }
    let patches = [
        json!({"scopes": [{"name": "files.read", "description": "Read"}], "token_ttl": 60}),
        json!({"name": "b", "metadata": {"tier": "1"}, "allowed_scope": ["a.*"]}),
        json!({"priority": 7, "rules": [{"effect": "throttle", "limit": 1, "window_seconds": 60}]}),
        json!({"name": "l", "enabled": false}),
        json!({"url": "https://example.com/a?hidden-too", "events": ["domain.failed"]}),
        json!({"client_secret": "hidden-2", "required_claims": {"email": "hidden@acme.example"}, "groups": ["g"]}),
    ];
    for ((kind, old), patch) in made.into_iter().zip(patches) {
        let id = text(&old, "id");
        let new = api.patch(&format!("/v1/{kind}/{id}"), &patch).await.expect(200);
        let change = |field: &String| match field.as_str() {
            "url" | "client_secret" | "required_claims" => (field.clone(), json!({})),
            _ => (field.clone(), json!({"from": old[field], "to": new[field]})),
        };
        let changes: Value = patch.as_object().expect("fields").keys().map(change).collect();
        assert_eq!(history(api, &id).await[1]["data"]["changes"], changes, "{kind}");
    }
    assert!(!api.get("/v1/audit?limit=100").await.text.contains("hidden"));
    node.stop().await;
}
