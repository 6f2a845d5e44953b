//! Creates a new cluster from a backup.
//!
//! A backup lacks any writes made after it was taken, so restoring it creates a different cluster,
//! with a new id and this node as its only member. An initial command is applied before any reader
//! can see the restored state.
//!
//! While the restore writes the journal, the state and that command's effects, a marker file
//! prevents any node from starting in the directory. The marker is removed last, so an interrupted
//! restore has no effect and can simply be rerun.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{self, Read};
use std::path::PathBuf;

use super::check::read_checked;
use super::{BackupError, Contents};
use crate::base::environment::files::if_exists;
use crate::base::environment::tasks::Tasks;
use crate::base::ids::ClusterId;
use crate::base::machine::{LogPosition, Machine};
use crate::base::start_error::StartError;
use crate::base::types::{LogId, Member, Membership, SnapshotMeta, StoredMembership};
use crate::node::config::Config;
use crate::peer::tls::Credentials;
use crate::store::data_dir::{DataDir, RESTORING};
use crate::store::database::Store;
use crate::store::identity::{Identity, NewIdentity};
use crate::store::journal::JournalShared;
use crate::store::pledge;
use crate::store::snapshot::Snapshots;
use crate::store::stored::StoredLogId;
use crate::store::vote_file;
use crate::store::{identity, rebuild, removed, skips, version_file};

/// The files in a node's data directory. See [`crate::store`].
const NODE_FILES: [&str; 15] = [
    "identity",
    version_file::FILE,
    pledge::FILE,
    "mark",
    "store",
    "journal",
    "snapshots",
    RUN_FILE,
    skips::FILE,
    removed::FILE,
    "clock",
    rebuild::MARKER,
    rebuild::REQUEST,
    rebuild::REQUEST_IF_UNREADABLE,
    rebuild::ASIDE,
];
/// A file that exists once a node has run, and that a restore never writes.
const RUN_FILE: &str = vote_file::FILE;

/// Why a restore failed.
#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    /// The directory already contains a node.
    #[error(
        "{} already holds a node. A backup can only be restored into an empty directory: choose \
         another data_dir",
        dir.display()
    )]
    NotEmpty {
        /// The data directory.
        dir: PathBuf,
    },
    /// The certificate belongs to the cluster that was backed up.
    #[error(
        "{} belongs to cluster {cluster}, which was backed up. A restore creates a new cluster, \
         which needs its own certificates. Create them with `authrai cluster certs --out DIR`",
        path.display()
    )]
    SameCluster {
        /// The certificate that names the old cluster.
        path: PathBuf,
        /// The id of that cluster, in hex.
        cluster: String,
    },
    /// The backup is unreadable or corrupt.
    #[error(transparent)]
    Backup(#[from] BackupError),
    /// The caller rejected the restore.
    #[error("{0}")]
    Declined(String),
    /// The directory or the certificate cannot be used.
    #[error(transparent)]
    Start(#[from] StartError),
}

/// A cluster that was created from a backup.
#[derive(Debug)]
pub struct Restored<R> {
    /// A summary of the backup.
    pub contents: Contents,
    /// The id of the new cluster.
    pub cluster: ClusterId,
    /// The reply to the first command.
    pub reply: R,
}

/// Creates a cluster in `config.data_dir` from the backup in `from`.
///
/// `first` builds the new cluster's first command, given the cluster id. It may inspect the state
/// and return an error to reject the restore. `confirm` receives the result, and can use it to
/// display values that are never stored. If `confirm` fails, no cluster is created. This function
/// blocks.
pub fn restore<M: Machine>(
    config: &Config,
    mut machine: M,
    from: impl Read,
    first: impl FnOnce(&M, &Contents, ClusterId) -> Result<M::Command, String>,
    confirm: impl FnOnce(&Restored<M::Reply>) -> Result<(), String>,
) -> Result<Restored<M::Reply>, RestoreError> {
    let cluster = match &config.peers {
        Some(peers) => Some(Credentials::of_node(peers, config.node_id)?.cluster),
        None => config.cluster_id,
    };
    let dir = &DataDir::system(&config.data_dir);
    let _lock = dir.lock()?;
    let marker_error = |e: io::Error| StartError::io(dir, &dir.join(RESTORING), "marking", &e);

    // If a node has run here, the files are not leftovers of an interrupted restore, even if the
    // marker exists.
    let interrupted = dir.is_restoring() && !dir.join(RUN_FILE).exists();
    if interrupted {
        remove_files(dir).map_err(marker_error)?;
    } else if NODE_FILES.iter().any(|name| dir.join(name).exists()) {
        return Err(RestoreError::NotEmpty { dir: dir.to_path_buf() });
    }

    dir.replace(RESTORING, b"").map_err(marker_error)?;
    let store = Store::open(dir, config.cache_bytes)?;
    let created = create_cluster(config, dir, cluster, &store, &mut machine, from, first);
    store.close();

    let created = created.and_then(|restored| {
        confirm(&restored).map_err(RestoreError::Declined)?;
        Ok(restored)
    });
    if created.is_err() {
        // Best effort: the next attempt removes whatever is left.
        let _ = remove_files(dir);
    }
    let restored = created?;

    fs::remove_file(dir.join(RESTORING)).map_err(marker_error)?;
    dir.files.sync_dir(dir).map_err(marker_error)?;
    Ok(restored)
}

/// Returns whether a node or a restore creates an entry with this name in its data directory.
pub fn is_node_file(name: &str) -> bool {
    name == RESTORING || NODE_FILES.contains(&name)
}

/// Removes an earlier attempt's files, deleting the marker last.
fn remove_files(dir: &DataDir) -> io::Result<()> {
    for name in NODE_FILES {
        let path = dir.join(name);
        if_exists(if path.is_dir() { fs::remove_dir_all(&path) } else { fs::remove_file(&path) })?;
    }
    dir.files.sync_dir(dir)?;
    if_exists(fs::remove_file(dir.join(RESTORING)))?;
    Ok(())
}

fn create_cluster<M: Machine>(
    config: &Config,
    dir: &DataDir,
    cluster: Option<ClusterId>,
    store: &Store,
    machine: &mut M,
    from: impl Read,
    first: impl FnOnce(&M, &Contents, ClusterId) -> Result<M::Command, String>,
) -> Result<Restored<M::Reply>, RestoreError> {
    let fatal = |e| StartError::fatal(dir, e);
    let fresh = NewIdentity { node: config.node_id, cluster, joined: false, rebuilding: false };
    let identity = identity::check_or_write(dir, store, fresh, &Tasks::default())?;

    let journal = JournalShared::open(dir, config.journal_tail_bytes)
        .map_err(fatal)?
        .with_remnants(M::remnant);
    let contents = read_checked::<M, RestoreError>(from, machine, |slice| {
        // The backup's chains predate every entry in the new cluster's log.
        let created_by = 0;
        journal.import(created_by, slice).map_err(|e| fatal(e).into())
    })?;
    if let Some(peers) = &config.peers
        && identity.cluster == contents.origin.cluster
    {
        let cluster = contents.origin.cluster_hex();
        return Err(RestoreError::SameCluster { path: peers.certificate.clone(), cluster });
    }

    let command = first(machine, &contents, identity.cluster).map_err(RestoreError::Declined)?;
    let index = contents.origin.index.saturating_add(1);
    let applied = machine.apply(LogPosition { index, at_ms: config.wall_clock.now_ms() }, command);
    journal.append(index, applied.records).map_err(fatal)?;
    journal.seal().map_err(fatal)?;
    store.sync().map_err(fatal)?;

    version_file::raise(dir, contents.origin.version).map_err(fatal)?;
    let snapshots = Snapshots::open(dir, identity.cluster)?;
    let state = machine.freeze();
    let meta = first_meta(config, identity, index);
    snapshots.write_first::<M>(&state, &meta, contents.origin.version).map_err(fatal)?;
    Ok(Restored { contents, cluster: identity.cluster, reply: applied.reply })
}

/// Returns the initial snapshot's metadata: the state includes the first command, and this node is
/// the only member. It uses term 0, so that any elected leader has a higher term.
fn first_meta(config: &Config, identity: Identity, index: u64) -> SnapshotMeta {
    let log_id: LogId = StoredLogId { term: 0, node: identity.node, index }.into();
    // The node updates its address when it starts.
    let address = match &config.peers {
        Some(peers) if peers.advertise.is_empty() => peers.listen.to_string(),
        Some(peers) => peers.advertise.clone(),
        None => String::new(),
    };

    let member = Member::new(address, identity.directory);
    let voters = vec![BTreeSet::from([identity.node])];
    let nodes = BTreeMap::from([(identity.node, member)]);
    // `new` fails only if a voter is not a member.
    let membership = Membership::new(voters, nodes).unwrap_or_default();
    SnapshotMeta {
        last_log_id: Some(log_id),
        last_membership: StoredMembership::new(Some(log_id), membership),
    }
}
