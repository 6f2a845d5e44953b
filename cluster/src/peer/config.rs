//! A node's peer settings: its addresses and certificates.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

/// A node's peer networking settings. The three files are reloaded when they change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PeerConfig {
    /// The address on which the node listens for peers. Port 0 selects a free port.
    pub listen: SocketAddr,
    /// The `host:port` at which peers reach the node. If empty, the listen address is used.
    pub advertise: String,
    /// The source address for outbound peer connections. `None` lets the system choose.
    pub connect_from: Option<IpAddr>,
    /// The cluster's CA certificates, in PEM format.
    pub ca: PathBuf,
    /// This node's certificate and its chain up to the CA, in PEM format. The certificate
    /// identifies the node, its role and the cluster; see [`crate::certificate_names`].
    pub certificate: PathBuf,
    /// The certificate's private key, in PEM format.
    pub key: PathBuf,
}

/// The nodes that form a cluster without an operator.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Founding {
    /// The listed voters bootstrap the cluster together. After that, each listed node can be
    /// admitted automatically once.
    pub nodes: Vec<ListedNode>,
    /// A digest of the application's secrets, which must be the same on all founders.
    pub secrets: [u8; 32],
}

/// A node listed in the configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedNode {
    /// The node's id.
    pub id: u64,
    /// The `host:port` at which peers reach the node.
    pub address: String,
    /// The node's certificate, in PEM format.
    pub certificate: PathBuf,
    /// Whether the node is a voter.
    pub voter: bool,
}
