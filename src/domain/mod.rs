//! The core: the replicated state, and how commands change it.
//!
//! [`State::decide`] turns a command into events or a refusal, and [`State::apply`] applies an
//! event. Nothing changes without an event, and the audit chain contains every event except
//! bookkeeping. The core is deterministic, so replicas that apply the same log hold the same bytes:
//! time, ids and randomness arrive in the command, and maps are ordered.
//!
//! Each kind of resource has a folder with its records, commands, events and tests. `commands` is
//! the table of all commands, `events` the table of all events. This module must not know clocks,
//! randomness, floats, the order of hash maps, I/O, locks, `async`, HTTP or the log.

mod agent;
mod api_key;
mod approval;
mod audited;
mod billing;
mod caller;
mod cluster;
pub mod collections;
mod commands;
mod credential;
mod decide;
mod decision;
mod dns_domain;
mod events;
mod expiry;
mod id;
mod idempotency;
mod issuer;
mod jwk;
mod operator_key;
mod organization;
mod permission;
mod person;
mod policy;
mod protected_resource;
mod refusal;
mod reply;
mod shares;
mod signing_key;
mod sizes;
mod state;
mod stored;
mod text;
mod token;
mod trust;
mod units;
mod version;
mod webhook;

pub use agent::*;
pub use api_key::*;
pub use approval::*;
pub(crate) use audited::Text;
pub use audited::{Data, Subject};
pub use billing::*;
pub use caller::Actor;
pub use cluster::*;
pub use commands::{Action, Command, Repeat, Resource, Visible};
pub use credential::Credential;
pub use decision::{Decide, Decided, Decision};
pub use dns_domain::*;
pub use events::{Event, Fact, event_names, is_event_name};
pub use expiry::Tick;
pub use id::*;
pub use idempotency::*;
pub use issuer::RootOrganization;
pub use operator_key::*;
pub use organization::*;
pub use permission::{Permission, Permissions};
pub use person::*;
pub use policy::*;
pub use protected_resource::*;
pub use refusal::{EventsSpent, LimitReached, Refusal, ResourceKind};
pub use reply::*;
pub use signing_key::*;
pub use state::{Head, State};
pub use token::*;
pub use trust::*;
pub use units::{Hash, Millis, Seconds};
pub use version::Version;
pub use webhook::*;

pub use crate::token::{Algorithm, NamedKey, Point, PublicKey, RsaKey, SkippedKey};

#[cfg(test)]
pub(crate) mod tests;
