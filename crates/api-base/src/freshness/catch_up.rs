//! Catches up with the leader for reads that need entries this node has not applied yet.
//!
//! A read-index round is triggered by an unknown token with a valid signature, an unknown ID,
//! or the `AuthRAI-Min-Index` header.

use std::time::Duration;

use authrai_cluster::Unavailable;
use authrai_core::id::OrgId;
use authrai_scheduling::Full;
use axum::http::{HeaderMap, HeaderName};

use super::serving::{serve, unavailable};
use crate::{
    app::App,
    limits,
    problem::{Code, Problem, error::shutting_down},
    request::client::Client,
};

const MIN_INDEX_WAIT: Duration = Duration::from_millis(limits::MIN_INDEX_WAIT_MS);

/// The log index that a node must apply before it responds.
pub static MIN_INDEX: HeaderName = HeaderName::from_static("authrai-min-index");

/// Waits until this node has applied every entry that was committed before the call.
pub async fn catch_up(app: &App, client: Client) -> Result<(), Problem> {
    let _permit = app.rounds.enter(client).map_err(too_many_wait)?;
    let committed = committed_index(app, client).await?;
    wait_applied(app, committed).await
}

/// Like [`catch_up`], for a client that has presented one of `org`'s secrets.
///
/// Other clients at the same `address` can fill its share of the queue by sending wrong secrets. If
/// that share is full, this uses the share for `org`'s calls instead.
pub async fn catch_up_with_secret(app: &App, address: Client, org: OrgId) -> Result<(), Problem> {
    let permit = app
        .rounds
        .enter(address)
        .or_else(|_| app.rounds.enter(Client::Calls(org)))
        .map_err(too_many_wait)?;

    let committed = committed_index(app, *permit.key()).await?;
    wait_applied(app, committed).await
}

/// Runs `search`. If it finds nothing, catches up and searches again, because the record may have
/// just been created through another node. If this node has no lease, returns an error instead of
/// catching up, since there may be no leader to wait for.
pub async fn find<T>(
    app: &App,
    client: Client,
    search: impl Fn() -> Result<Option<T>, Problem>,
) -> Result<Option<T>, Problem> {
    if let Some(record) = search()? {
        return Ok(Some(record));
    }

    serve(app)?;
    Box::pin(catch_up(app, client)).await?;
    search()
}

/// Waits until this node has applied an authenticated caller's `AuthRAI-Min-Index`, if any. Returns
/// whether it had to wait.
pub async fn wait_for_min_index(
    app: &App,
    client: Client,
    headers: &HeaderMap,
) -> Result<bool, Problem> {
    let Some(index) = min_index(headers)? else { return Ok(false) };
    if app.handle.applied_index() >= index {
        return Ok(false);
    }

    let _permit = app.rounds.enter(client).map_err(too_many_wait)?;
    if app.handle.last_log_index() < index {
        let committed = committed_index(app, client).await?;
        let last = committed.max(app.handle.last_log_index());
        if last < index {
            return Err(Code::INDEX_UNKNOWN.problem(format!(
                "AuthRAI-Min-Index is {index}, but this cluster's log ends at {last}. Send the \
                 AuthRAI-Log-Index returned by a write to this cluster."
            )));
        }
    }

    wait_applied(app, index).await?;
    Ok(true)
}

/// Honors `AuthRAI-Min-Index` for an unauthenticated client, which must not learn the log's length.
/// The node always catches up fully, so neither the response nor its timing depends on the index.
/// Only an index far beyond the log is rejected.
pub async fn catch_up_for_min_index(
    app: &App,
    client: Client,
    headers: &HeaderMap,
) -> Result<(), Problem> {
    let Some(index) = min_index(headers)? else { return Ok(()) };
    let _permit = app.rounds.enter(client).map_err(too_many_wait)?;
    let committed = committed_index(app, client).await?;
    wait_applied(app, committed).await?;

    if is_far_beyond(index, committed) {
        return Err(Code::INDEX_UNKNOWN.problem(
            "AuthRAI-Min-Index is far beyond the end of this cluster's log. Send the \
             AuthRAI-Log-Index returned by a write to this cluster.",
        ));
    }
    Ok(())
}

/// An unauthenticated client's index is rejected only if it exceeds the log's length by at least
/// this factor.
const FAR_FACTOR: u128 = 1_024;

/// Rounds `last` up to a power of [`FAR_FACTOR`], and returns whether `index` is more than
/// [`FAR_FACTOR`] times the result. The rounding keeps a client from finding the log's exact length
/// by probing with different indexes.
fn is_far_beyond(index: u64, last: u64) -> bool {
    let mut power = FAR_FACTOR;
    while power < u128::from(last) {
        power *= FAR_FACTOR;
    }
    u128::from(index) > power * FAR_FACTOR
}

fn min_index(headers: &HeaderMap) -> Result<Option<u64>, Problem> {
    let Some(value) = headers.get(&MIN_INDEX) else { return Ok(None) };
    let index = value.to_str().ok().and_then(|text| text.parse().ok());
    index.map(Some).ok_or_else(|| {
        Code::INVALID_HEADER.problem(
            "AuthRAI-Min-Index must be a whole number: the AuthRAI-Log-Index returned by a write.",
        )
    })
}

fn too_many_wait(full: Full) -> Problem {
    Problem::limit_reached(
        full,
        "Too many requests are waiting for this node to catch up with the leader. Retry shortly, \
         or use another node.",
        "Too many of your requests are waiting for this node to catch up with the leader. Wait \
         for some to complete, or use another node.",
    )
}

/// Returns the leader's commit index. The caller must hold a queue permit.
async fn committed_index(app: &App, client: Client) -> Result<u64, Problem> {
    let handle = app.handle.clone();
    let round =
        app.rounds.of(client).next(move || async move { handle.read_index(MIN_INDEX_WAIT).await });
    match round.await {
        Ok(index) => Ok(index),
        Err(Unavailable::ShuttingDown) => Err(shutting_down()),
        Err(_) => Err(unavailable(app)),
    }
}

/// Waits until this node has applied a committed entry.
pub async fn wait_applied(app: &App, index: u64) -> Result<(), Problem> {
    // Boxed so that this large, rarely used future does not bloat every handler's future.
    match Box::pin(app.handle.wait_applied(index, MIN_INDEX_WAIT)).await {
        Ok(_) => Ok(()),
        Err(Unavailable::ShuttingDown) => Err(shutting_down()),
        Err(_) => Err(Code::INDEX_NOT_REACHED.problem(
            "This node is lagging behind the leader and did not catch up in time. Retry shortly, \
             or use another node.",
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::is_far_beyond;

    #[test]
    fn bound_reveals_log_length_only_as_a_power_of_1024() {
        let bound = |last: u64| {
            let (mut low, mut high) = (0, u64::MAX);
            while low < high {
                let middle = low + (high - low) / 2;
                if is_far_beyond(middle, last) { high = middle } else { low = middle + 1 }
            }
            low
        };
        for (logs, found) in [
            ([0, 5, 1_024], (1 << 20) + 1),
            ([1_025, 70_000, 1 << 20], (1 << 30) + 1),
            ([(1 << 20) + 1, 5_000_000, 1 << 30], (1 << 40) + 1),
            ([(1 << 50) + 1, 1 << 55, 1 << 60], u64::MAX),
        ] {
            for last in logs {
                assert_eq!(bound(last), found, "{last}");
            }
        }
    }
}
