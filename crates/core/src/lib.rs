//! The core: the replicated state, and how commands change it.
//!
//! [`State::decide`] turns a command into events or a refusal, and [`State::apply`] applies an
//! event. Nothing changes without an event, and the audit chain contains every event except
//! bookkeeping. The core is deterministic, so replicas that apply the same log hold the same bytes:
//! time, ids and randomness arrive in the command, and maps are ordered.
//!
//! Each kind of resource has a folder with its records, commands, events and tests. `commands` is
//! the table of all commands, `events` the table of all events. Two modules are built on the
//! state: [`verify`] decides on a token, and [`snapshot`] writes
//! the state as a stream. This crate must not know clocks, randomness, floats, the order of hash
//! maps, files, locks, `async`, HTTP or the log.

pub mod agent;
pub mod api_key;
pub mod approval;
pub mod audit;
mod audited;
mod authority;
pub mod billing;
mod capacity;
pub mod cluster;
pub mod codec;
pub mod collections;
mod commands;
mod decide;
mod decision;
pub mod dns_domain;
pub mod event_shapes;
mod events;
mod expiry;
pub mod glob;
pub mod grant;
pub mod id;
pub mod idempotency;
pub mod identity_provider;
mod issuer;
mod jwk;
pub mod key_file;
pub mod limits;
pub mod operator_key;
pub mod organization;
pub mod person;
pub mod policy;
pub mod protected_resource;
mod refusal;
pub mod reply;
pub mod rfc3339;
pub mod scim_user;
pub mod session;
mod short_text;
pub mod signing_key;
pub mod snapshot;
mod state;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
mod text;
pub mod token;
pub mod trust;
mod units;
pub mod verify;
mod version;
pub mod webhook;

pub use crate::audit::Head;
pub use crate::authority::backers::{Backers, Party, Sponsor};
pub use crate::authority::caller::Actor;
pub use crate::authority::credential::Credential;
pub use crate::authority::permission::{Permission, Permissions};
pub use crate::authority::role::{Role, Roles};
pub(crate) use audited::Text;
pub use audited::{Data, Subject, origin_only, without_secrets};
pub use commands::{Action, Command, Repeat, Resource, Visible};
pub use decision::{Decide, Decided, Decision};
pub use events::{Event, Fact, event_names, is_event_name};
pub use expiry::Tick;
pub use issuer::RootOrganization;
pub use refusal::{
    BudgetSpent, EventsSpent, GrantRefusal, LimitReached, PersonRefusal, Refusal, ResourceKind,
};
pub use short_text::ShortText;
pub use state::State;
pub use units::{Hash, Millis, Seconds};
pub use version::Version;

#[cfg(test)]
mod tests;
