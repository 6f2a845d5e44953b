//! Limits on the requests with which identity providers manage their SCIM users.

use authrai_token::json::Limits;

/// Largest body of a request. Providers send whole profiles, of which we keep little.
pub const BODY_MAX_BYTES: usize = super::admission::SHORT_BODY_MAX_BYTES;
/// The limits on the JSON of such a body.
pub const BODY_JSON: Limits = Limits { values: 8_192, depth: 16 };
/// Most email addresses that a user keeps. Further ones are dropped.
pub const EMAILS_MAX: usize = 20;
/// Most users on one page of a list.
pub const PAGE_USERS_MAX: usize = 200;
/// How often a change is computed, if other requests change the same user meanwhile.
pub const ATTEMPTS_MAX: usize = 8;
/// Most comparisons and parentheses in a filter.
pub const FILTER_TERMS_MAX: usize = 32;
/// Longest filter.
pub const FILTER_MAX_BYTES: usize = 4 * 1024;
