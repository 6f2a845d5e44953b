//! Streams a backup from a running node.
//!
//! The node first confirms its log index with the leader, so the backup contains every write
//! acknowledged before the request. It then freezes the state between two batches and notes each
//! journal chain's retained range at that index. Journal records are immutable and the frozen state
//! pins them, so they can be read while writes and pruning continue. A dedicated thread produces
//! the frames, with backpressure from the receiver.

use std::io::{self, Write};
use std::sync::Arc;
use std::time::Duration;

use tokio::runtime;
use tokio::sync::mpsc;
use tokio::task::spawn_blocking;

use super::BackupHeader;
use super::file::Writer;
use crate::base::error::{Fatal, Unavailable};
use crate::base::limits::{
    BACKUP_FRAME_BYTES, BACKUP_FRAMES_PREPARED, BACKUP_REPAIR_WAIT_MAX, BACKUP_STALL_MAX,
    RETRY_PAUSE_MAX,
};
use crate::base::machine::Machine;
use crate::handle::Handle;
use crate::store::apply::StateAtIndex;
use crate::store::journal::JournalShared;
use crate::store::journal::record::RecordRange;

/// Why a backup ended early. A partial backup has no end frame, so it cannot be mistaken for a
/// complete one.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the backup was aborted: {0}")]
pub struct BackupAborted(pub String);

/// A backup in progress.
#[derive(Debug)]
pub struct Backup {
    origin: BackupHeader,
    pieces: mpsc::Receiver<Result<Vec<u8>, BackupAborted>>,
}

impl Backup {
    pub fn origin(&self) -> &BackupHeader {
        &self.origin
    }

    /// Returns the next frame, or `None` after the last one. The backup is aborted if the caller
    /// stalls for too long between calls.
    pub async fn next(&mut self) -> Option<Result<Vec<u8>, BackupAborted>> {
        self.pieces.recv().await
    }
}

impl<M: Machine> Handle<M> {
    /// Starts a backup that includes every write acknowledged before the call, and possibly later
    /// ones. `program` is stored in the backup.
    pub async fn backup(&self, program: String, deadline: Duration) -> Result<Backup, Unavailable> {
        self.read_index(deadline).await?;

        let core = &self.core;
        let state = core
            .raft
            .with_state_machine(|apply| Box::pin(std::future::ready(apply.freeze())))
            .await
            .map_err(|e| match core.check_running() {
                Err(unavailable) => unavailable,
                Ok(()) => Unavailable::Fatal(Fatal::Consensus { detail: e.to_string() }),
            })?;
        let origin = BackupHeader {
            cluster: core.identity.cluster,
            index: state.index,
            version: state.version,
            at_ms: core.wall_clock.now_ms(),
            program,
        };

        let (out, pieces) = mpsc::channel(BACKUP_FRAMES_PREPARED);
        let journal = Arc::clone(&core.journal);
        let header = origin.clone();
        let pipe = Pipe { out, runtime: runtime::Handle::current() };
        spawn_blocking(move || {
            let Pipe { out, runtime } = pipe.clone();
            if let Err(error) = write::<M>(pipe, &header, state, &journal) {
                tracing::warn!(%error, "a backup was aborted");
                let aborted = Err(BackupAborted(error.to_string()));
                // An error means that the receiver has disconnected.
                let _ = runtime.block_on(out.send_timeout(aborted, BACKUP_STALL_MAX));
            }
        });

        Ok(Backup { origin, pieces })
    }
}

/// Writes a backup of `state` and its journal records.
pub(super) fn write<M: Machine>(
    to: impl Write,
    origin: &BackupHeader,
    state: StateAtIndex<M::Frozen>,
    journal: &JournalShared,
) -> io::Result<()> {
    let mut out = Writer::new(to, origin)?;
    M::write_snapshot(&state.frozen, &mut out)?;
    out.end_state()?;
    // Release the state early, since reading the journal may take a long time.
    drop(state.frozen);

    let mut retained_ranges = state.retained_ranges;
    retained_ranges.sort_unstable_by(|(left, _), (right, _)| left.cmp(right));
    let mut waited = Duration::ZERO;
    for (chain, seqs) in retained_ranges {
        let mut range = RecordRange { chain, first: *seqs.start(), last: *seqs.end() };
        while range.len() > 0 {
            let slice = journal.slice(&range, BACKUP_FRAME_BYTES).map_err(io::Error::other)?;
            if slice.records.is_empty() {
                let name = range.chain.escape_ascii();
                let next = range.first;
                return Err(io::Error::other(format!("chain {name} ends before record {next}")));
            }

            // A repair is pending, so wait briefly in case a peer supplies the lost records.
            if slice.has_lost_records()
                && journal.repairs.is_pending()
                && waited < BACKUP_REPAIR_WAIT_MAX
            {
                std::thread::sleep(RETRY_PAUSE_MAX);
                waited += RETRY_PAUSE_MAX;
                continue;
            }

            out.records(&slice)?;
            range.first = slice.end();
        }
    }

    out.finish()?;
    Ok(())
}

/// The channel to the frames' receiver.
#[derive(Clone)]
struct Pipe {
    out: mpsc::Sender<Result<Vec<u8>, BackupAborted>>,
    runtime: runtime::Handle,
}

impl Write for Pipe {
    fn write(&mut self, piece: &[u8]) -> io::Result<usize> {
        let sending = self.out.send_timeout(Ok(piece.to_vec()), BACKUP_STALL_MAX);
        match self.runtime.block_on(sending) {
            Ok(()) => Ok(piece.len()),
            Err(mpsc::error::SendTimeoutError::Timeout(_)) => Err(io::ErrorKind::TimedOut.into()),
            Err(mpsc::error::SendTimeoutError::Closed(_)) => {
                Err(io::Error::new(io::ErrorKind::BrokenPipe, "the receiver has disconnected"))
            }
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
