//! The worker that writes the posting lists of complete journal blocks and moves the blocks into
//! segments, because the store keeps every row that was ever read in memory.
//!
//! The newest complete block of a chain stays in the store with the incomplete one, so that the
//! store alone shows the head of a chain. A block is in a segment exactly when the store has no row
//! of it: the rows are removed in one batch, once the segment is durable.
//!
//! A failed move has no effect, and is repeated when the next block is complete.

use std::sync::{Arc, Weak};

use tokio::sync::watch;

use super::JournalShared;
use crate::base::environment::tasks::{Tasks, Worker};
use crate::base::error::Fatal;
use crate::store::writer::{Job, WriterHandle};

/// Starts the worker, which runs until all other references to `journal` are dropped.
pub(crate) fn spawn(tasks: &Tasks, journal: &Arc<JournalShared>, writer: WriterHandle) -> Worker {
    let mut stop = journal.archiver_stop.subscribe();
    // A previous run can have left complete blocks.
    stop.mark_changed();
    tasks.worker(run(Arc::downgrade(journal), stop, writer))
}

async fn run(journal: Weak<JournalShared>, mut stop: watch::Receiver<bool>, writer: WriterHandle) {
    while stop.changed().await.is_ok() && !*stop.borrow() {
        let Some(journal) = journal.upgrade() else { return };
        match journal.seal() {
            Ok(()) => {}
            Err(Fatal::Closed) => return,
            Err(error) => {
                tracing::error!(
                    %error,
                    "cannot write posting lists of the journal; the node tries again when the \
                     next block is complete"
                );
                journal.damage.report(&error, None);
            }
        }
        for (chain, blocks) in journal.due() {
            for block in blocks {
                if *stop.borrow() {
                    return;
                }
                // A segment must never contain records that the store can still lose.
                let durable = writer.execute(Job::Barrier).await;
                match durable.and_then(|()| journal.archive(&chain, block)) {
                    Ok(()) => {}
                    Err(Fatal::Closed) => return,
                    Err(error) => {
                        let chain = chain.escape_ascii().to_string();
                        tracing::error!(
                            %error, chain, block,
                            "cannot move a block of the journal to a file; the node tries again \
                             when the next block is complete"
                        );
                        break;
                    }
                }
            }
        }
    }
}
