//! The reasons why a node cannot start. This module must not know how the process ends.

use std::{io, net::SocketAddr, path::PathBuf};

use authrai_cluster::lease::InvalidParams;

use crate::{
    actors::KeyStoreError, api::handover::HandoverError, outbound::BadCaFile, secrets::KeyFileError,
};

/// Why a node cannot start. Each message contains the cause and a remedy.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The address of the API or of the metrics is not available.
    #[error("cannot listen on {address} (set by {key}): {source}{}", listen_advice(source))]
    Listen {
        /// The configured address.
        address: SocketAddr,
        /// The configuration key of the address.
        key: &'static str,
        /// The error of the operating system.
        source: io::Error,
    },
    /// The data directory cannot be created.
    #[error(
        "cannot create the data directory {}: {source}. Check its parent's owner and permissions, \
         or choose another with data_dir",
        path.display()
    )]
    DataDir {
        /// The configured path.
        path: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
    /// Other users can access the data directory, and its permissions cannot be changed.
    #[error(
        "the data directory {} is open to others (mode {mode:o}), and {why}. Give this node a \
         directory of its own, with mode 700 and owned by the user that it runs as",
        path.display()
    )]
    DataDirOpen {
        /// The configured path.
        path: PathBuf,
        /// The Unix permissions.
        mode: u32,
        /// Why the permissions were not changed.
        why: String,
    },
    /// The configuration of the peer connections is incomplete.
    #[error(
        "peers.listen is set, but {missing} is not: nodes communicate over mutual TLS. `authrai \
         cluster certs` creates certificates to try it out"
    )]
    Peers {
        /// The missing configuration key.
        missing: &'static str,
    },
    /// The TLS certificate of the API cannot be used.
    #[error("{key}: {detail}")]
    Tls {
        /// The configuration key of the file.
        key: &'static str,
        /// What is wrong with it.
        detail: String,
    },
    /// The length and the renewal interval of leases do not fit together.
    #[error(transparent)]
    Lease(#[from] InvalidParams),
    /// The store cannot be opened.
    #[error(transparent)]
    Store(#[from] authrai_cluster::StartError),
    /// The node did not receive the key file from another node.
    #[error(transparent)]
    Handover(#[from] HandoverError),
    /// The key file cannot be used.
    #[error(transparent)]
    KeyFile(#[from] KeyFileError),
    /// The signing keys cannot be used.
    #[error(transparent)]
    KeyStore(#[from] KeyStoreError),
    /// The CAs for outbound requests cannot be used.
    #[error(transparent)]
    CaFile(#[from] BadCaFile),
    /// An actor cannot be started.
    #[error("cannot start the actors of the node: {0}")]
    Actors(String),
}

fn listen_advice(error: &io::Error) -> &'static str {
    match error.kind() {
        io::ErrorKind::AddrInUse => {
            ". Another process has this port: stop it, or choose another address"
        }
        io::ErrorKind::PermissionDenied => {
            ". Ports below 1024 need privileges: choose a higher one"
        }
        io::ErrorKind::AddrNotAvailable => ". No interface of this machine has this address",
        _ => "",
    }
}
