//! Limits in-flight proposals, which bounds their memory and disk usage.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::base::environment::tasks::Tasks;
use crate::base::error::ProposeError;
use crate::base::limits::{PROPOSALS_MAX, PROPOSALS_MAX_BYTES};

/// Limits the number and total size of in-flight proposals.
pub(crate) struct InFlightLimit {
    proposals: Arc<Semaphore>,
    kibibytes: Arc<Semaphore>,
}

/// The permits held by one in-flight proposal.
pub(crate) type InFlightPermits = (OwnedSemaphorePermit, OwnedSemaphorePermit);

impl InFlightLimit {
    pub(crate) fn new() -> InFlightLimit {
        InFlightLimit {
            proposals: Arc::new(Semaphore::new(PROPOSALS_MAX)),
            kibibytes: Arc::new(Semaphore::new(PROPOSALS_MAX_BYTES / 1024)),
        }
    }

    /// Acquires the permits for a proposal of `bytes`.
    pub(crate) fn acquire(&self, bytes: usize) -> Result<InFlightPermits, ProposeError> {
        // `bytes` is at most `COMMAND_MAX_BYTES`, so the cast cannot truncate.
        let kibibytes = bytes.div_ceil(1024) as u32;
        let proposal =
            self.proposals.clone().try_acquire_owned().map_err(|_| ProposeError::Overloaded)?;
        let size = self
            .kibibytes
            .clone()
            .try_acquire_many_owned(kibibytes)
            .map_err(|_| ProposeError::Overloaded)?;
        Ok((proposal, size))
    }
}

/// A proposal that holds its permits until it completes, even if the caller drops it. This stops
/// callers that time out from piling up work on a stuck disk.
pub(crate) struct InFlight<F: Future + Send + 'static> {
    tasks: Tasks,
    future: Option<Pin<Box<F>>>,
    /// Once the proposal completes, a retry can reuse these.
    pub permits: Option<InFlightPermits>,
}

impl<F: Future + Send + 'static> InFlight<F> {
    pub(crate) fn new(tasks: Tasks, future: F, permits: Option<InFlightPermits>) -> InFlight<F> {
        InFlight { tasks, future: Some(Box::pin(future)), permits }
    }
}

impl<F: Future + Send + 'static> Future for InFlight<F> {
    type Output = F::Output;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<F::Output> {
        let Some(future) = self.future.as_mut() else {
            return Poll::Pending;
        };
        let polled = future.as_mut().poll(cx);
        if polled.is_ready() {
            self.future = None;
        }
        polled
    }
}

impl<F: Future + Send + 'static> Drop for InFlight<F> {
    fn drop(&mut self) {
        let Some(future) = self.future.take() else { return };
        let Some(permits) = self.permits.take() else { return };

        if tokio::runtime::Handle::try_current().is_ok() {
            self.tasks.spawn(async move {
                future.await;
                drop(permits);
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::limits::COMMAND_MAX_BYTES;

    #[test]
    fn proposals_over_the_limit_are_rejected_until_one_completes() {
        for (bytes, fit) in
            [(1, PROPOSALS_MAX), (COMMAND_MAX_BYTES, PROPOSALS_MAX_BYTES / COMMAND_MAX_BYTES)]
        {
            let limit = InFlightLimit::new();
            let mut held = Vec::new();
            for _ in 0..fit {
                held.push(limit.acquire(bytes).expect("fits"));
            }
            assert_eq!(limit.acquire(bytes).map(|_| ()), Err(ProposeError::Overloaded));
            held.pop();
            assert!(limit.acquire(bytes).is_ok());
        }
    }

    #[tokio::test]
    async fn dropped_proposal_counts_until_it_completes() {
        let limit = InFlightLimit::new();
        let (response, answered) = tokio::sync::oneshot::channel::<()>();
        let permits = limit.acquire(1).expect("fits");
        drop(InFlight::new(Tasks::default(), answered, Some(permits)));
        tokio::task::yield_now().await;
        assert_eq!(limit.proposals.available_permits(), PROPOSALS_MAX - 1);
        response.send(()).expect("awaited");
        while limit.proposals.available_permits() < PROPOSALS_MAX {
            tokio::task::yield_now().await;
        }
    }
}
