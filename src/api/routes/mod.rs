//! The routes of the OpenAPI document: one file for each noun, with its handlers.

pub mod agents;
pub mod api_keys;
pub mod approvals;
pub mod audit;
pub mod backup;
pub mod billing;
pub mod cluster;
pub mod domains;
pub mod forward_auth;
pub mod grants;
pub mod health;
pub mod identities;
pub mod identity_providers;
pub mod me;
pub mod organizations;
pub mod people;
pub mod policies;
pub mod resources;
pub mod scim_secret;
pub mod session;
pub mod settings;
pub mod tokens;
pub mod trusted_issuers;
pub mod verify;
pub mod webhooks;
