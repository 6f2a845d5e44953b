//! The DTO for consuming a single-use token.

use authrai_api_base::{
    extract::{request_body, rules},
    limits::{ATTEMPT_ID_MAX_CHARS, ATTEMPT_ID_MIN_CHARS},
};
use authrai_call::ToolCall;
use authrai_core::{
    Hash,
    id::{Environment, OrgId},
};
use authrai_token::target::normalized;
use sha2::{Digest, Sha256};

use super::{
    details, scopes, target_service,
    verification::{VerifyToken, staleness},
};
use crate::{AN_ORGANIZATION_ID, environment, schema};

request_body! {
    /// A token to consume, and the conditions it must meet.
    pub struct ConsumeToken {
        /// The token to consume.
        required token: String as schema::TokenText = rules::string,
        /// The name of the resource that received the token.
        required target_service: String as schema::TargetService = target_service,
        /// A random string of at least 16 characters, new for each request that the resource
        /// receives. Reuse it only to retry an attempt whose response was lost.
        required attempt_id: String as schema::AttemptId =
            rules::text(ATTEMPT_ID_MIN_CHARS..=ATTEMPT_ID_MAX_CHARS),
        /// The call that the resource was asked to run. The token must be bound to the same call, or
        /// to none if this is omitted.
        optional_verbatim authorization_details: ToolCall as schema::AuthorizationDetails =
            details::read,
        /// Scopes that the token must cover. All are required.
        optional required_scope: Vec<String> as schema::RequiredScopes = scopes(0),
        /// The environment that the resource belongs to. Take it from your configuration, never from
        /// the token.
        required environment: Environment as schema::Environment = environment,
        /// The organization that the resource belongs to. Take it from your configuration, never from
        /// the token, because any tenant can get a token for your URL.
        required organization_id: OrgId as schema::OrganizationId = rules::parsed(AN_ORGANIZATION_ID),
        /// Has no effect, because a node without a lease cannot consume tokens.
        optional max_staleness: u64 as schema::StalenessSeconds = staleness,
    }
}

impl ConsumeToken {
    /// Returns the conditions and a hash that identifies the attempt. Attempts by different
    /// services never collide.
    pub fn into_attempt(self) -> (VerifyToken, Hash) {
        let Self {
            token,
            target_service,
            attempt_id,
            authorization_details,
            required_scope,
            environment,
            organization_id,
            max_staleness: _,
        } = self;

        // NUL is an unambiguous separator, because neither string can contain it.
        let attempt = Sha256::digest([&normalized(&target_service), "\0", &attempt_id].concat());

        let conditions = VerifyToken {
            token,
            required_scope,
            target_service: Some(target_service),
            environment: Some(environment),
            organization_id: Some(organization_id),
            authorization_details,
            max_staleness: None,
        };
        (conditions, attempt.into())
    }
}
