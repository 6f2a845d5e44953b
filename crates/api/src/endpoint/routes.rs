//! A router that requires an [`Endpoint`] for every handler.

#[cfg(feature = "openapi")]
mod described;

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

use super::{declaration::Endpoint, table::Endpoints};

#[cfg(not(feature = "openapi"))]
type Handlers = Router<App>;
#[cfg(feature = "openapi")]
type Handlers = utoipa_axum::router::OpenApiRouter<App>;

/// Handlers, together with their declarations.
#[derive(Default)]
#[must_use]
pub struct Routes {
    router: Handlers,
    endpoints: Endpoints,
}

impl Routes {
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds the handler in a `routes!`, at the method and path in its `#[utoipa::path]` attribute.
    #[cfg(not(feature = "openapi"))]
    pub fn route<T: 'static>(
        self,
        ((method, path), handler): ((Method, &str), impl Handler<T, App>),
        endpoint: Endpoint,
    ) -> Self {
        let filter = method.clone().try_into().expect("axum can route every standard method");
        self.add(Some(method), path, routing::on(filter, handler), endpoint)
    }

    /// Adds a GET handler that utoipa does not describe.
    pub fn get<T: 'static>(
        self,
        path: &str,
        handler: impl Handler<T, App>,
        endpoint: Endpoint,
    ) -> Self {
        self.add(Some(Method::GET), path, routing::get(handler), endpoint)
    }

    /// Adds a POST handler that utoipa does not describe.
    pub fn post<T: 'static>(
        self,
        path: &str,
        handler: impl Handler<T, App>,
        endpoint: Endpoint,
    ) -> Self {
        self.add(Some(Method::POST), path, routing::post(handler), endpoint)
    }

    /// Adds a handler for all remaining methods of `path`.
    pub fn any<T: 'static>(
        self,
        path: &str,
        handler: impl Handler<T, App>,
        endpoint: Endpoint,
    ) -> Self {
        self.add(None, path, routing::any(handler), endpoint)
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

    #[cfg_attr(
        not(feature = "openapi"),
        expect(clippy::useless_conversion, reason = "`Handlers` is already a `Router`")
    )]
    pub fn into_parts(self) -> (Router<App>, Endpoints) {
        (self.router.into(), self.endpoints)
    }

    fn add(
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
