//! The writer thread, which makes all data durable in request order.
//!
//! The writer uses group commit: it drains the queued jobs, writes their data, syncs once, and only
//! then reports the results. Each pass's log entries go into as few rows as the limits allow. After
//! a failure, the writer never writes or syncs again, because the disk's contents are unknown and
//! the node must stop.
//!
//! After a crash, the store recovers a prefix of its writes, so once a job is done, everything
//! written before it is durable.
//!
//! A purge job only stores the last purged log id. The writer deletes the purged rows in small
//! steps between passes, so no write has to wait for the whole deletion.

use std::collections::BTreeSet;
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use openraft::EntryPayload;
use openraft::storage::IOFlushed;
use tokio::sync::mpsc::error::SendError;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::sync::oneshot;
use tracing::Span;

use crate::base::codec;
use crate::base::environment::tasks::{Tasks, Worker};
use crate::base::error::{DamagedPart, Fatal, panic_message};
use crate::base::limits::{
    COMMITTED_RECORDED_EVERY, LOG_PURGE_STEP_PARTS, WRITER_DRAIN_MAX_BYTES, WRITER_DRAIN_MAX_JOBS,
};
use crate::base::types::{Entry, LogId, Proposed, TypeConfig, Vote};
use crate::store::keys;
use crate::store::log::rows::Position;
use crate::store::log::state::{LogMetadata, LogShared, entry_bytes, next_index};
use crate::store::log::tree::LogTree;
use crate::store::stored::{StoredLogId, StoredVote};

type Done = oneshot::Sender<Result<(), Fatal>>;

pub(crate) enum Job {
    Append {
        entries: Vec<Entry>,
        done: IOFlushed<TypeConfig>,
    },
    Vote {
        vote: Vote,
        done: Done,
    },
    /// Removes the entries after `last`.
    Truncate {
        last: Option<LogId>,
        done: Done,
    },
    /// Stores the ids and addresses of the other voters.
    Others(Vec<(u64, String)>),
    /// Stores the ids of removed nodes.
    Removed(BTreeSet<u64>),
    Purge {
        upto: LogId,
        done: Done,
    },
    /// Completes once everything in the store at the time of the request is durable.
    Barrier(Done),
    Stop,
}

#[derive(Clone)]
pub(crate) struct WriterHandle(UnboundedSender<Job>);

impl WriterHandle {
    /// Returns a handle to a stopped writer, for a node that is not running.
    pub(crate) fn stopped() -> WriterHandle {
        let (sender, _) = unbounded_channel();
        WriterHandle(sender)
    }

    /// Enqueues a job without waiting for it. If the writer has stopped, the job fails with
    /// [`Fatal::Closed`].
    pub(crate) fn send(&self, job: Job) {
        if let Err(SendError(Job::Append { done, .. })) = self.0.send(job) {
            done.io_completed(Err(Fatal::Closed.into()));
        }
    }

    /// Enqueues a job and waits until its data is durable.
    pub(crate) async fn execute(&self, job: impl FnOnce(Done) -> Job) -> Result<(), Fatal> {
        let (done, result) = oneshot::channel();
        self.send(job(done));
        result.await.unwrap_or(Err(Fatal::Closed))
    }
}

pub(crate) fn spawn(
    tasks: &Tasks,
    log: Arc<LogShared>,
    metadata: LogMetadata,
) -> (WriterHandle, Worker) {
    let (sender, queue) = unbounded_channel();
    let committed = log.committed();
    let end = Position::after(log.state().last.as_ref());

    let writer = Writer {
        log,
        end,
        purged: 0..0,
        parts_written: 0,
        metadata,
        is_mark_recorded: false,
        committed,
        failure: None,
    };
    (WriterHandle(sender), tasks.worker(writer.run(queue)))
}

struct Writer {
    log: Arc<LogShared>,
    /// The position after the last written entry.
    end: Position,
    /// Rows starting at these indexes are purged but not yet deleted. After a restart, the next
    /// purge deletes them.
    purged: Range<u64>,
    /// The number of row parts written since the last purge step.
    parts_written: usize,
    metadata: LogMetadata,
    /// Whether this process has recorded the sync mark's lower bound.
    is_mark_recorded: bool,
    /// The last committed entry, as recorded in the store.
    committed: Option<LogId>,
    failure: Option<Fatal>,
}

impl Writer {
    async fn run(mut self, mut queue: UnboundedReceiver<Job>) {
        while let Some(first) = queue.recv().await {
            let jobs = drain(&mut queue, first);
            let stop = matches!(jobs.last(), Some(Job::Stop));

            let syncs = sync_spans(&jobs);
            let result = self.run_guarded(|writer| writer.write(&jobs));
            drop(syncs);

            for job in jobs {
                complete(job, &result);
            }
            if stop {
                return;
            }

            while !self.purged.is_empty() && self.run_guarded(Writer::remove_purged).is_ok() {
                if !queue.is_empty() {
                    break;
                }
            }
            self.parts_written = 0;
        }
    }

    /// Runs `write`, unless an earlier write has failed. An error from `write` stops the node.
    /// Panics are treated as errors, because sled panics on some disk failures.
    fn run_guarded(
        &mut self,
        write: impl FnOnce(&mut Writer) -> Result<(), Fatal>,
    ) -> Result<(), Fatal> {
        if let Some(fatal) = &self.failure {
            return Err(fatal.clone());
        }

        self.log.writing.begin();
        let result = catch_unwind(AssertUnwindSafe(|| write(self))).unwrap_or_else(|panic| {
            Err(Fatal::disk("writing to the store", &std::io::Error::other(panic_message(&*panic))))
        });
        self.log.writing.end();

        if let Err(fatal) = &result {
            self.log.fatal.fail(fatal.clone());
            self.failure = Some(fatal.clone());
        }
        result
    }

    fn write(&mut self, jobs: &[Job]) -> Result<(), Fatal> {
        let mut appended: Vec<&Entry> = Vec::new();
        for job in jobs {
            if let Job::Append { entries, .. } = job {
                appended.extend(entries);
                continue;
            }

            // Write the pending entries first, so that all jobs take effect in queue order.
            self.append(&mut appended)?;
            match job {
                Job::Vote { vote, .. } => {
                    self.metadata.vote_file.save_vote(vote)?;
                    self.put_meta(keys::VOTE, &StoredVote::from(vote))?;
                }
                Job::Others(others) => self.metadata.vote_file.save_others(others.clone())?,
                Job::Removed(removed) => self.metadata.removed.add(removed)?,
                Job::Truncate { last, .. } => self.truncate(Position::after(last.as_ref()))?,
                Job::Purge { upto, .. } => self.purge(upto)?,
                Job::Append { .. } | Job::Barrier(_) | Job::Stop => {}
            }
        }
        self.append(&mut appended)?;

        let only_appends = jobs.iter().all(|job| matches!(job, Job::Append { .. }));
        self.record_committed(!only_appends)?;
        self.log.store.sync()?;
        self.metadata.mark.advance(self.end)?;
        self.log.set_persisted(self.end.next);

        // Record the mark once per process. In a new store, wait for the first synced entry,
        // because the mark is 0 until then.
        if !self.is_mark_recorded && self.end.next > 0 {
            self.record_mark()?;
            self.is_mark_recorded = true;
            self.log.store.sync()?;
        }
        Ok(())
    }

    /// Persists the commit index. It is only a lower bound, so small advances are skipped unless
    /// `force` is set. It is never written before the entries that it covers.
    fn record_committed(&mut self, force: bool) -> Result<(), Fatal> {
        let committed = self.log.committed();
        let index = committed.map_or(0, |id| id.index());
        let is_due = if force {
            committed != self.committed
        } else {
            let recorded_index = self.committed.map_or(0, |id| id.index());
            index.saturating_sub(recorded_index) >= COMMITTED_RECORDED_EVERY
        };

        if is_due && index < self.end.next {
            self.put_meta(keys::COMMITTED, &committed.as_ref().map(StoredLogId::from))?;
            self.committed = committed;
        }
        Ok(())
    }

    /// Records the sync mark in the store as a lower bound. Runs once per process and on each
    /// purge.
    fn record_mark(&mut self) -> Result<(), Fatal> {
        if let Some(min) = self.metadata.mark.persist()? {
            self.put_meta(keys::SYNC_MARK_MIN, &min)?;
            self.metadata.mark_min = min;
        }
        Ok(())
    }

    /// Appends `entries` to the log and clears them.
    fn append(&mut self, entries: &mut Vec<&Entry>) -> Result<(), Fatal> {
        let Some(last) = entries.last() else { return Ok(()) };

        let fingerprint = self.end.fingerprint;
        self.parts_written +=
            self.log.store.with(|trees| LogTree(&trees.log).append(fingerprint, entries))?;
        self.end = Position::after(Some(&last.log_id));
        entries.clear();
        Ok(())
    }

    /// Removes the entries after `end`.
    fn truncate(&mut self, end: Position) -> Result<(), Fatal> {
        let from = end.next;
        if from < self.metadata.mark_min {
            // Lower the bound before the mark, or a crash in between would make the mark look
            // outdated.
            self.put_meta(keys::SYNC_MARK_MIN, &from)?;
            self.log.store.sync()?;
            self.metadata.mark_min = from;
        }

        self.metadata.mark.lower(end)?;
        self.end = end;
        self.log.store.with(|trees| LogTree(&trees.log).truncate(from))
    }

    /// Stores `upto`, and marks the rows that lie entirely at or below it for deletion. If a
    /// remaining row starts at or below `upto`, reads ignore its purged entries.
    fn purge(&mut self, upto: &LogId) -> Result<(), Fatal> {
        self.record_mark()?;

        let purged = codec::encode(&Some(StoredLogId::from(upto)))
            .map_err(|e| Fatal::codec(DamagedPart::Mark, "the purged log id", e))?;
        self.purged.end = self.log.store.with(|trees| {
            trees
                .log
                .insert(keys::PURGED, &purged)
                .map_err(|e| Fatal::sled(DamagedPart::Log, "purging the log", e))?;
            LogTree(&trees.log).row_start(next_index(Some(upto)))
        })?;
        Ok(())
    }

    /// Deletes a batch of purged rows. Each batch deletes more parts than were written since the
    /// previous batch, so deletion keeps up with writing.
    fn remove_purged(&mut self) -> Result<(), Fatal> {
        let max_parts = LOG_PURGE_STEP_PARTS + std::mem::take(&mut self.parts_written);
        self.log.store.with(|trees| LogTree(&trees.log).purge(&mut self.purged, max_parts))
    }

    fn put_meta(&self, key: &[u8], value: &impl serde::Serialize) -> Result<(), Fatal> {
        self.log.store.put_meta(key, value, "writing the vote or a log id")
    }
}

/// Dequeues waiting jobs, up to the limits. [`Job::Stop`] is always last.
fn drain(queue: &mut UnboundedReceiver<Job>, first: Job) -> Vec<Job> {
    let mut jobs = Vec::new();
    let mut bytes = 0;
    let mut next = Some(first);
    while let Some(job) = next {
        if let Job::Append { entries, .. } = &job {
            bytes += entries.iter().map(entry_bytes).sum::<usize>();
        }
        let is_stop = matches!(job, Job::Stop);
        jobs.push(job);

        if is_stop || jobs.len() >= WRITER_DRAIN_MAX_JOBS || bytes >= WRITER_DRAIN_MAX_BYTES {
            break;
        }
        next = queue.try_recv().ok();
    }
    jobs
}

/// Opens a span for each traced command in `jobs`. Each span ends when dropped.
fn sync_spans(jobs: &[Job]) -> Vec<Span> {
    let mut spans = Vec::new();
    for job in jobs {
        let Job::Append { entries, .. } = job else { continue };
        for entry in entries {
            if let EntryPayload::Normal(Proposed::Command(command)) = &entry.payload
                && let Some(parent) = command.span.take()
            {
                spans.push(tracing::debug_span!(parent: &parent, "sync"));
            }
        }
    }
    spans
}

fn complete(job: Job, result: &Result<(), Fatal>) {
    match job {
        Job::Append { done, .. } => done.io_completed(result.clone().map_err(Into::into)),
        Job::Vote { done, .. }
        | Job::Truncate { done, .. }
        | Job::Purge { done, .. }
        | Job::Barrier(done) => {
            // The caller may have been canceled. The job is done regardless.
            let _ = done.send(result.clone());
        }
        Job::Others(_) | Job::Removed(_) | Job::Stop => {}
    }
}
