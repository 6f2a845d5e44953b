//! An upstream as an OAuth resource: its metadata, its challenges and the verification of its
//! tokens.

use std::{
    borrow::Cow,
    collections::{BTreeSet, HashMap},
    sync::Arc,
    time::Duration,
};

use authrai_client::{Caller, Error, ErrorKind, Options, Request, Transport, Verifier};
use authrai_sys::{clock::Instant, log_limit::log_limited};
use axum::http::{HeaderMap, HeaderName, Method, StatusCode, header};
use parking_lot::Mutex;
use serde_json::{Value, json};

use crate::{
    config::{BodyLimit, Config, ConfigError},
    limits,
    rejection::{Rejection, unavailable},
    remote::secret_header,
    shared::CallerKeys,
    token::{self, NoToken},
};

/// The path prefix of resource metadata (RFC 9728, section 3).
pub const METADATA_PREFIX: &str = "/.well-known/oauth-protected-resource";

/// Separate connection pools to the nodes, so that caller load cannot starve stream rechecks.
pub struct Nodes {
    pub requests: Transport,
    pub background: Transport,
}

/// Builds a new set of connections to the nodes.
pub fn transport(config: &Config) -> Result<Transport, ConfigError> {
    let options = Options {
        timeout: Some(limits::NODE_TIMEOUT),
        allow_http: config.allow_http,
        ca_file: config.authrai.ca_file.as_ref().map(|file| config.resolve(file)),
        ..Options::default()
    };
    Transport::new(&config.authrai.urls.join(","), options)
        .map_err(|error| ConfigError::at("authrai.urls or authrai.ca_file", error))
}

fn verifier(config: &Config, transport: &Transport, url: &str) -> Result<Verifier, ConfigError> {
    let verifier = Verifier::new(transport.clone(), url, &config.authrai.organization)
        .map_err(|error| ConfigError(error.to_string()))?;
    Ok(verifier.environment(config.authrai.environment))
}

/// Each recent token's caller, and when a node last confirmed it, by the token's hash.
type Callers = HashMap<[u8; 32], (Arc<Caller>, CallerKeys, Instant)>;

/// A protected server.
pub struct Upstream {
    pub name: String,
    /// The resource's URL.
    pub url: String,
    /// The path of that URL.
    pub path: String,
    /// Verifies and decides the requests of known callers.
    pub verifier: Verifier,
    /// Rechecks open streams, and reports results.
    pub stream_verifier: Verifier,
    /// Verifies tokens that are not in the caller cache. Anyone can send such tokens, so they are
    /// batched separately from those of known callers.
    pub first_verifier: Verifier,
    pub callers: Mutex<Callers>,
    /// The RFC 9728 document, without its `authorization_servers`.
    pub metadata: Value,
    pub max_body: BodyLimit,
    /// How long a call may take, including its response.
    pub max_call: Duration,
    pub forwards_identity: bool,
    /// The header in which the upstream's own client libraries send their API key.
    secret_header: HeaderName,
    nodes: Transport,
    scopes: BTreeSet<String>,
    metadata_url: String,
}

impl Upstream {
    pub fn new(
        config: &Config,
        nodes: &Nodes,
        name: &str,
        scopes: BTreeSet<String>,
    ) -> Result<Self, ConfigError> {
        let url = config.resource_url(name);
        let path = url[config.public_url.len()..].to_owned();
        let upstream = &config.upstreams[name];

        Ok(Self {
            max_body: upstream.max_body_bytes,
            max_call: upstream.max_call(),
            forwards_identity: upstream.forward_identity,
            nodes: nodes.requests.clone(),
            verifier: verifier(config, &nodes.requests, &url)?,
            stream_verifier: verifier(config, &nodes.background, &url)?,
            first_verifier: verifier(config, &nodes.requests, &url)?,
            callers: Mutex::default(),
            metadata: json!({
                "resource": url,
                "resource_name": name,
                "scopes_supported": scopes,
                "bearer_methods_supported": ["header"],
            }),
            metadata_url: format!("{}{METADATA_PREFIX}{path}", config.public_url),
            name: name.to_owned(),
            secret_header: secret_header(upstream)?,
            url,
            path,
            scopes,
        })
    }

    /// Returns the request's token.
    pub fn token<'a>(&self, headers: &'a HeaderMap) -> Result<Cow<'a, str>, Rejection> {
        match token::find(headers, &self.secret_header) {
            Ok(token) => Ok(token),
            Err(NoToken::Ambiguous) => {
                Err(self.invalid_token("The request must carry exactly one token."))
            }
            Err(NoToken::Missing) => {
                let detail = "Send an AuthRAI token in the Authorization: Bearer header.";
                let rejection = Rejection::new(StatusCode::UNAUTHORIZED, "missing_token", detail);
                Err(self.challenge(rejection, "", self.scopes.iter()))
            }
        }
    }

    /// Verifies that a token is for this resource.
    pub async fn authenticate(
        &self,
        verifier: &Verifier,
        token: &str,
    ) -> Result<Arc<Caller>, Rejection> {
        let caller = verifier.authenticate(token).await.map_err(|error| self.rejection(&error))?;

        // MCP requires a token that was issued for the server itself (RFC 8707).
        if caller.target_service == "any" {
            let detail = format!("The token is for any resource. Get one for {}.", self.url);
            return Err(self.invalid_token(detail));
        }
        Ok(Arc::new(caller))
    }

    /// Checks that a caller has one of this resource's scopes.
    pub fn require_any_scope(&self, caller: &Caller) -> Result<(), Rejection> {
        if !self.scopes.iter().any(|scope| may_request(caller, scope)) {
            return Err(self.insufficient_scope(caller, None));
        }
        Ok(())
    }

    /// Returns forward auth's `X-AuthRAI-*` headers for a caller. Only a node knows what the
    /// resource may learn about a person.
    pub async fn identity(&self, caller: &Caller) -> Result<HeaderMap, Rejection> {
        let target: String = url::form_urlencoded::byte_serialize(self.url.as_bytes()).collect();
        let environment = json!(caller.environment);
        let path = format!(
            "/v1/forward-auth?target={target}&org={}&env={}",
            caller.organization_id,
            environment.as_str().unwrap_or_default()
        );

        let request = Request::new(Method::GET, path).access_token(caller.expose_token());
        let response = self.nodes.send(request).await.map_err(|error| self.rejection(&error))?;
        if response.status() != StatusCode::OK {
            // If the token is invalid, the verification that follows reports why.
            return Err(unavailable());
        }

        Ok(response
            .headers()
            .iter()
            .filter(|(name, _)| name.as_str().starts_with("x-authrai-"))
            .map(|(name, value)| (name.clone(), value.clone()))
            .collect())
    }

    /// Challenges the caller for `missing`, or for every scope if that is `None`. The challenge
    /// includes the caller's current scopes, because some hosts request exactly what it lists.
    pub fn insufficient_scope(&self, caller: &Caller, missing: Option<&str>) -> Rejection {
        let detail = match missing {
            Some(scope) => format!("The request requires a token with the scope {scope}."),
            None => format!("The token has none of the scopes of {}.", self.url),
        };
        let rejection = Rejection::new(StatusCode::FORBIDDEN, "insufficient_scope", detail);

        let scopes = self.scopes.iter().filter(|scope| {
            missing.is_none_or(|missing| missing == *scope) || may_request(caller, scope)
        });
        self.challenge(rejection, r#"error="insufficient_scope", "#, scopes)
    }

    /// Converts an error from a node into a rejection. Nothing has been sent to the upstream yet.
    pub fn rejection(&self, error: &Error) -> Rejection {
        if error.code() == Some("unknown_resource") {
            return self.not_registered();
        }

        let retry_after = error.retry_after().map_or(1, |wait| wait.as_secs().max(1));
        match error.kind() {
            ErrorKind::InvalidToken => self.invalid_token(error.to_string()),
            ErrorKind::InsufficientScope | ErrorKind::Denied => {
                Rejection::new(StatusCode::FORBIDDEN, "call_denied", error.to_string())
            }
            ErrorKind::InvalidRequest => Rejection::invalid_arguments(error.to_string()),
            ErrorKind::RateLimited => {
                Rejection::new(StatusCode::TOO_MANY_REQUESTS, "rate_limited", error.to_string())
                    .with_header(header::RETRY_AFTER, retry_after)
            }
            _ => {
                // The cause may name nodes, so it goes only to the log.
                log_limited!(warn, "nodes", "no node could authorize a request", %error);
                unavailable().with_header(header::RETRY_AFTER, retry_after)
            }
        }
    }

    /// Reports that the node has no resource for this upstream, and so no rules for its calls.
    fn not_registered(&self) -> Rejection {
        let detail = format!(
            "The call has not run, because {} is not a registered resource. The gateway's operator \
             must run `authrai apply -f gateway.yaml`.",
            self.url
        );

        let upstream = &self.name;
        let cause = format!("{upstream} unregistered");
        log_limited!(warn, &cause, "an upstream is not registered", %upstream, %detail);
        Rejection::new(StatusCode::SERVICE_UNAVAILABLE, "resource_not_registered", detail)
    }

    pub fn invalid_token(&self, detail: impl Into<String>) -> Rejection {
        let rejection = Rejection::new(StatusCode::UNAUTHORIZED, "invalid_token", detail);
        self.challenge(rejection, r#"error="invalid_token", "#, self.scopes.iter())
    }

    /// Adds a `Bearer` challenge (RFC 6750, section 3; RFC 9728, section 5.1).
    fn challenge<'a>(
        &self,
        rejection: Rejection,
        error: &str,
        scopes: impl Iterator<Item = &'a String>,
    ) -> Rejection {
        let scope = scopes.cloned().collect::<Vec<_>>().join(" ");
        let metadata = &self.metadata_url;
        let challenge = format!(r#"Bearer {error}scope="{scope}", resource_metadata="{metadata}""#);
        rejection.with_header(header::WWW_AUTHENTICATE, challenge)
    }
}

/// Returns whether a caller has `scope`, or can use it with an approval.
pub fn may_request(caller: &Caller, scope: &str) -> bool {
    caller.has_scope(scope) || caller.on_approval.iter().any(|approvable| approvable == scope)
}
