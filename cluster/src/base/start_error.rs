//! Startup errors. Each message tells the operator what is wrong and how to fix it.

use std::io;
use std::path::{Path, PathBuf};

use super::error::{DamagedPart, Fatal};
use super::ids::ClusterId;

/// Why a node failed to start.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StartError {
    /// The data directory contains no node, and creating a cluster was not requested.
    #[error(
        "{} holds no node. Create a cluster there with `authrai cluster init --config FILE`, join \
         one with `authrai cluster join --config FILE MEMBER@HOST:PORT`, or correct data_dir",
        dir.display()
    )]
    NotInitialized {
        /// The data directory.
        dir: PathBuf,
    },
    /// An earlier restore of a backup into the directory was interrupted.
    #[error(
        "restoring a backup into {} was interrupted. Run `authrai backup restore` again with the \
         same data directory",
        dir.display()
    )]
    RestoreUnfinished {
        /// The data directory.
        dir: PathBuf,
    },
    /// The directory is in use by another process.
    #[error(
        "{} is in use by another process. Stop that process, or choose another data directory",
        dir.display()
    )]
    Locked {
        /// The data directory.
        dir: PathBuf,
    },
    /// The directory is not writable.
    #[error(
        "{} is not writable: {detail}. Give the user that runs the node write access",
        path.display()
    )]
    Unwritable {
        /// The unwritable file or directory.
        path: PathBuf,
        /// The underlying I/O error.
        detail: String,
    },
    /// The disk is full.
    #[error(
        "the disk that contains {} is full. Free some space, and start the node again",
        dir.display()
    )]
    DiskFull {
        /// The data directory.
        dir: PathBuf,
    },
    /// The data has an unsupported format version.
    #[error(
        "the {what} at {place} has format version {found}, but this binary reads only version \
         {supported}. Start the release of AuthRAI that wrote it, or use an empty data directory"
    )]
    Version {
        /// The affected part of the data.
        what: DamagedPart,
        /// The file or position of that part.
        place: String,
        /// The stored version.
        found: u8,
        /// The version that this binary reads.
        supported: u8,
    },
    /// The directory belongs to another node.
    #[error(
        "{} belongs to node {stored}, but the configuration is for node {configured}. Correct \
         node_id or data_dir",
        dir.display()
    )]
    ForeignNode {
        /// The data directory.
        dir: PathBuf,
        /// The id of the node that the directory belongs to.
        stored: u64,
        /// The configured id.
        configured: u64,
    },
    /// A file in the directory, or a certificate, belongs to another cluster.
    #[error(
        "{} belongs to cluster {found}, but this node belongs to cluster {expected}. If the file \
         was copied from another node, remove it; otherwise correct the configuration",
        path.display()
    )]
    ForeignCluster {
        /// The file that belongs to the other cluster.
        path: PathBuf,
        /// The id of the other cluster, in hex.
        found: String,
        /// The expected id, in hex.
        expected: String,
    },
    /// A certificate, its key or the CA for peer connections cannot be used.
    #[error(
        "{} cannot be used for peer connections: {detail}. Configure the file that was created for \
         this node and cluster, and give the user that runs the node read access",
        path.display()
    )]
    Certificate {
        /// The file that cannot be used.
        path: PathBuf,
        /// The problem with the file.
        detail: String,
    },
    /// The node cannot bind its peer address.
    #[error(
        "cannot listen for peers on {address}: {detail}. Stop the process that uses the address, \
         or choose another one with peers.listen"
    )]
    Listen {
        /// The configured address.
        address: std::net::SocketAddr,
        /// The underlying I/O error.
        detail: String,
    },
    /// The cluster did not admit the node.
    #[error("this node cannot join the cluster: {detail}")]
    NotAdmitted {
        /// The reason, and how to fix it.
        detail: String,
    },
    /// The data is corrupt. The next startup fetches it from the other members.
    #[error("{0}. Start this node again to fetch its data from the other members")]
    RebuildsAtNextStart(Fatal),
    /// The data is corrupt, and this node cannot repair it.
    #[error(
        "damaged {what} at {place}: {detail}. This node cannot start with damaged data. Check the \
         disk. If other members are running, start this node with an empty data directory, and \
         run `authrai cluster replace NODE`. If no other member is left, \
         restore a backup into an empty data directory with `authrai backup restore --config \
         FILE BACKUP`"
    )]
    Damaged {
        /// The damaged part.
        what: DamagedPart,
        /// The file or position of the damage.
        place: String,
        /// A description of the damage.
        detail: String,
    },
    /// Any other fatal error.
    #[error(transparent)]
    Fatal(Fatal),
}

impl StartError {
    /// Converts an I/O error at `path` during startup. `dir` is the data directory, and `doing`
    /// describes the operation, such as "opening".
    pub(crate) fn io(dir: &Path, path: &Path, doing: &str, error: &io::Error) -> StartError {
        use io::ErrorKind::{NotADirectory, PermissionDenied, ReadOnlyFilesystem, StorageFull};
        match error.kind() {
            StorageFull => StartError::DiskFull { dir: dir.into() },
            PermissionDenied | ReadOnlyFilesystem | NotADirectory => {
                StartError::Unwritable { path: path.into(), detail: error.to_string() }
            }
            _ => StartError::Fatal(Fatal::disk(format!("{doing} {}", path.display()), error)),
        }
    }

    /// Returns the error for a file at `path` that belongs to the cluster `found`.
    pub(crate) fn foreign_cluster(path: &Path, found: ClusterId, expected: ClusterId) -> Self {
        StartError::ForeignCluster {
            path: path.into(),
            found: hex::encode(found),
            expected: hex::encode(expected),
        }
    }

    pub(crate) fn fatal(dir: &Path, fatal: Fatal) -> StartError {
        match fatal {
            Fatal::Disk { full: true, .. } => StartError::DiskFull { dir: dir.into() },
            Fatal::Damaged { what, place, detail, .. } => {
                StartError::Damaged { what, place, detail }
            }
            Fatal::Version { what, place, found, supported } => {
                StartError::Version { what, place, found, supported }
            }
            other => StartError::Fatal(other),
        }
    }
}
