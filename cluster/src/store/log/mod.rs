//! The consensus engine's log storage.
//!
//! An entry is readable as soon as it is appended; [`writer`] makes it durable later.

pub(crate) mod rows;
pub(crate) mod state;
pub(crate) mod sync_mark;
pub(crate) mod tree;
pub(crate) mod writer;

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;

use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use openraft::{OptionalSend, RaftLogReader};

use crate::base::limits::{LOG_READ_MAX_BYTES, LOG_READ_MAX_ENTRIES};
use crate::base::types::{Entry, LogId, TypeConfig, Vote};
use crate::store::log::writer::{Job, WriterHandle};
use state::{LogShared, next_index};

/// The engine's log storage.
#[derive(Clone)]
pub(crate) struct Log {
    pub shared: Arc<LogShared>,
    pub writer: WriterHandle,
}

impl RaftLogReader<TypeConfig> for Log {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<Entry>, io::Error> {
        let start = match range.start_bound() {
            Bound::Included(n) => *n,
            Bound::Excluded(n) => n.saturating_add(1),
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(n) => n.saturating_add(1),
            Bound::Excluded(n) => *n,
            Bound::Unbounded => u64::MAX,
        };

        Ok(self.shared.fatal.check(self.shared.read(start, end))?)
    }

    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> Result<Vec<Entry>, io::Error> {
        let end = end.min(start.saturating_add(LOG_READ_MAX_ENTRIES));
        // Replication needs at least one entry to make progress. One entry always fits in a
        // message, because command size is limited.
        Ok(self.shared.fatal.check(self.shared.read_limited(start..end, LOG_READ_MAX_BYTES))?)
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, io::Error> {
        Ok(self.shared.state().vote)
    }
}

impl RaftLogStorage<TypeConfig> for Log {
    type LogReader = Log;

    async fn get_log_state(&mut self) -> Result<LogState<TypeConfig>, io::Error> {
        let state = self.shared.state();
        Ok(LogState { last_purged_log_id: state.purged, last_log_id: state.last })
    }

    async fn get_log_reader(&mut self) -> Log {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), io::Error> {
        let vote = *vote;
        self.writer.execute(|done| Job::Vote { vote, done }).await?;
        self.shared.state().vote = Some(vote);
        Ok(())
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), io::Error> {
        // The writer persists this value periodically.
        self.shared.state().committed = committed;
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, io::Error> {
        Ok(self.shared.committed())
    }

    async fn append<I>(&mut self, entries: I, done: IOFlushed<TypeConfig>) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries = entries.into_iter().collect::<Vec<_>>();
        let mut state = self.shared.state();
        for entry in &entries {
            let next = next_index(state.last.as_ref());
            if state.last.is_some() && entry.log_id.index() != next {
                let gap = format!("entry {} appended, but the next index is {next}", entry.log_id);
                return Err(io::Error::other(gap));
            }
            state.push(entry.clone());
        }

        // Send the job under the lock, so the queue stays in log order.
        self.writer.send(Job::Append { entries, done });
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> Result<(), io::Error> {
        let from = next_index(last.as_ref());
        {
            let mut state = self.shared.state();
            if next_index(state.last.as_ref()) <= from {
                return Ok(());
            }
            state.truncate(from);
            state.last = last;
        }

        Ok(self.writer.execute(|done| Job::Truncate { last, done }).await?)
    }

    async fn purge(&mut self, upto: LogId) -> Result<(), io::Error> {
        {
            let mut state = self.shared.state();
            if state.purged.is_some_and(|purged| purged >= upto) {
                return Ok(());
            }
            state.purged = Some(upto);
            state.purge(upto.index());
            if state.last.is_none_or(|last| last.index() <= upto.index()) {
                state.last = Some(upto);
            }
        }

        Ok(self.writer.execute(|done| Job::Purge { upto, done }).await?)
    }
}

#[cfg(test)]
mod tests;
