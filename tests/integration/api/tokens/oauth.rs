//! The OAuth endpoints, as seen by an RFC-compliant client.

use std::time::{SystemTime, UNIX_EPOCH};

use authrai_protocol::oauth::CLIENT_ASSERTION;
use authrai_token::thumbprint;
use base64::{
    Engine,
    engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD},
};
use ed25519_dalek::{Signer, SigningKey};
use futures_util::future::join_all;
use reqwest::{Method, RequestBuilder};
use serde_json::{Value, json};

use crate::testkit::{
    cluster::{Script, caller, leader, signal},
    harness::{Caller, TestNode, TestResponse, text, until},
};

/// An agent with its own key, and its authorization server's URL.
struct Client {
    http: Caller,
    id: String,
    key: SigningKey,
    issuer: String,
}

fn new_key() -> SigningKey {
    SigningKey::from_bytes(&authrai_secrets::random())
}

impl Client {
    async fn register(api: &Caller, name: &str) -> Self {
        let key = new_key();
        let public_key = URL_SAFE_NO_PAD.encode(key.verifying_key().to_bytes());
        let body = json!({"name": name, "owner": "tests", "public_key": public_key, "allowed_scope": ["*"]});
        let id = text(&api.post("/v1/agents", &body).await.expect(201), "id");
        let (token, _) = api.token(&id, &["a"]).await;
        let claims = token.split('.').nth(1).expect("claims");
        let claims: Value =
            serde_json::from_slice(&URL_SAFE_NO_PAD.decode(claims).expect("base64")).expect("JSON");
        Self { http: api.with_key(None), id, key, issuer: text(&claims, "iss") }
    }

    /// Returns an endpoint's path, valid on any node.
    fn path(&self, endpoint: &str) -> String {
        format!("{}/oauth/{endpoint}", split(&self.issuer).1)
    }

    /// Returns a client assertion with `changes` applied to its claims.
    fn assertion(&self, jti: &str, changes: &Value) -> String {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_secs();
        let mut claims = json!({
            "iss": self.id, "sub": self.id, "aud": self.issuer, "exp": now + 300, "jti": jti,
        });
        for (name, value) in changes.as_object().into_iter().flatten() {
            claims[name] = value.clone();
        }
        let kid = thumbprint(&self.key.verifying_key().to_bytes());
        let header = json!({"alg": "EdDSA", "typ": "JWT", "kid": kid});
        let encode = |value: &Value| URL_SAFE_NO_PAD.encode(value.to_string());
        let signed = format!("{}.{}", encode(&header), encode(&claims));
        let signature = self.key.sign(signed.as_bytes()).to_bytes();
        format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature))
    }

    /// Introspects a token.
    async fn introspect(&self, assertion: &str, token: &str) -> TestResponse {
        let form = [
            ("token", token),
            ("client_assertion_type", CLIENT_ASSERTION),
            ("client_assertion", assertion),
        ];
        post(&self.http, &self.path("introspect"), &form, None).await
    }

    /// Requests a token with an assertion and the extra parameters `more`.
    async fn ask(&self, assertion: &str, more: &[(&str, &str)]) -> TestResponse {
        let form = [
            ("grant_type", "client_credentials"),
            ("client_assertion_type", CLIENT_ASSERTION),
            ("client_assertion", assertion),
        ];
        post(&self.http, &self.path("token"), &[&form[..], more].concat(), None).await
    }
}

/// Splits an issuer into the cluster URL and the tenant path, which is empty for one tenant.
fn split(issuer: &str) -> (&str, &str) {
    issuer.find("/o/").map_or((issuer, ""), |at| issuer.split_at(at))
}

pub async fn post(
    caller: &Caller,
    path: &str,
    form: &[(&str, &str)],
    basic: Option<(&str, &str)>,
) -> TestResponse {
    TestResponse::to(request(caller, path, form, basic)).await.expect("a response")
}

pub fn request(
    caller: &Caller,
    path: &str,
    form: &[(&str, &str)],
    basic: Option<(&str, &str)>,
) -> RequestBuilder {
    let body = url::form_urlencoded::Serializer::new(String::new()).extend_pairs(form).finish();
    let mut request = caller.request(Method::POST, path).body(body);
    request = request.header("content-type", "application/x-www-form-urlencoded");
    if let Some((name, secret)) = basic {
        let credentials = STANDARD.encode(format!("{name}:{secret}"));
        request = request.header("authorization", format!("Basic {credentials}"));
    }
    request
}

#[track_caller]
fn assert_error(response: &TestResponse, status: u16, error: &str) {
    let body = response.json();
    assert_eq!((response.status.as_u16(), &body["error"]), (status, &json!(error)), "{body}");
    assert!(body["error_description"].is_string() && body["code"].is_string(), "{body}");
}

#[tokio::test]
async fn an_agent_gets_checks_and_revokes_its_own_token() {
    let node = TestNode::start().await;
    let client = Client::register(&node.api, "client").await;
    let more =
        [("scope", "db.read offline_access db.write"), ("resource", "https://mcp.example/mcp")];
    let response = client.ask(&client.assertion("1", &json!({})), &more).await;
    assert_eq!(response.header("cache-control"), Some("no-store"));
    let issued = response.expect(200);
    assert_eq!(issued["scope"], "db.read db.write");
    assert_eq!((&issued["token_type"], &issued["expires_in"]), (&json!("Bearer"), &json!(300)));
    let token = text(&issued, "access_token");
    assert!(token.starts_with("eyJ"), "a JWT without a prefix");

    // Every verification method accepts it, but only for its own organization and target.
    let verify = async |more: Value| {
        let mut body = json!({"token": token, "target_service": "https://mcp.example/mcp"});
        body.as_object_mut().expect("an object").extend(more.as_object().expect("one").clone());
        let verdict = node.api.with_key(None).post("/v1/tokens/verify", &body).await.expect(200);
        verdict["reason"].as_str().unwrap_or("valid").to_owned()
    };
    let (other, _) = node.tenant("Other", "live").await;
    assert_eq!(verify(json!({})).await, "valid");
    assert_eq!(verify(json!({"organization_id": other})).await, "wrong_organization");

    let introspect = [("token", token.as_str())];
    let secret = node.api.post("/v1/agents", &json!({"name": "second", "owner": "tests"})).await;
    let secret = secret.expect(201);
    let (id, key) = (text(&secret, "id"), text(&secret, "secret_key"));
    let by_key = post(&node.api, &client.path("introspect"), &introspect, None).await.expect(200);
    assert_eq!(by_key["active"], true, "{by_key}");
    assert_eq!((&by_key["iss"], &by_key["client_id"]), (&json!(client.issuer), &json!(client.id)));
    let nobody = node.api.with_key(None);
    let path = client.path("introspect");
    let by_other = post(&nobody, &path, &introspect, Some((&id, &key))).await.expect(200);
    assert_eq!(by_other, json!({"active": false}));
    let form = [introspect[0], ("grant_type", "client_credentials"), ("scope", "a")];
    for path in [path, client.path("token")] {
        let too_far = request(&nobody, &path, &form, Some((&id, &key)));
        let too_far = TestResponse::to(too_far.header("authrai-min-index", u64::MAX)).await;
        assert_error(&too_far.expect("a response"), 400, "invalid_request");
    }

    // An agent cannot revoke another agent's token.
    let rejected = post(&nobody, &client.path("revoke"), &introspect, Some((&id, &key))).await;
    assert_error(&rejected, 400, "unauthorized_client");
    let assertion = client.assertion("2", &json!({}));
    let own = [
        ("token", token.as_str()),
        ("client_assertion_type", CLIENT_ASSERTION),
        ("client_assertion", &assertion),
    ];
    assert_eq!(post(&nobody, &client.path("revoke"), &own, None).await.status, 200);
    assert_eq!(verify(json!({})).await, "revoked");
    let event = node.api.newest("token.issued").await;
    assert_eq!(event["actor"], json!({"type": "agent", "id": client.id}));
    node.stop().await;
}

#[tokio::test]
async fn each_mistake_returns_the_rfc_error() {
    let node = TestNode::start().await;
    let client = Client::register(&node.api, "client").await;
    let scope = ("scope", "db.read");
    for (number, (more, status, error)) in [
        (&[][..], 400, "invalid_scope"),
        (&[("scope", "a,b")], 400, "invalid_scope"),
        (&[scope, ("resource", "/mcp")], 400, "invalid_target"),
        (&[scope, ("resource", "https://a.example/#x")], 400, "invalid_target"),
        (&[scope, ("resource", "https://a.example"), ("audience", "b")], 400, "invalid_target"),
        (&[scope, ("ttl", "0")], 400, "invalid_request"),
        (&[scope, scope], 400, "invalid_request"),
        (&[scope, ("client_secret", "x")], 400, "invalid_request"),
        (&[scope, ("client_id", "agent_1")], 401, "invalid_client"),
    ]
    .into_iter()
    .enumerate()
    {
        let assertion = client.assertion(&number.to_string(), &json!({}));
        assert_error(&client.ask(&assertion, more).await, status, error);
    }
    for changes in [
        json!({"aud": "https://other.example"}),
        json!({"exp": 1}),
        json!({"sub": "agent_01jzzzzzzzzzzzzzzzzzzzzzz1", "iss": "agent_01jzzzzzzzzzzzzzzzzzzzzzz1"}),
    ] {
        let response = client.ask(&client.assertion("x", &changes), &[scope]).await;
        assert_error(&response, 401, "invalid_client");
    }
    let path = client.path("token");
    let nobody = node.api.with_key(None);
    assert_error(&post(&nobody, &path, &[scope], None).await, 400, "invalid_request");
    let form = [("grant_type", "password"), scope];
    assert_error(&post(&nobody, &path, &form, None).await, 400, "unsupported_grant_type");
    let form = [("grant_type", "client_credentials"), scope];
    assert_error(&post(&nobody, &path, &form, None).await, 401, "invalid_client");
    let wrong = post(&nobody, &path, &form, Some((&client.id, "sk_live_x"))).await;
    assert_error(&wrong, 401, "invalid_client");
    assert_eq!(wrong.header("www-authenticate"), Some("Basic realm=\"authrai\""));

    // The same policies apply as to other requests.
    let policy = json!({"name": "p", "rules": [
        {"effect": "deny", "scopes": ["db.write"]},
        {"effect": "require_approval", "scopes": ["pay.*"]},
    ]});
    node.api.post("/v1/policies", &policy).await.expect(201);
    let denied = client.ask(&client.assertion("d", &json!({})), &[("scope", "db.write")]).await;
    assert_error(&denied, 400, "access_denied");

    // The agent retries until a reviewer decides, and gets one token.
    let pay = [("scope", "pay.send")];
    for round in ["p1", "p2"] {
        let waits = client.ask(&client.assertion(round, &json!({})), &pay).await;
        assert_error(&waits, 400, "authorization_pending");
    }
    let pending = node.api.get("/v1/approvals?status=pending").await.expect(200);
    assert_eq!(pending["total"], 1, "{pending}");
    let approve = format!("/v1/approvals/{}/approve", text(&pending["data"][0], "id"));
    node.api.post(&approve, &json!({})).await.expect(200);
    let granted = client.ask(&client.assertion("p3", &json!({})), &pay).await.expect(200);
    assert_eq!(granted["scope"], "pay.send");
    let again = client.ask(&client.assertion("p4", &json!({})), &pay).await;
    assert_error(&again, 400, "authorization_pending");

    // After a denial, an immediate retry does not prompt reviewers again.
    let refund = [("scope", "pay.refund")];
    let waits = client.ask(&client.assertion("r1", &json!({})), &refund).await;
    assert_error(&waits, 400, "authorization_pending");
    let deny = format!("/v1/approvals/{}/deny", text(&waits.json(), "approval_id"));
    node.api.post(&deny, &json!({})).await.expect(200);
    for round in ["r2", "r3"] {
        let denied = client.ask(&client.assertion(round, &json!({})), &refund).await;
        assert_error(&denied, 400, "access_denied");
    }
    let pending = node.api.get("/v1/approvals?status=pending").await.expect(200);
    assert_eq!(pending["total"], 1, "{pending}");
    node.stop().await;
}

#[tokio::test]
async fn a_client_discovers_its_organizations_endpoints() {
    let node = TestNode::start().await;
    let document = "/.well-known/oauth-authorization-server";
    let (_, other) = node.tenant("Other", "test").await;
    for (api, has_own_path) in [(&node.api, false), (&other, true)] {
        let client = Client::register(api, "client").await;
        let (base, tenant) = split(&client.issuer);
        assert_eq!(tenant.is_empty(), !has_own_path, "{}", client.issuer);
        for path in [format!("{document}{tenant}"), format!("{tenant}{document}")] {
            let response = node.api.with_key(None).get(&path).await;
            assert_eq!(response.header("access-control-allow-origin"), Some("*"));
            assert_eq!(response.header("cache-control"), Some("max-age=60"));
            let found = response.expect(200);
            assert_eq!(found["issuer"], client.issuer.as_str());
            assert_eq!(found["token_endpoint"], format!("{}/oauth/token", client.issuer));
            assert_eq!(found["jwks_uri"], format!("{base}/.well-known/jwks.json"));
        }
    }
    for unknown in ["/o/org_01jzzzzzzzzzzzzzzzzzzzzzz3/live", "/o/x/live", "/o/x/y"] {
        assert_eq!(node.api.get(&format!("{document}{unknown}")).await.status, 404);
    }
    node.stop().await;
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn an_assertion_works_once_in_the_cluster() {
    let dir = tempfile::tempdir().expect("a directory");
    let script = Script::new(dir.path());
    let info = script.start_with("--learners 1");
    let mut client = Client::register(&caller(&info, 0, "api_key"), "client").await;
    for round in 0..10 {
        let assertion = client.assertion(&round.to_string(), &json!({}));
        let nodes: Vec<_> =
            (0..4).map(|node| caller(&info, node, "api_key").with_key(None)).collect();
        let asked = nodes.into_iter().map(|http| {
            let at = Client {
                http,
                id: client.id.clone(),
                key: client.key.clone(),
                issuer: client.issuer.clone(),
            };
            let assertion = assertion.clone();
            async move { at.ask(&assertion, &[("scope", "db.read")]).await }
        });
        let responses = join_all(asked).await;
        let issued = responses.iter().filter(|response| response.status == 200).count();
        assert_eq!(issued, 1, "round {round}");
        for response in responses.iter().filter(|response| response.status != 200) {
            assert_error(response, 401, "invalid_client");
        }
    }
    // An assertion presented to a learner can be consumed only by the voters.
    let api = caller(&info, 3, "api_key");
    client.http = api.with_key(None);
    let (token, _) = api.token(&client.id, &["a"]).await;
    let assertion = client.assertion("learner", &json!({}));
    assert_eq!(client.introspect(&assertion, &token).await.expect(200)["active"], true);
    assert_error(&client.introspect(&assertion, &token).await, 401, "invalid_client");
    assert_eq!(api.count("token.issued").await, 12);
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn a_new_organization_and_its_workloads_are_immediately_known_on_every_node() {
    let dir = tempfile::tempdir().expect("a directory");
    let script = Script::new(dir.path());
    let info = script.start();
    for round in 0..12 {
        let at = |place: usize| caller(&info, (round + place) % 3, "operator_key");
        let [here, there] = [at(0), at(1)];
        let organization = json!({"name": "new"});
        let organization = here.post("/v1/organizations", &organization).await.expect(201);
        let organization = text(&organization, "id");
        let document = format!("/.well-known/oauth-authorization-server/o/{organization}/live");
        let document = there.with_key(None).get(&document).await.expect(200);

        let path = format!("/v1/organizations/{organization}/api-keys");
        let api_key = json!({"name": "new", "environment": "live"});
        let api_key = text(&here.post(&path, &api_key).await.expect(201), "key");
        let api = here.with_key(Some(&api_key));
        let agent = json!({"name": "workload", "owner": "tests", "allowed_scope": ["a"]});
        let workload = Client {
            http: there.with_key(None),
            id: text(&api.post("/v1/agents", &agent).await.expect(201), "id"),
            key: new_key(),
            issuer: text(&document, "issuer"),
        };
        let key = workload.key.verifying_key().to_bytes();
        let (kid, x) = (thumbprint(&key), URL_SAFE_NO_PAD.encode(key));
        let key = json!({"kty": "OKP", "crv": "Ed25519", "kid": kid, "x": x});
        let platform = "https://platform.example";
        let issuer = json!({
            "name": "platform", "kind": "workload", "issuer": platform, "jwks": {"keys": [key]},
        });
        let issuer = text(&api.post("/v1/trusted-issuers", &issuer).await.expect(201), "id");
        let claims = json!({"iss": platform, "sub": "pod"});
        let ask = async |jti: &str| {
            workload.ask(&workload.assertion(jti, &claims), &[("scope", "a")]).await
        };
        let stranger = ask("too early").await.json();
        assert!(
            stranger["error_description"]
                .as_str()
                .is_some_and(|it| it.contains("No agent identity")),
            "{stranger}"
        );

        let identity = json!({"trusted_issuer_id": issuer, "claims": {"sub": "pod"}});
        let path = format!("/v1/agents/{}/identities", workload.id);
        api.post(&path, &identity).await.expect(201);
        ask("now").await.expect(200);
    }
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn a_learner_rejects_with_oauth_errors_and_serves_metadata_without_a_leader() {
    let dir = tempfile::tempdir().expect("a directory");
    let script = Script::new(dir.path()).with(&[("AUTHRAI_RATE_LIMITS__OAUTH_PER_ADDRESS", "1")]);
    let info = script.start_with("--nodes 1 --learners 1");
    let client = Client::register(&caller(&info, 1, "api_key"), "client").await;
    let fail =
        || async { Some(client.ask("x", &[]).await).filter(|response| response.status != 401) };
    let rejected = until("too many failures", fail).await;
    assert_error(&rejected, 429, "slow_down");
    assert!(rejected.header("retry-after").is_some());
    assert_eq!(rejected.header("cache-control"), Some("no-store"));

    signal(&info, 0, "-KILL");
    let unknown = "/o/org_01jzzzzzzzzzzzzzzzzzzzzzz3/live";
    for (tenant, status) in [(split(&client.issuer).1, 200), (unknown, 404)] {
        let document = format!("/.well-known/oauth-authorization-server{tenant}");
        client.http.get(&document).await.expect(status);
    }
    signal(&info, 1, "-KILL");
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn a_follower_that_is_behind_accepts_a_new_token() {
    const TYPE: &str = "urn:ietf:params:oauth:token-type:access_token";
    let dir = tempfile::tempdir().expect("a directory");
    let script = Script::new(dir.path());
    let info = script.start();
    let operator = caller(&info, 0, "operator_key");
    let leads = until("a leader", || leader(&operator)).await;
    let behind = (leads + 1) % 3;
    let (api, follower) = (caller(&info, leads, "api_key"), caller(&info, behind, "api_key"));
    let client = Client::register(&follower, "client").await;
    let (subject, _) = api.token(&client.id, &["a"]).await;
    let introspect = async |token: &str| {
        post(&follower, &client.path("introspect"), &[("token", token)], None).await
    };
    introspect(&subject).await.expect(200);
    let strict = json!({"verify_requires_target": true});
    api.patch("/v1/settings", &strict).await.expect(200);

    let new = json!({"agent_id": client.id, "scope": ["a"], "target_service": "files"});
    let path = client.path("token");
    for round in 0..3 {
        signal(&info, behind, "-STOP");
        let issued = api.post("/v1/tokens", &new).await;
        signal(&info, behind, "-CONT");
        let token = text(&issued.expect(201), "token");
        let assertion = client.assertion(&round.to_string(), &json!({}));
        let exchange = [
            ("grant_type", "urn:ietf:params:oauth:grant-type:token-exchange"),
            ("client_assertion_type", CLIENT_ASSERTION),
            ("client_assertion", &assertion),
            ("subject_token", &subject),
            ("subject_token_type", TYPE),
            ("actor_token", &token),
            ("actor_token_type", TYPE),
        ];
        let (found, exchanged) =
            tokio::join!(introspect(&token), post(&client.http, &path, &exchange, None));
        assert_eq!(found.expect(200)["active"], true, "round {round}");
        exchanged.expect(200);
    }
}
