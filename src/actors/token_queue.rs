//! Admits token requests, so that a node with far too many of them keeps its other promises.
//!
//! A request first needs a permit, or is refused at once. Then it waits in a fair queue for its
//! turn to be signed and written. [`super::pace`] adapts both limits to this node's capacity. Other
//! commands have a queue of their own, so a revocation never waits behind token requests. This
//! module must not know what a request contains.

use std::{
    num::NonZeroUsize,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use tokio::time::timeout;
use tokio_util::task::AbortOnDropHandle;

use super::{
    CommandError,
    pace::{self, Pace, Progress},
};
use crate::{
    domain::OrgId,
    fair::{Capacity, FairQueue, Full, Limiter, Permit, Slot},
    limits,
};

/// The limits on the token requests of a node. Clones share them.
#[derive(Clone)]
pub struct TokenQueue {
    requests: Limiter<OrgId>,
    turns: FairQueue<OrgId>,
    has_verified: Arc<AtomicBool>,
    _pace: Arc<AbortOnDropHandle<()>>,
}

impl TokenQueue {
    /// Creates the limits of a node without requests, and starts to adapt them.
    pub(super) fn new() -> Self {
        let (requests, turns) = (token_limiter(), token_queue());
        let has_verified = Arc::<AtomicBool>::default();
        let progress = {
            let (turns, has_verified) = (turns.clone(), Arc::clone(&has_verified));
            move || {
                let (completed, have_waited) = turns.progress();
                let has_verified = has_verified.swap(false, Ordering::Relaxed);
                Progress { completed, have_waited, has_verified }
            }
        };
        let adapt = {
            let (requests, turns) = (requests.clone(), turns.clone());
            move |pace: Pace| {
                turns.resize(at_least_one(pace.turns));
                requests.resize(at_least_one(pace.requests()));
            }
        };
        Self { requests, turns, has_verified, _pace: Arc::new(pace::start(progress, adapt)) }
    }

    /// Records that this node verifies tokens, which token requests must not delay.
    pub fn note_verification(&self) {
        // All threads share the flag, so it is written only if it changes.
        if !self.has_verified.load(Ordering::Relaxed) {
            self.has_verified.store(true, Ordering::Relaxed);
        }
    }

    /// Admits a request of `org`.
    pub(super) fn enter(&self, org: OrgId) -> Result<Permit<OrgId>, Full> {
        self.requests.enter(org)
    }

    /// Returns whether a request of some organisation could be refused.
    pub fn is_busy(&self) -> bool {
        self.requests.is_half_full()
    }

    /// Returns the reason if a request of `org` would be refused.
    pub fn refusal(&self, org: OrgId) -> Option<CommandError> {
        self.requests.check(&org).err().map(Into::into)
    }

    /// Waits for the turn of an admitted request, which lasts until the slot is dropped.
    ///
    /// # Errors
    ///
    /// [`CommandError::Overloaded`] after [`limits::TOKEN_WAIT_MAX_MS`], or after
    /// [`limits::TOKEN_WAIT_BEHIND_FEW_MAX_MS`] on a node that is not busy.
    pub(super) async fn turn(&self, permit: &Permit<OrgId>) -> Result<Slot<OrgId>, CommandError> {
        let wait_max_ms = match self.is_busy() {
            true => limits::TOKEN_WAIT_MAX_MS,
            false => limits::TOKEN_WAIT_BEHIND_FEW_MAX_MS,
        };
        let wait_max = Duration::from_millis(wait_max_ms);
        let turn = timeout(wait_max, self.turns.take(*permit.key(), 1)).await;
        turn.map_err(|_| CommandError::Overloaded)
    }
}

fn token_limiter() -> Limiter<OrgId> {
    Limiter::new(Capacity::new(limits::TOKEN_REQUESTS_MAX, limits::TOKEN_REQUESTS_MAX))
}

fn token_queue() -> FairQueue<OrgId> {
    FairQueue::new(Capacity::new(limits::TOKEN_TURNS_MAX, limits::TOKEN_TURNS_MAX))
}

fn at_least_one(number: usize) -> NonZeroUsize {
    NonZeroUsize::new(number).unwrap_or(NonZeroUsize::MIN)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fair::check::{assert_fair_limiter, assert_fair_queue};

    #[test]
    fn one_organisation_does_not_block_the_token_requests_of_others() {
        let [attacker, other] = [1, 2].map(OrgId::from_ulid);
        assert_fair_limiter(&token_limiter(), attacker, other);
        let queue = token_queue();
        for turns in [limits::TOKEN_TURNS_MIN, limits::TOKEN_TURNS_MAX / 8] {
            queue.resize(at_least_one(turns));
            assert_fair_queue(&queue, attacker, other);
        }
    }
}
