//! The checked-in OpenAPI document, which `scripts/openapi` generates. A node serves it, and takes
//! each route's parameters and body limits from it.

use authrai_api_base::{admission::budget::Shared, app::App};
use axum::{Router, body::Bytes, http::header, middleware, response::Response, routing::get};
use serde_json::{Value, json};
use utoipa_swagger_ui::{Config, SwaggerUi};

use super::pages::compression;

/// The OpenAPI document without `servers`, which differs per cluster.
pub const DOCUMENT: &str = include_str!("../../../docs/reference/openapi.json");

/// Parses [`DOCUMENT`].
pub fn parse() -> Value {
    DOCUMENT.parse().expect("the file is JSON")
}

/// Removes the OAuth endpoints, which follow their RFCs instead of the REST API's conventions.
pub fn remove_oauth(document: &mut Value) {
    let paths = document["paths"].as_object_mut().into_iter().flatten();
    for operations in paths.filter_map(|(_, item)| item.as_object_mut()) {
        operations.retain(|_, operation| operation["tags"][0] != "OAuth");
    }
}

/// Returns the router for `/openapi.json` and Swagger UI at `/docs`.
pub fn router(document: &mut Value, public_url: &str) -> Router<App> {
    // Swagger UI sends requests to the first server, and browsers block cross-origin ones.
    document["servers"] = json!([
        {"url": "/", "description": "The node that serves this page."},
        {"url": public_url, "description": "The public URL of the API."},
    ]);
    let document = Bytes::from(document.to_string());
    let swagger: Router<App> = SwaggerUi::new("/docs")
        .config(Config::from("/openapi.json").persist_authorization(false))
        .into();
    Router::new()
        .route(
            "/openapi.json",
            get(move || async move { ([(header::CONTENT_TYPE, "application/json")], document) }),
        )
        .merge(swagger.layer(middleware::map_response(compression::negotiate)))
        // These bytes are embedded in the binary or rendered at startup.
        .layer(middleware::map_response(|mut response: Response| async {
            response.extensions_mut().insert(Shared);
            response
        }))
}
