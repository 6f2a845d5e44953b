//! Cross-cutting tests: shared rules, encodings and command cost. Tests for a single resource kind
//! live in its module.

mod bounds;
mod caller;
mod cost;
mod credentials;
mod event;
mod expiry;
pub(crate) mod golden;
pub(crate) mod golden_calls;
mod golden_changes;
pub(crate) mod golden_clients;
pub(crate) mod golden_people;
pub(crate) mod golden_plans;
pub(crate) mod golden_policy;
mod golden_upstreams;
pub(crate) mod golden_webhook;
mod output;
mod privacy;
mod revival;
