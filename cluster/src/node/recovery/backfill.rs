//! Backfill: fetches a received snapshot's journal records before it is installed.
//!
//! A snapshot contains each chain's retained range, but no records. The receiver fetches the
//! missing ones from the sender, and the state machine verifies each against its predecessor.
//! Installation then checks both ends of each chain against the state. After a failure, the next
//! attempt keeps what was already fetched.
//!
//! If a retained range starts after the end of this node's chain, the records in between were
//! pruned. The node drops its own records and continues from there.

use std::sync::Arc;

use tokio::time::Instant;

use super::fetch::{Fetch, FetchError};
use crate::base::error::JournalError;
use crate::base::limits::BACKFILL_LOG_INTERVAL;
use crate::base::machine::{Machine, RetainedRange};
use crate::node::core::Core;
use crate::node::state::not_ready::Backfill;
use crate::peer::link::Target;
use crate::store::journal::JournalShared;
use crate::store::journal::record::{RecordRange, Slice};

/// Clears the progress report when a backfill finishes or is canceled.
struct Reporting<'a, M: Machine>(&'a Core<M>);

impl<M: Machine> Drop for Reporting<'_, M> {
    fn drop(&mut self) {
        self.0.backfill.send_replace(None);
    }
}

/// Fetches the records in `retained_ranges` that this node lacks, using `peer` as the source. The
/// ranges come from the snapshot at log index `index`.
pub(crate) async fn backfill<M: Machine>(
    core: &Arc<Core<M>>,
    peer: &Target,
    index: u64,
    retained_ranges: Vec<RetainedRange>,
) -> Result<(), FetchError> {
    let mut fetch = Fetch::new(core, peer, find_missing_ranges(&core.journal, retained_ranges));
    let total = fetch.remaining();
    let begun = Instant::now();
    let _reporting = Reporting(core);
    let mut next_log = begun;

    while fetch.remaining() > 0 {
        let progress = Backfill::new(total - fetch.remaining(), total, begun.elapsed());
        core.backfill.send_replace(Some(progress));
        if Instant::now() >= next_log {
            next_log = Instant::now() + BACKFILL_LOG_INTERVAL;
            tracing::info!(node = peer.node, "catching up: {progress}");
        }

        let slices = fetch.next().await?.unwrap_or_default();
        let journal = core.journal.clone();
        let importing = core.environment.tasks.spawn_blocking(move || {
            slices.into_iter().try_for_each(|slice| import::<M>(&journal, index, slice))
        });
        importing.await.map_err(FetchError::new)??;
    }
    Ok(())
}

/// Returns the parts of `retained_ranges` missing from `journal`, sorted by chain to match the
/// peer's segments.
fn find_missing_ranges(
    journal: &JournalShared,
    mut retained_ranges: Vec<RetainedRange>,
) -> Vec<RecordRange> {
    retained_ranges.sort_unstable_by(|(left, _), (right, _)| left.cmp(right));
    retained_ranges
        .into_iter()
        .map(|(chain, seqs)| {
            let first = (journal.head(&chain) + 1).max(*seqs.start());
            RecordRange { chain, first, last: *seqs.end() }
        })
        .filter(|range| range.len() > 0)
        .collect()
}

/// Verifies the links in `slice` and appends it to the journal.
fn import<M: Machine>(journal: &JournalShared, index: u64, slice: Slice) -> Result<(), FetchError> {
    let predecessor =
        if slice.from > 1 { journal.record(&slice.chain, slice.from - 1) } else { Ok(None) };
    let stored = match predecessor {
        // Tolerate a corrupt predecessor: repairing it may require this snapshot, and installation
        // checks the chain's head anyway.
        Err(JournalError::Damaged { .. }) => None,
        stored => stored.map_err(FetchError::new)?,
    };

    let mut previous = stored.as_deref();
    for (seq, record) in (slice.from..slice.end()).zip(&slice.records) {
        if (seq == 1 || previous.is_some())
            && !record.is_lost()
            && !M::follows(previous, &record.bytes)
        {
            let cause = "the record does not follow the one before it";
            return Err(FetchError::at(&slice.chain, seq, cause));
        }
        previous = record.contents();
    }

    journal.import(index, slice).map_err(FetchError::new)
}
