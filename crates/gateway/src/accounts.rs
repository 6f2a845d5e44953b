//! Personal accounts: exchanges a caller's token for the person's own token at the upstream.
//!
//! Account tokens are cached per caller token, never per grant, because only a node can tell which
//! of a grant's tokens may use its account. A cache hit authorizes nothing: every request is still
//! checked.

use std::{collections::HashMap, sync::Arc, time::Duration};

use authrai_client::{Caller, Error, ErrorKind, Request, Transport};
use authrai_sys::{clock::Instant, log_limit::log_limited};
use axum::http::{StatusCode, header};
use parking_lot::Mutex;
use secrecy::{ExposeSecret, SecretString};
use serde::Deserialize;
use serde_json::json;
use tokio::time::timeout;

use crate::{
    config::{Config, ConfigError},
    endpoint::Endpoint,
    limits,
    rejection::Rejection,
    upstream::{Upstream, transport},
};

/// A cache entry. Its lock makes concurrent requests with the same token share one fetch.
type Slot = Arc<tokio::sync::Mutex<Option<Account>>>;

/// One upstream's personal accounts.
pub struct Accounts {
    /// Dedicated connections, so that a slow authorization server cannot delay decisions.
    nodes: Transport,
    secret: SecretString,
    upstream_url: Option<String>,
    by_token_id: Mutex<HashMap<String, Slot>>,
}

struct Account {
    endpoint: Arc<Endpoint>,
    generation: u64,
    expires_at: Instant,
}

#[derive(Deserialize)]
struct Release {
    access_token: String,
    generation: u64,
    refresh_in_ms: Option<u64>,
}

impl Accounts {
    pub fn new(config: &Config, name: &str) -> Result<Self, ConfigError> {
        Ok(Self {
            nodes: transport(config)?,
            secret: config.gateway_secret(name)?,
            upstream_url: config.upstreams[name].plain_url().map(str::to_owned),
            by_token_id: Mutex::default(),
        })
    }

    /// Returns a copy of `anonymous` that authenticates with the caller's account token.
    pub async fn connect(
        &self,
        upstream: &Upstream,
        anonymous: &Endpoint,
        caller: &Caller,
    ) -> Result<Arc<Endpoint>, Rejection> {
        if caller.grant_id.is_none() {
            return Err(not_connected(upstream));
        }

        let slot = self.slot(caller);
        let Ok(mut slot) = timeout(limits::RELEASE_TIMEOUT, slot.lock()).await else {
            return Err(unavailable("Its token is still being refreshed. Try again."));
        };

        let now = Instant::now();
        let mut rejected = None;
        if let Some(account) = slot.as_ref() {
            if account.endpoint.was_rejected() {
                rejected = Some(account.generation);
            } else if now < account.expires_at {
                return Ok(Arc::clone(&account.endpoint));
            }
        }

        let release = Box::pin(self.fetch_token(upstream, caller, rejected)).await?;
        let endpoint = anonymous
            .with_account(release.access_token.into())
            .map_err(|_| unavailable("Its token is malformed. Reconnect it."))?;
        let lifetime = release.refresh_in_ms.map_or(Duration::MAX, Duration::from_millis);

        let account = slot.insert(Account {
            endpoint: Arc::new(endpoint),
            generation: release.generation,
            expires_at: now + lifetime.min(limits::ACCOUNT_REUSE_MAX),
        });
        Ok(Arc::clone(&account.endpoint))
    }

    async fn fetch_token(
        &self,
        upstream: &Upstream,
        caller: &Caller,
        rejected: Option<u64>,
    ) -> Result<Release, Rejection> {
        let mut body = json!({"token": caller.expose_token(), "upstream_url": self.upstream_url});
        if let Some(generation) = rejected {
            body["rejected_generation"] = generation.into();
        }

        let request = Request::post("/v1/upstream-tokens", &body)
            .access_token(self.secret.expose_secret())
            .timeout(limits::RELEASE_TIMEOUT);
        let response =
            self.nodes.call(request).await.map_err(|error| to_rejection(upstream, &error))?;

        // Discard the parser's error, because it could quote the token.
        Release::deserialize(response).map_err(|_| {
            misconfigured(upstream, "A node's response is invalid. Check authrai.urls.")
        })
    }

    fn slot(&self, caller: &Caller) -> Slot {
        let mut slots = self.by_token_id.lock();
        if let Some(slot) = slots.get(&caller.token_id) {
            return Arc::clone(slot);
        }

        if slots.len() >= limits::CALLERS_MAX {
            // Evict an arbitrary entry.
            slots.extract_if(|_, _| true).next();
        }
        Arc::clone(slots.entry(caller.token_id.clone()).or_default())
    }

    /// Evicts expired account tokens.
    pub fn sweep(&self) {
        self.by_token_id.lock().retain(|_, slot| {
            let Ok(slot) = slot.try_lock() else { return true };
            slot.as_ref().is_some_and(|account| Instant::now() < account.expires_at)
        });
    }
}

fn to_rejection(upstream: &Upstream, error: &Error) -> Rejection {
    match error.code() {
        Some("account_disconnected") => upstream.invalid_token(error.to_string()),
        Some("account_not_connected") => not_connected(upstream),
        Some("upstream_unavailable") => unavailable(&error.to_string())
            .with_header(header::RETRY_AFTER, error.retry_after().map_or(1, |wait| wait.as_secs())),
        Some("upstream_mismatch") => misconfigured(
            upstream,
            "The gateway's url for this upstream differs from the resource's. Its operator must \
             run `authrai apply -f gateway.yaml`.",
        ),
        code if code == Some("voter_required") || error.kind() == ErrorKind::Denied => {
            misconfigured(upstream, &error.to_string())
        }
        _ if error.kind() == ErrorKind::Unauthenticated => misconfigured(
            upstream,
            "AuthRAI rejected the gateway secret. The gateway's operator must replace it with \
             `authrai resource create-gateway-secret`.",
        ),
        _ => upstream.rejection(error),
    }
}

fn not_connected(upstream: &Upstream) -> Rejection {
    let detail = format!(
        "The request has not run: {} uses each person's own account, and this token has none. Use \
         the token that a host gets when the person signs in to this server, not an agent's own or \
         a delegated one.",
        upstream.name
    );
    Rejection::new(StatusCode::FORBIDDEN, "account_not_connected", detail)
}

fn misconfigured(upstream: &Upstream, error: &str) -> Rejection {
    let upstream = &upstream.name;
    log_limited!(warn, upstream, "cannot use personal accounts", %upstream, %error);
    unavailable(error)
}

fn unavailable(sentence: &str) -> Rejection {
    let detail = format!("The request has not run, because the account cannot be used. {sentence}");
    Rejection::new(StatusCode::SERVICE_UNAVAILABLE, "account_unavailable", detail)
}
