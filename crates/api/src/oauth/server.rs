//! Resolves a request path to its tenant's authorization server.

use authrai_api_base::{
    app::App,
    freshness::catch_up::find,
    problem::{Problem, no_such_route},
    request::client::Client,
};
use authrai_core::{
    State,
    id::{Environment, Tenant},
};
use authrai_protocol::oauth::is_discoverable;
use axum::{extract::FromRequestParts, http::request::Parts};

/// The well-known metadata path (RFC 8414, section 3).
pub const METADATA: &str = "/.well-known/oauth-authorization-server";
/// The well-known metadata path for OpenID Connect Discovery 1.0 (section 4).
pub const OPENID_METADATA: &str = "/.well-known/openid-configuration";

/// An authorization server.
pub struct Server {
    /// The tenant whose agents are its clients.
    pub tenant: Tenant,
    /// The `iss` of its tokens, and the base URL of its endpoints.
    pub issuer: String,
}

impl Server {
    /// Returns the server of a tenant.
    pub fn of(app: &App, state: &State, tenant: Tenant) -> Self {
        Self { tenant, issuer: app.issuer_of(state, tenant) }
    }
}

impl FromRequestParts<App> for Server {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, app: &App) -> Result<Self, Problem> {
        let path = parts.uri.path();
        let path = path
            .strip_prefix(METADATA)
            .or_else(|| path.strip_prefix(OPENID_METADATA))
            .unwrap_or(path);
        let path_tenant = if path.starts_with("/o/") {
            Some(tenant_in(path).ok_or_else(no_such_route)?)
        } else {
            None
        };
        if !is_discoverable(&app.issuer, &app.public_url) {
            return Err(no_such_route());
        }

        let server = find(app, Client::anonymous(&parts.extensions), || {
            let view = app.views.without_lease();
            Ok(path_tenant
                .or_else(|| app.root.tenant(&view.state))
                .filter(|tenant| view.state.organizations.is_open(tenant.org))
                .map(|tenant| Self::of(app, &view.state, tenant)))
        })
        .await?;
        server.ok_or_else(no_such_route)
    }
}

/// Parses the tenant in a path, without checking that it exists.
pub fn tenant_in(path: &str) -> Option<Tenant> {
    let mut segments = path.strip_prefix("/o/")?.split('/');
    let org = segments.next()?.parse().ok()?;
    let name = segments.next()?;
    let environment =
        Environment::ALL.into_iter().find(|environment| environment.as_str() == name)?;
    Some(Tenant { org, environment })
}
