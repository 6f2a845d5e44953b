//! An apply restores access that was withdrawn by hand only for the objects that it names.

use serde_json::{Value, json};

use crate::testkit::harness::{Caller, TestNode, TestResponse, text};

const LEAKED: &str = "XTmtA4Kb7gwAGHU9RUlFLZXTzaiIqt-bre-uTYF4LAc";
const REPLACEMENT: &str = "11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo";

fn jwks(key: &str) -> Value {
    json!({"keys": [{"kty": "OKP", "crv": "Ed25519", "x": key}]})
}

fn rule(effect: &str, scope: &str) -> Value {
    json!({"effect": effect, "scopes": [scope]})
}

/// Returns one object of each kind, named after its section.
fn files() -> Value {
    json!({
        "settings": {"default_effect": "allow"},
        "agents": [{
            "name": "agents", "owner": "o", "status": "active", "jwks": jwks(LEAKED),
            "allowed_scope": ["a", "b"],
        }],
        "resources": [{
            "name": "resources", "identifier": "https://r.example", "allowed_people": "everyone",
            "scopes": [{"name": "a"}, {"name": "b"}], "tools": [{"name": "t", "scope": "a"}],
        }],
        "policies": [{"name": "policies", "rules": [rule("allow", "a"), rule("deny", "b")]}],
        "webhooks": [{
            "name": "webhooks", "url": "https://hooks.slack.com/services/leaked", "enabled": true,
        }],
        "trusted_issuers": [{
            "name": "trusted-issuers", "kind": "workload", "issuer": "https://i.example",
            "jwks": jwks(LEAKED), "dedicated": true, "enabled": true,
            "identities": [{"agent": "agents", "claims": {"sub": "job"}}],
        }],
    })
}

async fn apply(api: &Caller, files: &Value, overwrite: &[&str]) -> TestResponse {
    let body = json!({"configuration": files, "prune": true, "overwrite": overwrite});
    api.post("/v1/configuration/apply", &body).await
}

async fn configured() -> TestNode {
    let node = TestNode::start().await;
    apply(&node.api, &files(), &[]).await.expect(200);
    node
}

/// Returns the path of the newest object in a list.
async fn newest(api: &Caller, list: &str) -> String {
    let page = api.get(list).await.expect(200);
    format!("{list}/{}", text(&page["data"][0], "id"))
}

async fn assert_needs_naming(api: &Caller, name: &str, case: &str) {
    let rejected = apply(api, &files(), &["another"]).await;
    assert_eq!(rejected.status, 422, "{name}: {case}");
    assert!(rejected.text.contains("`overwrite`"), "{}", rejected.text);

    let applied = apply(api, &files(), &[name]).await.expect(200);
    assert_ne!(applied["changes"], json!([]), "{name}: {case}");
}

#[tokio::test]
async fn unchanged_files_undo_no_restriction() {
    let node = configured().await;
    let api = &node.api;
    let schema = json!({"type": "object", "properties": {"to": {"type": "string"}}});
    for (kind, change) in [
        ("agents", json!({"jwks": jwks(REPLACEMENT)})),
        ("agents", json!({"status": "paused"})),
        ("agents", json!({"allowed_scope": ["a"]})),
        ("agents", json!({"require_signature": true})),
        ("agents", json!({"max_delegation_depth": 0})),
        ("agents", json!({"default_scope": ["a"]})),
        ("agents", json!({"owner": "quarantine"})),
        ("agents", json!({"metadata": {"quarantined": "yes"}})),
        ("agents", json!({"model_name": "untrusted"})),
        ("agents", json!({"name": "compromised", "status": "paused"})),
        ("trusted-issuers", json!({"jwks": jwks(REPLACEMENT)})),
        ("trusted-issuers", json!({"enabled": false})),
        ("trusted-issuers", json!({"max_age_seconds": 5})),
        ("resources", json!({"allowed_people": null})),
        ("resources", json!({"tools": [{"name": "t", "scope": "a", "hidden": true}]})),
        ("resources", json!({"tools": [{"name": "t", "scope": "a", "input_schema": schema}]})),
        ("resources", json!({"default_scope": ["a"]})),
        ("resources", json!({"tools": [{"name": "t", "scope": "a", "units": {"n": "EUR"}}]})),
        ("resources", json!({"tools": [{"name": "t", "scope": "a", "audit_arguments": ["n"]}]})),
        ("policies", json!({"is_active": false})),
        ("policies", json!({"rules": [rule("deny", "b")]})),
        ("policies", json!({"rules": [rule("allow", "a"), rule("deny", "*")]})),
        ("webhooks", json!({"events": ["agent.revoked"]})),
        ("webhooks", json!({"enabled": false})),
        ("webhooks", json!({"url": "https://hooks.slack.com/services/new"})),
    ] {
        api.patch(&newest(api, &format!("/v1/{kind}")).await, &change).await.expect(200);
        assert_needs_naming(api, kind, &change.to_string()).await;
    }

    api.patch("/v1/settings", &json!({"default_effect": "deny"})).await.expect(200);
    assert_needs_naming(api, "settings", "default_effect").await;
    node.stop().await;
}

#[tokio::test]
async fn files_with_an_agents_id_do_not_undo_its_renaming() {
    let node = configured().await;
    let api = &node.api;
    let path = newest(api, "/v1/agents").await;
    let renamed = api.patch(&path, &json!({"name": "quarantined"})).await.expect(200);

    let mut files = files();
    files["agents"][0]["id"] = renamed["id"].clone();
    let rejected = apply(api, &files, &[]).await;
    assert!(rejected.text.contains("undo a change to its name"), "{}", rejected.text);

    apply(api, &files, &["agents"]).await.expect(200);
    node.stop().await;
}

#[tokio::test]
async fn a_namesake_does_not_let_an_apply_resume_an_agent() {
    let node = configured().await;
    let api = &node.api;
    let path = newest(api, "/v1/agents").await;
    let paused = api.patch(&path, &json!({"status": "paused"})).await.expect(200);
    api.agent("agents").await;
    let namesake = newest(api, "/v1/agents").await;
    for status in ["paused", "active"] {
        api.patch(&namesake, &json!({"status": status})).await.expect(200);
    }

    let mut agent = files()["agents"][0].take();
    agent["id"] = paused["id"].clone();
    let rejected = apply(api, &json!({"agents": [agent]}), &[]).await;
    assert!(rejected.text.contains("undo a change to its status"), "{}", rejected.text);
    node.stop().await;
}

#[tokio::test]
async fn a_namesake_does_not_let_an_apply_restore_a_scope() {
    let node = configured().await;
    let api = &node.api;
    let path = newest(api, "/v1/agents").await;
    let narrowed = api.patch(&path, &json!({"allowed_scope": ["a"]})).await.expect(200);
    api.agent("agents").await;
    let namesake = newest(api, "/v1/agents").await;
    for change in
        [json!({"allowed_scope": ["b"]}), json!({"name": "other"}), json!({"name": "agents"})]
    {
        api.patch(&namesake, &change).await.expect(200);
    }

    let mut agent = files()["agents"][0].take();
    agent["id"] = narrowed["id"].clone();
    let rejected = apply(api, &json!({"agents": [agent]}), &[]).await;
    assert!(rejected.text.contains("undo a change to its allowed_scope"), "{}", rejected.text);
    node.stop().await;
}

#[tokio::test]
async fn files_regain_control_of_what_was_restored_by_hand() {
    let node = configured().await;
    let api = &node.api;
    let path = newest(api, "/v1/agents").await;
    let scopes = [json!(["a"]), json!(["a", "b"])];
    for scope in &scopes {
        api.patch(&path, &json!({"allowed_scope": scope})).await.expect(200);
    }

    let mut files = files();
    for scope in scopes {
        files["agents"][0]["allowed_scope"] = scope;
        apply(api, &files, &[]).await.expect(200);
    }
    node.stop().await;
}

#[tokio::test]
async fn unchanged_files_undo_no_deletion() {
    let node = configured().await;
    let api = &node.api;
    let identities = newest(api, "/v1/agents").await + "/identities";
    api.delete(&newest(api, &identities).await).await.expect(200);
    assert_needs_naming(api, "agents", "identity").await;

    for kind in ["agents", "trusted-issuers", "resources", "policies", "webhooks"] {
        api.delete(&newest(api, &format!("/v1/{kind}")).await).await.expect(200);
        assert_needs_naming(api, kind, "deleted").await;
    }

    api.delete(&newest(api, "/v1/agents").await).await.expect(200);
    api.agent("agents").await;
    let node = node.restart().await;
    assert_needs_naming(&node.api, "agents", "replaced by a namesake").await;
    node.stop().await;
}

#[tokio::test]
async fn a_replaced_key_stays_out_after_the_files_are_updated() {
    let node = configured().await;
    let api = &node.api;
    api.patch(&newest(api, "/v1/agents").await, &json!({"jwks": null})).await.expect(200);

    let mut files = files();
    files["agents"][0]["jwks"] = jwks(REPLACEMENT);
    apply(api, &files, &[]).await.expect(200);

    files["agents"][0]["jwks"] = jwks(LEAKED);
    files["agents"][0]["jwks"]["keys"][0]["kid"] = "other".into();
    apply(api, &files, &[]).await.expect(422);
    node.stop().await;
}

#[tokio::test]
async fn pruning_spares_only_restrictions_that_no_apply_wrote() {
    let node = configured().await;
    let api = &node.api;
    for effect in ["deny", "require_approval"] {
        let policy = json!({"name": effect, "rules": [rule(effect, "a")]});
        api.post("/v1/policies", &policy).await.expect(201);
        assert_needs_naming(api, effect, "pruned").await;
    }

    for (effect, is_active) in [("allow", true), ("deny", false)] {
        let policy = json!({"name": "other", "is_active": is_active, "rules": [rule(effect, "a")]});
        api.post("/v1/policies", &policy).await.expect(201);
    }
    apply(api, &json!({"policies": []}), &[]).await.expect(200);

    apply(api, &files(), &[]).await.expect(200);
    let stricter = json!({"rules": [rule("deny", "*")]});
    api.patch(&newest(api, "/v1/policies").await, &stricter).await.expect(200);
    apply(api, &json!({"policies": []}), &[]).await.expect(422);
    node.stop().await;
}

#[tokio::test]
async fn an_apply_reverts_access_that_was_added_by_hand() {
    let node = configured().await;
    let api = &node.api;
    for (list, change) in [
        ("/v1/agents", json!({"allowed_scope": ["*"], "max_delegation_depth": 4})),
        ("/v1/policies", json!({"rules": [rule("allow", "a"), rule("allow", "b")]})),
        ("/v1/trusted-issuers", json!({"max_age_seconds": 7200})),
    ] {
        api.patch(&newest(api, list).await, &change).await.expect(200);
    }

    let applied = apply(api, &files(), &[]).await.expect(200);
    assert_eq!(applied["changes"].as_array().map(Vec::len), Some(3));
    node.stop().await;
}
