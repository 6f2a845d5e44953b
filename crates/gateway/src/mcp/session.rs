//! Binds an upstream's session IDs to their callers.
//!
//! The upstream cannot tell callers apart, so it would let anyone use any session. Callers
//! therefore get a *sealed* ID: the upstream's ID plus an HMAC that binds it to the resource and
//! the caller. A sealed ID survives a token refresh, and any replica with the same key can verify
//! it.

use std::sync::Arc;

use authrai_sys::mint;
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use hmac::{Hmac, KeyInit, Mac};
use secrecy::ExposeSecret;
use serde_json::json;
use sha2::Sha256;

use super::{
    open_sessions::OpenSessions, pending::PendingCalls, questions::RunningCalls,
    rounds::WaitingCalls, streams::ParkedStreams,
};
use crate::{
    config::{Config, ConfigError, read_secret},
    credential::Credential,
    limits::SESSION_KEY_MIN_BYTES,
    mcp_names::SESSION,
    rejection::Rejection,
};

/// A replica's MCP session state, which survives a reload.
pub struct Sessions {
    key: Hmac<Sha256>,
    /// Whether the key comes from the configuration. If so, other replicas may be serving the same
    /// sessions.
    pub are_shared: bool,
    pub open: OpenSessions,
    pub parked: ParkedStreams,
    pub pending: PendingCalls,
    pub running: RunningCalls,
    pub waiting: WaitingCalls,
}

/// Seals and unseals session IDs for one resource and caller.
pub struct Seal {
    sessions: Arc<Sessions>,
    credential: Arc<Credential>,
    /// Whether the session's host has declared form elicitation. The HMAC covers this, so that
    /// every replica knows it.
    pub has_forms: bool,
}

impl Sessions {
    /// Reads the configured key, or generates one.
    pub fn new(config: &Config) -> Result<Self, ConfigError> {
        let variable = config.session_key_env.as_deref();
        let file = config.session_key_file.as_deref();
        let key = match read_secret(config.folder(), "session_key", variable, file)? {
            Some(key) => key.expose_secret().as_bytes().to_vec(),
            None => [mint::salt(), mint::salt()].concat(),
        };

        let key = match Hmac::new_from_slice(&key) {
            Ok(mac) if key.len() >= SESSION_KEY_MIN_BYTES => mac,
            _ => {
                return Err(ConfigError(format!(
                    "the session key must have at least {SESSION_KEY_MIN_BYTES} characters. \
                     Generate one with `openssl rand -hex 32`"
                )));
            }
        };

        let are_shared = variable.is_some() || file.is_some();
        Ok(Self {
            key,
            are_shared,
            open: OpenSessions::new(config.sessions_per_caller(), are_shared),
            parked: ParkedStreams::default(),
            pending: PendingCalls::default(),
            running: RunningCalls::default(),
            waiting: WaitingCalls::default(),
        })
    }

    pub fn seal(self: &Arc<Self>, credential: &Arc<Credential>) -> Seal {
        Seal { sessions: Arc::clone(self), credential: Arc::clone(credential), has_forms: false }
    }
}

impl Seal {
    /// Computes the MAC that binds `id` to the resource and the caller. A caller is identified by
    /// its agent, subject and grant, and also by its token ID if the token is delegated.
    fn mac(&self, id: &str, has_forms: bool) -> Hmac<Sha256> {
        let url = &self.credential.upstream.url;
        let caller = &self.credential.caller;
        let token = caller.delegation.as_ref().map(|_| &caller.token_id);
        let binding =
            json!([url, caller.agent_id, caller.subject, caller.grant_id, token, id, has_forms]);
        self.sessions.key.clone().chain_update(binding.to_string())
    }

    /// Seals an upstream session ID for the caller.
    pub fn wrap(&self, id: &HeaderValue) -> Option<HeaderValue> {
        let id = id.to_str().ok()?;
        let tag = URL_SAFE_NO_PAD.encode(self.mac(id, self.has_forms).finalize().into_bytes());
        format!("{tag}.{id}").try_into().ok()
    }

    /// Verifies and unseals the request's session ID, if any.
    ///
    /// # Errors
    /// Returns a 404 if the ID does not belong to this caller. That status makes the client start a
    /// new session.
    pub fn unwrap(&mut self, headers: &HeaderMap) -> Result<Option<HeaderValue>, Rejection> {
        let mut values = headers.get_all(SESSION).iter();
        let Some(wrapped) = values.next() else { return Ok(None) };
        if let Some(id) = self.verify(wrapped)
            && values.next().is_none()
        {
            return Ok(Some(id));
        }

        Err(Rejection::new(
            StatusCode::NOT_FOUND,
            "session_not_found",
            "The caller has no such session. Start a new one. Sessions survive a restart or \
             move between replicas only if the gateway has a session key.",
        ))
    }

    /// Returns the ID inside `wrapped` if its tag is valid, and sets `has_forms`.
    fn verify(&mut self, wrapped: &HeaderValue) -> Option<HeaderValue> {
        let (tag, id) = wrapped.to_str().ok()?.split_once('.')?;
        let tag = URL_SAFE_NO_PAD.decode(tag).ok()?;
        self.has_forms = [false, true]
            .into_iter()
            .find(|&has_forms| self.mac(id, has_forms).verify_slice(&tag).is_ok())?;
        id.try_into().ok()
    }
}
