//! Node startup errors.

use std::{io, net::SocketAddr, path::PathBuf};

use authrai_api_base::peers::handover::HandoverError;
use authrai_cluster::lease::InvalidParams;
use authrai_net::outbound::CaFileError;
use authrai_node::actors::KeyStoreError;
use authrai_secrets::KeyFileError;
use authrai_sys::variables::InvalidVariables;

/// Why a node cannot start. Each message states the cause and the fix.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The API or metrics address is unavailable.
    #[error("cannot listen on {address} (set by {key}): {source}{}", listen_advice(source))]
    Listen {
        /// The configured address.
        address: SocketAddr,
        /// The configuration key that sets the address.
        key: &'static str,
        /// The underlying I/O error.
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
        /// The underlying I/O error.
        source: io::Error,
    },
    /// The peer configuration or the time zones are invalid, or other users can access the data
    /// directory.
    #[error("{0}")]
    Config(String),
    /// A TLS file of the API listener is missing or unusable.
    #[error(transparent)]
    Tls(#[from] authrai_net::server::TlsError),
    /// The lease duration and renewal interval are incompatible.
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
    CaFile(#[from] CaFileError),
    /// Environment variables have invalid values.
    #[error(transparent)]
    Variables(#[from] InvalidVariables),
    /// An actor cannot be started.
    #[error("cannot start the node's actors: {0}")]
    Actors(String),
}

fn listen_advice(error: &io::Error) -> &'static str {
    match error.kind() {
        io::ErrorKind::AddrInUse => {
            ". Another process is using this port: stop it, or choose another address"
        }
        io::ErrorKind::PermissionDenied => {
            ". Ports below 1024 need privileges: choose a higher one"
        }
        io::ErrorKind::AddrNotAvailable => ". No interface on this machine has this address",
        _ => "",
    }
}
