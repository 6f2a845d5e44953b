//! A client for `POST /v1/calls`, which acts for the holder of one access token.

use authrai_core::id::OrgId;
use serde::Serialize;
use serde_json::{Value, json};

use crate::testkit::harness::{Caller, TestResponse, claims_of, text};

/// The resource that runs the `refund` tool.
pub const PAY: &str = "https://pay.example";

/// Returns a budget of `limit` cents in refunds per agent and day.
pub fn budget(limit: u64) -> Value {
    json!({
        "effect": "throttle", "name": "daily-refunds", "resources": ["Payments"], "tools": ["refund"],
        "per": "agent", "cost": "call.arguments.cents", "limit": limit, "window_seconds": 86_400,
    })
}

/// Returns a rule that requires approval for refunds of more than `cents`.
pub fn approval_above(cents: u64) -> Value {
    let condition = format!("call.arguments.cents > {cents}");
    json!({"effect": "require_approval", "tools": ["refund"], "condition": condition})
}

/// Registers [`PAY`] as Payments, with the scopes `refund` and `read` and any tool, unless it is
/// registered already. Returns its path.
pub async fn payments(admin: &Caller) -> String {
    let listed = admin.get("/v1/resources?limit=100").await.expect(200);
    let resources = listed["data"].as_array().expect("resources");
    let resource = match resources.iter().find(|resource| resource["identifier"] == PAY) {
        Some(resource) => resource.clone(),
        None => {
            let scopes = json!([{"name": "refund"}, {"name": "read"}]);
            let body = json!({"identifier": PAY, "name": "Payments", "scopes": scopes});
            admin.post("/v1/resources", &body).await.expect(201)
        }
    };
    format!("/v1/resources/{}", text(&resource, "id"))
}

/// Adds the tenant of `admin` to `body`, as a service has it in its configuration.
pub async fn in_tenant(admin: &Caller, mut body: Value) -> Value {
    let session = admin.get("/v1/session").await.expect(200);
    body["organization_id"] = session["organization_id"].clone();
    body["environment"] = session["environment"].clone();
    body
}

/// Adds the tenant that issued `token` to `body`, as if the service belonged to it.
pub fn in_tenant_of(token: &str, mut body: Value) -> Value {
    let claims = match claims_of(token) {
        Value::Null => json!({"org": OrgId::from_ulid(1).to_string(), "env": "live"}),
        claims => claims,
    };
    body["organization_id"] = claims["org"].clone();
    body["environment"] = claims["env"].clone();
    body
}

/// Creates a policy whose rules can name [`payments`], and returns its path.
pub async fn policy(admin: &Caller, rules: &[Value]) -> String {
    payments(admin).await;
    let made = admin.post("/v1/policies", &json!({"name": "refunds", "rules": rules})).await;
    format!("/v1/policies/{}", text(&made.expect(201), "id"))
}

/// Returns the budgets of the policy at `path`.
pub async fn budgets(admin: &Caller, path: &str) -> Value {
    admin.get(&path.replace("/v1/policies/", "/v1/budgets?limit=1000&policy_id=")).await.expect(200)
}

/// Returns the sum of all counters of the policy at `path`.
pub async fn spent(admin: &Caller, path: &str) -> u64 {
    let usage = budgets(admin, path).await;
    let counters = usage["data"].as_array().expect("counters");
    counters.iter().map(|it| it["spent"].as_u64().expect("a number")).sum()
}

/// The holder of an access token.
#[derive(Clone)]
pub struct ToolCaller {
    /// A client that sends the token.
    pub http: Caller,
    pub target: &'static str,
    pub scope: &'static str,
}

impl ToolCaller {
    /// Uses `token` for refunds at [`PAY`], through the node of `at`.
    pub fn new(at: &Caller, token: &str) -> Self {
        Self { http: at.with_key(Some(token)), target: PAY, scope: "refund" }
    }

    /// Issues a token for refunds to `agent`.
    pub async fn of(admin: &Caller, agent: &str) -> Self {
        payments(admin).await;
        let body = json!({"agent_id": agent, "scope": ["refund"], "target_service": PAY});
        Self::new(admin, &text(&admin.post("/v1/tokens", &body).await.expect(201), "token"))
    }

    pub fn token(&self) -> &str {
        self.http.key.as_deref().expect("a token")
    }

    /// Returns the same caller at another node.
    pub fn at(&self, node: &Caller) -> Self {
        Self { http: node.with_key(Some(self.token())), ..self.clone() }
    }

    /// Returns the body of a new attempt.
    pub fn body(&self, tool: &str, arguments: &Value) -> Value {
        let body = json!({
            "tool": tool, "arguments": arguments, "target_service": self.target,
            "required_scope": [self.scope], "attempt_id": authrai_sys::mint::ulid().to_string(),
        });
        in_tenant_of(self.token(), body)
    }

    pub async fn send(&self, body: &Value) -> TestResponse {
        self.http.post("/v1/calls", body).await
    }

    /// Sends a refund whose arguments are exactly this text, which need not be valid JSON.
    pub async fn send_verbatim(&self, arguments: &str) -> TestResponse {
        let body = self.body("refund", &Value::Null).to_string().replace("null", arguments);
        let request = self.http.request(reqwest::Method::POST, "/v1/calls").body(body);
        let request = request.header("content-type", "application/json");
        TestResponse::to(request).await.expect("a response")
    }

    /// Returns the decision on a new attempt.
    pub async fn call(&self, tool: &str, arguments: &Value) -> Value {
        self.send(&self.body(tool, arguments)).await.expect(200)
    }

    pub async fn refund(&self, cents: impl Serialize) -> Value {
        self.call("refund", &json!({"cents": cents})).await
    }

    /// Returns a new refund attempt as an item of a batch.
    pub fn batched_refund(&self, cents: u64) -> Value {
        json!({"token": self.token(), "call": self.body("refund", &json!({"cents": cents}))})
    }

    /// Returns the body of a new refund attempt that names the approval in `pending`.
    pub fn resuming(&self, pending: &Value, cents: u64) -> Value {
        let mut body = self.body("refund", &json!({"cents": cents}));
        body["approval_id"] = text(pending, "approval_id").into();
        body
    }

    /// Reads the call that `pending` holds.
    pub async fn held(&self, pending: &Value) -> TestResponse {
        self.http.get(&format!("/v1/calls/{}", text(pending, "approval_id"))).await
    }
}

/// Sends a batch of calls to the node of `at`, without a key.
pub async fn send_batch(at: &Caller, items: &[Value]) -> TestResponse {
    at.with_key(None).post("/v1/calls/batch", &json!({"calls": items})).await
}

/// Returns the decision or the error code of each call in a batch.
#[track_caller]
pub fn outcomes(response: &TestResponse) -> Vec<String> {
    let body = response.expect(200);
    let results = body["results"].as_array().expect("results");
    results
        .iter()
        .map(|result| match result.get("error") {
            Some(error) => text(error, "code"),
            None => text(result, "decision"),
        })
        .collect()
}

/// Asserts the decision in a response body, and returns the body.
#[track_caller]
pub fn decided(decision: &str, body: Value) -> Value {
    assert_eq!(body["decision"], decision, "{body}");
    body
}

/// Asserts that two responses allow the same call. Their handles can differ, because each expires a
/// day after its own response.
#[track_caller]
pub fn assert_same_admission(first: &Value, retry: &Value) {
    let mut expected = decided("allowed", first.clone());
    expected["result_handle"] = text(retry, "result_handle").into();
    assert_eq!(*retry, expected);
}

/// Approves the call or token request that `pending` holds.
pub async fn approve(reviewer: &Caller, pending: &Value) -> TestResponse {
    let path = format!("/v1/approvals/{}/approve", text(pending, "approval_id"));
    reviewer.post(&path, &json!({})).await
}
