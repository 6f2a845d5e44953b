//! Queues signature checks for unknown tokens and agent credentials.
//!
//! Verification looks up issued tokens by ID and hash. Any other token costs a signature check, and
//! unauthenticated clients can send such tokens. Checks share threads with log replication and
//! leases, so concurrency is limited, clients are served round-robin, and each check yields.

use authrai_scheduling::{FairQueue, Full, Limiter, Permit, half_the_cpus};

use crate::{limits, problem::Problem, request::client::RateLimitKey};

/// A node's signature check queue. Clones share it.
#[derive(Clone)]
pub struct SignatureChecks {
    waiting: Limiter<RateLimitKey>,
    turns: FairQueue<RateLimitKey>,
}

impl Default for SignatureChecks {
    fn default() -> Self {
        // Cap each subnet, so that a flood of forged tokens leaves CPUs free for valid ones.
        let threads = limits::SIGNATURE_THREADS.per_key_at_most(half_the_cpus());
        Self { waiting: Limiter::new(limits::SIGNATURE_CHECKS), turns: FairQueue::new(threads) }
    }
}

impl SignatureChecks {
    /// Reserves a queue slot for `client`.
    ///
    /// # Errors
    ///
    /// If the queue, or the client's share of it, is full.
    pub fn enter(&self, client: impl Into<RateLimitKey>) -> Result<Permit<RateLimitKey>, Problem> {
        self.waiting.enter(client.into()).map_err(too_many)
    }

    /// Queues and runs `check` for `client`.
    ///
    /// # Errors
    ///
    /// See [`SignatureChecks::enter`].
    pub async fn run<T>(
        &self,
        client: RateLimitKey,
        check: impl FnOnce() -> T,
    ) -> Result<T, Problem> {
        let _permit = self.enter(client)?;
        Ok(self.in_turn(client, check).await)
    }

    /// Waits for the client's turn, then runs `check`.
    pub async fn in_turn<T>(
        &self,
        client: impl Into<RateLimitKey>,
        check: impl FnOnce() -> T,
    ) -> T {
        let _turn = self.turns.take(client.into(), 1).await;
        let result = check();
        // Yield while still holding the turn, so that other tasks can run before the next check.
        tokio::task::yield_now().await;
        result
    }
}

fn too_many(full: Full) -> Problem {
    Problem::limit_reached(
        full,
        "This node has too many concurrent verifications of unknown tokens. Retry shortly, or use \
         another node. Until then, treat the token as invalid.",
        "You have too many concurrent verifications of unknown tokens on this node. Wait for some \
         to complete. Until then, treat the token as invalid.",
    )
}

#[cfg(test)]
mod tests {
    use std::{
        net::IpAddr,
        sync::{
            Arc,
            atomic::{AtomicUsize, Ordering},
        },
    };

    use super::*;
    use crate::request::client::Client;

    const ONE: Client = Client::Anonymous(IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 1)));

    /// Runs ten full batches of forged tokens on one thread, alongside a task that stands in for
    /// the log and leases.
    #[tokio::test]
    async fn other_tasks_of_the_thread_wait_for_one_turn_at_most() {
        const REQUESTS: usize = 10;
        let checks = SignatureChecks::default();
        let done = Arc::new(AtomicUsize::new(0));
        let mut requests = tokio::task::JoinSet::new();
        for _ in 0..REQUESTS {
            let (checks, done) = (checks.clone(), Arc::clone(&done));
            requests.spawn(async move {
                for _ in 0..limits::VERIFY_BATCH_MAX {
                    let check = || done.fetch_add(1, Ordering::Relaxed);
                    checks.in_turn(ONE, check).await;
                }
            });
        }
        let all = REQUESTS * limits::VERIFY_BATCH_MAX;
        let (mut before, mut most) = (0, 0);
        while before < all {
            tokio::task::yield_now().await;
            let now = done.load(Ordering::Relaxed);
            (most, before) = (most.max(now - before), now);
        }
        assert!((1..=limits::SIGNATURE_THREADS.per_key).contains(&most), "{most} concurrently");
        requests.join_all().await;
    }
}
