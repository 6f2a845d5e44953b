//! Refuses addresses that try many wrong credentials, before this node checks another signature.
//!
//! Failures count for each [`Payer`], so those at one authorization server do not affect another.
//! Successful authentications do not count, so a busy client behind the same address as an attacker can
//! still be refused for a second, and no longer. A revocation is refused only after it has failed itself.
//! This module must not know credentials.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use arc_swap::ArcSwap;
use axum::http::HeaderName;

use crate::{
    api::{
        extract::Payer,
        problem::{Code, Problem},
    },
    limits,
};

/// Tells a learner that the request which it has forwarded failed to authenticate. The status does not,
/// because a wrong grant is a 400.
pub static FAILED: HeaderName = HeaderName::from_static("authrai-failed-authentication");

const WINDOW: Duration = Duration::from_secs(1);

/// The failures of a window.
struct Failures {
    since: Instant,
    number: u64,
}

/// The addresses whose authentications fail. Clones share them.
#[derive(Clone)]
pub struct AuthFailures {
    /// The failures in a window after which an address is refused; 0 for no limit.
    most: u64,
    addresses: Arc<Mutex<HashMap<Payer, Failures>>>,
    /// A time from which no address is over the limit, so that an attempt needs no lock.
    refusing_until: Arc<ArcSwap<Instant>>,
}

impl AuthFailures {
    /// Creates an empty table with this limit on failures in a second; 0 means no limit.
    pub fn new(most: u64) -> Self {
        Self {
            most,
            addresses: Arc::default(),
            refusing_until: Arc::new(ArcSwap::from_pointee(Instant::now())),
        }
    }

    /// Admits an attempt to authenticate.
    ///
    /// # Errors
    ///
    /// [`Code::RATE_LIMITED`] after too many failures in the last second, unless the request is urgent.
    pub(crate) fn admit(&self, payer: Payer) -> Result<(), Problem> {
        if payer.is_urgent { Ok(()) } else { self.check(payer) }
    }

    /// Counts a failed attempt.
    ///
    /// # Errors
    ///
    /// [`Code::RATE_LIMITED`] for an urgent request, if any other would not have been admitted.
    pub(crate) fn fail(&self, payer: Payer) -> Result<(), Problem> {
        let checked = if payer.is_urgent { self.check(payer) } else { Ok(()) };
        self.note(payer);
        checked
    }

    fn check(&self, payer: Payer) -> Result<(), Problem> {
        if Instant::now() >= **self.refusing_until.load() {
            return Ok(());
        }
        let addresses = self.addresses();
        let known = addresses.get(&payer).filter(|known| known.since.elapsed() < WINDOW);
        if known.is_none_or(|known| known.number < self.most) {
            return Ok(());
        }
        let detail = format!(
            "{} authentications from your address have failed within a second. Nothing was done. \
             Correct the credentials, and wait a second.",
            self.most
        );
        Err(Code::RATE_LIMITED.problem(detail))
    }

    fn note(&self, payer: Payer) {
        // The other node counts its own clients.
        if self.most == 0 || payer.client.is_node() {
            return;
        }
        let mut addresses = self.addresses();
        if addresses.len() >= limits::RATED_ADDRESSES_MAX && !addresses.contains_key(&payer) {
            addresses.retain(|_, known| known.since.elapsed() < WINDOW);
            // An attacker with that many addresses is not slowed by a limit for each.
            if addresses.len() >= limits::RATED_ADDRESSES_MAX {
                return;
            }
        }
        let new = || Failures { since: Instant::now(), number: 0 };
        let known = addresses.entry(payer).or_insert_with(new);
        if known.since.elapsed() >= WINDOW {
            *known = new();
        }
        known.number += 1;
        if known.number == self.most {
            self.refusing_until.store(Arc::new(Instant::now() + WINDOW));
        }
    }

    fn addresses(&self) -> MutexGuard<'_, HashMap<Payer, Failures>> {
        self.addresses.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;
    use crate::api::extract::client::Client;

    #[test]
    fn an_address_is_refused_after_its_own_failures_only_and_can_still_revoke() {
        let failures = AuthFailures::new(3);
        let client = |last| Payer::from(Client::Anonymous(Ipv4Addr::new(192, 0, 2, last).into()));
        let urgent = Payer { is_urgent: true, ..client(1) };
        for payer in [client(1), urgent].repeat(3) {
            assert_eq!(failures.admit(payer).and(failures.fail(payer)), Ok(()));
        }
        assert!(failures.admit(client(1)).is_err());
        assert_eq!(failures.admit(client(2)), Ok(()));
        assert_eq!(failures.admit(urgent), Ok(()));
        assert!(failures.fail(urgent).is_err());
        failures.addresses().values_mut().for_each(|known| known.since -= WINDOW);
        assert_eq!(failures.admit(client(1)), Ok(()), "in the next second");
        let unlimited = AuthFailures::new(0);
        (0..9).for_each(|_| unlimited.note(client(1)));
        assert_eq!(unlimited.admit(client(1)), Ok(()));
    }
}
