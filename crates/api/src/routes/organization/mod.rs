//! Routes for the caller's own organization: API keys, plan, domains and settings.

pub mod api_keys;
pub mod billing;
pub mod domains;
pub mod settings;
