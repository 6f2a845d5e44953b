//! Limits on OAuth and SCIM messages.
//!
//! Each name includes its unit.

use authrai_json::Limits;

/// Maximum parameters in a form or query string.
pub const PARAMETERS_MAX: usize = 256;

/// Maximum scopes in a token request or an assertion. Each requested scope is compared with each
/// asserted scope, so the cost is quadratic.
pub const NAMED_SCOPES_MAX: usize = 256;
/// Maximum redirect URIs considered in a registration. The rest are dropped.
pub const OFFERED_REDIRECT_URIS_MAX: usize = 20;

/// Maximum items of an array claim that are compared with the required value. The rest are ignored.
pub const CLAIM_ITEMS_MAX: usize = 256;

/// Maximum email addresses stored per SCIM user. The rest are dropped.
pub const EMAILS_MAX: usize = 20;
/// Maximum SCIM users per page.
pub const PAGE_USERS_MAX: usize = 200;
/// Maximum comparisons and parentheses in a SCIM filter.
pub const FILTER_TERMS_MAX: usize = 32;
/// Maximum SCIM filter size.
pub const FILTER_MAX_BYTES: usize = 4 * 1024;

/// How long a person has to return from the identity provider.
pub const ATTEMPT_TTL_S: u64 = 600;
/// Maximum size of another server's authorization code.
pub const CODE_MAX_BYTES: usize = 8 * 1024;

/// JSON limits for a call's arguments on the command line.
pub const ARGUMENTS_JSON: Limits = Limits { values: 8_192, depth: 32 };
