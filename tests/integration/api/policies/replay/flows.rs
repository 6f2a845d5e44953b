//! Every token request flow, with clients that can resend the same request.

use std::cell::RefCell;

use authrai_protocol::oauth::CLIENT_ASSERTION;
use authrai_secrets::random;
use authrai_sys::clock;
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use ed25519_dalek::{Signer, SigningKey};
use serde_json::{Value, json};

use crate::{
    api::tokens::oauth,
    testkit::{
        browser::{Browser, Person},
        harness::{Caller, TestResponse, text, until},
        identity_provider::Provider,
        mcp_host::{self, Host, RESOURCE},
    },
};

pub const PLATFORM: &str = "https://platform.example";
const STORAGE: &str = "https://storage.example";
const LEDGER: &str = "https://ledger.example";
const EXCHANGE: &str = "urn:ietf:params:oauth:grant-type:token-exchange";
const BEARER: &str = "urn:ietf:params:oauth:grant-type:jwt-bearer";

/// How a token is requested.
#[derive(Debug, Clone, Copy)]
pub enum Flow {
    ApiKey,
    /// Client credentials of an agent whose `allowed_scope` leaves some scopes out.
    Secret,
    /// Client credentials of an agent without an `allowed_scope`.
    Signed,
    Workload,
    /// Exchange of the token at this depth, which expires before the requested lifetime is over.
    Exchange(usize),
    /// An identity provider asserts a person, with or without the scopes.
    Asserted(bool),
    /// A person's client refreshes its token.
    Refresh,
    /// The service exchanges that client's token.
    Service,
}

/// A token request, without its credentials.
#[derive(Debug, Clone)]
pub struct RequestSpec {
    pub flow: Flow,
    pub scope: Vec<&'static str>,
    pub ttl: u64,
    pub target: &'static str,
    pub intent: String,
}

/// An agent.
pub struct Bot {
    pub id: String,
    secret: String,
}

/// The agents, people and tokens that the flows need.
pub struct Clients {
    api: Caller,
    issuer: String,
    pub narrow: Bot,
    pub free: Bot,
    pub host_agent: String,
    key: SigningKey,
    pub provider: Provider,
    host: Host,
    refresh_token: RefCell<String>,
    of_person: String,
    parents: Vec<String>,
}

async fn bot(api: &Caller, body: Value) -> Bot {
    let made = api.post("/v1/agents", &body).await.expect(201);
    Bot { id: text(&made, "id"), secret: text(&made, "secret_key") }
}

/// Connects a host for `files.read` and `files.delete`, and for `files.write` with per-call
/// approval.
async fn connect(api: &Caller, service: &str) -> (Host, Value) {
    let resource = format!("/v1/resources/{}", text(&mcp_host::resource(api).await, "id"));
    api.patch(&resource, &json!({"agent_id": service, "token_ttl": 3600})).await.expect(200);
    let rules = json!([{"effect": "require_approval", "scopes": ["files.write"]}]);
    let policy = api.post("/v1/policies", &json!({"name": "p", "rules": rules})).await.expect(201);
    let (host, sam) = (Host::register(api).await, Person::new(api, "Sam", &["developer"]).await);
    let all = [("scope", "files.read files.write files.delete")];
    let tokens = host.connect(&sam.browser, &all).await;
    api.delete(&format!("/v1/policies/{}", text(&policy, "id"))).await.expect(200);
    (host, tokens)
}

impl Clients {
    pub async fn new(api: &Caller) -> Self {
        let key = SigningKey::from_bytes(&random());
        let x = URL_SAFE_NO_PAD.encode(key.verifying_key().to_bytes());
        let jwks = json!({"keys": [{"kty": "OKP", "crv": "Ed25519", "kid": "1", "x": x}]});
        let allowed = ["db.*", "files.*"];
        let narrow = json!({"name": "narrow", "owner": "sales", "allowed_scope": allowed});
        let free = json!({"name": "free", "owner": "ops", "metadata": {"tier": "1"}, "jwks": jwks});
        let (narrow, free) = (bot(api, narrow).await, bot(api, free).await);

        let platform = json!({"name": "k8s", "kind": "workload", "issuer": PLATFORM, "jwks": jwks});
        let platform = api.post("/v1/trusted-issuers", &platform).await.expect(201);
        let identity = json!({"trusted_issuer_id": platform["id"], "claims": {"sub": "pod"}});
        api.post(&format!("/v1/agents/{}/identities", narrow.id), &identity).await.expect(201);
        let roles = json!([{"group": "finance", "role": "member"}]);
        let provider = json!({"accept_id_jag": true, "role_mappings": roles});
        let (host, tokens) = connect(api, &narrow.id).await;
        mcp_host::open_resource(api, STORAGE, &["files.read"]).await;
        mcp_host::open_resource(api, LEDGER, &["db.read", "db.write"]).await;
        let root =
            json!({"agent_id": narrow.id, "scope": ["db.*"], "ttl": 1200, "may_act": free.id});
        let mut clients = Self {
            api: api.clone(),
            issuer: text(&api.get("/v1/settings").await.expect(200), "issuer"),
            host_agent: text(&api.newest("grant.created").await, "agent_id"),
            provider: Provider::new(api, provider).await,
            refresh_token: text(&tokens, "refresh_token").into(),
            of_person: text(&tokens, "access_token"),
            parents: vec![text(&api.post("/v1/tokens", &root).await.expect(201), "token")],
            narrow,
            free,
            key,
            host,
        };
        // Groups are only set at sign-in.
        let (browser, groups) = (Browser::new(&api.url), json!({"groups": ["finance"]}));
        assert_eq!(clients.provider.sign_in(&browser, &groups).await.status, 303);
        let (flow, scope, intent) = (Flow::Exchange(1), vec!["db.*"], String::from("parent"));
        let spec = RequestSpec { flow, scope, ttl: 1200, target: "any", intent };
        let child = clients.send(&spec).await.expect(200);
        clients.parents.push(text(&child, "access_token"));
        clients
    }

    /// Returns the id of the agent that uses this flow.
    pub fn agent_of(&self, flow: Flow) -> &str {
        match flow {
            Flow::Secret | Flow::Workload | Flow::Service => &self.narrow.id,
            Flow::ApiKey | Flow::Signed | Flow::Exchange(_) | Flow::Asserted(_) => &self.free.id,
            Flow::Refresh => &self.host_agent,
        }
    }

    fn sign(&self, issuer: &str, subject: &str) -> String {
        let (now, jti) = (clock::now_ms() / 1000, hex::encode(*random::<8>()));
        let claims = json!({
            "iss": issuer, "sub": subject, "aud": self.issuer, "iat": now, "exp": now + 120, "jti": jti,
        });
        let parts = [json!({"alg": "EdDSA", "typ": "JWT", "kid": "1"}), claims];
        let signed = parts.map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
        format!("{signed}.{}", URL_SAFE_NO_PAD.encode(self.key.sign(signed.as_bytes()).to_bytes()))
    }

    /// Returns the grant parameters, and the agent whose secret accompanies them.
    fn grant(&self, spec: &RequestSpec) -> (Vec<(&'static str, String)>, Option<&Bot>) {
        let kind = |name: &str| ("grant_type", name.to_owned());
        let exchange = |token: &String| {
            let of_type = "urn:ietf:params:oauth:token-type:access_token".into();
            vec![kind(EXCHANGE), ("subject_token_type", of_type), ("subject_token", token.clone())]
        };
        match spec.flow {
            Flow::ApiKey | Flow::Secret => (vec![kind("client_credentials")], Some(&self.narrow)),
            Flow::Signed => {
                let of_type = ("client_assertion_type", CLIENT_ASSERTION.into());
                let assertion = ("client_assertion", self.sign(&self.free.id, &self.free.id));
                (vec![kind("client_credentials"), of_type, assertion], None)
            }
            Flow::Workload => (vec![kind(BEARER), ("assertion", self.sign(PLATFORM, "pod"))], None),
            Flow::Exchange(depth) => (exchange(&self.parents[depth - 1]), Some(&self.free)),
            Flow::Service => (exchange(&self.of_person), Some(&self.narrow)),
            Flow::Asserted(has_scope) => {
                let scope = has_scope.then(|| spec.scope.join(" "));
                let claims = json!({
                    "aud": self.issuer, "client_id": self.free.id, "scope": scope,
                });
                let assertion = self.provider.sign(&json!({"typ": "oauth-id-jag+jwt"}), &claims);
                (vec![kind(BEARER), ("assertion", assertion)], Some(&self.free))
            }
            Flow::Refresh => {
                let token = ("refresh_token", self.refresh_token.borrow().clone());
                (
                    vec![kind("refresh_token"), token, ("client_id", self.host.client_id.clone())],
                    None,
                )
            }
        }
    }

    /// Sends the request with fresh credentials, retrying if rate-limited.
    pub async fn send(&self, spec: &RequestSpec) -> TestResponse {
        let send = || async { Some(self.send_once(spec).await).filter(|it| it.status != 429) };
        let response = until("room in the rates", send).await;
        if let Some(next) = response.json()["refresh_token"].as_str() {
            self.refresh_token.replace(next.into());
        }
        response
    }

    async fn send_once(&self, spec: &RequestSpec) -> TestResponse {
        let RequestSpec { flow, scope, ttl, target, intent } = spec;
        if let Flow::ApiKey = flow {
            let body = json!({
                "agent_id": self.free.id, "scope": scope, "ttl": ttl, "target_service": target,
                "intent": intent,
            });
            return self.api.post("/v1/tokens", &body).await;
        }
        let (mut form, bot) = self.grant(spec);
        let target = match flow {
            Flow::Service => STORAGE,
            Flow::Asserted(_) => LEDGER,
            Flow::Refresh => RESOURCE,
            _ => target,
        };
        form.extend([
            ("scope", scope.join(" ")),
            ("ttl", ttl.to_string()),
            ("audience", target.into()),
            ("intent", intent.clone()),
        ]);
        let form: Vec<_> = form.iter().map(|(name, value)| (*name, value.as_str())).collect();
        let basic = bot.map(|bot| (bot.id.as_str(), bot.secret.as_str()));
        oauth::post(&self.api.with_key(None), "/oauth/token", &form, basic).await
    }
}
