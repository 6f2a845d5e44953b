//! Opens and validates a data directory before the node starts.
//!
//! Errors identify the corrupt part. If peers have a copy of that part, it is moved aside and
//! fetched again. Nothing else is repaired.

use std::io;
use std::sync::Arc;

use openraft::EntryPayload;

use super::config::Config;
use crate::base::environment::Environment;
use crate::base::environment::tasks::{Tasks, Worker};
use crate::base::error::{DamagedPart, Fatal};
use crate::base::fatal::FatalCell;
use crate::base::machine::Machine;
use crate::base::roster::Roster;
use crate::base::start_error::StartError;
use crate::base::types::{LogId, Proposed};
use crate::node::state::members::Members;
use crate::store::apply::{Apply, Stores};
use crate::store::clock_record::{ClockFile, ClockRecord};
use crate::store::data_dir::{DataDir, Lock};
use crate::store::database::Store;
use crate::store::identity::{Identity, NewIdentity};
use crate::store::journal::JournalShared;
use crate::store::log::Log;
use crate::store::log::state::{LogMetadata, LogShared};
use crate::store::log::writer;
use crate::store::log::writer::{Job, WriterHandle};
use crate::store::progress::Progress;
use crate::store::skips::Skips;
use crate::store::snapshot::Snapshots;
use crate::store::snapshot::tail::Tail;
use crate::store::{identity, pledge, rebuild, sled_damage, version_file};

/// The open store and its writer thread.
pub(crate) struct Opened {
    pub store: Arc<Store>,
    pub writer: WriterHandle,
    writer_thread: Worker,
    tasks: Tasks,
    /// The data directory lock. It is the last field so that it is released last.
    _lock: Lock,
}

impl Opened {
    /// Syncs all writes to disk and unlocks the data directory.
    pub(crate) async fn close(self) -> Result<(), Fatal> {
        let (done, result) = tokio::sync::oneshot::channel();
        self.writer.send(Job::Barrier(done));
        self.writer.send(Job::Stop);
        self.writer_thread.join("the writer").await;

        let Opened { store, _lock: lock, .. } = self;
        let closing = self.tasks.spawn_blocking(move || {
            store.close();
            drop(lock);
        });
        if closing.await.is_err() {
            tracing::error!("closing the store panicked");
        }

        result.await.unwrap_or(Err(Fatal::Closed))
    }
}

/// What to do if the data directory contains no node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NewDirectory {
    /// Fail.
    None,
    /// Bootstrap a new cluster with this node as its only member.
    Bootstrap,
    /// Create a node that joins an existing cluster.
    Join,
}

/// The components of a node that has not started yet.
pub(crate) struct Parts<M: Machine> {
    pub identity: Identity,
    pub log: Log,
    pub apply: Apply<M>,
    pub journal: Arc<JournalShared>,
    pub snapshots: Arc<Snapshots>,
    pub progress: Arc<Progress>,
    pub members: Arc<Members>,
    pub fatal: FatalCell,
    pub clock_file: ClockFile,
    /// The contents of the clock file.
    pub clock_record: Option<ClockRecord>,
    /// Whether this node is being rebuilt from the other members.
    pub rebuilding: bool,
    /// The other voters and their addresses, as of this node's last run.
    pub others: Vec<(u64, String)>,
    pub pledge: Option<Roster>,
}

/// Opens and validates the data directory.
pub(crate) fn open<M: Machine>(
    config: &Config,
    environment: &Environment,
    machine: M,
    new_directory: NewDirectory,
) -> Result<(Opened, Parts<M>), StartError> {
    let dir = DataDir::new(&config.data_dir, &environment.files);
    let tasks = &environment.tasks;
    if new_directory == NewDirectory::None && !identity::exists(&dir) {
        return Err(StartError::NotInitialized { dir: dir.to_path_buf() });
    }

    let lock = dir.lock()?;
    if dir.is_restoring() {
        return Err(StartError::RestoreUnfinished { dir: dir.to_path_buf() });
    }
    version_file::check(&dir, machine.newest_version()).map_err(|e| StartError::fatal(&dir, e))?;

    let move_error = |e: io::Error| StartError::io(&dir, &dir, "moving damaged files aside in", &e);
    if let Some(why) = rebuild::pending_reason(&dir).map_err(move_error)? {
        rebuild::begin(&dir, &why).map_err(move_error)?;
    }

    let read_parts = || {
        sled_damage::guard(&dir)?;
        let store = Arc::new(Store::open(&dir, config.cache_bytes)?);
        StoredParts::read(config, &dir, tasks, &store, new_directory).inspect_err(|_| store.close())
    };
    let stored = match read_parts() {
        Err(error @ StartError::Damaged { .. }) => {
            if !rebuild::begin(&dir, &error.to_string()).map_err(move_error)? {
                return Err(error);
            }
            read_parts()?
        }
        read => read?,
    };

    let store = stored.store.clone();
    match assemble(config, &dir, tasks, stored, machine) {
        Ok((parts, writer_thread)) => {
            let writer = parts.log.writer.clone();
            let tasks = tasks.clone();
            Ok((Opened { store, writer, writer_thread, tasks, _lock: lock }, parts))
        }
        Err(error) => {
            store.close();
            let StartError::Damaged { what, place, detail } = error else { return Err(error) };
            // `assemble` consumed the state machine, so the rebuild has to wait for the next
            // startup. It only happens if there are other voters.
            let damage = Fatal::damaged(what, place.clone(), detail.clone());
            if rebuild::request(&dir, &damage) {
                Err(StartError::RebuildsAtNextStart(damage))
            } else {
                Err(StartError::Damaged { what, place, detail })
            }
        }
    }
}

/// A node's stored components, each validated separately.
struct StoredParts {
    store: Arc<Store>,
    identity: Identity,
    snapshots: Snapshots,
    log: LogShared,
    metadata: LogMetadata,
    journal: JournalShared,
    skips: Skips,
    fatal: FatalCell,
}

impl StoredParts {
    fn read(
        config: &Config,
        dir: &DataDir,
        tasks: &Tasks,
        store: &Arc<Store>,
        new_directory: NewDirectory,
    ) -> Result<StoredParts, StartError> {
        let start_error = |e| StartError::fatal(dir, e);
        let fatal = FatalCell::default();
        let new_identity = NewIdentity {
            node: config.node_id,
            cluster: config.cluster_id,
            joined: new_directory == NewDirectory::Join,
            rebuilding: rebuild::is_in_progress(dir),
        };
        let identity = identity::check_or_write(dir, store, new_identity, tasks)?;

        let snapshots = Snapshots::open(dir, identity.cluster)?;
        let (log, metadata) = LogShared::open(dir, store.clone(), fatal.clone())?;
        let newest = snapshots.last_log_id();
        check_completeness(&log, newest.as_ref()).map_err(start_error)?;

        let skips = Skips::open(dir, store, &config.skip_entries).map_err(start_error)?;
        check_skips(&log, newest.as_ref(), &skips).map_err(start_error)?;

        if !metadata.vote_file.others().is_empty() {
            // A peer can replace a corrupt snapshot, so detect corruption before the machine
            // restores it.
            snapshots.check_newest().map_err(start_error)?;
        }

        let journal = JournalShared::open(dir, config.journal_tail_bytes).map_err(start_error)?;
        if let Some(mark_error) = &metadata.mark_error {
            journal.damage.report(mark_error);
        }
        let store = store.clone();
        Ok(StoredParts { store, identity, snapshots, log, metadata, journal, skips, fatal })
    }
}

fn assemble<M: Machine>(
    config: &Config,
    dir: &DataDir,
    tasks: &Tasks,
    stored: StoredParts,
    machine: M,
) -> Result<(Parts<M>, Worker), StartError> {
    let StoredParts { store, identity, snapshots, log, metadata, journal, skips, fatal } = stored;
    let journal = Arc::new(journal.with_remnants(M::remnant));
    let snapshots = Arc::new(snapshots);
    let shared = Arc::new(log);
    let (clock_file, clock_record) =
        ClockFile::open(dir).map_err(|e| StartError::io(dir, &dir.join("clock"), "opening", &e))?;

    let tail = Tail::new(config.snapshot_every_entries, config.snapshot_every_bytes);
    let progress = Arc::new(Progress::new(tail));
    let others = metadata.vote_file.others().to_vec();
    let members = Arc::new(Members::new(identity.node, metadata.removed.ids().clone()));

    let (writer, thread) = writer::spawn(tasks, shared.clone(), metadata);
    let stores = Stores {
        dir: dir.clone(),
        store,
        journal: journal.clone(),
        snapshots: snapshots.clone(),
        writer: writer.clone(),
        skips,
    };
    let mut apply = Apply::new(
        machine,
        stores,
        progress.clone(),
        members.clone(),
        fatal.clone(),
        tasks.clone(),
    );

    if let Err(e) = restore_state(&mut apply, &shared, dir) {
        // The writer is idle, so just stop it and report the restore error.
        writer.send(Job::Stop);
        return Err(StartError::fatal(dir, e));
    }

    let parts = Parts {
        identity,
        log: Log { shared, writer },
        apply,
        journal,
        snapshots,
        progress,
        members,
        fatal,
        clock_file,
        clock_record,
        rebuilding: rebuild::is_in_progress(dir),
        others,
        pledge: pledge::read(dir),
    };
    Ok((parts, thread))
}

/// Restores the newest snapshot and replays the committed entries after it.
fn restore_state<M: Machine>(
    apply: &mut Apply<M>,
    log: &LogShared,
    dir: &DataDir,
) -> Result<(), Fatal> {
    apply.restore_newest()?;
    apply.replay(log)?;
    sled_damage::discard_original(dir).map_err(|e| Fatal::disk("deleting the original store", &e))
}

fn index_or_zero(id: Option<&LogId>) -> u64 {
    id.map_or(0, LogId::index)
}

/// Validates the `--skip-entry` entries. They must not have been applied, and committed ones must
/// match the log. Uncommitted ones are checked when they are applied.
fn check_skips(log: &LogShared, snapshot: Option<&LogId>, skips: &Skips) -> Result<(), Fatal> {
    for entry in skips.requested() {
        if entry.index <= index_or_zero(snapshot) {
            tracing::warn!(
                %entry,
                "`--skip-entry` has no effect, because a snapshot already covers this entry"
            );
            continue;
        }

        skips.check_applied(&entry)?;
        if entry.index > log.last_index() {
            tracing::warn!(
                %entry, last = log.last_index(),
                "the log ends before the entry given to `--skip-entry`; compare the index with \
                 the message that the node logged when it stopped"
            );
        }

        if entry.index > index_or_zero(log.committed().as_ref()) {
            continue;
        }
        match log.read(entry.index, entry.index + 1)?.first().map(|entry| &entry.payload) {
            Some(EntryPayload::Normal(Proposed::Command(command))) => {
                skips.covers(entry.index, &command.bytes)?;
            }
            Some(_) => skips.reject_at(entry.index)?,
            None => {}
        }
    }
    Ok(())
}

/// Checks that the log and the snapshot together contain every committed entry.
fn check_completeness(log: &LogShared, snapshot: Option<&LogId>) -> Result<(), Fatal> {
    let committed = index_or_zero(log.committed().as_ref());
    let purged = index_or_zero(log.purged().as_ref());
    let end = log.last_index().max(index_or_zero(snapshot));

    if committed > end {
        let detail = format!("this is the last entry, although index {committed} is committed");
        return Err(Fatal::damaged(DamagedPart::Log, format!("index {end}"), detail));
    }
    if purged > index_or_zero(snapshot) {
        let place = snapshot.map_or("no file".into(), |id| format!("index {}", id.index()));
        let detail = format!("the log begins after index {purged}");
        return Err(Fatal::damaged(DamagedPart::Snapshot, place, detail));
    }
    Ok(())
}
