//! Admission control for token requests, applied before any work is done and before they enter the
//! unbounded mailbox.
//!
//! Clients tend to retry as soon as they are rejected, so a node could spend all its time on
//! rejections. Each rejection is therefore delayed, which slows the client at no cost to the node.
//! The more rejections are waiting, the longer the delay. By Little's law, the node then sends
//! rejections at a fixed rate, however many clients there are.
//!
//! This state is shared by the handlers and the actor, and survives actor restarts.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use authrai_core::id::OrgId;
use authrai_scheduling::{Full, Limiter, Permit};
use tokio::time::sleep;

use super::cpu_share::worker_threads;
use crate::limits;

/// A permit for one token request, released when the last clone is dropped.
pub(super) type TokenPermit = Arc<Permit<OrgId>>;

/// A permit for one call. It counts toward both the organization's and the caller's share.
pub struct CallPermit {
    pub(super) request: TokenPermit,
    pub(super) caller: Permit<[u8; 16]>,
}

/// A node's concurrency limit for token requests. Shared between clones.
#[derive(Clone)]
pub(in crate::actors) struct Admission {
    requests: Limiter<OrgId>,
    /// Caps the number of delayed rejections. Any beyond the cap are sent immediately.
    rejections: Limiter<OrgId>,
    /// Keeps one person or agent from filling their organization's share with calls.
    callers: Limiter<[u8; 16]>,
    has_verified: Arc<AtomicBool>,
}

impl Default for Admission {
    fn default() -> Self {
        Self {
            requests: Limiter::new(limits::TOKEN_REQUESTS),
            rejections: Limiter::new(limits::TOKEN_REJECTIONS),
            callers: Limiter::new(limits::CALLS),
            has_verified: Arc::default(),
        }
    }
}

impl Admission {
    pub(super) async fn enter(&self, org: OrgId) -> Result<TokenPermit, Full> {
        self.delay_rejection(org, self.requests.enter(org)).await.map(Arc::new)
    }

    /// Admits a call if `caller`, a person or an agent, has not exhausted their share.
    pub(super) async fn enter_caller(
        &self,
        org: OrgId,
        caller: [u8; 16],
    ) -> Result<Permit<[u8; 16]>, Full> {
        self.delay_rejection(org, self.callers.enter(caller)).await
    }

    /// Combines [`Self::enter_caller`] and [`Self::enter`], without delaying a rejection.
    pub(super) fn try_enter_call(&self, org: OrgId, caller: [u8; 16]) -> Option<CallPermit> {
        let caller = self.callers.enter(caller).ok()?;
        let request = Arc::new(self.requests.enter(org).ok()?);
        Some(CallPermit { request, caller })
    }

    /// Checks whether [`Self::enter`] would admit a request now.
    pub(super) async fn check(&self, org: OrgId) -> Result<(), Full> {
        self.delay_rejection(org, self.requests.check(&org)).await
    }

    async fn delay_rejection<T>(&self, org: OrgId, result: Result<T, Full>) -> Result<T, Full> {
        if result.is_err() {
            self.delay(org, Duration::ZERO).await;
        }
        result
    }

    /// Waits before a rejection is sent. `waited` is the time that the request has already spent in
    /// the queue, and is subtracted from the delay.
    pub(super) async fn delay(&self, org: OrgId, waited: Duration) {
        let Ok(_delayed) = self.rejections.enter(org) else { return };
        let per_second = worker_threads() * limits::TOKEN_REJECTIONS_PER_THREAD_SECOND;
        let delay_ms = (self.rejections.used() as u64 * 1_000 / per_second)
            .clamp(limits::TOKEN_WAIT_MAX_MS, limits::TOKEN_REJECTION_DELAY_MAX_MS);
        sleep(Duration::from_millis(delay_ms).saturating_sub(waited)).await;
    }

    pub(super) fn note_verification(&self) {
        // Every thread shares this cache line, so skip the write if the flag is already set.
        if !self.has_verified.load(Ordering::Relaxed) {
            self.has_verified.store(true, Ordering::Relaxed);
        }
    }

    /// Returns whether the node has verified a token since this method was last called.
    pub(super) fn take_has_verified(&self) -> bool {
        self.has_verified.swap(false, Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use authrai_scheduling::Capacity;

    use super::*;

    fn with_one_permit() -> Admission {
        Admission { requests: Limiter::new(Capacity::new(1, 1)), ..Admission::default() }
    }

    #[tokio::test(start_paused = true)]
    async fn rejections_are_delayed_and_permits_are_immediate() {
        let admission = with_one_permit();
        let org = OrgId::from_ulid(1);
        let began = tokio::time::Instant::now();
        let _permit = admission.enter(org).await.expect("the only permit");
        assert_eq!(began.elapsed(), Duration::ZERO);
        assert_eq!(admission.enter(org).await.err(), Some(Full::Node));
        assert_eq!(began.elapsed().as_millis(), limits::TOKEN_WAIT_MAX_MS.into());
    }

    #[tokio::test(start_paused = true)]
    async fn clients_that_retry_immediately_get_a_bounded_rate_of_rejections() {
        const SECONDS: u64 = 60;
        for clients in [500, 2_000] {
            let admission = with_one_permit();
            let org = OrgId::from_ulid(1);
            let _permit = admission.enter(org).await.expect("the only permit");
            let until = tokio::time::Instant::now() + Duration::from_secs(SECONDS);
            let client = |admission: Admission| async move {
                let mut rejections = 0;
                while admission.check(org).await.is_err() && tokio::time::Instant::now() < until {
                    rejections += 1;
                }
                rejections
            };
            let clients = (0..clients).map(|_| client(admission.clone()));
            let all = tokio::task::JoinSet::from_iter(clients).join_all().await;
            let per_second = all.iter().sum::<u64>() / SECONDS;
            let most = limits::TOKEN_REJECTIONS_PER_THREAD_SECOND * 11 / 10;
            assert!(per_second <= most, "{per_second}");
        }
    }
}
