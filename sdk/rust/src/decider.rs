//! Sends calls to a node, in batches if they are concurrent.
//!
//! A batch is tried once. Any call that it leaves undecided is resent on its own, with the
//! transport's usual retries. The attempt ID stays the same, so the call is charged at most once.

use std::{sync::Arc, time::Duration};

use http::{Method, StatusCode};
use tokio::time::Instant;

use crate::{
    batch::{Batcher, CALLS},
    error::{Error, ErrorKind},
    outcome::Outcome,
    request::Request,
    transport::Transport,
};

/// Nodes remember an admitted attempt for a minute. A later retry would be charged again.
const TIMEOUT_MAX: Duration = Duration::from_secs(45);
/// The extra time allowed per MiB of a call's body. Retrying a large call too early would only slow
/// the node down.
const PATIENCE_PER_MIB: Duration = Duration::from_secs(2);
/// A node's limit for one call in a batch.
const BATCHED_MAX_BYTES: usize = 16 << 10;

pub(crate) struct Decider {
    transport: Transport,
    batcher: Arc<Batcher>,
    timeout: Duration,
    /// Each call holds a clone until it ends or is canceled.
    in_flight: Arc<()>,
}

impl Decider {
    pub fn new(transport: Transport) -> Self {
        let timeout = transport.timeout().min(TIMEOUT_MAX);
        let is_once = true;
        let batcher = Batcher::new(CALLS, transport.clone(), timeout / 3, is_once);
        Self { transport, batcher, timeout, in_flight: Arc::default() }
    }

    /// Returns the decision on `call`, a body for `POST /v1/calls`. `token` must be well-formed.
    pub async fn decide(&self, token: &str, call: String) -> Result<Outcome, Error> {
        let start = Instant::now();
        let in_flight = Arc::clone(&self.in_flight);
        let others = Arc::strong_count(&in_flight) - 2;
        if others == 0 || call.len() > BATCHED_MAX_BYTES {
            return self.send_alone(token, call, start).await;
        }

        let item = [r#"{"token":""#, token, r#"","call":"#, &call, "}"].concat();
        let failure = match self.batcher.submit(item).await.map(split_result) {
            Ok(Err(error)) if is_temporary(&error) => error,
            Ok(result) => return result,
            Err(error) => error,
        };

        let may_be_charged =
            failure.kind() == ErrorKind::Unavailable && failure.code() != Some("send_alone");
        match self.send_alone(token, call, start).await {
            // A rate limit error would imply that nothing was charged, but the batched attempt may
            // have been. Report that attempt's failure instead.
            Err(error) if may_be_charged && error.kind() == ErrorKind::RateLimited => Err(failure),
            result => result,
        }
    }

    async fn send_alone(
        &self,
        token: &str,
        call: String,
        start: Instant,
    ) -> Result<Outcome, Error> {
        let patience = PATIENCE_PER_MIB.mul_f64(call.len() as f64 / f64::from(1 << 20));
        let timeout = (self.timeout + patience).min(TIMEOUT_MAX);
        let request = Request {
            json: Some(call.into()),
            patience,
            ..Request::new(Method::POST, "/v1/calls")
        }
        .access_token(token)
        .timeout(timeout.saturating_sub(start.elapsed()));

        self.transport.call_as(request).await
    }
}

fn split_result(result: Outcome) -> Result<Outcome, Error> {
    let Outcome::Other(json) = &result else { return Ok(result) };
    let Some(problem) = json.get("error") else { return Ok(result) };

    let status = problem["status"].as_u64().and_then(|status| u16::try_from(status).ok());
    Err(match status.and_then(|status| StatusCode::from_u16(status).ok()) {
        Some(status) => Error::from_response(status, None, problem),
        None => Error::unexpected("a status for a failed call"),
    })
}

fn is_temporary(error: &Error) -> bool {
    matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::RateLimited)
}
