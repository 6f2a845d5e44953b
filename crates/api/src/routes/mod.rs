//! Handlers for the routes in the OpenAPI document, grouped by resource.

pub mod agents;
pub mod audit;
pub mod budgets;
mod checked;
pub mod cluster;
pub mod configuration;
pub mod containment;
pub mod health;
pub mod identity_providers;
pub mod organization;
pub mod people;
pub mod policies;
pub mod resources;
pub mod search;
pub mod tokens;
pub mod trusted_issuers;
mod upstream_settings;
pub mod webhooks;
