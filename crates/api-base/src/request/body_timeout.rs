//! The timeout for receiving a request body.

use std::{pin::pin, task::Poll, time::Duration};

use futures_util::poll;

use crate::{
    limits,
    problem::{Code, Problem},
};

/// Awaits `receiving` under the body timeout.
pub async fn in_time<T>(receiving: impl Future<Output = T>) -> Result<T, Problem> {
    let mut receiving = pin!(receiving);
    // Most bodies arrive with their headers, so poll once before registering a timeout. This avoids
    // contention on the timer, which all threads share.
    if let Poll::Ready(received) = poll!(receiving.as_mut()) {
        return Ok(received);
    }

    let limit = Duration::from_secs(limits::BODY_TIMEOUT_S);
    tokio::time::timeout(limit, receiving).await.map_err(|_| {
        Code::REQUEST_TOO_SLOW.problem(format!(
            "The request body did not arrive within {} seconds. No changes were made. Retry the \
             request.",
            limits::BODY_TIMEOUT_S
        ))
    })
}
