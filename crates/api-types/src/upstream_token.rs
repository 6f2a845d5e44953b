//! A gateway's request for its caller's upstream token, and the response.

use authrai_api_base::{
    extract::{request_body, rules},
    schema,
};
use authrai_core::limits::UPSTREAM_TEXT_MAX_CHARS;
use serde::Serialize;
use utoipa::ToSchema;

/// An upper bound on the number of refreshes in a grant's lifetime.
const GENERATION_MAX: u64 = 1_000_000_000;

request_body! {
    /// The caller whose upstream token a gateway needs.
    pub struct UpstreamTokenRequest {
        /// The caller's access token.
        required token: String as schema::TokenText = rules::string,
        /// Where the gateway will send the upstream token. Must equal the resource's `upstream.url`.
        #[schema(min_length = 1, max_length = 500)]
        required upstream_url: String as String = rules::text(1..=UPSTREAM_TEXT_MAX_CHARS),
        /// The `generation` of a token that the upstream rejected with a 401.
        #[schema(maximum = 1000000000)]
        optional rejected_generation: u64 as u64 = rules::integer(0..=GENERATION_MAX, ""),
    }
}

/// A person's credential at an upstream.
#[derive(Serialize, ToSchema)]
pub struct UpstreamToken {
    /// The access token or API key to send to the upstream.
    pub access_token: String,
    /// Increases with each refresh.
    pub generation: u64,
    /// How long the token can be reused, in milliseconds, or null if it has no known expiry.
    #[schema(required)]
    pub refresh_in_ms: Option<u64>,
}
