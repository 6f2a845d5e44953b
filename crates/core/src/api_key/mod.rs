//! API keys: service credentials for one environment of an organization.
//!
//! Only a hash of each secret is stored. A key authenticates as long as it exists, is enabled and
//! has not expired, and the same is true of the key that created it. After rotation, the old secret
//! works until its grace period ends. A key's permissions are immutable, and it can only grant
//! permissions it holds.

mod commands;
mod dependents;
mod effective_status;
mod events;
mod orphans;
mod records;
mod retired;
#[cfg(test)]
mod tests;

pub use crate::api_key::effective_status::ApiKeyStatus;
pub use commands::{
    AdoptApiKey, CreateApiKey, DeleteApiKey, RotateApiKey, TouchApiKeys, UpdateApiKey,
};
pub use events::ApiKeyEvent;
pub use records::{ApiKey, ApiKeys, PreviousSecret};
pub use retired::RetiredSecrets;
