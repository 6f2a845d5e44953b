//! Limits failed authentications per address.
//!
//! Many clients can share an address, so a correct secret is accepted even if its address is over
//! the limit. Checking a secret's hash costs no more than rejecting the request. A wrong secret
//! from such an address gets a 429, which the tarpit delays.
//!
//! Signatures are expensive to check. If an address sends too many wrong ones, its signatures are
//! rejected unchecked for up to a second. Revocations are exempt.
//!
//! Failures are counted per [`RateLimitKey`] and [`Proof`]. So failures at one authorization server
//! do not affect another, and wrong secrets do not count against signatures.

use std::sync::Arc;

use arc_swap::ArcSwap;
use authrai_protocol::oauth::Form;
use authrai_scheduling::FailureCounter;
use authrai_sys::clock::Instant;
use axum::http::{HeaderMap, HeaderName, header};
use parking_lot::Mutex;

use crate::{
    limits,
    problem::{Code, Problem},
    request::client::RateLimitKey,
};

/// The response header that tells a learner that its forwarded request failed authentication. The
/// learner cannot tell from the status, because an invalid grant is a 400 rather than a 401.
pub static FAILED: HeaderName = HeaderName::from_static("authrai-failed-authentication");

type Failures = FailureCounter<(RateLimitKey, Proof)>;

/// The kind of credential that is checked first for a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Proof {
    /// A client secret, key, code or refresh token, which is checked with a hash.
    Secret,
    /// A signed JWT.
    Signature,
}

impl Proof {
    /// Classifies an OAuth request. If the request has both a client secret and a grant's
    /// `assertion`, it counts as a secret, because the secret is checked first.
    pub fn of(headers: &HeaderMap, form: &Form) -> Self {
        let has_secret =
            headers.contains_key(header::AUTHORIZATION) || form.get("client_secret").is_some();
        let has_only_grant = !has_secret && form.get("assertion").is_some();

        if has_only_grant || form.get("client_assertion").is_some() {
            Self::Signature
        } else {
            Self::Secret
        }
    }
}

/// Authentication failures per address. Clones share state.
#[derive(Clone)]
pub struct AuthFailures {
    /// Failures per window before an address is blocked; 0 disables the limit.
    limit: u64,
    addresses: Arc<Mutex<Failures>>,
    /// After this instant no address is over the limit, so attempts can skip the lock.
    blocking_until: Arc<ArcSwap<Instant>>,
}

impl AuthFailures {
    /// Creates an empty table that allows `limit` failures per second; 0 means unlimited.
    pub fn new(limit: u64) -> Self {
        Self {
            limit,
            // Cap the table. A per-address limit is useless against this many addresses anyway.
            addresses: Arc::new(Mutex::new(Failures::new(limits::RATED_ADDRESSES_MAX))),
            blocking_until: Arc::new(ArcSwap::from_pointee(Instant::now())),
        }
    }

    /// Admits an authentication attempt.
    ///
    /// # Errors
    ///
    /// [`Code::RATE_LIMITED`] if `proof` is a signature and the address has sent too many wrong
    /// ones. Urgent requests are always admitted.
    pub fn admit(&self, limit_key: RateLimitKey, proof: Proof) -> Result<(), Problem> {
        if proof == Proof::Secret || limit_key.is_urgent {
            return Ok(());
        }
        self.check(limit_key, proof)
    }

    /// Counts a failed attempt.
    ///
    /// # Errors
    ///
    /// [`Code::RATE_LIMITED`] if the address was already over the limit.
    pub fn fail(&self, limit_key: RateLimitKey, proof: Proof) -> Result<(), Problem> {
        let checked = self.check(limit_key, proof);
        self.record_failure(limit_key, proof);
        checked
    }

    /// Checks the limit without counting a failure. Call this before spending more work on an
    /// attempt that is known to fail.
    ///
    /// # Errors
    ///
    /// [`Code::RATE_LIMITED`] if the address is over the limit.
    pub fn check(&self, limit_key: RateLimitKey, proof: Proof) -> Result<(), Problem> {
        let now = Instant::now();
        if now >= **self.blocking_until.load()
            || self.addresses.lock().count(&(limit_key, proof), now) < self.limit
        {
            return Ok(());
        }

        let detail = format!(
            "{} authentication attempts from your address failed within one second. No changes \
             were made. Check your credentials and retry in a second.",
            self.limit
        );
        Err(Code::RATE_LIMITED.problem(detail))
    }

    fn record_failure(&self, limit_key: RateLimitKey, proof: Proof) {
        // A forwarding node counts its clients' failures itself.
        if self.limit == 0 || limit_key.client.is_node() {
            return;
        }

        let mut addresses = self.addresses.lock();
        let now = Instant::now();
        if addresses.add((limit_key, proof), now) == Some(self.limit) {
            self.blocking_until.store(Arc::new(now + Failures::WINDOW));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;
    use crate::request::client::Client;

    fn client(last: u8) -> RateLimitKey {
        Client::Anonymous(Ipv4Addr::new(192, 0, 2, last).into()).into()
    }

    #[tokio::test(start_paused = true)]
    async fn wrong_signatures_block_only_ordinary_signature_checks_from_their_address() {
        let failures = AuthFailures::new(3);
        let urgent = RateLimitKey { is_urgent: true, ..client(1) };
        for limit_key in [client(1), urgent].repeat(3) {
            assert_eq!(failures.admit(limit_key, Proof::Signature), Ok(()));
            assert_eq!(failures.fail(limit_key, Proof::Signature), Ok(()));
        }

        assert!(failures.admit(client(1), Proof::Signature).is_err());
        assert_eq!(failures.admit(client(1), Proof::Secret), Ok(()));
        assert_eq!(failures.admit(client(2), Proof::Signature), Ok(()));
        assert_eq!(failures.admit(urgent, Proof::Signature), Ok(()));
        assert!(failures.fail(urgent, Proof::Signature).is_err());

        tokio::time::advance(Failures::WINDOW).await;
        assert_eq!(failures.admit(client(1), Proof::Signature), Ok(()), "in the next second");
    }

    #[tokio::test(start_paused = true)]
    async fn wrong_secrets_block_nothing() {
        let failures = AuthFailures::new(1);
        assert_eq!(failures.fail(client(1), Proof::Secret), Ok(()));
        assert!(failures.fail(client(1), Proof::Secret).is_err());

        for proof in [Proof::Secret, Proof::Signature] {
            assert_eq!(failures.admit(client(1), proof), Ok(()));
        }
    }

    #[test]
    fn zero_means_no_limit() {
        let failures = AuthFailures::new(0);
        for _ in 0..9 {
            assert_eq!(failures.fail(client(1), Proof::Signature), Ok(()));
        }
        assert_eq!(failures.admit(client(1), Proof::Signature), Ok(()));
    }
}
