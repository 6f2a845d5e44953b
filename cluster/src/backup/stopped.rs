//! Reads a stopped node's data, to back up a cluster that has permanently lost its quorum.
//!
//! The node's snapshot is restored and its entire log is applied, because the stored commit index
//! is only a lower bound and later entries may have been acknowledged too. Applying an
//! unacknowledged entry is safe: its request had an unknown outcome, so it may take effect. The
//! same entries would be committed if this node were elected leader.
//!
//! A running node rejects a corrupt log because other members have a copy, but a cluster's last
//! survivor has no such fallback. This reader therefore corrects flipped bits and skips corruption
//! that affects no entry. If an entry is corrupt, it keeps the entries before that one.
//!
//! The data directory may be the last copy, so it is never modified. All work happens in a scratch
//! directory, with copies of the files that change and links to the rest.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, TryLockError};
use std::io::{self, Write};
use std::os::unix::fs::symlink;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{self, Path, PathBuf};
use std::sync::Arc;

use super::BackupHeader;
use super::create::write;
use crate::base::environment::files::if_exists;
use crate::base::environment::tasks::Tasks;
use crate::base::error::Fatal;
use crate::base::fatal::FatalCell;
use crate::base::limits::JOURNAL_FETCH_MAX_BYTES;
use crate::base::machine::Machine;
use crate::base::start_error::StartError;
use crate::node::config::Config;
use crate::node::state::members::Members;
use crate::store::apply::{Apply, Stores};
use crate::store::data_dir::{DataDir, Lock};
use crate::store::database::Store;
use crate::store::identity::Identity;
use crate::store::journal::JournalShared;
use crate::store::journal::reader::Journal;
use crate::store::journal::record::{RecordRange, damaged};
use crate::store::journal::salvage::salvage_offline;
use crate::store::log::sync_mark::SyncMark;
use crate::store::log::tree::LogTree;
use crate::store::log::writer::WriterHandle;
use crate::store::skips::Skips;
use crate::store::sled_damage::CorruptionScan;
use crate::store::snapshot::Snapshots;
use crate::store::{identity, rebuild, skips, version_file};

/// Why a stopped node's data cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum StoppedError {
    /// The directory is in use by another process.
    #[error(
        "a node is running in {}. Stop it first. If its cluster still has a quorum, you can \
         instead omit --data-dir to use the running node",
        .0.display()
    )]
    Running(PathBuf),
    /// The directory has no identity or no log entries.
    #[error("{} holds no node data. Specify the data_dir of a stopped node", .0.display())]
    NoData(PathBuf),
    /// A file cannot be read or copied to the scratch directory.
    #[error(
        "cannot make a working copy of {}: {source}. Run the command as the node's user, and \
         write its output to a disk with enough space",
        dir.display()
    )]
    Copy {
        /// The data directory.
        dir: PathBuf,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// The data is corrupt, or this binary cannot apply it.
    #[error("{0}. Use the data directory of another node, or an earlier backup")]
    Data(#[from] Fatal),
    /// The directory cannot be opened for a reason that would also prevent startup.
    #[error(transparent)]
    Start(StartError),
}

impl From<StartError> for StoppedError {
    fn from(error: StartError) -> StoppedError {
        match error {
            StartError::Damaged { what, place, detail } => {
                Fatal::damaged(what, place, detail).into()
            }
            other => StoppedError::Start(other),
        }
    }
}

/// Problems found in a stopped node's data.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DamageReport {
    /// The number of flipped bits corrected while reading the store.
    pub corrected_bits: u64,
    /// Corruption that caused commands to be lost from the state.
    pub damage: Option<String>,
    /// The number of journal records whose commands are missing from the state.
    pub records_without_commands: u64,
}

/// A stopped node's state and journal, with its entire log applied.
pub struct StoppedNode<M: Machine> {
    identity: Identity,
    apply: Apply<M>,
    journal: Arc<JournalShared>,
    findings: DamageReport,
    _store: ClosedOnDrop,
    _lock: Option<Lock>,
}

/// Stops the store's background work so that its directory can be removed.
struct ClosedOnDrop(Arc<Store>);

impl Drop for ClosedOnDrop {
    fn drop(&mut self) {
        self.0.close();
    }
}

impl<M: Machine> StoppedNode<M> {
    /// Reads `config.data_dir`, which stays locked until the result is dropped. `scratch` must be
    /// an empty directory, which the caller removes afterward. `machine` returns an empty state
    /// machine. This function blocks.
    pub fn open(
        config: &Config,
        scratch: &Path,
        machine: impl Fn() -> M,
    ) -> Result<StoppedNode<M>, StoppedError> {
        let dir = DataDir::system(&config.data_dir);
        let lock = lock(&dir)?;
        if dir.is_restoring() {
            return Err(StartError::RestoreUnfinished { dir: dir.to_path_buf() }.into());
        }
        version_file::check(&dir, machine().newest_version())
            .map_err(|e| StartError::fatal(&dir, e))?;
        let Some(identity) = identity::read_file(&dir)? else {
            return Err(StoppedError::NoData(dir.to_path_buf()));
        };

        let read = |from: &Path, name: &str| {
            let scan =
                CorruptionScan::find(&DataDir::system(from)).map_err(|e| copy_error(from, e))?;
            let mut node = most_complete(&scan, |past_gaps| {
                let to = scratch.join(format!("{name}-{past_gaps}"));
                let copy = working_copy(&dir, from, &to, &scan, past_gaps)
                    .map_err(|e| copy_error(from, e))?;
                StoppedNode::read(config, &copy, identity, machine())
            })?;
            if node.index() == 0 && node.findings == DamageReport::default() {
                return Err(StoppedError::NoData(from.to_owned()));
            }
            node.findings.corrected_bits = scan.flipped_bits();
            Ok(node)
        };

        let mut node = read(&dir, "node");
        if rebuild::is_in_progress(&dir) {
            node = received_or_aside(node, read(&dir.join(rebuild::ASIDE), rebuild::ASIDE));
        }
        node.map(|node| StoppedNode { _lock: lock, ..node })
    }

    /// Reads the working copy `dir`.
    fn read(
        config: &Config,
        dir: &DataDir,
        identity: Identity,
        machine: M,
    ) -> Result<StoppedNode<M>, StoppedError> {
        let store = Arc::new(Store::open(dir, config.cache_bytes)?);
        let store_guard = ClosedOnDrop(store.clone());
        let journal = JournalShared::open(dir, config.journal_tail_bytes)?;
        let journal = Arc::new(journal.with_remnants(M::remnant));
        salvage_offline(&journal, M::follows)?;

        let snapshots = Arc::new(Snapshots::open(dir, identity.cluster)?);
        let covered = snapshots.last_log_id();
        let skips = Skips::open(dir, &store, &config.skip_entries)?;
        let stores = Stores {
            dir: dir.clone(),
            store: store.clone(),
            journal: journal.clone(),
            snapshots,
            writer: WriterHandle::stopped(),
            skips,
        };
        let members = Arc::new(Members::new(identity.node, BTreeSet::new()));
        let fatal = FatalCell::default();
        let tasks = Tasks::default();
        let mut apply = Apply::new(machine, stores, Arc::default(), members, fatal, tasks);
        apply.restore_newest()?;

        let from = covered.map_or(0, |id| id.index() + 1);
        let synced = SyncMark::open(dir)?.position();
        let mut applied = Ok(());
        let checked = store.with(|trees| {
            Ok(LogTree(&trees.log).check(from, synced, |mut entries| {
                // Skip stale entries from earlier terms, which a later leader's snapshot has
                // superseded.
                entries.retain(|entry| Some(entry.log_id) > covered);
                if applied.is_ok() {
                    applied = apply.apply_entries(entries);
                }
            }))
        })?;
        applied?;

        let findings = DamageReport {
            corrected_bits: 0,
            damage: checked.err().map(|damage| damage.to_string()),
            records_without_commands: adopt_later_records(&mut apply, &journal)?,
        };
        Ok(StoppedNode { identity, apply, journal, findings, _store: store_guard, _lock: None })
    }

    /// Returns the state machine.
    pub fn machine(&self) -> &M {
        &self.apply.machine
    }

    /// Returns the journal, which can be read until this value is dropped.
    pub fn journal(&self) -> Journal {
        Journal { shared: self.journal.clone() }
    }

    /// Returns the index of the last entry that the state includes.
    pub fn index(&self) -> u64 {
        self.apply.index()
    }

    /// Returns the problems found in the data.
    pub fn findings(&self) -> &DamageReport {
        &self.findings
    }

    /// Writes a backup. `program` and `at_ms` become part of its [`BackupHeader`].
    pub fn back_up(&self, to: impl Write, program: String, at_ms: u64) -> io::Result<()> {
        let state = self.apply.freeze();
        let cluster = self.identity.cluster;
        let origin =
            BackupHeader { cluster, index: state.index, version: state.version, at_ms, program };
        write::<M>(to, &origin, state, &self.journal)
    }

    /// Returns the record count and log index, used to pick the more complete of two copies.
    fn reach(&self) -> (u64, u64) {
        let records = self.machine().retained_ranges().iter().map(|(_, seqs)| seqs.end()).sum();
        (records, self.index())
    }

    /// Returns a key for comparing copies of the data. An undamaged copy ranks above a damaged one.
    /// Otherwise, the more complete copy ranks higher.
    fn rank(&self) -> impl Ord {
        (self.findings.damage.is_none(), self.reach())
    }
}

fn copy_error(dir: &Path, source: io::Error) -> StoppedError {
    StoppedError::Copy { dir: dir.to_owned(), source }
}

/// Locks the directory without creating or modifying files, so read-only disks work.
fn lock(dir: &DataDir) -> Result<Option<Lock>, StoppedError> {
    let file = if_exists(dir.files.open(&dir.join("lock"))).map_err(|e| copy_error(dir, e))?;
    let Some(file) = file else { return Ok(None) };

    match file.try_lock() {
        Ok(()) => Ok(Some(file)),
        Err(TryLockError::WouldBlock) => Err(StoppedError::Running(dir.to_path_buf())),
        Err(TryLockError::Error(error)) => Err(copy_error(dir, error)),
    }
}

/// Calls `read` on the store's data up to the first uncorrectable corruption. If necessary, calls
/// it again, this time including the data after the corruption. Returns the more complete result.
fn most_complete<M: Machine>(
    scan: &CorruptionScan,
    read: impl Fn(bool) -> Result<StoppedNode<M>, StoppedError>,
) -> Result<StoppedNode<M>, StoppedError> {
    let past_gaps = false;
    let mut best = read(past_gaps);

    let past_gaps = true;
    // sled may panic if a gap destroyed part of its internal structure.
    if scan.has_gaps()
        && let Ok(Ok(other)) = catch_unwind(AssertUnwindSafe(|| read(past_gaps)))
        && best.as_ref().ok().is_none_or(|best| other.rank() > best.rank())
    {
        best = Ok(other);
    }
    best
}

/// For a node that was being rebuilt, chooses between the newly received data and the files it had
/// moved aside.
fn received_or_aside<M: Machine>(
    received: Result<StoppedNode<M>, StoppedError>,
    aside: Result<StoppedNode<M>, StoppedError>,
) -> Result<StoppedNode<M>, StoppedError> {
    match (received, aside) {
        (Ok(received), Ok(aside)) if received.reach() >= aside.reach() => Ok(received),
        (Ok(mut received), Err(error)) => {
            let damage =
                format!("the node was being rebuilt, and its earlier data is lost ({error})");
            received.findings.damage = Some(damage);
            Ok(received)
        }
        (_, aside) => aside,
    }
}

/// Populates `to` from `from`, which is the data directory `dir` or one of its subdirectories.
fn working_copy(
    dir: &Path,
    from: &Path,
    to: &Path,
    scan: &CorruptionScan,
    past_gaps: bool,
) -> io::Result<DataDir> {
    let from = DataDir::system(&path::absolute(from)?);
    let to = DataDir::system(to);

    scan.copy_repaired(&from, &to, past_gaps)?;
    for name in ["journal", "snapshots"] {
        link_files(&from.join(name), &to.join(name))?;
    }

    if_exists(fs::copy(from.join("mark"), to.join("mark")))?;
    if_exists(fs::copy(dir.join(skips::FILE), to.join(skips::FILE)))?;
    Ok(to)
}

/// Creates `to` with a link to every file in `from`, which need not exist.
fn link_files(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir(to)?;
    let Some(entries) = if_exists(fs::read_dir(from))? else { return Ok(()) };
    for entry in entries {
        let name = entry?.file_name();
        symlink(from.join(&name), to.join(&name))?;
    }
    Ok(())
}

/// Advances each chain in the state to the journal's head, and returns the number of records
/// adopted. A chain cannot advance past a gap.
///
/// The journal can be ahead of the state if the log is corrupt, or if the node crashed between
/// applying an entry and persisting it.
fn adopt_later_records<M: Machine>(
    apply: &mut Apply<M>,
    journal: &JournalShared,
) -> Result<u64, Fatal> {
    // A chain missing from the state was either deleted or created later. Adopt only the newly
    // created ones.
    let mut state_heads: BTreeMap<_, _> =
        journal.created_after(apply.index()).into_iter().map(|chain| (chain, 0)).collect();
    for (chain, seqs) in apply.machine.retained_ranges() {
        state_heads.insert(chain, *seqs.end());
    }

    let mut adopted = 0;
    for (chain, state_head) in state_heads {
        let mut range = RecordRange { first: state_head + 1, last: journal.head(&chain), chain };
        if let Some(gap) =
            journal.gaps().iter().find(|gap| gap.chain == range.chain && gap.last > state_head)
        {
            range.last = gap.first - 1;
        }

        adopted += range.len();
        while range.len() > 0 {
            let slice = journal
                .slice(&range, JOURNAL_FETCH_MAX_BYTES)
                .map_err(|e| damaged(&range.chain, range.first, &e.to_string()))?;
            range.first = slice.end();
            for record in slice.into_records() {
                apply.machine.adopt(&record.chain, record.seq, &record.bytes);
            }
        }
    }
    Ok(adopted)
}
