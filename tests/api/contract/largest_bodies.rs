//! Sends every route the largest body that the OpenAPI document permits. Each must be accepted, or
//! rejected with a suitable 4xx. Accepted data must survive a restart, a snapshot, installation on
//! a new node, and an export with offline verification.

mod body;

use std::{collections::BTreeMap, path::Path};

use authrai_http::extract::body::body_max_bytes;
use reqwest::Method;
use serde_json::{Value, json};

use crate::testkit::{
    cluster::{Script, caller},
    harness::{Caller, TIMEOUT, TestResponse, text, until},
    process::authrai,
    tool_caller::PAY,
};

use body::{FILLS, Largest, halved};

/// The number of log entries between snapshots, and retained after one: the configurable minimum.
const ENTRIES: u64 = 100;
const SETTINGS: [(&str, &str); 2] = [
    ("AUTHRAI_STORAGE__SNAPSHOT_EVERY_ENTRIES", "100"),
    ("AUTHRAI_STORAGE__LOG_KEEP_ENTRIES", "100"),
];

/// The requirements of a route's body.
struct Case {
    /// Whether the route needs an operator key.
    by_operator: bool,
    /// The resource whose id goes in the path, created just for this route.
    of: Option<Kind>,
    /// Fields that must refer to an existing resource.
    names: &'static [&'static str],
    /// Fields to omit because they conflict with others.
    without: &'static [&'static str],
    /// Whether some body must be accepted. False if the test cannot meet one of the route's
    /// preconditions.
    accepted: bool,
}

#[derive(Clone, Copy)]
enum Kind {
    Agent,
    ApiKey,
    Approval,
    Organization,
    Person,
    Policy,
    Provider,
    Resource,
    TrustedIssuer,
    Webhook,
}

const PLAIN: Case = Case { by_operator: false, of: None, names: &[], without: &[], accepted: true };
const OPERATOR: Case = Case { by_operator: true, ..PLAIN };

/// Returns the requirements for a route's largest body. The test fails on any route that is not
/// listed, so add new routes here.
fn case(route: &str) -> Option<Case> {
    Some(match route {
        // The generator cannot produce valid public keys.
        "POST /v1/agents" | "POST /v1/trusted-issuers" => Case { without: &["jwks"], ..PLAIN },
        "POST /v1/api-keys"
        | "POST /v1/people"
        | "POST /v1/domains"
        | "POST /v1/policies"
        | "POST /v1/search"
        | "PATCH /v1/settings"
        | "POST /v1/tokens/consume"
        | "POST /v1/tokens/verify"
        | "POST /v1/tokens/verify/batch" => PLAIN,
        // The generated format is `standard`.
        "POST /v1/webhooks" => Case { without: &["include_arguments"], ..PLAIN },
        "POST /v1/configuration/plan" => Case { names: &["configuration"], ..PLAIN },
        "POST /v1/configuration/apply" => {
            Case { names: &["configuration"], without: &["digest", "prune"], ..PLAIN }
        }
        "POST /v1/policies/simulate" => {
            Case { names: &["agent_id", "changes"], without: &["call", "delegated_by"], ..PLAIN }
        }
        "POST /v1/policies/replay" => {
            Case { names: &["changes", "changed_resources"], without: &["from"], ..PLAIN }
        }
        "POST /v1/calls" => Case {
            names: &["target_service"],
            without: &["approval_id", "environment", "organization_id"],
            ..PLAIN
        },
        // A token request cannot also redeem an approval.
        "POST /v1/tokens" => {
            Case { names: &["agent_id", "may_act"], without: &["approval_id"], ..PLAIN }
        }
        // The generated scopes share one name, so only the first remains.
        "POST /v1/resources" => Case { names: &["agent_id"], without: &["default_scope"], ..PLAIN },
        "PATCH /v1/resources/{id}" => Case {
            of: Some(Kind::Resource),
            names: &["agent_id"],
            without: &["default_scope"],
            ..PLAIN
        },
        "PATCH /v1/trusted-issuers/{id}" => {
            Case { of: Some(Kind::TrustedIssuer), without: &["jwks"], ..PLAIN }
        }
        // The generated scopes lack `openid`.
        "POST /v1/identity-providers" => Case { without: &["jwks", "scopes"], ..PLAIN },
        "PATCH /v1/identity-providers/{id}" => {
            Case { of: Some(Kind::Provider), without: &["jwks", "scopes"], ..PLAIN }
        }
        "POST /v1/trusted-issuers/{id}/check" => Case { of: Some(Kind::TrustedIssuer), ..PLAIN },
        "POST /v1/agents/{id}/identities" => {
            Case { of: Some(Kind::Agent), names: &["trusted_issuer_id"], ..PLAIN }
        }
        "POST /v1/tokens/revoke" => Case { names: &["token"], ..PLAIN },
        "PATCH /v1/agents/{id}" => Case { of: Some(Kind::Agent), without: &["jwks"], ..PLAIN },
        "PATCH /v1/api-keys/{id}"
        | "POST /v1/api-keys/{id}/rotate"
        | "POST /v1/api-keys/{id}/contain" => Case { of: Some(Kind::ApiKey), ..PLAIN },
        "POST /v1/approvals/{id}/deny" => Case { of: Some(Kind::Approval), ..PLAIN },
        "PATCH /v1/people/{id}" | "POST /v1/people/{id}/offboard" => {
            Case { of: Some(Kind::Person), ..PLAIN }
        }
        // The largest revision is never the current one.
        "PATCH /v1/policies/{id}" => {
            Case { of: Some(Kind::Policy), without: &["revision"], ..PLAIN }
        }
        "PATCH /v1/webhooks/{id}" => {
            Case { of: Some(Kind::Webhook), without: &["include_arguments"], ..PLAIN }
        }
        "POST /v1/webhooks/{id}/rotate-secret" => Case { of: Some(Kind::Webhook), ..PLAIN },
        // No plan has a name of maximum length.
        "PUT /v1/billing/plan" => Case { accepted: false, ..PLAIN },
        "POST /v1/organizations" => Case { names: &["plan"], ..OPERATOR },
        "PATCH /v1/organizations/{id}" => {
            Case { of: Some(Kind::Organization), names: &["plan"], ..OPERATOR }
        }
        "POST /v1/organizations/{id}/api-keys" => Case { of: Some(Kind::Organization), ..OPERATOR },
        "POST /v1/cluster/operator-keys" | "POST /v1/cluster/nodes" => OPERATOR,
        // The rest of the test needs the plans, and there is no archive.
        "PATCH /v1/cluster/settings" => {
            Case { without: &["plans", "default_plan", "archive_url"], ..OPERATOR }
        }
        // The node does not exist, and nothing was restored.
        "POST /v1/cluster/leader" => Case { accepted: false, ..OPERATOR },
        "POST /v1/cluster/suspensions/lift" => {
            Case { without: &["all", "api_key_id", "trust_anchor_id"], accepted: false, ..OPERATOR }
        }
        _ => return None,
    })
}

/// Clients with the keys that the routes need.
struct Callers {
    api: Caller,
    operator: Caller,
}

impl Callers {
    fn of(info: &Value, node: usize) -> Callers {
        let caller = |key| caller(info, node, key);
        Callers { api: caller("api_key"), operator: caller("operator_key") }
    }

    async fn create(&self, kind: Kind) -> String {
        let rules = json!([{"effect": "deny", "owners": ["nobody"]}]);
        let url = "https://example.com/";
        let (caller, path, body) = match kind {
            Kind::Agent => return self.api.agent("made for this").await,
            Kind::Approval => return self.api.approval(&json!({})).await,
            Kind::ApiKey => {
                (&self.api, "/v1/api-keys", json!({"name": "k", "environment": "live"}))
            }
            Kind::Organization => (&self.operator, "/v1/organizations", json!({"name": "o"})),
            Kind::Person => (&self.api, "/v1/people", json!({"name": "p", "roles": ["member"]})),
            Kind::Policy => (&self.api, "/v1/policies", json!({"name": "p", "rules": rules})),
            Kind::Provider => {
                let url = format!("https://{}.example", authrai_sys::mint::ulid());
                (&self.api, "/v1/identity-providers", json!({"issuer": url, "name": "p"}))
            }
            Kind::Resource => {
                let url = format!("https://{}.example", authrai_sys::mint::ulid());
                let body = json!({"identifier": url, "name": authrai_sys::mint::ulid().to_string(), "scopes": [{"name": "a"}]});
                (&self.api, "/v1/resources", body)
            }
            Kind::TrustedIssuer => {
                let url = format!("https://{}.example", authrai_sys::mint::ulid());
                let body =
                    json!({"issuer": url, "name": "i", "kind": "workload", "dedicated": true});
                (&self.api, "/v1/trusted-issuers", body)
            }
            Kind::Webhook => (&self.api, "/v1/webhooks", json!({"url": url, "events": ["*"]})),
        };
        text(&caller.post(path, &body).await.expect(201), "id")
    }

    async fn holder_of_every_scope(&self) -> Caller {
        let agent = self.create(Kind::Agent).await;
        let body = json!({"agent_id": agent, "scope": ["*"], "target_service": PAY});
        self.api.with_key(self.api.post("/v1/tokens", &body).await.expect(201)["token"].as_str())
    }

    /// Returns a valid value for this field.
    async fn named(&self, field: &str) -> Value {
        match field {
            "agent_id" | "may_act" => self.create(Kind::Agent).await.into(),
            "trusted_issuer_id" => self.create(Kind::TrustedIssuer).await.into(),
            "changed_resources" => vec![self.create(Kind::Resource).await; 1_000].into(),
            "plan" => "unlimited".into(),
            "target_service" => PAY.into(),
            // A thousand maximum-size policies would not fit in the test's memory.
            "changes" => {
                let rule = json!({"effect": "deny", "owners": vec!["\"".repeat(200); 64]});
                let policy = json!({"name": "p", "is_active": false, "rules": vec![rule; 4]});
                vec![json!({"action": "create", "policy": policy}); 2].into()
            }
            // Nor would 20,000 agents. These exceed both an ordinary body and a log entry.
            "configuration" => {
                let long = FILLS[3].to_string().repeat(1_000);
                let agent = |n| {
                    json!({"name": format!("large {n}"), "owner": "o", "description": long,
                        "model_provider": long, "model_name": long, "framework": long})
                };
                json!({"agents": (0..70).map(agent).collect::<Vec<_>>()})
            }
            "token" => {
                let agent = self.create(Kind::Agent).await;
                // The largest possible token.
                let scopes: Vec<String> =
                    (10..74).map(|n| format!("{n}{}", "s".repeat(60))).collect();
                let scopes: Vec<&str> = scopes.iter().map(String::as_str).collect();
                self.api.token(&agent, &scopes).await.0.into()
            }
            other => panic!("define a value for {other}"),
        }
    }

    /// Sends one route's largest body. Returns whether any body was accepted.
    async fn send(&self, case: &Case, method: &Method, path: &str, mut body: Value) -> bool {
        let id = match case.of {
            Some(kind) => self.create(kind).await,
            None => String::new(),
        };
        for field in case.without {
            body.as_object_mut().and_then(|body| body.remove(*field)).expect("the field");
        }
        let caller = match path {
            "/v1/calls" => self.holder_of_every_scope().await,
            _ if case.by_operator => self.operator.clone(),
            _ => self.api.clone(),
        };
        send_until_accepted(&caller, method, &path.replace("{id}", &id), body).await
    }
}

/// Sends `body`, shrinking it until it is accepted or cannot shrink further. Each response must be
/// a success or a well-formed error. Returns whether any body was accepted.
async fn send_until_accepted(caller: &Caller, method: &Method, path: &str, body: Value) -> bool {
    let most = body_max_bytes(path);
    let mut body = Some(body);
    while let Some(next) = body {
        if next.to_string().len() > most {
            // The node does not read larger bodies.
            body = halved(&next);
            continue;
        }
        let response = caller.send(method.clone(), path, Some(&next)).await;
        let (status, size) = (response.status.as_u16(), next.to_string().len());
        assert!(
            matches!(status, 200..=299 | 402 | 404 | 409 | 413 | 422),
            "{method} {path}: status {status} for {size} bytes: {}",
            response.text
        );
        assert!(
            !response.text.contains("has too many values"),
            "{method} {path}: {}",
            response.text
        );
        if status < 300 || path.starts_with("/v1/configuration/") {
            // A smaller configuration would prove nothing.
            return status < 300;
        }
        body = halved(&next);
        if body.is_none() {
            println!("{method} {path} rejected its last body: {:.600}", response.text);
        }
    }
    false
}

/// Returns the routes that accept a body, with its schema.
fn routes(document: &Value) -> Vec<(Method, String, Value)> {
    let mut routes = Vec::new();
    for (path, methods) in document["paths"].as_object().expect("paths") {
        for (method, operation) in methods.as_object().expect("methods") {
            let Some(body) = operation.get("requestBody") else { continue };
            let content = body["content"].as_object().expect("a content");
            // OAuth clients send forms, whose parameters have no limits of their own.
            if path.starts_with("/oauth/") {
                continue;
            }
            assert!(content.keys().eq(["application/json"]), "{method} {path} takes {content:?}");
            let method = method.to_uppercase().parse().expect("a method");
            let schema = content["application/json"]["schema"].clone();
            routes.push((method, path.clone(), schema));
        }
    }
    routes
}

/// Sends every route's largest body, once per fill character.
async fn send_all(callers: &Callers) {
    let document = callers.api.get("/openapi.json").await.expect(200);
    let routes = routes(&document);
    assert!(routes.len() > 20, "{}", routes.len());
    let mut accepted = BTreeMap::<String, bool>::new();
    let effects = ["allow", "deny", "throttle", "require_approval"];
    for (fill, effect) in FILLS.into_iter().zip(effects.into_iter().cycle()) {
        for (method, path, schema) in &routes {
            let route = format!("{method} {path}");
            let case = case(&route).unwrap_or_else(|| panic!("{route} has no case in this test"));
            let mut named = BTreeMap::new();
            for field in case.names {
                named.insert(*field, callers.named(field).await);
            }
            let largest = Largest { document: &document, fill, effect, named: &named };
            let body = largest.of("", schema);
            let accepted_now = callers.send(&case, method, path, body).await;
            if path == "/v1/settings" {
                // The other routes need tokens, which the strictest settings deny.
                let lenient = json!({"default_effect": "allow", "verify_requires_target": false,
                    "registered_resources_only": false});
                callers.api.patch(path, &lenient).await.expect(200);
            }
            *accepted.entry(route).or_default() |= accepted_now;
        }
    }

    accepted
        .retain(|route, is_accepted| case(route).is_some_and(|case| case.accepted != *is_accepted));
    assert!(accepted.is_empty(), "unexpected acceptance of the largest bodies: {accepted:?}");
}

/// Sends a GET, retrying on 503, since the node may briefly lose its lease on a busy machine.
async fn get_with_lease(caller: &Caller, path: &str) -> TestResponse {
    until("a lease", || async {
        let response = caller.get(path).await;
        (response.status != 503).then_some(response)
    })
    .await
}

/// Returns the node's applied index and latest snapshot index.
async fn indexes(operator: &Caller) -> (u64, Option<u64>) {
    let node = get_with_lease(operator, "/v1/cluster").await.expect(200)["node"].clone();
    assert_eq!(node["snapshot_refused"], Value::Null, "{node}");
    (node["applied_index"].as_u64().expect("a number"), node["snapshot_index"].as_u64())
}

/// Writes until a snapshot contains all earlier entries and the log has been purged.
async fn fill_log(callers: &Callers) {
    let (before, _) = indexes(&callers.operator).await;
    let agent = callers.api.agent("writes on").await;
    let deadline = std::time::Instant::now() + 4 * TIMEOUT;
    loop {
        let (_, snapshot) = indexes(&callers.operator).await;
        if snapshot.is_some_and(|index| index > before + ENTRIES) {
            return;
        }
        assert!(std::time::Instant::now() < deadline, "no snapshot in time");
        for _ in 0..20 {
            callers.api.token(&agent, &["a"]).await;
        }
    }
}

/// Returns the items of a list. A page may hold only one, since its size is limited.
async fn all_pages(caller: &Caller, list: &str) -> Vec<Value> {
    let (mut items, mut after) = (Vec::new(), String::new());
    loop {
        let page =
            get_with_lease(caller, &format!("/v1/{list}?limit=100{after}")).await.expect(200);
        items.extend_from_slice(page["data"].as_array().expect("a list"));
        let Some(next) = page["next_starting_after"].as_str() else { return items };
        after = format!("&starting_after={next}");
    }
}

/// Returns the items of all lists.
async fn all_items(callers: &Callers) -> Vec<Value> {
    let mut all = Vec::new();
    for (caller, list) in [
        (&callers.api, "agents"),
        (&callers.api, "policies"),
        (&callers.api, "api-keys"),
        (&callers.api, "webhooks"),
        (&callers.api, "domains"),
        (&callers.api, "resources"),
        (&callers.api, "trusted-issuers"),
        (&callers.operator, "organizations"),
    ] {
        let mut items = all_pages(caller, list).await;
        for item in &mut items {
            // The node updates these asynchronously after a use or delivery.
            for field in ["last_used_at", "failing_since", "last_error"] {
                item.as_object_mut().expect("an object").remove(field);
            }
        }
        assert!(items.len() >= FILLS.len(), "{list}");
        all.extend(items);
    }
    all
}

async fn check_export(caller: &Caller, folder: &Path) {
    let verified = get_with_lease(caller, "/v1/audit/verify").await.expect(200);
    assert_eq!(verified["ok"], true, "{verified}");
    for format in ["json", "csv"] {
        let file = folder.join(format!("audit.{format}"));
        let export =
            get_with_lease(caller, &format!("/v1/audit/export?format={format}")).await.text;
        std::fs::write(&file, export).expect("written");
        let checked = authrai(&["audit", "verify", file.to_str().expect("a name")]).output();
        let checked = checked.expect("the binary");
        assert!(checked.status.success(), "{}", String::from_utf8_lossy(&checked.stderr));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_largest_body_of_every_route_is_applied_stored_installed_and_exported() {
    let dir = tempfile::tempdir().expect("a directory");
    let exports = tempfile::tempdir().expect("a directory");
    let script = Script::new(dir.path()).with(&SETTINGS);
    let info = script.start_with("--nodes 1");
    let callers = Callers::of(&info, 0);
    send_all(&callers).await;
    let before = all_items(&callers).await;

    // The node replays the log.
    script.run("--stop");
    script.start_with("--nodes 1");
    assert!(all_items(&callers).await == before, "the restart from the log changed the data");

    // The node writes a readable snapshot, and starts from it.
    fill_log(&callers).await;
    let before = all_items(&callers).await;
    script.run("--stop");
    script.start_with("--nodes 1");
    assert!(all_items(&callers).await == before, "the restart from a snapshot changed the data");

    // The log is purged, so a new node must install the snapshot and start from it.
    let info = script.start_with("--nodes 2");
    for round in ["after the join", "after a restart"] {
        let joined = Callers::of(&info, 1);
        let (_, snapshot) = indexes(&joined.operator).await;
        assert!(snapshot.is_some(), "{round}: no snapshot was installed");
        assert!(all_items(&joined).await == before, "{round}");
        for caller in [&joined.api, &joined.operator] {
            check_export(caller, exports.path()).await;
        }
        script.run("--stop");
        script.start_with("--nodes 2");
    }
}
