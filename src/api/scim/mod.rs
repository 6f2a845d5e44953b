//! The SCIM service of each identity provider (RFC 7644), through which it reports that a person has left.
//!
//! Its routes are not below `/v1`: they have a credential of their own (`provider`), and answer in the forms
//! of SCIM. `users` reads users, and `writes` changes them. This module must not know the attributes of a user.

mod discovery;
mod provider;
mod users;
mod writes;

use axum::{
    Router,
    routing::{any, get, post},
};

use super::{app::App, problem::Code};

/// Returns the routes of all SCIM services.
pub(super) fn router() -> Router<App> {
    let at = |path| format!("/scim/v2/{{provider_id}}{path}");
    let user = get(users::get).put(writes::replace).patch(writes::patch).delete(writes::delete);
    let unknown = Code::NO_SUCH_ROUTE.problem(
        "This SCIM service has only /Users, /ServiceProviderConfig, /ResourceTypes and /Schemas. \
         Switch off the provisioning of groups: AuthRAI reads them at each sign-in.",
    );
    Router::new()
        .route(&at("/Users"), get(users::list).post(writes::create))
        .route(&at("/Users/{user_id}"), user)
        .route(&at("/Users/.search"), post(users::search))
        .route(&at("/.search"), post(users::search))
        .route(&at("/ServiceProviderConfig"), get(discovery::features))
        .route(&at("/ResourceTypes"), get(discovery::resource_types))
        .route(&at("/ResourceTypes/User"), get(discovery::resource_type))
        .route(&at("/Schemas"), get(discovery::schemas))
        .route(&at("/Schemas/{schema_id}"), get(discovery::schema))
        .route(&at("/{*other}"), any(unknown))
}
