//! Organisations: the customers of a cluster. Each has API keys, agents, tokens and an audit chain
//! in each of its environments.

mod commands;
mod events;
mod records;
#[cfg(test)]
mod tests;

pub use commands::{CreateOrganization, DeleteOrganization, UpdateOrganization, UpdateSettings};
pub use events::OrganizationEvent;
pub use records::{
    Clients, DefaultEffect, Organization, OrganizationStatus, Organizations, Settings,
};
