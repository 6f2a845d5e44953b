//! Records how far the log is committed, soon after a burst of writes.
//!
//! A start applies the log up to that record, and only a leader can tell the node more. So a node that
//! is restarted after a crash, and finds no quorum, knows only what the record covers. Under load, the
//! writer keeps the record close by itself, without a sync.

use std::sync::Arc;

use tokio::time::{Instant, timeout};

use super::core::Core;
use crate::base::limits::{COMMIT_RECORD_DELAY_MAX, COMMIT_RECORD_PAUSE, QUIET_MAX_ENTRIES};
use crate::base::machine::Machine;
use crate::store::writer::{Job, WriterHandle};

/// Has the writer record the last committed entry whenever writes pause, and regularly while they are few.
pub(crate) async fn keep<M: Machine>(core: Arc<Core<M>>, writer: WriterHandle) {
    let mut applied = core.progress.subscribe();
    while applied.changed().await.is_ok() {
        let (first, until) = (core.progress.published(), Instant::now() + COMMIT_RECORD_DELAY_MAX);
        let mut has_paused = false;
        while !has_paused && Instant::now() < until {
            has_paused =
                !matches!(timeout(COMMIT_RECORD_PAUSE, applied.changed()).await, Ok(Ok(())));
        }
        if !has_paused && core.progress.published().saturating_sub(first) > QUIET_MAX_ENTRIES {
            applied.mark_changed();
        } else if writer.execute(Job::Barrier).await.is_err() {
            // The writer has reported its error, which stops the node.
            return;
        }
    }
}
