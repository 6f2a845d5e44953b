//! Rate-limits failed authorization code exchanges.
//!
//! Anyone can start a sign-in and make up a code. Each code is therefore charged before the
//! exchange and refunded if the provider accepts it. An attacker hits the per-sign-in and
//! per-address limits first, and cannot lock out an address that has sent no invalid code.

use std::sync::Arc;

use authrai_api_base::{
    problem::{Code, Problem},
    request::client::Client,
};
use authrai_core::id::ProviderId;
use authrai_scheduling::FailureCounter;
use authrai_sys::clock::Instant;
use parking_lot::{Mutex, MutexGuard};

use crate::limits::{WRONG_CODES_PER_ADDRESS_PER_SECOND, WRONG_CODES_PER_PROVIDER_PER_SECOND};

/// This node's charges in the last second. Clones share them.
#[derive(Clone)]
pub struct CodeExchangeLimiter(Arc<Mutex<FailureCounter<Account>>>);

#[derive(Clone, PartialEq, Eq, Hash)]
enum Account {
    /// The sign-in with this `state`.
    Attempt(String),
    Address(ProviderId, Client),
    Provider(ProviderId),
}

/// The charge for one code.
pub struct Charge {
    codes: CodeExchangeLimiter,
    charged_at: Instant,
    accounts: [Account; 3],
}

impl Default for CodeExchangeLimiter {
    fn default() -> Self {
        // Do not cap the number of entries, because every code must be charged. Only recent charges
        // use memory.
        Self(Arc::new(Mutex::new(FailureCounter::new(usize::MAX))))
    }
}

impl CodeExchangeLimiter {
    /// Charges the code that `client` presents in the sign-in with this `state`.
    ///
    /// # Errors
    ///
    /// [`Code::RATE_LIMITED`].
    pub fn charge(
        &self,
        provider: ProviderId,
        client: Client,
        state: &str,
    ) -> Result<Charge, Problem> {
        let accounts = [
            Account::Attempt(state.into()),
            Account::Address(provider, client),
            Account::Provider(provider),
        ];
        let mut charges = self.charges();
        let now = Instant::now();

        let [by_attempt, by_address, by_provider] =
            accounts.each_ref().map(|account| charges.count(account, now));
        if by_attempt > 0
            || by_address >= WRONG_CODES_PER_ADDRESS_PER_SECOND
            || by_address > 0 && by_provider >= WRONG_CODES_PER_PROVIDER_PER_SECOND
        {
            return Err(Code::RATE_LIMITED.problem(
                "Too many recent sign-ins from your address have failed. Reload this page in a \
                 moment.",
            ));
        }

        for account in &accounts {
            charges.add(account.clone(), now);
        }
        Ok(Charge { codes: self.clone(), charged_at: now, accounts })
    }

    fn charges(&self) -> MutexGuard<'_, FailureCounter<Account>> {
        self.0.lock()
    }
}

impl Charge {
    /// Refunds the charge after the provider accepts the code.
    pub fn refund(self) {
        let mut charges = self.codes.charges();
        for account in &self.accounts {
            charges.refund(account, self.charged_at);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn invalid_codes_block_only_their_senders_and_valid_ones_are_free() {
        let (codes, provider) = (CodeExchangeLimiter::default(), ProviderId::from_ulid(1));
        let charge = |address: u8, attempt: u32| {
            let client = Client::Anonymous([192, 0, 2, address].into());
            codes.charge(provider, client, &format!("{address} {attempt}"))
        };
        (0..100).for_each(|attempt| charge(1, attempt).unwrap().refund());
        assert!(charge(1, 0).is_ok() && charge(1, 0).is_err());
        let passed = |address| (1..100).filter(|attempt| charge(address, *attempt).is_ok()).count();
        assert_eq!([1, 2, 3, 4, 5].map(passed), [9, 10, 10, 1, 1]);
        tokio::time::advance(Duration::from_secs(1)).await;
        assert_eq!(passed(1), 10);
    }
}
