//! Sends every route the largest body that the OpenAPI document permits. Each must be accepted, or
//! rejected with a suitable 4xx. Accepted data must survive a restart, a snapshot, installation on
//! a new node, and an export with offline verification.

mod body;
mod cases;

use std::{collections::BTreeMap, path::Path};

use authrai_api::endpoints;
use authrai_api_base::limits::{CALL_BATCH_MAX, CALL_BATCH_MAX_BYTES};
use authrai_core::limits::PATTERNS_MAX;
use reqwest::Method;
use serde_json::{Value, json};

use crate::testkit::{
    cluster::{Script, caller},
    harness::{Caller, TIMEOUT, TestResponse, text, until},
    personal_account::gateway_of,
    process::authrai,
    tool_caller::{ToolCaller, in_tenant, outcomes},
};

use body::{FILLS, Largest, arguments, ending_in, halved};
use cases::{Case, Kind, case};

/// The number of log entries between snapshots, and retained after one: the configurable minimum.
const ENTRIES: u64 = 100;
const SETTINGS: [(&str, &str); 2] = [
    ("AUTHRAI_STORAGE__SNAPSHOT_EVERY_ENTRIES", "100"),
    ("AUTHRAI_STORAGE__LOG_KEEP_ENTRIES", "100"),
];

/// The effect of the rules for each of [`FILLS`]. Patterns of four-byte characters exceed their limit
/// in bytes, so that fill repeats an effect.
const EFFECTS: [&str; FILLS.len()] = ["allow", "deny", "throttle", "allow", "require_approval"];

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

    /// Creates the resources that all routes share, and returns the fields that refer to them and to
    /// their tenant.
    async fn shared_fields(&self) -> Value {
        let target = format!("{:x<200}", "https://target.example/");
        let body = json!({"identifier": target, "name": "target", "scopes": [{"name": "a"}]});
        self.api.post("/v1/resources", &body).await.expect(201);

        let mut resources = Vec::new();
        for _ in 0..PATTERNS_MAX {
            resources.push(self.create(Kind::Resource).await);
        }

        in_tenant(&self.api, json!({"target_service": target, "resources": resources})).await
    }

    /// Returns the most calls that a batch holds, padded to its size limit. They use the test
    /// environment, because the largest policies are too slow to evaluate in a batch.
    async fn largest_batch(&self, fill: char) -> Value {
        let body = json!({"name": "batches", "environment": "test"});
        let created = self.api.post("/v1/api-keys", &body).await.expect(201);
        let admin = self.api.with_key(created["key"].as_str());
        let caller = ToolCaller::of(&admin, &admin.agent("sends batches").await).await;

        let mut calls: Vec<_> = (0..CALL_BATCH_MAX).map(|_| caller.batched_refund(0)).collect();
        let spare_bytes = CALL_BATCH_MAX_BYTES - json!({"calls": calls}).to_string().len();
        for item in &mut calls {
            item["call"]["arguments"] = arguments(fill, spare_bytes / CALL_BATCH_MAX);
        }
        calls.into()
    }

    async fn holder_of_every_scope(&self, target: &Value) -> Caller {
        let agent = self.create(Kind::Agent).await;
        let body = json!({"agent_id": agent, "scope": ["*"], "target_service": target});
        self.api.with_key(self.api.post("/v1/tokens", &body).await.expect(201)["token"].as_str())
    }

    /// Returns a new key, because the one that made a request cannot approve it.
    async fn reviewer(&self) -> Caller {
        let body = json!({"name": "r", "environment": "live", "permissions": ["approvals:write"]});
        self.api.with_key(self.api.post("/v1/api-keys", &body).await.expect(201)["key"].as_str())
    }

    /// Returns a valid value for this field.
    async fn named(&self, field: &str, fill: char) -> Value {
        match field {
            "agent_id" | "may_act" => self.create(Kind::Agent).await.into(),
            "trusted_issuer_id" => self.create(Kind::TrustedIssuer).await.into(),
            "changed_resources" => vec![self.create(Kind::Resource).await; 1_000].into(),
            "calls" => self.largest_batch(fill).await,
            "actor" => self.create(Kind::ApiKey).await.into(),
            "plan" => "unlimited".into(),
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
            "/v1/calls" => self.holder_of_every_scope(&body["target_service"]).await,
            "/v1/upstream-tokens" => gateway_of(&self.api, &format!("/v1/resources/{id}")).await,
            "/v1/approvals/{id}/approve" => self.reviewer().await,
            _ if case.by_operator => self.operator.clone(),
            _ => self.api.clone(),
        };
        let most = endpoints().get(method, path).expect("a route").body_limit.max_bytes;
        send_until_accepted(&caller, method, &path.replace("{id}", &id), body, most).await
    }
}

/// Sends `body`, shrinking it until it is accepted or cannot shrink further. Each response must be
/// a success or a well-formed error. Returns whether any body was accepted.
async fn send_until_accepted(
    caller: &Caller,
    method: &Method,
    path: &str,
    body: Value,
    most: usize,
) -> bool {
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
        if path == "/v1/calls/batch" {
            // A batch gets a 200 even if none of its calls is decided.
            assert_eq!(outcomes(&response), ["allowed"; CALL_BATCH_MAX], "{:.600}", response.text);
        }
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

    let shared = callers.shared_fields().await;
    let mut accepted = BTreeMap::<(String, Option<&str>), bool>::new();
    let mut serial = 0;
    for (fill, effect) in FILLS.into_iter().zip(EFFECTS) {
        for (method, path, schema) in &routes {
            let route = format!("{method} {path}");
            let case = case(&route).unwrap_or_else(|| panic!("{route} has no case in this test"));
            let mut named = BTreeMap::new();
            for field in case.names {
                let value = match shared.get(*field) {
                    Some(value) => value.clone(),
                    None => callers.named(field, fill).await,
                };
                named.insert(*field, value);
            }

            let largest = Largest { document: &document, fill, effect, named: &named };
            let mut body = largest.of("", schema);
            for field in case.unique {
                serial += 1;
                body[*field] = ending_in(&text(&body, field), serial).into();
            }

            // A route that takes rules must accept each effect.
            let rule_effect = body.get("rules").is_some().then_some(effect);
            let accepted_now = callers.send(&case, method, path, body).await;
            if path == "/v1/settings" {
                // The other routes need tokens, which the strictest settings deny.
                let lenient = json!({"default_effect": "allow", "verify_requires_target": false,
                    "registered_resources_only": false});
                callers.api.patch(path, &lenient).await.expect(200);
            }
            *accepted.entry((route, rule_effect)).or_default() |= accepted_now;
        }
    }

    accepted.retain(|(route, _), is_accepted| {
        case(route).is_some_and(|case| case.accepted != *is_accepted)
    });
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
    assert_eq!(node["snapshot_rejected"], Value::Null, "{node}");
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
    for format in ["json", "jsonl"] {
        let file = folder.join(format!("audit.{format}"));
        let export =
            get_with_lease(caller, &format!("/v1/audit/export?format={format}")).await.text;
        std::fs::write(&file, export).expect("written");
        let checked = authrai(&["audit", "verify", file.to_str().expect("a name")]).output();
        let checked = checked.expect("the binary");
        assert!(checked.status.success(), "{}", String::from_utf8_lossy(&checked.stderr));
    }

    let export = get_with_lease(caller, "/v1/audit/export?format=csv").await.text;
    let rows = csv::Reader::from_reader(export.as_bytes()).into_records();
    let rows: Vec<_> = rows.collect::<Result<_, _>>().expect("well-formed CSV");
    assert!(rows.len() as u64 >= verified["length"].as_u64().expect("a number"));
}

#[tier::nightly]
#[tier::alone]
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
