//! The consensus engine's type configuration.
//!
//! A command is opaque bytes plus the leader's timestamp. A reply is the in-memory value returned
//! by the state machine. Nothing here is public or depends on the state machine.

use std::any::Any;
use std::fmt;
use std::sync::Arc;

use openraft::alias;
use serde::{Deserialize, Serialize};

use super::attached::Attached;
use super::environment::files::File;
use super::ids::{Boot, DirectoryId, Fingerprint};

/// A log entry's payload: a state machine command or an internal entry.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Proposed {
    /// A command for the state machine.
    Command(Command),
    /// The first entry of a leader epoch. The leader grants no lease before it has applied this
    /// entry.
    Barrier {
        /// The term of the leader epoch.
        term: u64,
        /// The leader's process.
        boot: Boot,
    },
    /// Activates a state machine version, starting with the next entry.
    Version {
        version: u32,
        /// The leader's wall clock, in milliseconds since the Unix epoch.
        at_ms: u64,
    },
    /// Admits a node, or withdraws its admission.
    Admit(Admit),
}

/// An operator's decision on a node's request to join or become a voter.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Admit {
    /// The node's id.
    pub node: u64,
    /// The admission to grant, or `None` to withdraw the existing one.
    pub admitted: Option<Admitted>,
    /// The name of the operator, as the state machine knows it.
    pub by: String,
    /// The leader's wall clock, in milliseconds since the Unix epoch.
    pub at_ms: u64,
}

/// A node's admission conditions and role.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Admitted {
    /// SHA-256 of the certificate that the node must present.
    pub fingerprint: Fingerprint,
    /// The id of the node's data directory.
    pub directory: DirectoryId,
    /// Whether the node becomes a voter once it has caught up.
    pub voter: bool,
}

#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Command {
    /// The leader's wall clock when it accepted the proposal, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// Whether the proposer waits until no node can serve a state from before the command.
    pub everywhere: bool,
    /// The command as encoded by the state machine.
    pub bytes: Arc<[u8]>,
    /// The decoded command, cached on the leader between checking and applying it.
    pub decoded: Attached<Box<dyn Any + Send>>,
    /// The span in which the leader appends the command, if it is traced.
    pub span: Attached<tracing::Span>,
}

impl Command {
    /// Creates a command as it is stored and replicated, without the leader-only attachments.
    pub(crate) fn new(at_ms: u64, everywhere: bool, bytes: Arc<[u8]>) -> Command {
        Command {
            at_ms,
            everywhere,
            bytes,
            decoded: Attached::new(None),
            span: Attached::new(None),
        }
    }
}

impl fmt::Debug for Proposed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Proposed::Command(command) => {
                write!(f, "Proposed({} bytes at {})", command.bytes.len(), command.at_ms)
            }
            Proposed::Barrier { term, .. } => write!(f, "Proposed(barrier of term {term})"),
            Proposed::Version { version, .. } => write!(f, "Proposed(version {version})"),
            Proposed::Admit(Admit { node, .. }) => write!(f, "Proposed(admission of {node})"),
        }
    }
}

impl fmt::Display for Proposed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// The result of applying an entry: the state machine's reply, or `None` if the entry has no
/// command.
#[derive(Debug)]
pub(crate) struct Outcome(pub Option<Box<dyn Any + Send + Sync>>);

/// A node's metadata in the membership.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(crate) struct Member {
    /// `host:port` at which peers reach the node. Empty in a single-node cluster.
    pub address: String,
    /// The id of the node's data directory. A node with a new directory has lost the data that it
    /// acknowledged with the old one.
    pub directory: DirectoryId,
    /// The time at which this node bootstrapped the cluster, or 0 for other members. It is stored
    /// here because the log has no timestamps at that point.
    pub founded_ms: u64,
    /// The state machine version at which this node bootstrapped the cluster, or 0 for other
    /// members. Storing it in the first entry means that no command can precede it.
    pub founded_version: u32,
}

impl Member {
    /// Creates a member that did not bootstrap the cluster.
    pub(crate) fn new(address: String, directory: DirectoryId) -> Member {
        Member { address, directory, founded_ms: 0, founded_version: 0 }
    }
}

openraft::declare_raft_types!(
    pub(crate) TypeConfig:
        D = Proposed,
        R = Outcome,
        NodeId = u64,
        Node = Member,
        AsyncRuntime = super::environment::tasks::Engine,
);

pub(crate) type Metrics = openraft::RaftMetrics<TypeConfig>;
pub(crate) type Entry = alias::EntryOf<TypeConfig>;
pub(crate) type LogId = alias::LogIdOf<TypeConfig>;
pub(crate) type Vote = alias::VoteOf<TypeConfig>;
pub(crate) type Membership = openraft::Membership<u64, Member>;
pub(crate) type StoredMembership = alias::StoredMembershipOf<TypeConfig>;
pub(crate) type SnapshotMeta = alias::SnapshotMetaOf<TypeConfig>;
/// A snapshot whose data is a complete snapshot file, open for reading from its start.
pub(crate) type Snapshot = alias::SnapshotOf<TypeConfig, File>;
