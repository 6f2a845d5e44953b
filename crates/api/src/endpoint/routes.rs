//! A router that requires an [`Endpoint`] for every handler.

use std::convert::Infallible;

use authrai_api_base::app::App;
use axum::{
    Router,
    extract::Request,
    handler::Handler,
    http::Method,
    response::Response,
    routing::{self, MethodRouter, Route},
};
use tower::{Layer, Service};
use utoipa::openapi::{OpenApi, PathItem};
use utoipa_axum::router::{OpenApiRouter, UtoipaMethodRouter};

use super::{declaration::Endpoint, table::Endpoints};

/// Handlers, together with their declarations and their OpenAPI description.
#[derive(Default)]
#[must_use]
pub struct Routes {
    router: OpenApiRouter<App>,
    endpoints: Endpoints,
}

impl Routes {
    pub fn new() -> Self {
        Self::default()
    }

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

    /// Adds a GET handler that utoipa does not describe.
    pub fn get<T: 'static>(
        self,
        path: &str,
        handler: impl Handler<T, App>,
        endpoint: Endpoint,
    ) -> Self {
        self.undescribed(Some(Method::GET), path, routing::get(handler), endpoint)
    }

    /// Adds a POST handler that utoipa does not describe.
    pub fn post<T: 'static>(
        self,
        path: &str,
        handler: impl Handler<T, App>,
        endpoint: Endpoint,
    ) -> Self {
        self.undescribed(Some(Method::POST), path, routing::post(handler), endpoint)
    }

    /// Adds a handler for all remaining methods of `path`.
    pub fn any<T: 'static>(
        self,
        path: &str,
        handler: impl Handler<T, App>,
        endpoint: Endpoint,
    ) -> Self {
        self.undescribed(None, path, routing::any(handler), endpoint)
    }

    pub fn merge(mut self, other: Self) -> Self {
        self.endpoints.merge(other.endpoints);
        Self { router: self.router.merge(other.router), ..self }
    }

    /// Wraps the handlers added so far in `layer`.
    pub fn layer<L, S>(self, layer: L) -> Self
    where
        L: Layer<Route, Service = S> + Clone + Send + Sync + 'static,
        S: Service<Request, Response = Response, Error = Infallible>
            + Clone
            + Send
            + Sync
            + 'static,
        S::Future: Send + 'static,
    {
        Self { router: self.router.layer(layer), ..self }
    }

    pub fn into_parts(self) -> (Router<App>, OpenApi, Endpoints) {
        let (router, description) = self.router.split_for_parts();
        (router, description, self.endpoints)
    }

    fn undescribed(
        mut self,
        method: Option<Method>,
        path: &str,
        handler: MethodRouter<App>,
        endpoint: Endpoint,
    ) -> Self {
        self.endpoints.insert(method, path, endpoint);
        Self { router: self.router.route(path, handler), ..self }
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
