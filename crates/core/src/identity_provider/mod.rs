//! Identity providers: the OpenID Providers that say who the people of an organisation are.
//!
//! A provider belongs to the organisation, so both environments use it. It maps groups to roles. Its
//! revision advances with each change: a node names the revision against which it has checked a token,
//! and the record of a person names the revision at which it was written. So one command can end
//! the rights of all people of a provider, although it changes none of their records. This module
//! must not know OpenID Connect.

mod commands;
mod events;
mod records;
#[cfg(test)]
mod tests;

pub use commands::{
    CreateIdentityProvider, DeleteIdentityProvider, ProviderChanges, SetScimSecret,
    UpdateIdentityProvider,
};
pub use events::IdentityProviderEvent;
pub use records::{IdentityProvider, IdentityProviders, ProviderSettings};
