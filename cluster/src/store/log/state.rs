//! State shared by the log, its readers and its writer: positions and recent entries.
//!
//! The newest entries stay in memory; older ones are read from the store.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;
use std::time::Instant;

use openraft::EntryPayload;
use parking_lot::{Mutex, MutexGuard};

use super::rows::{Position, missing};
use super::sync_mark::SyncMark;
use super::tree::LogTree;
use crate::base::environment::rows::Tree;
use crate::base::environment::runtime::blocking;
use crate::base::error::Fatal;
use crate::base::fatal::FatalCell;
use crate::base::limits::{DISK_WRITE_MAX, LOG_CACHE_MAX_BYTES};
use crate::base::start_error::StartError;
use crate::base::types::{Entry, LogId, Proposed, Vote};
use crate::store::data_dir::DataDir;
use crate::store::database::{Store, Trees, read_value};
use crate::store::keys;
use crate::store::removed::Removed;
use crate::store::stored::{StoredLogId, StoredVote};
use crate::store::vote_file::VoteFile;

/// Approximate memory overhead per entry, excluding its command.
const ENTRY_OVERHEAD_BYTES: usize = 64;
/// Describes the operation in error messages.
const READING_STATE: &str = "reading the vote or a log id";

/// State shared by the log, its readers and its writer.
pub(crate) struct LogShared {
    pub store: Arc<Store>,
    pub fatal: FatalCell,
    /// Whether the writer is waiting for the disk.
    pub writing: WriterActivity,
    state: Mutex<State>,
}

/// The parts of the log that only its writer changes.
pub(crate) struct LogMetadata {
    pub mark: SyncMark,
    pub vote_file: VoteFile,
    pub removed: Removed,
    /// The sync mark's lower bound, as recorded in the store.
    pub mark_min: u64,
    /// The error if the sync mark is below that bound.
    pub mark_error: Option<Fatal>,
}

pub(crate) struct State {
    pub vote: Option<Vote>,
    pub committed: Option<LogId>,
    pub purged: Option<LogId>,
    pub last: Option<LogId>,
    /// The number of truncations and purges, both of which remove rows.
    removals: u64,
    /// The newest entries, without gaps, up to `last`.
    cache: VecDeque<Entry>,
    cache_bytes: usize,
    /// The store contains all entries below this index.
    persisted: u64,
}

impl State {
    /// Returns the index of the first entry in memory, or the next index if there is none.
    pub(crate) fn cache_first(&self) -> u64 {
        match self.cache.front() {
            Some(entry) => entry.log_id.index(),
            None => next_index(self.last.as_ref()),
        }
    }

    pub(crate) fn push(&mut self, entry: Entry) {
        self.cache_bytes += entry_bytes(&entry);
        self.last = Some(entry.log_id);
        self.cache.push_back(entry);
    }

    fn pop_front(&mut self) {
        if let Some(entry) = self.cache.pop_front() {
            self.cache_bytes -= entry_bytes(&entry);
        }
    }

    /// Drops the entries starting at index `from`.
    pub(crate) fn truncate(&mut self, from: u64) {
        while let Some(entry) = self.cache.pop_back_if(|entry| entry.log_id.index() >= from) {
            self.cache_bytes -= entry_bytes(&entry);
        }
        self.persisted = self.persisted.min(from);
        self.removals += 1;
    }

    /// Drops the entries up to index `upto`.
    pub(crate) fn purge(&mut self, upto: u64) {
        self.removals += 1;
        while self.cache_first() <= upto && !self.cache.is_empty() {
            self.pop_front();
        }
    }

    /// Evicts the oldest persisted entries until the cache is within its limit.
    fn evict(&mut self) {
        while self.cache_bytes > LOG_CACHE_MAX_BYTES && self.cache_first() < self.persisted {
            self.pop_front();
        }
    }
}

impl LogShared {
    /// Reads the log and checks every row.
    pub(crate) fn open(
        data_dir: &DataDir,
        store: Arc<Store>,
        fatal: FatalCell,
    ) -> Result<(LogShared, LogMetadata), StartError> {
        let mut mark = SyncMark::open(data_dir)?;
        let mut state = store
            .with(|trees| read_state(trees, mark.position()))
            .map_err(|e| StartError::fatal(data_dir, e))?;

        let (vote_file, vote) = VoteFile::open(data_dir, state.vote)?;
        // If the store is empty and there is no rebuild, a vote in the file comes from a first
        // startup that was interrupted between writing the two copies. That vote was never sent, so
        // ignore it.
        if state.vote.is_some()
            || state.last.is_some()
            || crate::store::rebuild::is_in_progress(data_dir)
        {
            state.vote = vote;
        }

        let mark_min = store
            .with(|trees| {
                read_value(&trees.meta, keys::SYNC_MARK_MIN, "the store", "reading the sync mark")
            })
            .map_err(|e| StartError::fatal(data_dir, e))?
            .unwrap_or(0);
        let mark_error = match mark.check(mark_min) {
            Ok(()) => None,
            // Let a sole voter start anyway: it cannot fetch the log from another node, and its log
            // may still be intact.
            Err(fatal) if vote_file.others().is_empty() => Some(fatal),
            Err(fatal) => return Err(StartError::fatal(data_dir, fatal)),
        };

        let log = LogShared {
            store,
            fatal,
            writing: WriterActivity::default(),
            state: Mutex::new(state),
        };
        let removed = Removed::open(data_dir);
        Ok((log, LogMetadata { mark, vote_file, removed, mark_min, mark_error }))
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    /// Records that the store contains all entries below `next`.
    pub(crate) fn set_persisted(&self, next: u64) {
        let mut state = self.state();
        state.persisted = next;
        state.evict();
    }

    pub(crate) fn last_index(&self) -> u64 {
        self.state().last.map_or(0, |id| id.index())
    }

    pub(crate) fn committed(&self) -> Option<LogId> {
        self.state().committed
    }

    pub(crate) fn purged(&self) -> Option<LogId> {
        self.state().purged
    }

    /// Returns the entries in `start..end` that the log contains.
    pub(crate) fn read(&self, start: u64, end: u64) -> Result<Vec<Entry>, Fatal> {
        self.read_limited(start..end, usize::MAX)
    }

    /// Returns the first entries in `range` up to a total of `max_bytes`, but at least one.
    pub(crate) fn read_limited(
        &self,
        range: Range<u64>,
        max_bytes: usize,
    ) -> Result<Vec<Entry>, Fatal> {
        loop {
            let (stored, newest, removals) = {
                let state = self.state();
                let start = range.start.max(next_index(state.purged.as_ref()));
                let end = range.end.min(next_index(state.last.as_ref()));
                let first = state.cache_first();
                let newest = state
                    .cache
                    .iter()
                    .skip(start.saturating_sub(first) as usize)
                    .take_while(|entry| entry.log_id.index() < end)
                    .cloned();
                (start..end.min(first), take_up_to_bytes(newest, max_bytes), state.removals)
            };
            if stored.is_empty() {
                return Ok(newest);
            }

            let read = blocking(|| {
                self.store.with(|trees| read_stored(LogTree(&trees.log), &stored, max_bytes))
            });
            let state = self.state();
            // The result is valid only if the writer removed no rows during the read.
            if state.removals != removals {
                continue;
            }

            let entries = read?;
            // If nothing has been purged, the log may start at any index. Otherwise, a late start
            // means that entries are missing.
            let first = entries.first().map_or(stored.end, |entry| entry.log_id.index());
            if first > stored.start && state.purged.is_some() {
                return Err(missing(stored.start));
            }
            drop(state);
            return Ok(take_up_to_bytes(entries.into_iter().chain(newest), max_bytes));
        }
    }
}

/// Returns the first entries up to a total of `max_bytes`, but at least one.
fn take_up_to_bytes(entries: impl Iterator<Item = Entry>, max_bytes: usize) -> Vec<Entry> {
    let mut taken = Vec::new();
    let mut bytes = 0;
    for entry in entries {
        bytes += entry_bytes(&entry);
        if bytes > max_bytes && !taken.is_empty() {
            break;
        }
        taken.push(entry);
    }
    taken
}

/// Reads the entries in `range` from `tree`, starting with the first one present and stopping once
/// they exceed `max_bytes`.
fn read_stored(
    tree: LogTree<'_>,
    range: &Range<u64>,
    max_bytes: usize,
) -> Result<Vec<Entry>, Fatal> {
    let mut entries = Vec::new();
    let mut bytes = 0;
    let mut next = None;

    for row in tree.rows(range.start)? {
        for entry in row?.entries.into_iter().filter(|entry| entry.log_id.index() >= range.start) {
            let index = entry.log_id.index();
            if let Some(next) = next
                && next != index
            {
                return Err(missing(next));
            }
            if index >= range.end {
                return Ok(entries);
            }

            bytes += entry_bytes(&entry);
            next = Some(index + 1);
            entries.push(entry);
            if next == Some(range.end) || bytes > max_bytes {
                return Ok(entries);
            }
        }
    }

    match next {
        Some(next) => Err(missing(next)),
        None => Ok(entries),
    }
}

/// Returns the index after `id`.
pub(crate) fn next_index(id: Option<&LogId>) -> u64 {
    id.map_or(0, |id| id.index() + 1)
}

/// Returns an entry's approximate size in memory.
pub(crate) fn entry_bytes(entry: &Entry) -> usize {
    let command_bytes = match &entry.payload {
        EntryPayload::Normal(Proposed::Command(command)) => command.bytes.len(),
        _ => 0,
    };
    ENTRY_OVERHEAD_BYTES + command_bytes
}

/// Reads the log's state and verifies all its entries. The log must reach the position `synced`.
fn read_state(trees: &Trees, synced: Position) -> Result<State, Fatal> {
    let purged = read_log_id(&trees.log, keys::PURGED)?;
    let mut state = State {
        vote: read_value(&trees.meta, keys::VOTE, "the store", READING_STATE)?
            .map(StoredVote::vote),
        committed: read_log_id(&trees.meta, keys::COMMITTED)?,
        purged,
        last: purged,
        removals: 0,
        cache: VecDeque::new(),
        cache_bytes: 0,
        // At startup, every entry comes from the store.
        persisted: u64::MAX,
    };

    LogTree(&trees.log).check(next_index(purged.as_ref()), synced, |entries| {
        for entry in entries {
            state.push(entry);
        }
        state.evict();
    })?;
    state.persisted = next_index(state.last.as_ref());
    Ok(state)
}

fn read_log_id(tree: &Tree, key: &[u8]) -> Result<Option<LogId>, Fatal> {
    let id = read_value::<Option<StoredLogId>>(tree, key, "the store", READING_STATE)?;
    Ok(id.flatten().map(LogId::from))
}

/// When the current disk write started, if there is one.
#[derive(Default)]
pub(crate) struct WriterActivity(Mutex<Option<Instant>>);

impl WriterActivity {
    pub(crate) fn begin(&self) {
        *self.0.lock() = Some(Instant::now());
    }

    pub(crate) fn end(&self) {
        *self.0.lock() = None;
    }

    /// Returns the current write's duration in seconds, if it is taking too long.
    pub(crate) fn hanging_secs(&self) -> Option<u64> {
        let since = *self.0.lock();
        let elapsed = since?.elapsed();
        (elapsed >= DISK_WRITE_MAX).then_some(elapsed.as_secs())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_write_that_takes_too_long_counts_as_hanging() {
        let activity = WriterActivity::default();
        assert_eq!(activity.hanging_secs(), None);
        activity.begin();
        assert_eq!(activity.hanging_secs(), None);
        *activity.0.lock() = Instant::now().checked_sub(DISK_WRITE_MAX);
        assert_eq!(activity.hanging_secs(), Some(DISK_WRITE_MAX.as_secs()));
        activity.end();
        assert_eq!(activity.hanging_secs(), None);
    }
}
