//! Read leases: once a revocation is acknowledged, no node serves an older view.
//!
//! The leader grants short leases to every node, including itself, and a node serves reads only
//! while it holds one ([`Gate`]). A [`Holder`] requests leases and opens the gate. A [`Granter`]
//! tracks every grant that may still be in use. It lets a revocation be acknowledged once each
//! holder has either reported a view that includes it or has a lease that is certain to have
//! expired.
//!
//! Both are pure state machines that take clock readings and events, and return actions. Comments
//! cite the rules in `docs/guarantee.md` by number.
//!
//! # How a node drives them
//!
//! A single task, run by [`crate::Node`], owns the holder and the granter. It is responsible for:
//!
//! - **Startup.** Generate a random [`Boot`], create both, and call [`Holder::published`] with the
//!   restored view's index. Every verification calls [`Gate::usable`] with a fresh [`SystemClock`]
//!   reading; `false` means 503 `verification_unavailable`, unless the request accepts the age
//!   returned by [`Gate::staleness`].
//! - **Requests** ([`Holder::due_in_ns`]). Read the clock, call [`Holder::request`], then send the
//!   request to the leader. Pass the response to [`Holder::granted`] or [`Holder::rejected`]. When
//!   the leader changes, send a request immediately.
//! - **Publication.** After a view is published, and before any proposer receives a reply, call
//!   [`Holder::published`] and send the report immediately. An installed snapshot counts as an
//!   entry that every node must see.
//! - **Leadership.** Whenever the engine's metrics change, call [`Granter::lead`] with the term if
//!   this node is the leader, and [`Granter::follow`] otherwise. These calls may be late and may
//!   miss leader epochs, but the clock must be read after the engine became the leader. Pass the
//!   applied membership, including learners, to [`Granter::set_members`], and its voters to
//!   [`Granter::set_voters`].
//! - **[`Action::ProposeBarrier`].** Propose an entry with the term and boot id, and call
//!   [`Granter::barrier_applied`] once it is published. The barrier is needed because the engine
//!   can resume leadership after a restart without appending an entry, so the read index could be
//!   lower than an index that the leader had already committed.
//! - **[`Action::StartRound`].** Start a new read-index round with a timeout of half the maximum
//!   lease length. Pass the index of its read log id to [`Granter::round_done`], or `None` on any
//!   error. Do not wait for the index to be applied, and do not share another caller's round.
//! - **Acknowledging a revocation.** Call [`Granter::revoke_decision`] with the leader id and index
//!   from the entry's log id, not from the node's current state. Call it again after every report,
//!   after every leader epoch change, and after `left_ns`. On [`RevokeDecision::EpochEnded`],
//!   propose the command again. Revoking something that is already revoked also appends a new
//!   entry.
//! - **Shutdown.** Call [`Holder::release`] first, send its report to the leader, and then stop
//!   everything else.

mod gate;
mod granter;
mod holder;
mod messages;
mod params;
mod penalties;
mod rules;
mod table;
mod wall;

pub use crate::base::clock::{LeaseClock, Reading, SystemClock};
pub use crate::base::ids::{Boot, NodeId};
pub use gate::{Gate, Staleness, TimeBounds};
pub use granter::{Action, EntryLeader, Granter, RevokeDecision, Round};
pub use holder::{GrantResult, Holder};
pub use messages::{LeaseGrant, LeaseResponse, Reason, Report, Request};
pub(crate) use params::LENGTH_MAX_NS;
pub use params::{InvalidParams, Params, WALL_SKEW_MAX_MS};
#[cfg(test)]
pub use rules::{Rule, Rules};
pub use table::{HolderId, LeaseStatus};
