//! Protected resources: services that accept tokens, such as MCP servers (RFC 9728).
//!
//! A resource is identified by a URL, which is the `aud` of its tokens. It declares its scopes and
//! its own agent, which may introspect and exchange the tokens it receives.

mod allowed_people;
mod budget_unit;
mod commands;
mod events;
mod path;
mod records;
#[cfg(test)]
mod revocation_tests;
mod revoked_targets;
mod signature;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod tool_tests;
mod tools;
mod unit;

pub use allowed_people::{AllowedPeople, Exclusion};
pub use commands::{CreateResource, DeleteResource, Identifier, UpdateResource};
pub use events::ProtectedResourceEvent;
pub use path::{PATH_SEPARATOR, argument_at};
pub use records::{PersonClaim, ProtectedResource, ProtectedResources, ResourceScope, TokenFormat};
pub use revoked_targets::{RevokedTargets, TargetRevocation};
pub use signature::{
    AssumedDefault, DeclaredDefault, ObjectType, Property, SchemaError, Signature, Type,
    UnlistedName,
};
pub use tools::{TemplatePart, Tool, fit_signatures};
pub use unit::{Unit, UnitError};
