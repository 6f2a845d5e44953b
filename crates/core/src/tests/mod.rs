//! Tests of rules that concern all kinds of resources, tests of the stored forms, and the state in
//! which all domain tests run commands. Tests of one kind of resource are in its folder.

mod bounds;
mod caller;
mod cost;
mod credentials;
mod event;
mod expiry;
pub(crate) mod golden;
pub(crate) mod golden_clients;
pub(crate) mod golden_plans;
pub(crate) mod golden_policy;
pub(crate) mod golden_webhook;
mod output;
mod shares;
