//! The agent client, which requests tokens and sends them to resources.

use std::{
    fmt,
    sync::Arc,
    time::{Duration, SystemTime},
};

use futures_util::FutureExt;
use http::{HeaderValue, StatusCode, header::AUTHORIZATION};
use reqwest::{Client, RequestBuilder, Response};
use secrecy::{ExposeSecret, SecretString};
use serde_json::Value;
use url::form_urlencoded::Serializer;

use crate::{
    cache::{Cache, Form, Pending},
    error::{Approval, Error, ErrorKind},
    http_clients::{belongs_to, parse_url},
    identity::Identity,
    system::variable,
    token::Token,
    trace::{self, with_traceparent},
    transport::{Options, Transport, build_request},
};

/// The minimum interval between approval polls.
const INTERVAL_MIN: Duration = Duration::from_secs(1);

/// Obtains tokens for one agent. Clones share a token cache.
///
/// Tokens are reused for identical requests and renewed before they expire. Concurrent callers
/// share one request, and canceling one caller does not affect the others.
#[derive(Clone)]
pub struct Agent {
    transport: Transport,
    issuer: Arc<str>,
    /// The issuer's path, which is the same on every node.
    path: Arc<str>,
    identity: Arc<Identity>,
    /// The subject token for token exchange.
    subject: Option<SecretString>,
    on_approval: Arc<dyn Fn(&Approval) + Send + Sync>,
    cache: Cache,
}

impl Agent {
    /// Creates an agent in the organization and environment identified by `issuer`.
    ///
    /// # Errors
    /// If `issuer` is not a valid URL.
    pub fn new(transport: Transport, issuer: &str, identity: Identity) -> Result<Self, Error> {
        let issuer = issuer.trim().trim_end_matches('/');
        // Requests go to the nodes' URLs, so the issuer's scheme does not matter.
        let allow_http = true;
        let issuer_url = parse_url("the issuer", issuer, allow_http)?;

        Ok(Self {
            transport,
            issuer: issuer.into(),
            path: issuer_url.path().trim_end_matches('/').into(),
            identity: Arc::new(identity),
            subject: None,
            on_approval: Arc::new(|approval| {
                tracing::warn!(url = %approval.url, "waiting for a token to be approved");
            }),
            cache: Cache::default(),
        })
    }

    /// Creates an agent from [environment variables](crate#environment).
    ///
    /// # Errors
    /// If a variable is missing or invalid.
    pub fn from_env() -> Result<Self, Error> {
        let transport = Transport::from_env(Options::default())?;
        let issuer = variable("AUTHRAI_ISSUER").or_else(|| transport.urls().next().map(Into::into));
        Self::new(transport, &issuer.unwrap_or_default(), Identity::from_env()?)
    }

    /// Calls `report` once per pending approval, instead of logging its URL.
    #[must_use]
    pub fn on_approval(self, report: impl Fn(&Approval) + Send + Sync + 'static) -> Self {
        Self { on_approval: Arc::new(report), ..self }
    }

    /// Returns a copy of this agent that acts on behalf of the holder of `token`. The copy gets its
    /// tokens by exchanging `token` (RFC 8693). They never have more scopes than `token`, and
    /// become invalid when `token` expires or is revoked.
    ///
    /// `token` can be a token that was [delegated](Agent::delegate) to this agent, one of the
    /// agent's own tokens, or a token that the agent's service
    /// [received](crate::Caller::expose_token).
    #[must_use]
    pub fn acting_for(&self, token: &str) -> Self {
        Self { subject: Some(token.trim().into()), cache: Cache::default(), ..self.clone() }
    }

    /// Starts a token request for these space-separated scopes. An empty string requests the
    /// agent's or resource's default scopes.
    pub fn token(&self, scope: &str) -> TokenRequest {
        let mut scopes: Vec<_> = scope.split_whitespace().collect();
        let mut seen = std::collections::HashSet::new();
        scopes.retain(|scope| seen.insert(*scope));

        let mut form = Form::new();
        if !scopes.is_empty() {
            form.insert("scope", scopes.join(" "));
        }
        TokenRequest { agent: self.clone(), form, waits: true }
    }

    /// Starts a request for a token that the agent with ID `to` can pass to
    /// [`acting_for`](Agent::acting_for). Each call gets a new token, which you can revoke
    /// individually.
    pub fn delegate(&self, scope: &str, to: &str) -> TokenRequest {
        self.token(scope).may_act(to)
    }

    /// Revokes one of this agent's tokens and all tokens derived from it. Once this returns, no
    /// node accepts them.
    ///
    /// # Errors
    /// If no node confirms the revocation.
    pub async fn revoke(&self, token: &str) -> Result<(), Error> {
        self.cache.forget(token);
        self.post("revoke", &Form::from([("token", token.to_owned())])).await.map(drop)
    }

    /// Sends the request built by `build`, with a token for `scope` at the URL `resource`. On a
    /// 401, rebuilds and retries it once with a new token. Does not follow redirects.
    ///
    /// # Errors
    /// If the request's URL is outside `resource`, no token is issued, or the resource does not
    /// respond. HTTP error statuses from the resource are not treated as errors.
    pub async fn fetch(
        &self,
        scope: &str,
        resource: &str,
        build: impl Fn(&Client) -> RequestBuilder,
    ) -> Result<Response, Error> {
        let base = parse_url("the resource", resource, self.transport.options().allow_http)?;
        let mut is_retry = false;

        loop {
            let mut request = build_request(build(self.transport.client_for(&base)))?;
            if !belongs_to(request.url(), &base) {
                return Err(Error::configuration(format!(
                    "a token for {resource} is sent only to that URL and paths below it"
                )));
            }

            let token = self.token(scope).resource(resource).await?;
            let mut bearer = HeaderValue::try_from(format!("Bearer {}", token.expose()))
                .map_err(|_| Error::unexpected("a token"))?;
            bearer.set_sensitive(true);
            request.headers_mut().insert(AUTHORIZATION, bearer);

            let response = self.transport.execute(request).await?;
            if response.status() != StatusCode::UNAUTHORIZED || is_retry {
                return Ok(response);
            }
            self.cache.forget(token.expose());
            is_retry = true;
        }
    }

    /// Posts a form to an OAuth endpoint, with a fresh assertion per attempt.
    async fn post(&self, endpoint: &str, form: &Form) -> Result<Value, Error> {
        let path = format!("{}/oauth/{endpoint}", self.path);
        self.transport.post_form(&path, || self.signed_form(form)).await
    }

    async fn signed_form(&self, form: &Form) -> Result<String, Error> {
        let proof = self.identity.prove(&self.transport, &self.issuer).await?;
        Ok(Serializer::new(String::new()).extend_pairs(form).extend_pairs(proof).finish())
    }

    /// Requests a token once.
    async fn request_once(&self, mut form: Form) -> Result<Token, Error> {
        let grant = match &self.subject {
            None => vec![("grant_type", "client_credentials")],
            Some(subject) => vec![
                ("grant_type", "urn:ietf:params:oauth:grant-type:token-exchange"),
                ("subject_token_type", "urn:ietf:params:oauth:token-type:access_token"),
                ("subject_token", subject.expose_secret()),
            ],
        };
        form.extend(grant.into_iter().map(|(name, value)| (name, value.to_owned())));

        let response = self.post("token", &form).await?;
        let requested_scope = form.get("scope").map_or("", String::as_str);
        let token = Token::read(response, requested_scope, SystemTime::now())?;

        let missing = token.missing_scope();
        if !missing.is_empty() {
            tracing::warn!(
                ?missing,
                "the token omits scopes that the agent or the resource does not have"
            );
        }
        Ok(token)
    }

    /// Requests a token, polling until a reviewer decides or the approval expires.
    async fn request_and_wait(&self, form: Form) -> Result<Token, Error> {
        let mut error = match self.request_once(form.clone()).await {
            Ok(token) => return Ok(token),
            Err(error) => error,
        };
        let Some(approval) = error.approval().cloned() else { return Err(error) };
        (self.on_approval)(&approval);

        let mut pinned = form.clone();
        pinned.insert("approval_id", approval.id);
        loop {
            tokio::time::sleep(error.retry_after().unwrap_or_default().max(INTERVAL_MIN)).await;
            // A non-waiting caller may already have collected the token. Collecting it again would
            // revoke that caller's copy.
            if let Some(token) = self.cache.peek(&form) {
                return Ok(token);
            }

            error = match self.request_once(pinned.clone()).await {
                Ok(token) => return Ok(token),
                Err(error) => error,
            };
            let is_open = SystemTime::now() < approval.expires_at;
            match error.kind() {
                ErrorKind::ApprovalRequired => {}
                ErrorKind::Unavailable | ErrorKind::RateLimited if is_open => {}
                _ => return Err(error),
            }
        }
    }

    fn pending(&self, form: Form, waits: bool) -> Pending {
        let agent = self.clone();
        let work = async move {
            if waits { agent.request_and_wait(form).await } else { agent.request_once(form).await }
        };
        with_traceparent(trace::current(), Box::pin(work)).boxed()
    }
}

impl fmt::Debug for Agent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Agent")
            .field("issuer", &self.issuer)
            .field("identity", &self.identity)
            .finish_non_exhaustive()
    }
}

/// A request for a [`Token`]. Send it with `.await`.
///
/// Fails with [`ErrorKind::Denied`] if a policy or reviewer denies it, and with
/// [`ErrorKind::Unavailable`] if no node can decide.
#[must_use = "a request does nothing unless you .await it"]
pub struct TokenRequest {
    agent: Agent,
    form: Form,
    waits: bool,
}

impl TokenRequest {
    /// Restricts the token to one resource, by identifier. Without this, any resource that
    /// receives the token can replay it at any other.
    pub fn resource(self, resource: &str) -> Self {
        self.with("resource", resource)
    }

    /// Sets the token's lifetime, in whole seconds. Defaults to the resource's or node's setting.
    pub fn ttl(self, ttl: Duration) -> Self {
        self.with("ttl", ttl.as_secs().to_string())
    }

    /// States the token's purpose, for policies and reviewers. It is recorded permanently in the
    /// audit log.
    pub fn intent(self, intent: &str) -> Self {
        self.with("intent", intent)
    }

    /// Allows the agent with this ID to exchange the token. Such a token is never cached.
    pub fn may_act(self, agent_id: &str) -> Self {
        self.with("may_act", agent_id)
    }

    /// Sets whether to wait for approval (the default). If `false`, a request that needs approval
    /// fails with [`ErrorKind::ApprovalRequired`]. Once it is approved, the same request returns
    /// the token, even from another process.
    pub fn wait(self, waits: bool) -> Self {
        Self { waits, ..self }
    }

    /// Collects the token for this approval only. If the approval has expired, fails instead of
    /// starting a new request.
    pub fn approval_id(self, id: &str) -> Self {
        self.with("approval_id", id)
    }

    fn with(mut self, name: &'static str, value: impl Into<String>) -> Self {
        self.form.insert(name, value.into());
        self
    }
}

impl IntoFuture for TokenRequest {
    type Output = Result<Token, Error>;
    type IntoFuture = Pending;

    fn into_future(self) -> Pending {
        let Self { agent, form, waits } = self;

        Box::pin(async move {
            if form.contains_key("may_act") {
                return agent.pending(form, waits).await;
            }
            agent.cache.get(&form, waits, |waits| agent.pending(form.clone(), waits)).await
        })
    }
}

impl fmt::Debug for TokenRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The intent may contain personal data.
        f.debug_struct("TokenRequest")
            .field("scope", &self.form.get("scope"))
            .finish_non_exhaustive()
    }
}
