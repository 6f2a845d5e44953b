//! Classifies requests by purpose, which selects their rate limits and queues.
//!
//! The command table defines which commands are urgent. However, a request is rate-limited before
//! its command is built, and a learner forwards requests without building commands at all. Each
//! route therefore declares its own [`Urgency`], and a test checks that it agrees with the table.

use std::mem;

use authrai_core::limits;
use axum::{
    body::{Body, HttpBody},
    extract::Request,
    http::{Extensions, Method},
};
use futures_util::{StreamExt, stream};
use serde_json::Value;

use crate::{problem::ApiResult, request::body_timeout::in_time};

/// The purpose of a request.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub enum Purpose {
    /// Counts toward the plan's rate limit.
    #[default]
    Ordinary,
    /// Issues an [urgent](authrai_core::Action::is_urgent) command.
    Urgent,
    /// Token introspection (RFC 7662), which counts as a verification.
    Introspection,
    /// Tool calls, which are rate-limited separately from token requests.
    Call,
}

/// When a route's requests are [urgent](Purpose::Urgent).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Urgency {
    /// Never.
    Ordinary,
    /// Always.
    Urgent,
    /// If the body is a patch that only restricts access.
    IfRestricting,
    /// If the body is a policy that has only deny rules.
    IfDenying,
    /// If the method is PATCH, PUT or DELETE.
    IfUpdateOrDelete,
}

/// The fields that limit access. They belong to agents, resources, trusted issuers, identity
/// providers and people.
const ACCESS_LIMIT_FIELDS: [&str; 25] = [
    "allowed_scope",
    "default_scope",
    "max_delegation_depth",
    "scopes",
    "agent_id",
    "jwks",
    "jwks_uri",
    "audiences",
    "algorithms",
    "max_age_seconds",
    "single_use",
    "dedicated",
    "redirect_uris",
    "public_client",
    "token_ttl",
    "person_claims",
    "tools",
    "allowed_people",
    "absent_groups_are_empty",
    "groups_can_approve",
    "required_claims",
    "role_mappings",
    "default_role",
    "accept_id_jag",
    "roles",
];

impl Purpose {
    /// Returns the purpose that [`mark`] stored in `extensions`.
    pub fn of(extensions: &Extensions) -> Self {
        extensions.get().copied().unwrap_or_default()
    }
}

/// Returns whether a PATCH only restricts something, toggles a policy or sets access limits. Any
/// change to a limit counts as urgent, because we cannot tell whether it is stricter without
/// reading the state.
fn is_urgent_patch(patch: &Value) -> bool {
    let Some(fields) = patch.as_object().filter(|fields| !fields.is_empty()) else { return false };

    fields.iter().all(|(name, value)| match name.as_str() {
        "status" => value == "paused" || value == "suspended",
        "enabled" => value == false,
        "is_active" => value.is_boolean(),
        "rules" => is_denial(patch),
        "revision" => true,
        "upstream" => value.is_null(),
        "default_effect" => value == "deny",
        "clients" => value["dynamic_registration"] != true,
        "require_signature" | "verify_requires_target" | "registered_resources_only" => {
            value == true
        }
        name => ACCESS_LIMIT_FIELDS.contains(&name),
    })
}

/// Returns whether a policy has only deny rules.
fn is_denial(policy: &Value) -> bool {
    let rules = policy["rules"].as_array();
    rules.is_some_and(|rules| rules.iter().all(|rule| rule["effect"] == "deny"))
}

/// Stores the request's purpose in its extensions: [`Purpose::Urgent`] if the request meets
/// `urgency`, or else `otherwise`.
///
/// # Errors
///
/// If the purpose depends on the body and reading it times out.
pub async fn mark(request: &mut Request, urgency: Urgency, otherwise: Purpose) -> ApiResult<()> {
    let body = request.body_mut();
    let is_urgent = match urgency {
        Urgency::Ordinary => false,
        Urgency::Urgent => true,
        Urgency::IfRestricting => Box::pin(in_time(read_body(body, is_urgent_patch))).await?,
        Urgency::IfDenying => Box::pin(in_time(read_body(body, is_denial))).await?,
        Urgency::IfUpdateOrDelete => {
            matches!(*request.method(), Method::PATCH | Method::PUT | Method::DELETE)
        }
    };

    let purpose = if is_urgent { Purpose::Urgent } else { otherwise };
    if purpose != Purpose::Ordinary {
        request.extensions_mut().insert(purpose);
    }
    Ok(())
}

/// Classifies a request by its body, buffering no more than the size limit for urgent requests.
/// Returns whether it is urgent, and leaves the body intact.
async fn read_body(body: &mut Body, is_urgent: fn(&Value) -> bool) -> bool {
    if body.size_hint().lower() > limits::URGENT_BODY_MAX_BYTES as u64 {
        return false;
    }

    let mut chunks = mem::take(body).into_data_stream();
    let mut buffer = Vec::new();
    while let Some(chunk) = chunks.next().await {
        match chunk {
            Ok(bytes) if buffer.len() + bytes.len() <= limits::URGENT_BODY_MAX_BYTES => {
                buffer.extend_from_slice(&bytes);
            }
            last => {
                // The body is too large or unreadable. Put back what was read, for the handler.
                let consumed = stream::iter([Ok(buffer.into()), last]);
                *body = Body::from_stream(consumed.chain(chunks));
                return false;
            }
        }
    }

    let value = authrai_json::parse(&buffer, crate::limits::SHORT_BODY_JSON);
    *body = Body::from(buffer);
    value.is_ok_and(|value| is_urgent(&value))
}
