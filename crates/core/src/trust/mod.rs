//! Trust in the tokens of other issuers: platforms that run workloads.
//!
//! An agent can have identities at a trusted issuer. A workload with a token that matches one is that
//! agent, and needs no secret. A node checks foreign tokens, and names the epoch of the issuer that it used; the core
//! refuses the result if the issuer or the identity has changed. This module must not know JWTs.

mod commands;
mod events;
mod proof;
mod records;
#[cfg(test)]
mod tests;

pub(crate) use commands::check_claims;
pub use commands::{
    AddIdentity, CreateTrustedIssuer, DeleteTrustedIssuer, RemoveIdentity, UpdateTrustedIssuer,
};
pub use events::TrustEvent;
pub use proof::ForeignProof;
pub(crate) use proof::{is_unused, remembered_until};
pub use records::{ClaimValue, Identities, Identity, IssuerKind, TrustedIssuer, TrustedIssuers};
