//! Collects the routes' OpenAPI descriptions along with their handlers.

use authrai_api_base::app::App;
use axum::http::Method;
use utoipa::openapi::{OpenApi, PathItem};
use utoipa_axum::router::{OpenApiRouter, UtoipaMethodRouter};

use super::{Endpoint, Endpoints, Routes};

impl Routes {
    /// Returns an empty router that adds its routes to `description`.
    pub fn with_openapi(description: OpenApi) -> Self {
        Self { router: OpenApiRouter::with_openapi(description), ..Self::default() }
    }

    /// Adds a handler at the method and path in its `#[utoipa::path]` attribute.
    pub fn route(mut self, handler: UtoipaMethodRouter<App>, endpoint: Endpoint) -> Self {
        let (_, description, _) = &handler;
        for (path, item) in &description.paths {
            for method in methods(item) {
                self.endpoints.insert(Some(method), path, endpoint);
            }
        }

        Self { router: self.router.routes(handler), ..self }
    }

    /// Returns the routes' description and their declarations.
    pub fn into_description(self) -> (OpenApi, Endpoints) {
        (self.router.into_openapi(), self.endpoints)
    }
}

/// Returns the methods for which `item` has an operation.
fn methods(item: &PathItem) -> impl Iterator<Item = Method> {
    let operations = [
        (Method::GET, &item.get),
        (Method::POST, &item.post),
        (Method::PUT, &item.put),
        (Method::PATCH, &item.patch),
        (Method::DELETE, &item.delete),
    ];
    operations.into_iter().filter(|(_, operation)| operation.is_some()).map(|(method, _)| method)
}
