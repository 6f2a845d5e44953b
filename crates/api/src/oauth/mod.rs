//! Per-tenant OAuth 2.0 endpoints, where agents get tokens with any OAuth client and people connect
//! MCP hosts.
//!
//! Each environment of an organization is its own authorization server, with the issuer
//! `{tokens.issuer}/o/{organization}/{environment}`. One of them may use `tokens.issuer` itself.
//! These routes are outside `/v1` because they take forms and return OAuth errors (RFC 6749,
//! section 5.2).

mod access;
mod asserted;
mod caller;
mod client_auth;
mod consent;
mod error;
mod grant_client;
mod grants;
pub mod identities;
mod inspect;
mod metadata;
mod register;
mod request;
mod revoke;
mod server;
mod token;
mod try_token;
mod workload;

use authrai_api_base::admission::purpose::Purpose;
use axum::{
    extract::Request,
    http::{HeaderValue, Method, StatusCode, header},
    middleware::{self, Next},
    response::{IntoResponse, Response},
};

use server::{METADATA, OPENID_METADATA};

use crate::endpoint::{Endpoint, Forwarding, Retry, Routes, Urgency};

pub(super) use access::is_of_another;
pub(super) use client_auth::bearer_of_basic;
pub(super) use error::{challenge_for, oauth_for};
pub(super) use inspect::introspect;
pub(super) use metadata::without_server_error;
pub(super) use request::read_form;
pub(super) use server::tenant_in;
pub(super) use try_token::try_token;

/// Returns the routes of all authorization servers.
pub(super) fn router() -> Routes {
    let tenant = "/o/{organization}/{environment}";
    let mut routes = endpoints("").merge(endpoints(tenant));
    for name in [METADATA, OPENID_METADATA] {
        for path in [name.to_owned(), format!("{name}{tenant}"), format!("{tenant}{name}")] {
            routes = routes.get(&path, metadata::document, Endpoint::READ);
        }
    }

    routes
        .layer(middleware::from_fn(allow_browsers))
        // These pages are for people, so they get no CORS headers.
        .get(
            "/upstreams/{id}/callback",
            consent::callback,
            Endpoint::write(Urgency::Ordinary, Retry::Never),
        )
        .merge(consent_page(""))
        .merge(consent_page(tenant))
}

/// Returns the consent page for issuers whose path matches `base`.
fn consent_page(base: &str) -> Routes {
    let path = format!("{base}/oauth/authorize");
    Routes::new().get(&path, consent::authorize, Endpoint::PAGE).post(
        &path,
        consent::authorize,
        Endpoint::write(Urgency::Ordinary, Retry::Never),
    )
}

/// Returns the endpoints for issuers whose path matches `base`.
fn endpoints(base: &str) -> Routes {
    let write = Endpoint::write(Urgency::Ordinary, Retry::Never);
    let revocation = Endpoint::write(Urgency::Urgent, Retry::Safe);
    let introspection = Endpoint::READ
        .with_purpose(Purpose::Introspection)
        .with_forwarding(Forwarding::IfAssertion);

    Routes::new()
        .post(&format!("{base}/oauth/token"), token::issue, write)
        .post(&format!("{base}/oauth/introspect"), inspect::introspect, introspection)
        .post(&format!("{base}/oauth/revoke"), revoke::revoke, revocation)
        .post(&format!("{base}/oauth/register"), register::register, write)
}

/// Returns the router pattern of `path` if it is an introspection endpoint.
pub(super) fn introspection_route(path: &str) -> Option<&'static str> {
    let issuer = path.strip_suffix("/oauth/introspect")?;
    if issuer.is_empty() {
        return Some("/oauth/introspect");
    }
    let (organization, environment) = issuer.strip_prefix("/o/")?.split_once('/')?;
    (!organization.is_empty() && matches!(environment, "live" | "test"))
        .then_some("/o/{organization}/{environment}/oauth/introspect")
}

/// Returns whether `path` is a token, introspection, revocation or registration endpoint.
pub(super) fn is_endpoint(path: &str) -> bool {
    (path.starts_with("/oauth/") || path.starts_with("/o/"))
        && ["/oauth/token", "/oauth/introspect", "/oauth/revoke", "/oauth/register"]
            .iter()
            .any(|end| path.ends_with(end))
}

/// Returns whether `path` is an authorization server's metadata.
pub(super) fn is_metadata(path: &str) -> bool {
    [METADATA, OPENID_METADATA].into_iter().any(|well_known| {
        path.starts_with(well_known) || (path.starts_with("/o/") && path.ends_with(well_known))
    })
}

/// Enables CORS for these routes. They ignore cookies and sessions, so no site can use them to act
/// as a person.
pub(super) async fn allow_browsers(request: Request, next: Next) -> Response {
    let is_preflight = request.method() == Method::OPTIONS;
    let requested_headers = request.headers().get(header::ACCESS_CONTROL_REQUEST_HEADERS).cloned();
    let mut response =
        if is_preflight { StatusCode::NO_CONTENT.into_response() } else { next.run(request).await };

    let headers = response.headers_mut();
    headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"));
    if is_preflight {
        headers.insert(header::ACCESS_CONTROL_ALLOW_METHODS, HeaderValue::from_static("GET, POST"));
        if let Some(requested_headers) = requested_headers {
            headers.insert(header::ACCESS_CONTROL_ALLOW_HEADERS, requested_headers);
        }
    }

    response
}
