//! A sign-in in progress, stored only in an encrypted cookie.
//!
//! The cookie holds a random seed from which `state`, `nonce` and the PKCE verifier are derived. A
//! browser has a small, fixed number of these cookies, so several tabs can sign in but abandoned
//! attempts cannot bloat its requests.

use authrai_api_base::{app::App, auth::cookies, problem::ApiResult};
use authrai_core::id::ProviderId;
use authrai_protocol::limits::ATTEMPT_TTL_S;
use authrai_sys::clock;
use axum::http::{HeaderMap, HeaderValue};
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use sha2::{Digest, Sha256};
use zeroize::Zeroizing;

use super::return_to::ReturnTo;
use crate::limits::ATTEMPTS_PER_BROWSER_MAX;

/// Associated data for encrypting the cookie.
const PURPOSE: &[u8] = b"sign-in attempt";

pub(super) struct Attempt {
    /// The index of the cookie that stores this attempt.
    slot: usize,
    provider: ProviderId,
    seed: Zeroizing<[u8; 32]>,
    started_at_ms: u64,
    pub(super) return_to: ReturnTo,
}

impl Attempt {
    /// Starts a sign-in in a free cookie slot, or evicts the oldest attempt.
    pub(super) fn new(
        app: &App,
        headers: &HeaderMap,
        provider: ProviderId,
        return_to: ReturnTo,
    ) -> Self {
        let slot = (0..ATTEMPTS_PER_BROWSER_MAX)
            .min_by_key(|&slot| Self::read(app, headers, slot).map(|attempt| attempt.started_at_ms))
            .unwrap_or_default();

        Self {
            slot,
            provider,
            seed: authrai_secrets::random(),
            started_at_ms: clock::now_ms(),
            return_to,
        }
    }

    /// Returns this browser's sign-in at `provider` with the given `state`, if any.
    pub(super) fn find(
        app: &App,
        headers: &HeaderMap,
        provider: ProviderId,
        state: &str,
    ) -> Option<Self> {
        let mut attempts =
            (0..ATTEMPTS_PER_BROWSER_MAX).filter_map(|slot| Self::read(app, headers, slot));
        // Comparing hashes leaks no timing information about `state`.
        attempts.find(|attempt| {
            attempt.provider == provider && Sha256::digest(attempt.state()) == Sha256::digest(state)
        })
    }

    pub(super) fn state(&self) -> String {
        self.derive("state")
    }

    pub(super) fn nonce(&self) -> String {
        self.derive("nonce")
    }

    pub(super) fn verifier(&self) -> String {
        self.derive("verifier")
    }

    /// Returns the `Set-Cookie` value that stores the attempt.
    pub(super) fn keep(&self, app: &App) -> ApiResult<HeaderValue> {
        let time = self.started_at_ms.to_be_bytes();
        let path = self.return_to.pack();
        let plain = Zeroizing::new([&self.provider.0[..], &*self.seed, &time, &path].concat());

        let sealed = URL_SAFE_NO_PAD.encode(app.key_file.active()?.seal(PURPOSE, &plain));
        Ok(cookies::set_for_sign_in(app, &cookie_name(self.slot), &sealed, ATTEMPT_TTL_S))
    }

    /// Returns the `Set-Cookie` value that deletes the attempt.
    pub(super) fn forget(&self, app: &App) -> HeaderValue {
        cookies::set_for_sign_in(app, &cookie_name(self.slot), "", 0)
    }

    fn read(app: &App, headers: &HeaderMap, slot: usize) -> Option<Self> {
        let cookie = cookie_name(slot);
        let (_, value) = cookies::all(app, headers).find(|(name, _)| *name == cookie)?;
        let key = app.key_file.active().ok()?;
        let plain = key.open(PURPOSE, &URL_SAFE_NO_PAD.decode(value).ok()?).ok()?;

        let (provider, rest) = plain.split_first_chunk()?;
        let (seed, rest) = rest.split_first_chunk()?;
        let (time, path) = rest.split_first_chunk()?;
        let started_at_ms = u64::from_be_bytes(*time);
        if clock::now_ms().abs_diff(started_at_ms) >= ATTEMPT_TTL_S * 1000 {
            return None;
        }

        Some(Self {
            slot,
            provider: ProviderId(*provider),
            seed: Zeroizing::new(*seed),
            started_at_ms,
            return_to: ReturnTo::unpack(path),
        })
    }

    fn derive(&self, purpose: &str) -> String {
        URL_SAFE_NO_PAD.encode(Sha256::new_with_prefix(purpose).chain_update(*self.seed).finalize())
    }
}

fn cookie_name(slot: usize) -> String {
    format!("authrai_sign_in_{slot}")
}
