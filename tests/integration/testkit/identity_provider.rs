//! A mock OpenID Provider on loopback, whose responses a test can corrupt.

use std::{collections::BTreeMap, sync::Arc};

use authrai_secrets::random;
use authrai_sys::clock;
use axum::{
    Form, Json, Router,
    extract::State,
    http::{HeaderMap, Method, StatusCode},
    routing::{get, post},
};
use base64::{
    Engine,
    engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD},
};
use ed25519_dalek::{Signer, SigningKey};
use parking_lot::{Mutex, MutexGuard};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use tokio::{net::TcpListener, task::JoinHandle};
use url::Url;

use crate::testkit::{
    browser::Browser,
    harness::{Caller, Prepared, TestResponse, text},
};

pub const CLIENT_ID: &str = "authrai";
pub const CLIENT_SECRET: &str = "a secret: 100%";
type Fields = BTreeMap<String, String>;

/// The provider's scripted responses.
pub struct Script {
    pub discovery: Value,
    pub key: SigningKey,
    /// The UserInfo response. Null makes the endpoint fail.
    pub user_info: Value,
    /// Whether the key is listed only under `?appid=`, like a custom signing key at Entra.
    pub has_application_key: bool,
    /// The status and body with which the token endpoint rejects a wrong client secret.
    pub client_error: (StatusCode, Value),
    /// Whether the token endpoint checks the code before the client.
    pub checks_code_first: bool,
    /// The number of requests to the token endpoint.
    pub token_requests: usize,
    /// The authorization request and the ID token of each unused code.
    codes: BTreeMap<String, (Fields, String)>,
}

pub struct Provider {
    /// The provider's id in AuthRAI.
    pub id: String,
    pub issuer: String,
    /// The path of its organization's sign-in page.
    pub page: String,
    script: Arc<Mutex<Script>>,
    server: JoinHandle<()>,
}

impl Provider {
    /// Starts a provider and adds it to `admin`'s organization with the extra `fields`.
    pub async fn new(admin: &Caller, fields: Value) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let issuer = format!("http://{}", listener.local_addr().expect("an address"));
        let script = Arc::new(Mutex::new(Script {
            discovery: discovery(&issuer),
            key: SigningKey::from_bytes(&random()),
            user_info: Value::Null,
            has_application_key: false,
            client_error: (StatusCode::UNAUTHORIZED, json!({"error": "invalid_client"})),
            checks_code_first: false,
            token_requests: 0,
            codes: BTreeMap::new(),
        }));
        let router = routes().with_state(Arc::clone(&script));
        let server = tokio::spawn(async { axum::serve(listener, router).await.expect("a server") });
        let body = json!({"name": "Login", "issuer": issuer, "client_id": CLIENT_ID, "client_secret": CLIENT_SECRET});
        let made = admin.post("/v1/identity-providers", &changed(body, &fields)).await.expect(201);
        let org = text(&admin.get("/v1/session").await.expect(200), "organization_id");
        Self { id: text(&made, "id"), issuer, page: format!("/sign-in/{org}"), script, server }
    }

    /// Returns its path in the API.
    pub fn path(&self) -> String {
        format!("/v1/identity-providers/{}", self.id)
    }

    pub fn script(&self) -> MutexGuard<'_, Script> {
        self.script.lock()
    }

    /// Signs in a person with `claims`, and returns the node's final response.
    pub async fn sign_in(&self, browser: &Browser, claims: &Value) -> TestResponse {
        let request = self.start(browser, "/dashboard").await;
        browser.get(&self.respond(&request, &self.id_token(&request, claims))).await
    }

    /// Clicks the provider's sign-in button, and returns the authorization request parameters.
    pub async fn start(&self, browser: &Browser, return_to: &str) -> Fields {
        let response = browser
            .post_form(&self.page, &[("provider", &self.id), ("return_to", return_to)])
            .await;
        assert_eq!(response.status, 303, "{}", response.text);
        assert!(response.header("set-cookie").is_some_and(|cookie| cookie.len() < 4_096));
        let url = Url::parse(response.header("location").expect("a location")).expect("a URL");
        url.query_pairs().into_owned().collect()
    }

    /// Returns a valid ID token for an authorization request, with `changes` applied. Null removes
    /// a claim.
    pub fn id_token(&self, request: &Fields, changes: &Value) -> String {
        let mut claims = json!({
            "aud": CLIENT_ID, "nonce": request["nonce"], "name": "Sam", "email": "sam@example.com",
        });
        for (name, value) in changes.as_object().expect("an object") {
            claims[name] = value.clone();
        }
        self.sign(&json!({}), &claims)
    }

    /// Signs a token about `sam`, with these changes to its header and its claims.
    pub fn sign(&self, header: &Value, claims: &Value) -> String {
        let (now_s, jti) = (clock::now_ms() / 1000, hex::encode(*random::<8>()));
        let own =
            json!({"iss": self.issuer, "sub": "sam", "iat": now_s, "exp": now_s + 300, "jti": jti});
        let parts = [changed(json!({"alg": "EdDSA", "kid": "1"}), header), changed(own, claims)];
        let signed = parts.map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
        let signature = self.script().key.sign(signed.as_bytes());
        format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature.to_bytes()))
    }

    /// Returns the path and query of an authorization response whose code yields `id_token`.
    pub fn respond(&self, request: &Fields, id_token: &str) -> String {
        let code = hex::encode(*random::<8>());
        self.script().codes.insert(code.clone(), (request.clone(), id_token.into()));
        format!(
            "/sign-in/callback/{}?code={code}&state={}&iss={}",
            self.id, request["state"], self.issuer
        )
    }

    /// Returns a request for each provider command that every node must see, and for a sign-in.
    pub async fn lease_requests(&self, admin: &Caller) -> Vec<Prepared> {
        let all = "/v1/identity-providers";
        let new = |name: &str| json!({"name": name, "issuer": format!("https://{name}.example")});
        let path = async |name| {
            format!("{all}/{}", text(&admin.post(all, &new(name)).await.expect(201), "id"))
        };
        let browser = Browser::new(&admin.url);
        let request = self.start(&browser, "/").await;
        let response = self.respond(&request, &self.id_token(&request, &json!({})));
        let disable = admin.request(Method::PATCH, &path("disabled").await);
        vec![
            ("CreateIdentityProvider", admin.request(Method::POST, all).json(&new("created"))),
            ("UpdateIdentityProvider", disable.json(&json!({"enabled": false}))),
            ("DeleteIdentityProvider", admin.request(Method::DELETE, &path("deleted").await)),
            ("SignIn", browser.request(Method::GET, &response)),
        ]
    }
}

impl Drop for Provider {
    fn drop(&mut self) {
        self.server.abort();
    }
}

/// Applies `changes` to an object. Null removes a member.
pub fn changed(mut object: Value, changes: &Value) -> Value {
    let members = object.as_object_mut().expect("an object");
    for (name, value) in changes.as_object().expect("an object") {
        match value {
            Value::Null => members.remove(name),
            value => members.insert(name.clone(), value.clone()),
        };
    }
    object
}

pub fn discovery(issuer: &str) -> Value {
    json!({
        "issuer": issuer,
        "authorization_endpoint": format!("{issuer}/authorize?tenant=1"),
        "token_endpoint": format!("{issuer}/token"),
        "userinfo_endpoint": format!("{issuer}/me"),
        "jwks_uri": format!("{issuer}/keys"),
        "code_challenge_methods_supported": ["S256"],
        "authorization_response_iss_parameter_supported": true,
    })
}

type Shared = State<Arc<Mutex<Script>>>;

fn routes() -> Router<Arc<Mutex<Script>>> {
    let read = |part: fn(&Script) -> Value| {
        get(move |State(script): Shared| async move {
            let document = part(&script.lock());
            (
                if document.is_null() { StatusCode::BAD_GATEWAY } else { StatusCode::OK },
                Json(document),
            )
        })
    };
    Router::new()
        .route("/.well-known/openid-configuration", read(|script| script.discovery.clone()))
        .route("/keys", get(keys))
        .route("/me", read(|script| script.user_info.clone()))
        .route("/token", post(token))
}

async fn keys(State(script): Shared, Form(query): Form<Fields>) -> Json<Value> {
    let script = script.lock();
    let is_hidden =
        script.has_application_key && query.get("appid").is_none_or(|id| id != CLIENT_ID);
    let (kid, key) =
        if is_hidden { ("0", &SigningKey::from_bytes(&[1; 32])) } else { ("1", &script.key) };
    let x = URL_SAFE_NO_PAD.encode(key.verifying_key());
    Json(json!({"keys": [{"kty": "OKP", "crv": "Ed25519", "kid": kid, "x": x}]}))
}

async fn token(
    State(script): Shared,
    headers: HeaderMap,
    Form(form): Form<Fields>,
) -> (StatusCode, Json<Value>) {
    let mut script = script.lock();
    script.token_requests += 1;
    // If it lists its authentication methods, the provider accepts the secret only in the form
    // body.
    let is_client = match script.discovery.get("token_endpoint_auth_methods_supported") {
        Some(_) => form.get("client_secret").is_some_and(|secret| secret == CLIENT_SECRET),
        None => headers.get("authorization").is_some_and(|header| {
            *header == format!("Basic {}", STANDARD.encode("authrai:a+secret%3A+100%25"))
        }),
    };
    if !is_client && (!script.checks_code_first || script.codes.contains_key(&form["code"])) {
        return (script.client_error.0, Json(script.client_error.1.clone()));
    }
    let challenge = URL_SAFE_NO_PAD.encode(Sha256::digest(&form["code_verifier"]));
    let fits = |(request, _): &(Fields, String)| {
        request["code_challenge"] == challenge && request["redirect_uri"] == form["redirect_uri"]
    };
    match script.codes.remove(&form["code"]).filter(fits) {
        Some((_, id_token)) => {
            (StatusCode::OK, Json(json!({"id_token": id_token, "access_token": "a"})))
        }
        None => (StatusCode::BAD_REQUEST, Json(json!({"error": "invalid_grant"}))),
    }
}
