//! Tests of rules that concern all kinds of resources, of the stored forms, and of the cost of
//! commands. Tests of one kind of resource are in its folder.

mod bounds;
mod caller;
mod cost;
mod credentials;
mod event;
mod expiry;
pub(crate) mod golden;
pub(crate) mod golden_clients;
pub(crate) mod golden_people;
pub(crate) mod golden_plans;
pub(crate) mod golden_policy;
pub(crate) mod golden_webhook;
mod output;
mod privacy;
mod revival;
mod shares;
