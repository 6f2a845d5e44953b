//! OAuth 2.0 for machines: form bodies, third-party JWTs, and resource indicators.
//!
//! Everything here is pure.

mod assertion;
pub mod clients;
pub mod code_flow;
mod foreign;
mod form;
pub mod grant_secrets;
mod groups_claim;
mod identity;
mod person_token;
mod provider_metadata;
mod public_providers;
mod resource_uri;
mod scope_list;
mod shared_issuers;
mod specificity;

pub use crate::oauth::specificity::IssuerTenancy;
pub use assertion::{Assertion, AssertionError, CLIENT_ASSERTION};
pub use foreign::{Bounds, ID_JAG, is_trust_domain, is_workload_grant, problems};
pub use form::{Form, unsupported_restriction};
pub use groups_claim::GroupsClaim;
pub use identity::{matches, type_mismatch};
pub use person_token::{Profile, assertion_problems, id_token_problems, missing_claims, subject};
pub use provider_metadata::ProviderMetadata;
pub use public_providers::{check_provider_specificity, default_subject_claim, is_entra};
pub use resource_uri::resource_key;
pub use scope_list::{read_scope_list, within};
pub use shared_issuers::SharedIssuer;

pub use authrai_token::Jws;

/// Returns whether clients can discover the cluster's authorization servers. They require the
/// issuer to match the URL they fetched its metadata from (RFC 8414, section 3.3).
pub fn is_discoverable(issuer: &str, public_url: &str) -> bool {
    issuer.trim_end_matches('/') == public_url.trim_end_matches('/')
}
