//! Tokens for a single action: authorization details, single use, and redemption.

use futures_util::future::join_all;
use reqwest::Method;
use serde_json::{Value, json};

use crate::{
    api::tokens::oauth,
    testkit::{
        cluster::{Script, caller},
        harness::{Caller, TestNode, assert_fields, text},
        tool_caller::in_tenant,
    },
};

pub const PAYMENTS: &str = "https://pay.acme.example";

pub fn refund(cents: u64) -> Value {
    json!([{"type": "refund", "arguments": {"customer": "Sam Secret", "cents": cents}}])
}

/// Registers [`PAYMENTS`], with any tool.
pub async fn register_payments(admin: &Caller) {
    let body = json!({"identifier": PAYMENTS, "name": "Payments", "scopes": [{"name": "refund"}]});
    admin.post("/v1/resources", &body).await.expect(201);
}

/// Returns `object` with more fields.
pub fn with(object: &Value, more: &Value) -> Value {
    let members =
        [object, more].into_iter().flat_map(|it| it.as_object().expect("an object").clone());
    Value::Object(members.collect())
}

/// Returns `valid` or the rejection reason.
fn word(verdict: &Value) -> String {
    if verdict["valid"] == true { "valid".into() } else { text(verdict, "reason") }
}

/// Tries to consume a token for a refund of 500 cents, unless `changes` say otherwise.
pub async fn consume(node: &Caller, token: &str, attempt: &str, changes: &Value) -> String {
    let body = json!({
        "token": token, "target_service": PAYMENTS, "attempt_id": format!("{attempt:_>16}"),
        "authorization_details": refund(500),
    });
    let body = in_tenant(node, body).await;
    word(&node.with_key(None).post("/v1/tokens/consume", &with(&body, changes)).await.expect(200))
}

/// Verifies without a key, with a key and in a batch, asserts that all agree, and returns the
/// verdict.
async fn verify(api: &Caller, token: &str, details: &Value) -> String {
    let body = json!({"token": token, "authorization_details": details});
    let alone = api.with_key(None).post("/v1/tokens/verify", &body).await.expect(200);
    assert_eq!(api.post("/v1/tokens/verify", &body).await.expect(200), alone);
    let batch = api.post("/v1/tokens/verify/batch", &json!({"tokens": [body]})).await.expect(200);
    assert_eq!(batch["results"][0], alone);
    word(&alone)
}

/// An agent that requests its own tokens with its secret.
pub struct Bot {
    http: Caller,
    pub id: String,
    pub secret: String,
}

impl Bot {
    pub async fn new(creator: &Caller, name: &str) -> Self {
        let body = json!({"name": name, "owner": "support", "allowed_scope": ["*"]});
        let made = creator.post("/v1/agents", &body).await.expect(201);
        Self {
            http: creator.with_key(None),
            id: text(&made, "id"),
            secret: text(&made, "secret_key"),
        }
    }

    /// Returns the token endpoint's response body.
    async fn send(&self, form: &[(&str, &str)]) -> Value {
        oauth::post(&self.http, "/oauth/token", form, Some((&self.id, &self.secret))).await.json()
    }

    pub async fn ask(&self, more: &[(&str, &str)]) -> Value {
        self.send(&[&[("grant_type", "client_credentials"), ("scope", "refund")], more].concat())
            .await
    }

    pub async fn exchange(&self, token: &str, more: &[(&str, &str)]) -> Value {
        let form = [
            ("grant_type", "urn:ietf:params:oauth:grant-type:token-exchange"),
            ("subject_token_type", "urn:ietf:params:oauth:token-type:access_token"),
            ("subject_token", token),
        ];
        self.send(&[&form, more].concat()).await
    }
}

#[tokio::test]
async fn a_token_for_one_action_is_valid_for_nothing_else() {
    let node = TestNode::start().await;
    let (api, none) = (&node.api, json!({}));
    let service = json!({"identifier": PAYMENTS, "name": "Payments", "scopes": [{"name": "refund"}], "tools": [{"name": "refund", "scope": "refund"}]});
    api.post("/v1/resources", &service).await.expect(201);
    let bot = Bot::new(api, "bot").await;
    let plain = json!({"agent_id": bot.id, "scope": ["refund"], "target_service": PAYMENTS});
    let issue = async |more: Value| api.post("/v1/tokens", &with(&plain, &more)).await;

    let once = issue(json!({"authorization_details": refund(500)})).await.expect(201);
    assert_fields(&once, json!({"authorization_details": refund(500), "single_use": true}));
    let listed = api.get(&format!("/v1/tokens/{}", text(&once, "token_id"))).await.expect(200);
    assert_fields(&listed, json!({"tool": "refund", "single_use": true}));
    assert!(!listed.to_string().contains("Sam Secret"), "{listed}");
    let [once, usual] = [once, issue(none.clone()).await.expect(201)].map(|it| text(&it, "token"));
    for (token, details, expected) in [
        (&usual, refund(500), "wrong_details"),
        (&once, refund(500), "single_use"),
        (&once, Value::Null, "single_use"),
        (&once.replace("rai_live_", "rai_test_"), refund(500), "bad_signature"),
        (&once.replace("rai_live_", ""), refund(500), "malformed"),
    ] {
        assert_eq!(verify(api, token, &details).await, expected, "{token} {details}");
    }
    assert!(!once.contains("eyJhbGci") && once.split('.').count() != 3, "no JWT: {once}");
    let asked = oauth::post(api, "/oauth/introspect", &[("token", &once)], None).await;
    assert_eq!(asked.expect(200), json!({"active": false}));
    let path = format!("/v1/forward-auth?target={PAYMENTS}");
    api.with_key(Some(&once)).get(&path).await.expect_problem(401, "invalid_token");
    assert_eq!(bot.exchange(&once, &[]).await["error"], "invalid_request");

    // A token that fails a condition is not consumed, and writes no log entry.
    let index = || node.server().app().handle.applied_index();
    assert_eq!(consume(api, &usual, "a", &none).await, "not_single_use");
    for (changes, expected) in [
        (json!({"authorization_details": refund(501)}), "wrong_details"),
        (json!({"authorization_details": null}), "wrong_details"),
        (json!({"target_service": "other"}), "wrong_target"),
        (json!({"required_scope": ["more"]}), "insufficient_scope"),
        (json!({"environment": "test"}), "wrong_environment"),
    ] {
        assert_eq!(consume(api, &once, "a", &changes).await, expected);
    }
    let (attempts, before): (Vec<_>, _) = ((0..100).map(|n| n.to_string()).collect(), index());
    let verdicts =
        join_all(attempts.iter().map(|attempt| consume(api, &once, attempt, &none))).await;
    assert!(index() - before < 5, "only the first attempt reaches the log");
    assert_eq!(verdicts.iter().filter(|it| *it == "consumed").count(), 99, "{verdicts:?}");
    let winner = &attempts[verdicts.iter().position(|it| it == "valid").expect("a winner")];
    assert_eq!(consume(api, &once, winner, &none).await, "valid");
    api.post("/v1/tokens/revoke", &json!({"token": once})).await.expect(200);
    assert_eq!(consume(api, &once, winner, &none).await, "revoked");
    assert_eq!(api.count("token.consumed").await, 1);

    // One service cannot replay another's attempt.
    let anywhere = text(&bot.ask(&[("single_use", "true")]).await, "access_token");
    for (target, expected) in [(PAYMENTS, "valid"), ("other", "consumed")] {
        let at = json!({"target_service": target, "authorization_details": null});
        assert_eq!(consume(api, &anywhere, "a", &at).await, expected);
    }

    let unknown = json!([{"type": "payout", "arguments": {}}]);
    issue(json!({"authorization_details": unknown}))
        .await
        .expect_problem(422, "invalid_authorization_details");
    issue(json!({"authorization_details": [{"type": "refund", "arguments": {"a": 1, "A": 1}}]}))
        .await
        .expect_problem(422, "validation_failed");
    for details in [&unknown.to_string(), "{", r#"[{"type":"refund","a":1,"a":2}]"#] {
        let rejected = bot.ask(&[("resource", PAYMENTS), ("authorization_details", details)]).await;
        assert_eq!(rejected["error"], "invalid_authorization_details", "{rejected}");
    }
    node.stop().await;
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn an_approved_payment_is_paid_once_in_the_whole_cluster() {
    let dir = tempfile::tempdir().expect("a directory");
    let script = Script::new(dir.path());
    let info = script.start();
    let nodes = [0, 1, 2].map(|node| caller(&info, node, "api_key"));
    let (api, none) = (&nodes[0], json!({}));
    register_payments(api).await;
    let rules = json!([{"effect": "require_approval", "tools": ["refund"]}]);
    api.post("/v1/policies", &json!({"name": "Refunds", "rules": rules})).await.expect(201);
    let key =
        json!({"name": "approver", "environment": "live", "permissions": ["approvals:write"]});
    let approver =
        api.with_key(Some(&text(&api.post("/v1/api-keys", &key).await.expect(201), "key")));
    let request = json!({
        "agent_id": api.agent("bot").await, "scope": ["refund"], "target_service": PAYMENTS,
        "authorization_details": refund(500),
    });
    let id = text(&api.post("/v1/tokens", &request).await.expect(202), "approval_id");
    approver.post(&format!("/v1/approvals/{id}/approve"), &none).await.expect(200);

    let request = with(&request, &json!({"approval_id": id}));
    let more = api
        .post("/v1/tokens", &with(&request, &json!({"authorization_details": refund(501)})))
        .await;
    assert!(more.status.is_client_error(), "{}", more.text);
    let collect = async |node: &Caller, key: &str| {
        node.send_with(Method::POST, "/v1/tokens", Some(&request), &[("idempotency-key", key)])
            .await
    };
    let lost = collect(api, "first").await.expect(201);
    assert_eq!(collect(&nodes[1], "first").await.expect(201), lost);
    let token = text(&collect(&nodes[2], "second").await.expect(201), "token");
    assert_eq!(consume(&nodes[1], &text(&lost, "token"), "a", &none).await, "revoked");

    let attempts: Vec<_> = (0..30).map(|n| (&nodes[n % 3], n.to_string())).collect();
    let verdicts =
        join_all(attempts.iter().map(|(node, attempt)| consume(node, &token, attempt, &none)))
            .await;
    let count = |wanted: &str| verdicts.iter().filter(|it| *it == wanted).count();
    assert_eq!((count("valid"), count("consumed")), (1, 29), "{verdicts:?}");
    collect(api, "third").await.expect_problem(409, "approval_consumed");

    let export = api.get("/v1/audit/export").await.text;
    assert!(export.contains("token.consumed") && !export.contains("Sam Secret"), "{export}");
}
