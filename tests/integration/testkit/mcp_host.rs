//! A mock MCP host, which registers, sends a person through the consent page, and redeems the code.

use std::collections::BTreeMap;

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use regex::Regex;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use url::{Url, form_urlencoded::Serializer};

use crate::testkit::{
    browser::Browser,
    harness::{Caller, TestResponse, client, text},
};

pub const REDIRECT: &str = "http://127.0.0.1:3000/callback";
pub const VERIFIER: &str = "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk";
pub const STATE: &str = "a state & more";
/// The URL that [`resource`] registers.
pub const RESOURCE: &str = "https://mcp.example.com/mcp";

/// Registers [`RESOURCE`] with the scopes `files.read` (the default), `files.write` and
/// `files.delete`.
pub async fn resource(admin: &Caller) -> Value {
    let body = json!({
        "identifier": RESOURCE, "name": "Files", "default_scope": ["files.read"], "allowed_people": "everyone",
        "scopes": [
            {"name": "files.read", "description": "Read your files"},
            {"name": "files.write", "description": "Change your files"},
            {"name": "files.delete"},
        ],
    });
    admin.post("/v1/resources", &body).await.expect(201)
}

/// Registers another resource that is open to everyone, and returns its path in the API.
pub async fn open_resource(admin: &Caller, url: &str, scopes: &[&str]) -> String {
    let scopes = Value::from_iter(scopes.iter().map(|name| json!({"name": name})));
    let name = url.split_once("://").map_or(url, |(_, rest)| rest);
    let body =
        json!({"identifier": url, "name": name, "scopes": scopes, "allowed_people": "everyone"});
    format!("/v1/resources/{}", text(&admin.post("/v1/resources", &body).await.expect(201), "id"))
}

/// A client of one authorization server.
#[derive(Clone)]
pub struct Host {
    /// The base URL of the endpoints: the issuer, or the same path on another node.
    pub url: String,
    pub client_id: String,
    pub redirect_uri: String,
}

impl Host {
    /// Returns the client with this id, using `admin`'s environment and node.
    pub async fn with_id(admin: &Caller, client_id: &str) -> Self {
        let issuer = text(&admin.get("/v1/settings").await.expect(200), "issuer");
        let path = issuer.find("/o/").map_or("", |start| &issuer[start..]);
        let url = format!("{}{path}", admin.url);
        Self { url, client_id: client_id.into(), redirect_uri: REDIRECT.into() }
    }

    /// Registers a public client in `admin`'s environment.
    pub async fn register(admin: &Caller) -> Self {
        let host = Self::with_id(admin, "").await;
        let metadata = json!({"client_name": "Test Host", "redirect_uris": [REDIRECT]});
        Self {
            client_id: text(&host.registration(&metadata).await.expect(201), "client_id"),
            ..host
        }
    }

    /// Sends metadata to the registration endpoint.
    pub async fn registration(&self, metadata: &Value) -> TestResponse {
        let request = client().post(format!("{}/oauth/register", self.url)).json(metadata);
        TestResponse::to(request).await.expect("a response")
    }

    /// Returns an authorization request URL. `changes` override parameters, and an empty value
    /// removes one.
    pub fn authorize_url(&self, changes: &[(&str, &str)]) -> String {
        let challenge = URL_SAFE_NO_PAD.encode(Sha256::digest(VERIFIER));
        let usual = [
            ("response_type", "code"),
            ("client_id", &self.client_id),
            ("redirect_uri", &self.redirect_uri),
            ("code_challenge", &challenge),
            ("code_challenge_method", "S256"),
            ("state", STATE),
        ];
        format!("{}/oauth/authorize?{}", self.url, encoded(&usual, changes))
    }

    /// Opens the consent page, and returns its form.
    pub async fn ask(&self, browser: &Browser, changes: &[(&str, &str)]) -> ConsentForm {
        let page = browser.get(&self.authorize_url(changes)).await;
        assert_eq!(page.status, 200, "{}", shown(&page));
        ConsentForm::of(&page)
    }

    /// Has the person allow everything on the consent page, and returns the code.
    pub async fn code(&self, browser: &Browser, changes: &[(&str, &str)]) -> String {
        returned(&self.ask(browser, changes).await.press(browser, "allow").await)["code"].clone()
    }

    /// Sends a form to the token endpoint, with the `client_id`.
    pub async fn token(&self, fields: &[(&str, &str)]) -> TestResponse {
        let request = client().post(format!("{}/oauth/token", self.url));
        let request = request.header("content-type", "application/x-www-form-urlencoded");
        let body = encoded(&[("client_id", &self.client_id)], fields);
        TestResponse::to(request.body(body)).await.expect("a response")
    }

    /// Redeems a code. `changes` override parameters, and an empty value removes one.
    pub async fn redeem(&self, code: &str, changes: &[(&str, &str)]) -> TestResponse {
        let usual = [
            ("grant_type", "authorization_code"),
            ("code", code),
            ("redirect_uri", &self.redirect_uri),
            ("code_verifier", VERIFIER),
        ];
        self.token(&[&usual, changes].concat()).await
    }

    pub async fn refresh(&self, refresh_token: &str) -> TestResponse {
        self.token(&[("grant_type", "refresh_token"), ("refresh_token", refresh_token)]).await
    }

    /// Runs the whole flow and returns the token response.
    pub async fn connect(&self, browser: &Browser, changes: &[(&str, &str)]) -> Value {
        self.redeem(&self.code(browser, changes).await, &[]).await.expect(200)
    }
}

fn encoded(usual: &[(&str, &str)], changes: &[(&str, &str)]) -> String {
    let all: BTreeMap<&str, &str> = usual.iter().chain(changes).copied().collect();
    let given = all.into_iter().filter(|(_, value)| !value.is_empty());
    Serializer::new(String::new()).extend_pairs(given).finish()
}

/// The form on a consent page.
#[derive(Clone)]
pub struct ConsentForm {
    pub action: String,
    /// The hidden fields and the checked boxes, whose values are the scopes.
    pub fields: Vec<(String, String)>,
    /// The text that the person sees.
    pub text: String,
}

impl ConsentForm {
    pub fn of(page: &TestResponse) -> Self {
        let action = Regex::new(r#"<form [^>]*action="([^"]*)""#).expect("a pattern");
        let action = action.captures(&page.text).expect("a form")[1].replace("&amp;", "&");
        let input = Regex::new(r#"<input [^>]*name="([^"]*)" value="([^"]*)"( checked)?>"#);
        let input = input.expect("a pattern");
        let fields = input.captures_iter(&page.text).map(|it| (it[1].into(), it[2].into()));
        Self { action, fields: fields.collect(), text: shown(page) }
    }

    /// Submits the form with the `allow` or `deny` button.
    pub async fn press(&self, browser: &Browser, button: &str) -> TestResponse {
        let fields = self.fields.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        browser
            .post_form(&self.action, &fields.chain([("decision", button)]).collect::<Vec<_>>())
            .await
    }
}

/// Returns the text of a page's body, without the markup.
pub fn shown(page: &TestResponse) -> String {
    let body = page.text.split_once("<body>").map_or(page.text.as_str(), |(_, body)| body);
    let parts = body.split('<').map(|part| part.split_once('>').map_or(part, |(_, text)| text));
    parts.collect::<String>().replace("&quot;", "\"")
}

/// Returns the parameters of the redirect back to the client.
pub fn returned(response: &TestResponse) -> BTreeMap<String, String> {
    assert_eq!(response.status, 303, "{}", shown(response));
    let location = Url::parse(response.header("location").expect("a location")).expect("a URL");
    location.query_pairs().into_owned().collect()
}
