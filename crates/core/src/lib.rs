//! The replicated state machine.
//!
//! [`State::decide`] turns a command into events or a rejection, and [`State::apply`] applies an
//! event. Every change is an event, and all but bookkeeping events go into the audit chain. The
//! core is deterministic, so replicas that apply the same log are byte-identical: time, ids and
//! randomness arrive in the command, and all maps are ordered.
//!
//! Each resource kind has a module with its records, commands, events and tests. `commands` and
//! `events` hold the full tables. Two modules build on the state: [`verify`] verifies tokens, and
//! [`snapshot`] streams the state. To stay deterministic, this crate must not use clocks,
//! randomness, floats, hash map order, files, locks, threads, `async`, HTTP or the Raft log, and its
//! decisions must not read [Unicode's tables](spelling).
#![cfg_attr(test, allow(clippy::disallowed_methods, reason = "tests also stand in for a node"))]

pub mod agent;
pub mod api_key;
pub mod approval;
pub mod audit;
mod audited;
mod authority;
pub mod billing;
pub mod call;
pub mod capacity;
pub mod catalog;
pub mod change_set;
mod characters;
pub mod cluster;
pub mod codec;
pub mod collections;
mod commands;
mod decide;
mod decision;
pub mod dns_domain;
mod edits;
mod events;
mod expiry;
mod fields;
mod gate;
pub mod glob;
pub mod grant;
pub mod id;
pub mod idempotency;
pub mod identity_provider;
mod issuer;
mod jwk;
pub mod key_file;
pub mod limits;
pub mod mark;
pub mod operator_key;
pub mod organization;
pub mod person;
pub mod policy;
pub mod protected_resource;
mod rejection;
pub mod reply;
pub mod rfc3339;
pub mod scim_user;
mod search_terms;
pub mod session;
mod short_text;
pub mod signing_key;
pub mod snapshot;
pub mod spelling;
mod state;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
mod text;
pub mod token;
pub mod trust;
mod units;
pub mod upstream;
pub mod verify;
pub mod webhook;
pub mod wording;

pub use crate::audit::Head;
pub use crate::authority::caller::Actor;
pub use crate::authority::credential::Credential;
pub use crate::authority::permission::{Permission, Permissions};
pub use crate::authority::role::{Role, Roles};
pub use crate::authority::secret_holders::{Leak, Party, SecretHolders, Sponsor};
pub use crate::rejection::{
    GrantRejection, LimitReached, PersonRejection, Rejection, ResourceKind, UpstreamRejection,
};
pub use audited::{Data, Subject, origin_only, without_secrets};
pub use authrai_codec::{Since, Version};
pub use catalog::event_names;
pub use commands::{Action, Command, Resource, RetryEffect, Visible};
pub use decision::{Decide, Decided, Decision};
pub use edits::{Containment, Edits};
pub use events::{Event, Fact};
pub use expiry::Tick;
pub use gate::Gate;
pub use issuer::RootOrganization;
pub use search_terms::SearchTerms;
pub use short_text::ShortText;
pub use spelling::{MatchKey, Target};
pub use state::State;
pub use units::{Hash, Millis, Seconds};

#[cfg(test)]
mod tests;
