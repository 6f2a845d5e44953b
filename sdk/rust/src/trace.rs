//! Trace propagation for a task's requests (W3C Trace Context).

use http::HeaderValue;

pub(crate) const TRACEPARENT: &str = "traceparent";

tokio::task_local! {
    static CURRENT: Option<HeaderValue>;
}

/// Runs `work`, adding this `traceparent` header to every request it makes through this crate.
///
/// [`RequireLayer`](crate::RequireLayer) does this for its handlers, using the incoming header.
pub fn with_traceparent<F: Future>(
    traceparent: Option<HeaderValue>,
    work: F,
) -> impl Future<Output = F::Output> {
    // Drop an oversized header. It may come from an unauthenticated client, and would fail a batch
    // that other callers share.
    CURRENT.scope(traceparent.filter(|header| header.len() <= 256), work)
}

pub(crate) fn current() -> Option<HeaderValue> {
    CURRENT.try_with(Clone::clone).ok().flatten()
}
