//! A durable, replicated state machine.
//!
//! A [`Node`] opens a data directory and runs a [`Machine`] on it. Commands are proposed through
//! its [`Handle`]. The leader timestamps each command and appends it to the replicated log. The
//! proposer gets the reply once the command is committed, applied and visible to readers.
//! [`Handle::propose_everywhere`] also waits until no node can serve an older state. The
//! [`Journal`] stores the history that the machine writes. Nodes communicate over mutual TLS
//! ([`PeerConfig`]), and every voter accepts proposals.
//!
//! A node has its own runtime and threads, so an overloaded application cannot make it lose its
//! lease or its leadership.
//!
//! openraft orders the commands. sled stores the log and the vote; snapshots and journal segments
//! are plain files. Neither crate's types are exposed, and commands are never interpreted here.
//!
//! # Layers
//!
//! Modules import only from their own layer or lower ones, and there are no import cycles. From the
//! top:
//!
//! - the public interface: [`Handle`] with its operations in `proposing`, `queries`, `operator`
//!   and `status`, and [`backup`];
//! - `node`: a running node's components and background tasks;
//! - `peer`: connections, the server and peer messages;
//! - `store`: the log, the journal, snapshots, and applying committed entries;
//! - [`lease`]: the read lease protocol, without I/O;
//! - `base`: types, errors, the [`Machine`] trait, the codec, limits, and the environment (clocks,
//!   tasks, files and the network), which the simulation replaces.

pub mod backup;
mod base;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzz;
mod handle;
pub mod lease;
mod node;
mod operator;
mod peer;
mod proposing;
mod queries;
mod status;
mod store;

#[cfg(test)]
extern crate self as authrai_cluster;
#[cfg(test)]
#[path = "../tests/it/cluster/certs.rs"]
mod certs;
#[cfg(test)]
#[path = "../tests/lease_model/mod.rs"]
mod lease_model;
#[cfg(test)]
#[path = "../tests/sim/mod.rs"]
mod sim;
#[cfg(test)]
#[path = "../tests/it/toy.rs"]
mod toy;

pub use crate::node::state::not_ready::{Backfill, NotReady};
pub use crate::node::state::timing::Timing;
pub use crate::queries::PeerQueryError;
pub use crate::store::journal::scrub::ScrubReport;
pub use base::clock::{ClockError, WallClock};
pub use base::error::{DamagedPart, Fatal, JournalError, ProposeError, Unavailable, Unproposable};
pub use base::ids::ClusterId;
pub use base::limits;
pub use base::log_event::LogEvent;
pub use base::machine::{
    Applied, Checker, LogPosition, Machine, Record, RetainedRange, Undecodable,
};
pub use base::metrics::{
    LEASE_REJECTIONS_METRIC, REVOKE_WAIT_SECONDS_METRIC, SNAPSHOTS_REJECTED_METRIC,
};
pub use base::skip::{ParseSkipEntryError, SkipEntry, Unappliable};
pub use base::start_error::StartError;
pub use handle::Handle;
pub use node::config::Config;
pub use node::core::{QueryFuture, QueryHandler};
pub use node::membership::joining::JoinTarget;
pub use node::run::Node;
pub use operator::MemberError;
pub use peer::config::{Founding, ListedNode, PeerConfig};
pub use peer::tls::{certificate_names, is_voter_certificate, parse_hex as parse_cluster_id};
pub use peer::wire::members::{
    Admission, Rejection as MemberRejection, Role, StatusResponse, WaitingNode,
};
pub use proposing::Committed;
pub use status::{MemberStatus, Status};
pub use store::damage::{Damage, Remedy};
pub use store::journal::reader::{Direction, Journal};
pub use store::journal::record::RecordRange;
