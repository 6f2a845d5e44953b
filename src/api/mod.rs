//! The HTTP API: one file for each noun, with its routes.
//!
//! The type of the caller proves authority (`auth`), and the type `serving::Serving` proves
//! freshness. A handler turns a DTO into a command and the result into a DTO. `wire` has the DTOs,
//! `error` the HTTP status of each refusal, and `openapi` the document that is generated from the
//! same code.

mod agents;
mod anyone;
mod api_keys;
mod app;
mod approvals;
mod audit;
mod auth;
mod auth_failures;
mod backup;
mod before_routing;
mod billing;
mod body;
mod body_limits;
mod body_timeout;
mod budget;
mod caller_rate;
mod catch_up;
mod client;
mod cluster;
mod dashboard;
mod domains;
mod error;
mod error_format;
mod examples;
mod fields;
mod forward_auth;
mod forwarding;
mod health;
mod idempotency;
mod identities;
mod last_known;
mod long_work;
mod malformed;
mod metrics;
mod notes;
mod oauth;
mod openapi;
mod organizations;
mod page_renderer;
mod pagination;
mod policies;
mod problem;
mod purpose;
mod query;
mod quick;
mod rate;
mod refusals;
mod reply;
mod request;
mod request_id;
mod resources;
mod rounds;
mod route;
mod rule_schema;
mod rules;
mod schema;
mod series;
mod serving;
mod session;
mod settings;
mod signature_checks;
mod signed;
mod tokens;
mod trace;
mod trusted_issuers;
mod unknown_parameters;
mod verify;
mod views;
mod webhooks;
mod wire;

use std::sync::Arc;

use axum::{Router, middleware};
use utoipa_axum::router::OpenApiRouter;

use body_limits::BodyLimits;
use unknown_parameters::Parameterless;

pub use app::{App, Parts};
pub use auth_failures::AuthFailures;
pub use before_routing::{starting, too_many_fields, too_many_requests};
pub use budget::Budgets;
pub use client::network;
pub use forwarding::{ForwardedRequests, other_voters_stop};
pub use long_work::LongWork;
pub use malformed::AmbiguousLength;
pub use metrics::{ShedReason, connection_shed, install as install_metrics, metrics_router};
pub use page_renderer::PageRenderer;
pub use problem::Code;
pub use quick::Api;
pub use rate::{AddressRates, KeyRates};
pub use refusals::Refusals;
pub use rounds::ReadRounds;
pub use route::{Access, Route};
pub use signature_checks::SignatureChecks;
pub use views::PublishedViews;

/// Returns the router of the whole API.
pub fn router(app: App) -> Router {
    let (routes, description) = routes(app.address_rates.as_ref()).split_for_parts();
    let table = openapi::route_table(&description);
    series::register(&table);
    let state =
        (app.clone(), Parameterless::of(table), BodyLimits::of(&openapi::complete(&description)));
    let router = routes
        .merge(openapi::router(&description, &app.public_url))
        .merge(dashboard::router())
        .merge(oauth::router())
        .fallback(|| async { problem::no_such_route() })
        .layer(middleware::from_fn_with_state(state, request::layer));
    let router = match app.voter {
        true => router,
        false => {
            let state = (app.clone(), forwarding::ForwardingLimits::default());
            router.layer(middleware::from_fn_with_state(state, forwarding::forward_writes))
        }
    };
    router.with_state(app)
}

/// Returns the OpenAPI document without the servers, which differ between clusters.
pub fn document() -> serde_json::Value {
    openapi::with_oauth(&routes(None).into_openapi())
}

/// Returns every route in the OpenAPI document.
pub fn route_table() -> Vec<Route> {
    openapi::route_table(&routes(None).into_openapi())
}

/// Returns the router with all routes of the OpenAPI document. A verification passes the layer that
/// counts addresses only if their rate is limited.
fn routes(address_rates: Option<&Arc<AddressRates>>) -> OpenApiRouter<App> {
    let verifying = verify::router().merge(forward_auth::router());
    let verify = match address_rates {
        Some(rates) => {
            verifying.layer(middleware::from_fn_with_state(Arc::clone(rates), rate::limit_address))
        }
        None => verifying,
    };
    let nouns = OpenApiRouter::new()
        .merge(agents::router())
        .merge(tokens::router())
        .merge(verify)
        .merge(policies::router())
        .merge(settings::router())
        .merge(approvals::router())
        .merge(audit::router())
        .merge(api_keys::router())
        .merge(domains::router())
        .merge(resources::router())
        .merge(trusted_issuers::router())
        .merge(identities::router())
        .merge(organizations::router())
        .merge(cluster::router())
        .merge(backup::router())
        .merge(webhooks::router())
        .merge(billing::router())
        .merge(session::router());
    openapi::described().nest("/v1", nouns).merge(health::router())
}
