//! Limits failed authentications per address.
//!
//! Many clients can share an address, so failures never block a correct secret: comparing its hash costs
//! no more than rejecting it. Over the limit, a wrong secret gets a 429, which the tarpit delays.
//! Signatures are expensive, so an address with too many wrong ones gets no further checks for up to a
//! second, except for revocations.
//!
//! Failures are counted per [`RateLimitKey`] and [`Proof`], so they affect neither another authorization
//! server nor the other kind of credential.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use arc_swap::ArcSwap;
use authrai_protocol::oauth::Form;
use authrai_sys::fair::FailureCounter;
use axum::http::{HeaderMap, HeaderName, header};
use tokio::time::Instant;

use crate::{
    limits,
    problem::{Code, Problem},
    request::client::RateLimitKey,
};

/// Tells a learner that its forwarded request failed authentication. The status is not enough,
/// because an invalid grant is a 400.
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
    /// Classifies an OAuth request. A grant's `assertion` is checked only after a client secret has been
    /// accepted, if the request has one.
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
            // A per-address limit cannot slow an attacker with more addresses than this.
            addresses: Arc::new(Mutex::new(Failures::new(limits::RATED_ADDRESSES_MAX))),
            blocking_until: Arc::new(ArcSwap::from_pointee(Instant::now())),
        }
    }

    /// Admits an authentication attempt.
    ///
    /// # Errors
    ///
    /// [`Code::RATE_LIMITED`] for a signature after too many wrong ones, unless the request is urgent.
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
        self.note(limit_key, proof);
        checked
    }

    /// Checks the limit without counting, before work on an attempt that cannot succeed.
    ///
    /// # Errors
    ///
    /// [`Code::RATE_LIMITED`] if the address is over the limit.
    pub fn check(&self, limit_key: RateLimitKey, proof: Proof) -> Result<(), Problem> {
        let now = Instant::now();
        if now >= **self.blocking_until.load()
            || self.addresses().count(&(limit_key, proof), now) < self.limit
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

    fn note(&self, limit_key: RateLimitKey, proof: Proof) {
        // A forwarding node counts its clients' failures itself.
        if self.limit == 0 || limit_key.client.is_node() {
            return;
        }

        let mut addresses = self.addresses();
        let now = Instant::now();
        if addresses.add((limit_key, proof), now) == Some(self.limit) {
            self.blocking_until.store(Arc::new(now + Failures::WINDOW));
        }
    }

    fn addresses(&self) -> MutexGuard<'_, Failures> {
        self.addresses.lock().unwrap_or_else(PoisonError::into_inner)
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
