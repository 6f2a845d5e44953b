//! Access control: calls every route of the OpenAPI document as every kind of caller.

use std::{collections::BTreeSet, sync::LazyLock};

use authrai_api::route_table;
use authrai_api_base::request::route::{Access, Route};
use authrai_secrets::{KeyKind, Secret};
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};

use crate::testkit::{
    clock::{Clock, HOUR},
    harness::{Caller, TestNode, TestResponse, text},
};

/// Returns the route's path, filled with nonexistent ids.
fn path(route: &Route) -> String {
    // An export needs the permissions of its sections.
    if route.path == "/v1/configuration" {
        return format!("{}?only=agents", route.path);
    }
    let ulid = "01j1qz4zk8e6m2v7x9c3b5n0ah";
    let prefix = match route.path.split('/').nth(2) {
        Some("agents") => "agent",
        Some("tokens") => "tok",
        Some("api-keys") => "key",
        Some("organizations") => "org",
        Some("webhooks") => "wh",
        Some("policies") => "pol",
        Some("approvals") => "apr",
        Some("domains") => "dom",
        Some("resources") => "res",
        Some("trusted-issuers") => "tis",
        Some("identity-providers") => "idp",
        Some("people") => "usr",
        _ if route.path.contains("/activity/") => "evt",
        _ if route.path.contains("/grants/") => "grt",
        Some("me") => "ses",
        _ if route.path.contains("{kid}") => "sig",
        _ => "op",
    };
    let parts = route.path.split('/').map(|part| match part.starts_with('{') {
        true => format!("{prefix}_{ulid}"),
        false => part.to_owned(),
    });
    parts.collect::<Vec<_>>().join("/")
}

async fn call(caller: &Caller, route: &Route) -> TestResponse {
    let method: Method = route.method.parse().expect("a method");
    caller.send(method, &path(route), None).await
}

/// Returns only the status, because some responses never end.
pub async fn status(caller: &Caller, route: &Route) -> StatusCode {
    let request = caller.request(route.method.parse().expect("a method"), &path(route));
    request.send().await.expect("a response").status()
}

/// Creates an API key as `maker`. Returns its path and a client with the key.
async fn key_of(maker: &Caller, more: &Value) -> (String, Caller) {
    let mut body = json!({"name": "k", "environment": "live"});
    for (name, value) in more.as_object().into_iter().flatten() {
        body[name] = value.clone();
    }
    let made = maker.post("/v1/api-keys", &body).await.expect(201);
    (format!("/v1/api-keys/{}", text(&made, "id")), maker.with_key(made["key"].as_str()))
}

async fn expired(clock: Clock, node: &TestNode) -> Caller {
    let end = authrai_core::rfc3339::seconds(authrai_sys::clock::now_ms() / 1000 + 3_600);
    let (_, key) = key_of(&node.api, &json!({"expires_at": end})).await;
    key.get("/v1/agents").await.expect(200);
    clock.advance(2 * HOUR);
    key
}

/// Returns a client for each kind of invalid key, with its description.
async fn invalid_callers(clock: Clock, node: &TestNode) -> Vec<(&'static str, Caller)> {
    // This comes first, so that nothing else expires.
    let expired = expired(clock, node).await;
    let (api, all) = (&node.api, json!({}));
    let disable = json!({"enabled": false});
    let (deleted, deleted_key) = key_of(api, &all).await;
    let (_, below_deleted) = key_of(&deleted_key, &all).await;
    let (_, far_below_deleted) = key_of(&below_deleted, &all).await;
    api.delete(&deleted).await.expect(200);
    let (disabled, disabled_key) = key_of(api, &all).await;
    let (_, below_disabled) = key_of(&disabled_key, &all).await;
    api.patch(&disabled, &disable).await.expect(200);
    let (own, own_key) = key_of(api, &all).await;
    api.patch(&own, &disable).await.expect(200);
    let (rotated, rotated_key) = key_of(api, &all).await;
    api.send(Method::POST, &format!("{rotated}/rotate"), None).await.expect(200);

    let operators = "/v1/cluster/operator-keys";
    let made = node.operator.post(operators, &json!({"name": "gone"})).await.expect(201);
    let gone = api.with_key(made["key"].as_str());
    node.operator.delete(&format!("{operators}/{}", text(&made, "id"))).await.expect(200);

    let made = api.post("/v1/agents", &json!({"name": "a", "owner": "o"})).await.expect(201);
    let agent = text(&made, "id");
    let (token, _) = api.token(&agent, &["a"]).await;
    let unknown = |kind| api.with_key(Some(Secret::mint(kind).expose()));
    vec![
        ("an unknown API key", unknown(KeyKind::ApiLive)),
        ("an unknown test key", unknown(KeyKind::ApiTest)),
        ("an unknown operator key", unknown(KeyKind::Operator)),
        ("an agent's token", api.with_key(Some(&token))),
        ("an agent's secret key", api.with_key(made["secret_key"].as_str())),
        ("text that is no key", api.with_key(Some("hunter2"))),
        ("a deleted key", deleted_key),
        ("a child of a deleted key", below_deleted),
        ("a grandchild of a deleted key", far_below_deleted),
        ("a disabled key", own_key),
        ("a child of a disabled key", below_disabled),
        ("the old secret of a rotated key", rotated_key),
        ("an expired key", expired),
        ("a deleted operator key", gone),
    ]
}

/// Returns whether the route accepts a test key with the right permissions. Only live keys may
/// change organization-wide resources, or read people.
pub fn accepts_test_keys(route: &Route) -> bool {
    let of_organization = ["domains:write", "billing:write", "people:write", "people:read"];
    !route.access.permissions.iter().any(|held| of_organization.contains(&held.as_str()))
        && !["/v1/people/{id}/revoke-tokens", "/v1/api-keys/{id}/contain"].contains(&&*route.path)
}

async fn assert_admitted(caller: &Caller, route: &Route, who: &str) {
    let status = status(caller, route).await;
    assert!(status != 401 && status != 403, "{} {}, {who}: {status}", route.method, route.path);
}

/// Calls the route with API keys of both environments, with and without the right permissions.
async fn check_api_keys(node: &TestNode, route: &Route, permissions: &[String]) {
    static ROUTES: LazyLock<Vec<Route>> = LazyLock::new(route_table);
    let Some(_) = permissions.first() else {
        for environment in ["live", "test"] {
            let (_, all) = key_of(&node.api, &json!({"environment": environment})).await;
            call(&all, route).await.expect_problem(403, "wrong_kind_of_key");
        }
        return;
    };
    // For a route that accepts any permission, testing the first and the last is enough.
    let ends = BTreeSet::from_iter(permissions.first().into_iter().chain(permissions.last()));
    for (environment, permission) in ends.into_iter().flat_map(|it| [("live", it), ("test", it)]) {
        let all = ROUTES.iter().flat_map(|route| &route.access.permissions);
        let others: BTreeSet<_> = all.filter(|held| *held != permission).collect();
        let others = json!({"environment": environment, "permissions": others});
        let (_, without) = key_of(&node.api, &others).await;
        let body = call(&without, route).await.expect_problem(403, "missing_permission");
        let detail = body["detail"].as_str().unwrap_or_default();
        assert!(detail.contains(permission.as_str()), "{} {}: {detail}", route.method, route.path);
    }
    let named: Vec<_> = permissions.iter().map(String::as_str).collect();
    assert_admitted(&node.key("live", &named).await, route, "a live key with these rights").await;
    let test = node.key("test", &named).await;
    if accepts_test_keys(route) {
        assert_admitted(&test, route, "a test key with these rights").await;
    } else {
        call(&test, route).await.expect_problem(403, "wrong_kind_of_key");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_route_accepts_only_the_callers_in_its_description() {
    let Some(clock) = Clock::own() else { return };
    let node = TestNode::start().await;
    let nobody = node.api.with_key(None);
    let invalid = invalid_callers(clock, &node).await;
    let (mut cells, mut routes) = (0, 0);
    for route in route_table() {
        let Access {
            permissions,
            any_api_key,
            operator,
            any_person: _,
            access_token,
            gateway_secret,
        } = &route.access;
        // This route verifies a token, so its errors describe the token rather than the caller.
        if route.path == "/v1/forward-auth" {
            call(&nobody, &route).await.expect_problem(401, "missing_token");
            continue;
        }
        if route.access.is_public() {
            assert_admitted(&nobody, &route, "no key").await;
            continue;
        }
        if *gateway_secret {
            for caller in [&nobody, &node.api, &node.operator] {
                call(caller, &route).await.expect_problem(401, "invalid_api_key");
            }
            continue;
        }
        if *access_token {
            call(&nobody, &route).await.expect_problem(401, "missing_token");
            for key in [&node.api, &node.operator] {
                call(key, &route).await.expect_problem(401, "invalid_token");
            }
            continue;
        }
        let name = format!("{} {}", route.method, route.path);
        let response = call(&nobody, &route).await;
        response.expect_problem(401, "missing_api_key");
        assert_eq!(response.header("www-authenticate"), Some("Bearer realm=\"authrai\""), "{name}");
        for (what, caller) in &invalid {
            let response = call(caller, &route).await;
            assert_eq!(response.status, 401, "{name}, {what}: {}", response.text);
            response.expect_problem(401, "invalid_api_key");
        }
        if *any_api_key {
            for environment in ["live", "test"] {
                let key = node.key(environment, &["agents:read"]).await;
                assert_admitted(&key, &route, environment).await;
            }
        } else {
            check_api_keys(&node, &route, permissions).await;
        }
        if *operator {
            assert_admitted(&node.operator, &route, "an operator").await;
        } else {
            call(&node.operator, &route).await.expect_problem(403, "wrong_kind_of_key");
        }
        routes += 1;
        cells += invalid.len() + 4 + 2 * permissions.len();
    }
    assert!(routes > 50 && cells > 1_000, "{routes} routes, {cells} cells");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_key_is_rejected_by_every_route_except_the_backup() {
    let node = TestNode::start().await;
    let body = json!({"name": "backups", "role": "backup"});
    let created = node.operator.post("/v1/cluster/operator-keys", &body).await.expect(201);
    let backup_key = node.api.with_key(created["key"].as_str());

    let mut accepted = Vec::new();
    for route in route_table().into_iter().filter(|route| !route.access.is_public()) {
        let status = status(&backup_key, &route).await.as_u16();
        if status != 401 && status != 403 {
            accepted.push(format!("{} {}: {status}", route.method, route.path));
        }
    }
    assert_eq!(accepted, ["GET /v1/cluster/backup: 200"]);

    backup_key.get("/v1/cluster").await.expect_problem(403, "wrong_kind_of_key");
    node.stop().await;
}

#[tokio::test]
async fn each_section_of_a_configuration_needs_its_own_permissions() {
    let node = TestNode::start().await;
    let all = authrai_core::Permission::ALL.map(authrai_core::Permission::as_str);
    for (section, needed) in [
        ("settings", &["policies:read"][..]),
        ("agents", &["agents:read"]),
        ("resources", &["resources:read", "agents:read"]),
        ("policies", &["policies:read"]),
        ("webhooks", &["webhooks:read"]),
        ("trusted_issuers", &["trusted_issuers:read", "agents:read"]),
    ] {
        let export = format!("/v1/configuration?only={section}");
        let body = json!({"configuration": node.api.get(&export).await.expect(200)});
        let statuses = async |caller: Caller| {
            [
                caller.get(&export).await.status.as_u16(),
                caller.post("/v1/configuration/plan", &body).await.status.as_u16(),
                caller.post("/v1/configuration/apply", &body).await.status.as_u16(),
            ]
        };
        assert_eq!(statuses(node.key("live", needed).await).await, [200; 3], "{section}");
        for lacking in needed {
            let others: Vec<&str> = all.into_iter().filter(|it| it != lacking).collect();
            let caller = node.key("live", &others).await;
            assert_eq!(statuses(caller).await, [403; 3], "{section} without {lacking}");
        }
    }
    let reader = node.key("live", &["agents:read"]).await;
    let body = json!({"configuration": {"agents": [{"name": "a", "owner": "o"}]}});
    let plan = reader.post("/v1/configuration/plan", &body).await.expect(200);
    assert_eq!(plan["missing_permissions"], json!(["agents:write"]));
    reader.post("/v1/configuration/apply", &body).await.expect_problem(403, "missing_permission");
    assert_eq!(reader.get("/v1/agents").await.expect(200)["total"], 0);
    node.stop().await;
}
