//! The API's entry point and the middleware around all handlers. [`Api::new`] lists the layers.

pub mod before_routing;
mod error_format;
mod fast_path;
pub mod forwarding;
mod forwarding_compression;
mod forwarding_limits;
mod request;
mod trace;

use std::sync::Arc;

use authrai_api_base::{admission::tarpit, app::App, request::client::Client};
use axum::{Router, extract::Request, middleware::from_fn_with_state, response::Response};
use futures_util::FutureExt;
use tower::Service;

use self::{
    fast_path::{FastPath, FastRoute},
    forwarding::forward_writes,
    forwarding_limits::ForwardingLimits,
};
use super::endpoint::Endpoints;

/// The API of a running node.
#[derive(Clone)]
pub struct Api {
    router: Router,
    /// `None` if every request goes straight to `router`.
    front: Option<(App, FastPath)>,
}

impl Api {
    /// Wraps `routes` in the API's layers. A request passes through them in this order:
    ///
    /// 1. [`Self::handle`] delays floods of errors, and diverts verifications to the fast path.
    /// 2. On a learner, `forward_writes` sends writes to a voter.
    /// 3. `request::wrap` reads the key cookie, traces, rejects unknown parameters and classifies
    ///    the request. It calls `request::around`, the only part that the fast path runs too.
    ///
    /// A new layer that must see verifications belongs in `around`, or needs a condition in
    /// `FastRoute::needs_layers`.
    pub(super) fn new(app: &App, routes: Router<App>, endpoints: Endpoints) -> Self {
        let endpoints = Arc::new(endpoints);
        let fast_path = FastPath::new(&endpoints);

        // Each layer wraps the ones added before it.
        let mut router = request::wrap(routes, app.clone(), Arc::clone(&endpoints));
        if !app.voter {
            let state = (app.clone(), endpoints, ForwardingLimits::default());
            router = router.layer(from_fn_with_state(state, forward_writes));
        }

        Self { router: router.with_state(app.clone()), front: Some((app.clone(), fast_path)) }
    }

    /// Handles a request.
    pub async fn handle(self: Arc<Self>, request: Request) -> Response {
        let Some((app, fast_path)) = &self.front else { return self.route(request).await };

        let client = Client::anonymous(request.extensions());
        let response = match FastRoute::of(app, &request) {
            Some(route) => fast_path.respond(app, route, request).await,
            None => self.route(request).await,
        };

        if tarpit::counts(response.status()) {
            Box::pin(app.tarpit.delay(client)).await;
        }
        response
    }

    /// Returns the router, which handles every request the same way as [`Self::handle`].
    pub fn router(&self) -> Router {
        self.router.clone()
    }

    /// Transforms the router, for example to add routes. The fast path is unaffected.
    #[must_use]
    pub fn map_router(self, change: impl FnOnce(Router) -> Router) -> Self {
        Self { router: change(self.router), ..self }
    }

    fn route(&self, request: Request) -> impl Future<Output = Response> + use<> {
        self.router().call(request).map(|Ok(response)| response)
    }
}

impl From<Router> for Api {
    /// Serves `router` without any of the API's layers.
    fn from(router: Router) -> Self {
        Self { router, front: None }
    }
}
