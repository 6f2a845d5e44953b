//! Classifies requests by purpose, which selects their rate limits and queues.
//!
//! The command table defines which commands are urgent. However, a request is counted before its
//! command is built, and a learner forwards it without building one. This module therefore
//! classifies by route and body, and a test checks it against the table.

use authrai_core::limits;
use authrai_token::json;
use axum::{
    body::{Body, HttpBody},
    extract::{MatchedPath, Request},
    http::{Extensions, Method},
};
use futures_util::{StreamExt, stream};
use serde_json::Value;

use crate::{problem::Problem, request::body_timeout::in_time};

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
    /// Tool calls, which must not use up the rate of token requests.
    Call,
}

/// Final path segments of urgent POST routes.
const URGENT_POSTS: [&str; 10] = [
    "/contain",
    "/offboard",
    "/revoke",
    "/revoke-tokens",
    "/deny",
    "/rotate",
    "/rotate-key",
    "/rotate-secret",
    "/scim-secret",
    "/gateway-secret",
];

/// Path suffixes of urgent DELETE routes.
const URGENT_DELETES: [&str; 5] =
    ["id}", "/block", "/scim-secret", "/gateway-secret", "/v1/session"];

/// Fields of agents, resources, trusted issuers, identity providers and people that restrict
/// access.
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

    /// Returns a route's purpose when it does not depend on the body.
    fn of_route(method: &Method, route: &str) -> Self {
        match *method {
            _ if route.starts_with("/v1/calls") || route == "/v1/upstream-tokens" => Self::Call,
            Method::POST if route.ends_with("/oauth/introspect") => Self::Introspection,
            Method::POST => Self::urgent_if(URGENT_POSTS.iter().any(|end| route.ends_with(end))),
            // Identity providers use any of these to deprovision a person.
            Method::PATCH | Method::PUT | Method::DELETE if route.starts_with("/scim/") => {
                Self::Urgent
            }
            Method::PUT => Self::urgent_if(route == "/v1/billing/plan"),
            Method::DELETE => {
                Self::urgent_if(URGENT_DELETES.iter().any(|end| route.ends_with(end)))
            }
            _ => Self::Ordinary,
        }
    }

    const fn urgent_if(is_urgent: bool) -> Self {
        if is_urgent { Self::Urgent } else { Self::Ordinary }
    }
}

/// Returns whether a PATCH only restricts something, toggles a policy or sets access limits. Any
/// change to a limit counts as urgent, because we cannot tell whether it is stricter without
/// reading the state.
fn is_urgent_patch(patch: &Value) -> bool {
    let is_urgent = |(name, value): (&String, &Value)| match name.as_str() {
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
    };
    patch.as_object().is_some_and(|patch| !patch.is_empty() && patch.iter().all(is_urgent))
}

/// Returns whether a policy has only deny rules.
fn is_denial(policy: &Value) -> bool {
    let rules = policy["rules"].as_array();
    rules.is_some_and(|rules| rules.iter().all(|rule| rule["effect"] == "deny"))
}

/// Stores the request's purpose in its extensions.
///
/// # Errors
///
/// If the purpose depends on the body and reading it times out.
pub async fn mark(request: Request) -> Result<Request, Problem> {
    let route = request.extensions().get::<MatchedPath>().map_or("", MatchedPath::as_str);
    let (purpose, mut request) = match *request.method() {
        Method::PATCH if route.ends_with("{id}") || route == "/v1/settings" => {
            Box::pin(in_time(read_body(request, is_urgent_patch))).await?
        }
        Method::POST if route == "/v1/policies" => {
            Box::pin(in_time(read_body(request, is_denial))).await?
        }
        _ => (Purpose::of_route(request.method(), route), request),
    };
    if purpose != Purpose::Ordinary {
        request.extensions_mut().insert(purpose);
    }
    Ok(request)
}

/// Classifies a request by its body, buffering no more than the size limit for urgent requests.
/// Returns the purpose and the request with its body intact.
async fn read_body(request: Request, is_urgent: fn(&Value) -> bool) -> (Purpose, Request) {
    if request.body().size_hint().lower() > limits::URGENT_BODY_MAX_BYTES as u64 {
        return (Purpose::Ordinary, request);
    }
    let (parts, body) = request.into_parts();
    let (mut start, mut rest) = (Vec::new(), body.into_data_stream());
    let (is_urgent, body) = loop {
        match rest.next().await {
            None => {
                let value = json::parse(&start, crate::limits::SHORT_BODY_JSON);
                break (value.is_ok_and(|value| is_urgent(&value)), Body::from(start));
            }
            Some(Ok(part)) if start.len() + part.len() <= limits::URGENT_BODY_MAX_BYTES => {
                start.extend_from_slice(&part);
            }
            Some(other) => {
                let read = stream::iter([Ok(start.into()), other]);
                break (false, Body::from_stream(read.chain(rest)));
            }
        }
    };
    (Purpose::urgent_if(is_urgent), Request::from_parts(parts, body))
}
