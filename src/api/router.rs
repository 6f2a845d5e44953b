//! Assembles the routes, their layers and the OpenAPI document.

use std::sync::Arc;

use authrai_http::{
    admission::rate::{AddressRates, limit_address},
    app::App,
    extract::{body_limits::BodyLimits, unknown_parameters::Parameterless},
    metrics, problem,
    request::route::{self, Route},
};
use axum::middleware;
use utoipa_axum::router::OpenApiRouter;

use super::{layers::Api, oauth, openapi, pages, routes, scim};

/// Builds the API.
pub fn of(app: &App) -> Api {
    let (routes, description) = routes(app.address_rates.as_ref()).split_for_parts();
    let document = openapi::complete(description);
    let table = route::all(&document);
    metrics::register(&table);
    let body_limits = BodyLimits::of(&document);
    let router = routes
        .merge(openapi::router(document, &app.public_url))
        .merge(pages::dashboard::router())
        .merge(oauth::router())
        .merge(scim::router())
        .merge(pages::router())
        .fallback(|| async { problem::no_such_route() });
    Api::new(app, router, Parameterless::of(table), body_limits)
}

/// Returns the OpenAPI document without `servers`, which differs per cluster.
pub fn document() -> serde_json::Value {
    openapi::with_oauth(openapi::complete(routes(None).into_openapi()))
}

/// Returns every route in the OpenAPI document.
pub fn route_table() -> Vec<Route> {
    route::all(&openapi::complete(routes(None).into_openapi()))
}

/// Builds the router for all routes in the OpenAPI document. Verification gets the per-address
/// layer only if that rate limit is enabled.
fn routes(address_rates: Option<&Arc<AddressRates>>) -> OpenApiRouter<App> {
    let verifying = routes::tokens::verify::router().merge(routes::tokens::forward_auth::router());
    let verify = match address_rates {
        Some(rates) => {
            verifying.layer(middleware::from_fn_with_state(Arc::clone(rates), limit_address))
        }
        None => verifying,
    };
    openapi::described()
        .merge(routes::agents::router())
        .merge(routes::tokens::router())
        .merge(verify)
        .merge(routes::tokens::calls::router())
        .merge(routes::tokens::call_batch::router())
        .merge(routes::tokens::upstream::router())
        .merge(routes::policies::router())
        .merge(routes::budgets::router())
        .merge(routes::organization::settings::router())
        .merge(routes::configuration::router())
        .merge(routes::tokens::approvals::router())
        .merge(routes::audit::router())
        .merge(routes::audit::activity::router())
        .merge(routes::audit::event_stream::router())
        .merge(routes::audit::proofs::router())
        .merge(routes::audit::stats::router())
        .merge(routes::organization::api_keys::router())
        .merge(routes::containment::router())
        .merge(routes::organization::domains::router())
        .merge(routes::resources::router())
        .merge(routes::tokens::grants::router())
        .merge(routes::trusted_issuers::router())
        .merge(routes::agents::identities::router())
        .merge(routes::identity_providers::router())
        .merge(routes::identity_providers::scim_secret::router())
        .merge(routes::cluster::organizations::router())
        .merge(routes::cluster::settings::router())
        .merge(routes::cluster::router())
        .merge(routes::cluster::key_file::router())
        .merge(routes::cluster::backup::router())
        .merge(routes::webhooks::router())
        .merge(routes::organization::billing::router())
        .merge(routes::people::router())
        .merge(routes::people::me::router())
        .merge(routes::search::router())
        .merge(routes::people::session::router())
        .merge(routes::health::router())
}
