//! Protected resources: services that accept tokens, such as MCP servers (RFC 9728).
//!
//! A resource has an identifier, a URL, which is the `aud` of its tokens. It declares its scopes, and
//! the agent of the service itself, which can inspect and exchange the tokens that the service
//! receives. This module must not know how two spellings of a URL are compared.

mod allowed_people;
mod commands;
mod events;
mod records;
#[cfg(test)]
mod tests;

pub use allowed_people::{AllowedPeople, Exclusion};
pub use commands::{CreateResource, DeleteResource, UpdateResource};
pub use events::ProtectedResourceEvent;
pub use records::{PersonClaim, ProtectedResource, ProtectedResources, ResourceScope, TokenFormat};
