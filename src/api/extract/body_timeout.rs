//! The time within which the body of a request must arrive.

use std::{pin::pin, task::Poll, time::Duration};

use futures_util::poll;

use crate::{
    api::problem::{Code, Problem},
    limits,
};

/// Returns the result of `receiving`, if it takes no longer than a body can.
pub async fn in_time<T>(receiving: impl Future<Output = T>) -> Result<T, Problem> {
    let mut receiving = pin!(receiving);
    // Most bodies arrive with their headers, and all threads share the timers.
    if let Poll::Ready(received) = poll!(receiving.as_mut()) {
        return Ok(received);
    }
    let limit = Duration::from_secs(limits::BODY_TIMEOUT_S);
    tokio::time::timeout(limit, receiving).await.map_err(|_| {
        Code::REQUEST_TOO_SLOW.problem(format!(
            "The body did not arrive within {} seconds. Nothing was done; send it again.",
            limits::BODY_TIMEOUT_S
        ))
    })
}
