//! Snapshots: the state machine's full state, one file each. Only the newest is kept.
//!
//! A snapshot is written under a temporary name, synced, and read back by the state machine. It is
//! renamed only once all of the state's journal records are durable, and then the previous snapshot
//! is deleted. Any file with a snapshot's name is therefore complete and restorable. If a snapshot
//! cannot be restored, the previous one and the log are left untouched.

pub(crate) mod file;
pub(crate) mod tail;

use std::io::{self, BufReader, BufWriter, Read, Seek, Write};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use openraft::RaftSnapshotBuilder;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::Instant;

use super::data_dir::DataDir;
use super::journal::JournalShared;
use super::journal::digest::Digest;
use super::journal::needs::Retained;
use super::stored::StoredLogId;
use super::synced::SyncedInSteps;
use crate::base::cluster_state::ClusterState;
use crate::base::codec::CodecError;
use crate::base::environment::files::{File, Files};
use crate::base::environment::runtime::blocking;
use crate::base::environment::tasks::Tasks;
use crate::base::error::{DamagedPart, Fatal, is_unreadable, panic_message};
use crate::base::fatal::FatalCell;
use crate::base::ids::ClusterId;
use crate::base::limits::SNAPSHOT_RETRY_PAUSE;
use crate::base::machine::{Machine, RetainedRange, Undecodable};
use crate::base::metrics;
use crate::base::start_error::StartError;
use crate::base::types::{LogId, Snapshot, SnapshotMeta, StoredMembership, TypeConfig};
use crate::store::log::writer::{Job, WriterHandle};
use file::{Header, Reader, UnknownVersion, Writer};

const EXTENSION: &str = "snap";
/// The file extension of an incomplete snapshot.
const WRITING: &str = "writing";

pub(crate) struct Snapshots {
    dir: PathBuf,
    pub(super) files: Files,
    cluster: ClusterId,
    current: Mutex<Option<Current>>,
    /// Held while replacing the newest snapshot, so that readers of `current` never wait for a sync.
    finalizing: Mutex<()>,
    /// Why and when the last locally written snapshot was rejected.
    rejected: watch::Sender<Option<(String, Instant)>>,
    /// Why the last snapshot from a peer was rejected.
    received_rejected: watch::Sender<Option<String>>,
}

#[derive(Clone)]
struct Current {
    meta: SnapshotMeta,
    path: PathBuf,
    bytes: u64,
}

/// Returns the error for a failed operation on the file at `path`.
pub(crate) fn file_error(path: &Path, doing: &str, error: &io::Error) -> Fatal {
    let place = path.display().to_string();
    let what = DamagedPart::Snapshot;
    let inner = error.get_ref().and_then(|e| e.downcast_ref());
    if let Some(&UnknownVersion { found, supported }) = inner {
        return Fatal::Version { what, place, found, supported };
    }

    match error.kind() {
        io::ErrorKind::InvalidData => Fatal::damaged(what, place, error.to_string()),
        _ if is_unreadable(error) => Fatal::reading(what, place, error),
        _ => Fatal::disk(format!("{doing} {place}"), error),
    }
}

impl Snapshots {
    /// Finds the newest snapshot, and deletes older and incomplete files left by a crash.
    pub(crate) fn open(data_dir: &DataDir, cluster: ClusterId) -> Result<Snapshots, StartError> {
        let dir = data_dir.join("snapshots");
        let files = data_dir.files.clone();
        let io_error = |doing: &str, e: io::Error| StartError::io(data_dir, &dir, doing, &e);
        files.create_dir_all(&dir).map_err(|e| io_error("creating", e))?;
        files.sync_dir(data_dir).map_err(|e| io_error("syncing", e))?;

        let mut complete = Vec::new();
        for path in files.files_in(&dir).map_err(|e| io_error("reading", e))? {
            match path.extension() {
                Some(extension) if extension == EXTENSION => complete.push(path),
                _ => files.remove_file(&path).map_err(|e| io_error("deleting old files in", e))?,
            }
        }
        complete.sort();
        let newest = complete.pop();

        let snapshots = Snapshots {
            dir: dir.clone(),
            files,
            cluster,
            current: Mutex::default(),
            finalizing: Mutex::default(),
            rejected: watch::Sender::new(None),
            received_rejected: watch::Sender::new(None),
        };
        if let Some(path) = newest {
            let meta = snapshots.read_meta(&path, data_dir)?;
            let bytes = snapshots.files.open(&path).and_then(|file| file.size()).unwrap_or(0);
            *snapshots.current.lock() = Some(Current { meta, path, bytes });
        }

        for superseded in complete {
            data_dir
                .files
                .remove_file(&superseded)
                .map_err(|e| io_error("deleting old files in", e))?;
        }
        Ok(snapshots)
    }

    fn read_meta(&self, path: &Path, data_dir: &DataDir) -> Result<SnapshotMeta, StartError> {
        let read_error = |e| StartError::fatal(data_dir, file_error(path, "reading", &e));
        let reader = self.open_reader(path).map_err(read_error)?;

        let cluster = reader.header.cluster;
        if cluster != self.cluster {
            return Err(StartError::foreign_cluster(path, cluster, self.cluster));
        }
        meta_of(reader.header).map_err(read_error)
    }

    fn open_reader(&self, path: &Path) -> io::Result<Reader<BufReader<File>>> {
        Reader::new(BufReader::new(self.files.open(path)?))
    }

    /// Returns the last entry that the newest snapshot includes.
    pub(crate) fn last_log_id(&self) -> Option<LogId> {
        self.current.lock().as_ref()?.meta.last_log_id
    }

    /// Returns the size of the newest snapshot, or 0 if there is none.
    pub(crate) fn newest_bytes(&self) -> u64 {
        self.current.lock().as_ref().map_or(0, |current| current.bytes)
    }

    pub(crate) fn last_index(&self) -> Option<u64> {
        self.last_log_id().map(|id| id.index())
    }

    pub(crate) fn read(&self) -> Result<Option<(SnapshotMeta, PathBuf, File)>, Fatal> {
        // Hold the lock, because a newer snapshot may replace the file at any time.
        let current = self.current.lock();
        let Some(Current { meta, path, .. }) = current.as_ref() else {
            return Ok(None);
        };
        let file = self.files.open(path).map_err(|e| file_error(path, "opening", &e))?;
        Ok(Some((meta.clone(), path.clone(), file)))
    }

    /// Reads the entire newest snapshot and verifies its checksums.
    pub(crate) fn check_newest(&self) -> Result<(), Fatal> {
        let Some((_, path, file)) = self.read()? else { return Ok(()) };
        read_through(file, |_| Ok(())).map_err(|e| file_error(&path, "checking", &e))
    }

    /// Writes a snapshot under a temporary name. `digest` is the digest of all records so far.
    fn write<M: Machine>(
        &self,
        frozen: &M::Frozen,
        meta: &SnapshotMeta,
        state: &ClusterState,
        digest: Digest,
    ) -> io::Result<PathBuf> {
        let temp = self.path(meta, WRITING);
        let header = Header {
            cluster: self.cluster,
            last: meta.last_log_id.as_ref().map(Into::into),
            membership_at: meta.last_membership.log_id().as_ref().map(Into::into),
            membership: meta.last_membership.membership().into(),
            removed: state.removed.clone(),
            version: state.version,
            digest,
            admitted: state.admitted.clone(),
        };

        let file = SyncedInSteps::new(self.files.create(&temp)?);
        let mut out = Writer::new(BufWriter::new(file), &header)?;
        M::write_snapshot(frozen, &mut out)?;
        out.finish()?.into_inner().map_err(io::IntoInnerError::into_error)?.finish()?;
        Ok(temp)
    }

    /// Writes a snapshot under a temporary name, and reads it back to check that it restores to
    /// `frozen`. Returns the file, or why it is unusable.
    fn write_checked<M: Machine>(
        &self,
        frozen: &M::Frozen,
        meta: &SnapshotMeta,
        state: &ClusterState,
        digest: Digest,
    ) -> Result<Result<PathBuf, String>, Fatal> {
        let checked = self.write::<M>(frozen, meta, state, digest).and_then(|temp| {
            read_through(self.files.open(&temp)?, |file| M::check_snapshot(frozen, file))?;
            Ok(temp)
        });

        match checked {
            Ok(temp) => Ok(Ok(temp)),
            // An error without an OS error code means that the data is invalid, not that the disk
            // failed.
            Err(error) if error.raw_os_error().is_none() => Ok(Err(error.to_string())),
            Err(error) => Err(Fatal::disk("writing a snapshot", &error)),
        }
    }

    /// Logs and counts a snapshot that cannot be read back, and deletes its file.
    fn reject(&self, meta: &SnapshotMeta, detail: String) {
        let temp = self.path(meta, WRITING);
        if let Err(error) = self.files.remove_file(&temp) {
            tracing::warn!(
                path = %temp.display(), %error,
                "cannot delete a rejected snapshot; the next startup will delete it"
            );
        }

        tracing::error!(
            %detail,
            "the new snapshot cannot be read back and was discarded; the previous one and the log \
             are kept. Please report this error: the log will grow until you run a version that \
             can write a snapshot"
        );
        metrics::snapshot_rejected();
        self.rejected.send_replace(Some((detail, Instant::now())));
    }

    /// Verifies a snapshot from `sender` before any of it is used. Returns its retained ranges if
    /// all checksums match and the state machine could restore it. Rejections are logged and
    /// counted.
    pub(crate) fn check_received<M: Machine>(
        &self,
        sender: u64,
        file: &mut File,
    ) -> Option<Vec<RetainedRange>> {
        let reading = AssertUnwindSafe(|| {
            file.rewind()?;
            read_through(file, M::check_received)
        });
        let read = catch_unwind(reading)
            .unwrap_or_else(|panic| Err(io::Error::other(panic_message(&*panic))));
        let error = match read {
            Ok(retained_ranges) => return Some(retained_ranges),
            Err(error) => error,
        };

        let detail = format!("the snapshot from node {sender}: {error}");
        tracing::error!(%detail, "rejected a received snapshot; the node keeps its own data");
        metrics::snapshot_rejected();
        self.received_rejected.send_replace(Some(detail));
        None
    }

    /// Clears the rejection of a received snapshot, because another one was installed.
    pub(crate) fn clear_received_rejection(&self) {
        self.received_rejected.send_replace(None);
    }

    pub(crate) fn rejected_received(&self) -> Option<String> {
        self.received_rejected.borrow().clone()
    }

    /// Returns why the last written or received snapshot was rejected.
    pub(crate) fn rejected(&self) -> Option<String> {
        let written = self.rejected.borrow().as_ref().map(|(detail, _)| detail.clone());
        written.or_else(|| self.rejected_received())
    }

    /// Returns why the last locally written snapshot was rejected, or `None` once enough time has
    /// passed for a retry.
    pub(crate) fn recently_rejected(&self) -> Option<String> {
        let rejected = self.rejected.borrow();
        let (detail, at) = rejected.as_ref()?;
        (at.elapsed() < SNAPSHOT_RETRY_PAUSE).then(|| detail.clone())
    }

    /// Creates an empty file, as a placeholder when there is no snapshot.
    fn empty_file(&self) -> Result<File, Fatal> {
        let path = self.dir.join("nothing.writing");
        let unlinked = self.files.create(&path).and_then(|file| {
            self.files.remove_file(&path)?;
            Ok(file)
        });
        unlinked.map_err(|e| Fatal::disk(format!("creating {}", path.display()), &e))
    }

    fn path(&self, meta: &SnapshotMeta, extension: &str) -> PathBuf {
        let last = meta.last_log_id.as_ref().map(StoredLogId::from);
        let (index, term, node) = last.map_or((0, 0, 0), |id| (id.index, id.term, id.node));
        self.dir.join(format!("{index:020}-{term}-{node}.{extension}"))
    }

    /// Writes the initial snapshot of a cluster restored from a backup.
    pub(crate) fn write_first<M: Machine>(
        &self,
        frozen: &M::Frozen,
        meta: &SnapshotMeta,
        version: u32,
    ) -> Result<(), Fatal> {
        let state = ClusterState { version, ..ClusterState::default() };
        let written = self.write_checked::<M>(frozen, meta, &state, Digest::default())?;
        let temp = written.map_err(|detail| {
            Fatal::damaged(DamagedPart::Snapshot, "the state in the backup", detail)
        })?;
        self.finalize(&temp, meta)
    }

    /// Copies a received snapshot to a temporary file and verifies it.
    pub(crate) fn receive(&self, meta: &SnapshotMeta, mut from: File) -> Result<PathBuf, Fatal> {
        let temp = self.path(meta, "received");
        self.copy_durably(&mut from, &temp).map_err(|e| Fatal::disk("receiving a snapshot", &e))?;

        let reader = self.open_reader(&temp).map_err(|e| file_error(&temp, "checking", &e))?;
        let cluster = reader.header.cluster;
        reader.finish().map_err(|e| file_error(&temp, "checking", &e))?;
        if cluster != self.cluster {
            let detail = format!("the snapshot belongs to cluster {}", hex::encode(cluster));
            return Err(Fatal::damaged(DamagedPart::Snapshot, temp.display().to_string(), detail));
        }
        Ok(temp)
    }

    fn copy_durably(&self, from: &mut File, to: &Path) -> io::Result<()> {
        from.rewind()?;
        let mut file = self.files.create(to)?;
        io::copy(from, &mut file)?;
        file.flush()?;
        file.sync_all()
    }

    /// Renames the finished file `temp` into place and deletes the previous snapshot. If a newer
    /// snapshot was installed in the meantime, deletes `temp` instead. All of the state's journal
    /// records must already be durable.
    pub(crate) fn finalize(&self, temp: &Path, meta: &SnapshotMeta) -> Result<(), Fatal> {
        self.replace_current(temp, meta)
            .map_err(|e| Fatal::disk(format!("renaming {}", temp.display()), &e))
    }

    fn replace_current(&self, temp: &Path, meta: &SnapshotMeta) -> io::Result<()> {
        let _finalizing = self.finalizing.lock();
        if self.last_log_id() > meta.last_log_id {
            return self.files.remove_file(temp);
        }

        let path = self.path(meta, EXTENSION);
        let bytes = self.files.open(temp)?.size()?;
        self.files.rename(temp, &path)?;
        self.files.sync_dir(&self.dir)?;

        let before =
            self.current.lock().replace(Current { meta: meta.clone(), path: path.clone(), bytes });
        if let Some(before) = before
            && before.path != path
            && let Err(e) = self.files.remove_file(&before.path)
        {
            // The file only wastes space, and the next startup deletes it.
            tracing::warn!(
                path = %before.path.display(), error = %e,
                "cannot delete an old snapshot; the next startup will delete it"
            );
        }
        Ok(())
    }
}

/// Reads a whole snapshot and verifies its checksums. `check` reads the state.
fn read_through<T>(
    file: impl Read,
    check: impl FnOnce(&mut dyn Read) -> Result<T, Undecodable>,
) -> io::Result<T> {
    let mut reader = Reader::new(BufReader::new(file))?;
    let checked = check(&mut reader);
    // File corruption takes precedence over any error from the state machine.
    reader.finish()?;
    checked.map_err(|why| io::Error::new(io::ErrorKind::InvalidData, why))
}

/// Returns the state machine version in a snapshot's header.
pub(crate) fn read_version(file: &mut File) -> io::Result<u32> {
    file.rewind()?;
    Ok(Reader::new(file)?.header.version)
}

/// Converts a snapshot header into the engine's metadata.
pub(crate) fn meta_of(header: Header) -> io::Result<SnapshotMeta> {
    let membership = header
        .membership
        .try_into()
        .map_err(|e: CodecError| io::Error::new(io::ErrorKind::InvalidData, e))?;
    Ok(SnapshotMeta {
        last_log_id: header.last.map(Into::into),
        last_membership: StoredMembership::new(header.membership_at.map(Into::into), membership),
    })
}

/// Writes one snapshot while the state machine keeps running.
pub(crate) struct Builder<M: Machine> {
    /// Taken by the writing thread, which also frees it.
    pub frozen: Option<M::Frozen>,
    pub meta: SnapshotMeta,
    pub state: Arc<ClusterState>,
    pub digest: Digest,
    pub retained_ranges: Vec<RetainedRange>,
    pub journal: Arc<JournalShared>,
    pub snapshots: Arc<Snapshots>,
    pub writer: WriterHandle,
    pub fatal: FatalCell,
    pub tasks: Tasks,
}

impl<M: Machine> Builder<M> {
    /// Returns whether the new snapshot replaced the previous one.
    async fn build(&mut self) -> Result<bool, Fatal> {
        let Some(frozen) = self.frozen.take() else { return Ok(false) };

        let snapshots = self.snapshots.clone();
        let meta = self.meta.clone();
        let state = self.state.clone();
        let digest = self.digest;
        let writing = self.tasks.spawn_blocking(move || {
            // A panic while writing or reading the state means that it cannot be restored.
            catch_unwind(AssertUnwindSafe(|| {
                snapshots.write_checked::<M>(&frozen, &meta, &state, digest)
            }))
            .unwrap_or_else(|panic| {
                Ok(Err(format!("the machine panicked: {}", panic_message(&*panic))))
            })
        });

        let written = writing
            .await
            .map_err(|e| Fatal::Consensus { detail: format!("the snapshot task failed: {e}") })??;
        let temp = match written {
            Ok(temp) => temp,
            Err(detail) => {
                blocking(|| self.snapshots.reject(&self.meta, detail));
                return Ok(false);
            }
        };

        // Seal the journal first: once the log behind the snapshot is purged, the journal's tail
        // can no longer be replayed from it.
        let journal = self.journal.clone();
        self.tasks.run_blocking(move || journal.seal()).await?;
        self.writer.execute(Job::Barrier).await?;

        let snapshots = self.snapshots.clone();
        let meta = self.meta.clone();
        let finalized = self.tasks.spawn_blocking(move || snapshots.finalize(&temp, &meta));
        finalized.await.unwrap_or(Err(Fatal::Closed))?;

        let index = self.meta.last_log_id.map_or(0, |id| id.index());
        self.journal.needs.reduce_to(Retained::new(index, self.retained_ranges.clone()));
        self.snapshots.rejected.send_replace(None);
        Ok(true)
    }
}

impl<M: Machine> RaftSnapshotBuilder<TypeConfig> for Builder<M> {
    type SnapshotData = File;

    async fn build_snapshot(&mut self) -> Result<Snapshot, io::Error> {
        let built = self.build().await;
        let built = self.fatal.check(built)?;
        let newest = self.fatal.check(self.snapshots.read())?;

        let (meta, file) = match newest {
            Some((_, _, file)) if built => (self.meta.clone(), file),
            // No new snapshot was built, so return the previous one. The engine ignores a snapshot
            // that it already has, and purges nothing.
            Some((meta, _, file)) => (meta, file),
            None if built => return Err(io::Error::other("the new snapshot is missing")),
            None => (SnapshotMeta::default(), self.fatal.check(self.snapshots.empty_file())?),
        };
        Ok(Snapshot { meta, snapshot: file })
    }
}

#[cfg(test)]
mod tests;
