//! A request's token, which a node checks before anything is forwarded or returned.
//!
//! Limits and sessions need the caller's identity before the body is read. A verdict obtained that
//! early could be stale by the time the request is forwarded. So the gateway caches each token's
//! caller, which never changes, and verifies the token later, once per request. For a tool call,
//! the node verifies the token while it decides the call. Verdicts are never cached.

use std::sync::{Arc, OnceLock};

use authrai_client::{Caller, Error, ErrorKind};
use authrai_sys::clock::Instant;
use axum::http::HeaderMap;

use crate::{limits, rejection::Rejection, shared::CallerKeys, upstream::Upstream};

/// A token whose caller is known, but which may have been revoked since.
pub struct Credential {
    pub upstream: Arc<Upstream>,
    pub caller: Arc<Caller>,
    pub keys: CallerKeys,
    hash: [u8; 32],
    /// The node's verdict on the token during this request.
    verdict: OnceLock<Result<(), Rejection>>,
}

impl Credential {
    /// Identifies a request's caller. Uses the cache if a node has recently confirmed the token,
    /// and asks a node otherwise.
    pub async fn identify(
        upstream: &Arc<Upstream>,
        headers: &HeaderMap,
    ) -> Result<Arc<Self>, Rejection> {
        let token = &*upstream.token(headers)?;
        let hash = authrai_token::hash(token);

        let cached = upstream.callers.lock().get(&hash).cloned();
        let (caller, keys) = match cached {
            Some((caller, keys, confirmed)) if confirmed.elapsed() < limits::CALLER_TTL => {
                (caller, keys)
            }
            stale => {
                let verifier = stale.map_or(&upstream.first_verifier, |_| &upstream.verifier);
                let caller = upstream.authenticate(verifier, token).await.inspect_err(|_| {
                    upstream.callers.lock().remove(&hash);
                })?;
                let keys = CallerKeys::new(&caller, &upstream.path);
                (caller, keys)
            }
        };

        let upstream = Arc::clone(upstream);
        Ok(Arc::new(Self { upstream, caller, keys, hash, verdict: OnceLock::new() }))
    }

    /// Returns whether a node has checked the token during this request.
    pub fn is_checked(&self) -> bool {
        self.verdict.get().is_some()
    }

    /// Verifies the token, at most once per request.
    pub async fn verify(&self) -> Result<(), Rejection> {
        if let Some(verdict) = self.verdict.get() {
            return verdict.clone();
        }

        let caller = self.upstream.verifier.authenticate(self.caller.expose_token()).await;
        self.record(caller, |caller| Some(caller)).map(drop)
    }

    /// Records the verdict in a node's response. `caller` extracts the caller from that response.
    pub fn record<T>(
        &self,
        response: Result<T, Error>,
        caller: impl Fn(&T) -> Option<&Caller>,
    ) -> Result<T, Rejection> {
        match response.as_ref().map(caller) {
            Ok(Some(caller)) if caller.on_approval == self.caller.on_approval => {
                self.remember(Arc::clone(&self.caller));
            }
            // A person's consent can change which scopes are available on approval.
            Ok(Some(caller)) => self.remember(Arc::new(caller.clone())),
            Err(error) if error.kind() == ErrorKind::InvalidToken => {
                self.upstream.callers.lock().remove(&self.hash);
            }
            Ok(None) | Err(_) => {}
        }

        let response = response.map_err(|error| self.upstream.rejection(&error));
        let _ = self.verdict.set(response.as_ref().map(drop).map_err(Rejection::clone));
        response
    }

    fn remember(&self, caller: Arc<Caller>) {
        let mut callers = self.upstream.callers.lock();
        if callers.len() >= limits::CALLERS_MAX {
            callers.clear();
        }
        callers.insert(self.hash, (caller, self.keys, Instant::now()));
    }
}
