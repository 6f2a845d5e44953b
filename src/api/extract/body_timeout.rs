//! The time within which the body of a request must arrive.

use std::time::Duration;

use crate::{
    api::problem::{Code, Problem},
    limits,
};

/// Returns the result of `receiving`, if it takes no longer than a body can.
pub async fn in_time<T>(receiving: impl Future<Output = T>) -> Result<T, Problem> {
    let limit = Duration::from_secs(limits::BODY_TIMEOUT_S);
    tokio::time::timeout(limit, receiving).await.map_err(|_| {
        Code::REQUEST_TOO_SLOW.problem(format!(
            "The body did not arrive within {} seconds. Nothing was done; send it again.",
            limits::BODY_TIMEOUT_S
        ))
    })
}
