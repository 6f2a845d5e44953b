//! Workload identity federation: trusting tokens from the platforms that run agents.
//!
//! An agent may have identities at a trusted issuer. If a workload's token matches one of them, the
//! workload authenticates as that agent without a secret.
//!
//! A node verifies the external token, and reports the issuer's epoch at that time. The core
//! rejects the result if the issuer or identity has changed since the verification.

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
pub use proof::WorkloadProof;
pub(crate) use proof::{is_unused, remembered_until};
pub use records::{ClaimValue, Identities, Identity, IssuerKind, TrustedIssuer, TrustedIssuers};
