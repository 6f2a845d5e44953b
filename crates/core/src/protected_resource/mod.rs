//! Protected resources: services that accept tokens, such as MCP servers (RFC 9728).
//!
//! A resource is identified by a URL, which is the `aud` of its tokens. It declares its scopes and
//! its own agent, which may introspect and exchange the tokens it receives.

mod allowed_people;
mod commands;
mod events;
mod records;
#[cfg(test)]
mod tests;
mod tools;

pub use allowed_people::{AllowedPeople, Exclusion};
pub use commands::{CreateResource, DeleteResource, UpdateResource};
pub use events::ProtectedResourceEvent;
pub use records::{
    PersonClaim, ProtectedResource, ProtectedResources, ResourceScope, TokenFormat, folded_name,
};
pub use tools::{TemplatePart, Tool};
