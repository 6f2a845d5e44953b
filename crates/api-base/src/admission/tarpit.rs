//! Tarpits subnets that cause many 4xx responses.
//!
//! Rejecting a request is cheap, but a client that retries immediately can still saturate the
//! node's threads. A client waiting for a delayed response uses no CPU.

use std::{sync::Arc, time::Duration};

use authrai_scheduling::{FailureCounter, Limiter};
use authrai_sys::clock::Instant;
use axum::http::StatusCode;
use parking_lot::Mutex;

use crate::{limits, request::client::Client};

/// Returns whether `status` counts toward the tarpit, which covers rate limit errors and invalid
/// input. An invalid request identifies no caller, so no other limit applies to it.
pub fn counts(status: StatusCode) -> bool {
    matches!(
        status,
        StatusCode::TOO_MANY_REQUESTS
            | StatusCode::BAD_REQUEST
            | StatusCode::PAYLOAD_TOO_LARGE
            | StatusCode::UNSUPPORTED_MEDIA_TYPE
            | StatusCode::UNPROCESSABLE_ENTITY
    )
}

/// A node's tarpit. Clones share state.
#[derive(Clone)]
pub struct Tarpit {
    rejections: Arc<Mutex<FailureCounter<Client>>>,
    delayed: Limiter<Client>,
}

impl Tarpit {
    /// Creates a tarpit. A delayed response ties up a connection, so at most a quarter of an
    /// address's connections are delayed.
    pub fn new(connections_per_address: u64) -> Self {
        let per_subnet = usize::try_from(connections_per_address / 4).unwrap_or(usize::MAX);
        Self {
            rejections: Arc::new(Mutex::new(FailureCounter::new(limits::RATED_ADDRESSES_MAX))),
            delayed: Limiter::new(limits::DELAYED_REJECTIONS.per_key_at_most(per_subnet)),
        }
    }

    /// Counts a rejection for `client` and waits until the response may be sent.
    pub async fn delay(&self, client: Client) {
        let count = self.rejections.lock().add(client, Instant::now());
        if count.is_some_and(|count| count > limits::UNDELAYED_REJECTIONS_PER_SECOND)
            && let Ok(_waiting) = self.delayed.enter(client)
        {
            tokio::time::sleep(Duration::from_millis(limits::REJECTION_DELAY_MS)).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use authrai_scheduling::check::poll;

    #[tokio::test(start_paused = true)]
    async fn only_floods_are_delayed_on_at_most_a_quarter_of_connections() {
        let rejections = Tarpit::new(40);
        let client = |last| Client::Anonymous([192, 0, 2, last].into());
        let mut flood: Vec<_> =
            (0..10_000).map(|_| Box::pin(rejections.delay(client(1)))).collect();
        let sent: Vec<bool> = flood.iter_mut().map(|one| poll(one.as_mut()).is_some()).collect();
        assert!(
            sent[..limits::UNDELAYED_REJECTIONS_PER_SECOND as usize].iter().all(|is_sent| *is_sent)
        );
        assert_eq!(sent.iter().filter(|is_sent| !**is_sent).count(), 10);
        assert!(poll(Box::pin(rejections.delay(client(2))).as_mut()).is_some());
    }
}
