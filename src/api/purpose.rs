//! The purpose of a request, which decides the rate and the queues that it uses.
//!
//! The table of commands says which commands are urgent. But a request is counted before its command
//! exists, and a learner forwards it without building one. So this module recognises urgent requests by
//! their route, and a test compares it with the table. Must not know the caller.

use axum::{
    body::{Body, HttpBody},
    extract::{MatchedPath, Request},
    http::{Extensions, Method},
};
use futures_util::{StreamExt, stream};
use serde_json::Value;

use super::{body_timeout::in_time, problem::Problem};
use crate::{json, limits};

/// The purpose of a request.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub enum Purpose {
    /// The request counts towards the rate of the plan.
    #[default]
    Ordinary,
    /// The request is for a command that is [urgent](crate::domain::Action::is_urgent).
    Urgent,
    /// The request asks about a token (RFC 7662), and counts like a verification.
    Introspection,
}

/// The last segments of the urgent routes with POST.
const URGENT_POSTS: [&str; 6] =
    ["/revoke", "/revoke-tokens", "/deny", "/rotate", "/rotate-key", "/rotate-secret"];

impl Purpose {
    /// Returns the purpose that [`mark`] has found for the request with these extensions.
    pub fn of(extensions: &Extensions) -> Self {
        extensions.get().copied().unwrap_or_default()
    }

    /// Returns the purpose of every request to the route with this pattern; `None` if the body decides.
    fn of_route(method: &Method, route: &str) -> Option<Self> {
        let is_urgent = match *method {
            Method::PATCH if route.ends_with("{id}") || route == "/v1/settings" => return None,
            Method::POST if route.ends_with("/oauth/introspect") => {
                return Some(Self::Introspection);
            }
            Method::POST => URGENT_POSTS.iter().any(|end| route.ends_with(end)),
            Method::PUT => route == "/v1/billing/plan",
            Method::DELETE => route.ends_with("id}"),
            _ => false,
        };
        Some(if is_urgent { Self::Urgent } else { Self::Ordinary })
    }

    /// Returns the purpose of a PATCH. It is urgent if it does nothing but pause, suspend or disable
    /// something, switch a policy, or tighten the settings.
    fn of_patch(body: &[u8]) -> Self {
        let Ok(Value::Object(patch)) = json::parse(body, limits::SHORT_BODY_JSON) else {
            return Self::Ordinary;
        };
        let is_urgent = |(name, value): (&String, &Value)| match name.as_str() {
            "status" => value == "paused" || value == "suspended",
            "enabled" => value == false,
            "is_active" => value.is_boolean(),
            "default_effect" => value == "deny",
            "verify_requires_target" | "registered_resources_only" => value == true,
            _ => false,
        };
        if !patch.is_empty() && patch.iter().all(is_urgent) { Self::Urgent } else { Self::Ordinary }
    }
}

/// Returns the request with its purpose in the extensions.
///
/// # Errors
///
/// If the body decides, and does not arrive in time.
pub async fn mark(request: Request) -> Result<Request, Problem> {
    let route = request.extensions().get::<MatchedPath>().map_or("", MatchedPath::as_str);
    let of_route = Purpose::of_route(request.method(), route);
    let (mut parts, body) = request.into_parts();
    let (purpose, body) = match of_route {
        Some(purpose) => (purpose, body),
        None => Box::pin(in_time(read_patch(body))).await?,
    };
    if purpose != Purpose::Ordinary {
        parts.extensions.insert(purpose);
    }
    Ok(Request::from_parts(parts, body))
}

/// Reads a body while it is short enough to be urgent. Returns its purpose, and the whole body.
async fn read_patch(body: Body) -> (Purpose, Body) {
    if body.size_hint().lower() > limits::URGENT_PATCH_MAX_BYTES as u64 {
        return (Purpose::Ordinary, body);
    }
    let (mut start, mut rest) = (Vec::new(), body.into_data_stream());
    loop {
        match rest.next().await {
            None => return (Purpose::of_patch(&start), Body::from(start)),
            Some(Ok(part)) if start.len() + part.len() <= limits::URGENT_PATCH_MAX_BYTES => {
                start.extend_from_slice(&part);
            }
            Some(other) => {
                let read = stream::iter([Ok(start.into()), other]);
                return (Purpose::Ordinary, Body::from_stream(read.chain(rest)));
            }
        }
    }
}
