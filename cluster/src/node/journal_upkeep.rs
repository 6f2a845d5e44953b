//! Background tasks that seal and compact the journal. They run separately, so a long compaction
//! never delays a seal.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::core::Core;
use crate::base::error::Fatal;
use crate::base::limits::{
    JOURNAL_COMPACTION_RETRY_PAUSE, JOURNAL_ERASE_BYTES_PER_SECOND, JOURNAL_SEAL_INTERVAL,
};
use crate::base::machine::Machine;
use crate::store::journal::JournalShared;
use crate::store::journal::compaction::Compacted;

/// Seals the tail whenever it is full or old enough. A failure is fatal, because the tail would
/// grow without bound.
pub(crate) async fn seal_when_due<M: Machine>(core: Arc<Core<M>>) {
    loop {
        let has_waited =
            timeout(JOURNAL_SEAL_INTERVAL, core.journal.seal_due.notified()).await.is_err();
        if (has_waited || core.journal.is_tail_full())
            && let Err(fatal) = core.with_journal(JournalShared::seal).await
        {
            core.fatal.fail(fatal);
            return;
        }
    }
}

/// Compacts the journal whenever its segments change, or the set of records that it must retain
/// changes. A failed compaction has no effect and is retried.
pub(crate) async fn compact_when_due<M: Machine>(core: Arc<Core<M>>) {
    let mut erase_from = Instant::now();
    loop {
        let may_erase = Instant::now() >= erase_from;
        let changed = core.journal.compaction_due.notified();

        match core.with_journal(move |journal| journal.compact(may_erase)).await {
            Ok(Compacted::Segments) => {}
            Ok(Compacted::Erased { bytes }) => {
                let pause = Duration::from_millis(bytes * 1_000 / JOURNAL_ERASE_BYTES_PER_SECOND);
                erase_from = Instant::now() + pause;
            }
            Ok(Compacted::Nothing) if may_erase => changed.await,
            Ok(Compacted::Nothing) => drop(timeout_at(erase_from, changed).await),
            Err(Fatal::Closed) => return,
            Err(error) => {
                tracing::error!(%error, "cannot compact the journal; retrying");
                sleep(JOURNAL_COMPACTION_RETRY_PAUSE).await;
            }
        }
    }
}

impl<M: Machine> Core<M> {
    /// Runs `work` on a blocking thread.
    pub(crate) async fn with_journal<T: Send + 'static>(
        &self,
        work: impl FnOnce(&JournalShared) -> Result<T, Fatal> + Send + 'static,
    ) -> Result<T, Fatal> {
        let journal = self.journal.clone();
        self.environment.tasks.run_blocking(move || work(&journal)).await
    }
}
