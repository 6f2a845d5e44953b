//! The fast path, which sends verifications straight to their handlers.
//!
//! The router would cost as much as the verification itself, so these requests run only [`around`]
//! and their handler. A request that needs any other layer goes to the router, and so does
//! everything that changes state.

use authrai_api_base::{
    admission::purpose::Purpose,
    app::App,
    extract::body_limits::BodyLimit,
    request::{client::Share, request_id::RequestId},
};
use axum::{
    extract::Request,
    handler::Handler,
    http::{Method, header},
    response::Response,
};

use super::{request::around, trace};
use crate::{
    endpoint::Endpoints,
    oauth,
    routes::{
        people::session,
        tokens::{forward_auth, verify},
    },
};

const VERIFY: &str = "/v1/tokens/verify";
const VERIFY_BATCH: &str = "/v1/tokens/verify/batch";

/// A route on the fast path.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum FastRoute {
    Verify,
    VerifyBatch,
    ForwardAuth,
    ForwardAuthBelow,
    Introspect,
}

impl FastRoute {
    /// Returns the request's route and its router pattern, unless the request needs the router.
    pub fn of(app: &App, request: &Request) -> Option<(Self, &'static str)> {
        Self::matching(request).filter(|(route, _)| !route.needs_layers(app, request))
    }

    fn matching(request: &Request) -> Option<(Self, &'static str)> {
        let method = request.method();
        let path = request.uri().path();
        if let Some(rest) = path.strip_prefix(forward_auth::PATH) {
            return match rest {
                // Leave HEAD to the router, which strips the response body.
                _ if method == Method::HEAD => None,
                "" => Some((Self::ForwardAuth, forward_auth::PATH)),
                "/" => None,
                _ if rest.starts_with('/') => Some((Self::ForwardAuthBelow, forward_auth::BELOW)),
                _ => None,
            };
        }

        if method != Method::POST || request.uri().query().is_some() {
            return None;
        }
        match path {
            VERIFY => Some((Self::Verify, VERIFY)),
            VERIFY_BATCH => Some((Self::VerifyBatch, VERIFY_BATCH)),
            path => Some((Self::Introspect, oauth::introspection_route(path)?)),
        }
    }

    /// Returns whether any of the router's layers would act on the request.
    fn needs_layers(self, app: &App, request: &Request) -> bool {
        let headers = request.headers();
        // Without an `Authorization` header, the client may authenticate with an assertion in the
        // body. Consuming an assertion requires a write.
        let may_write = self == Self::Introspect && !headers.contains_key(header::AUTHORIZATION);
        (may_write && !app.voter)
            || trace::continues_trace(headers)
            || app.address_rates.is_some()
            || session::has_key_cookie(app, request)
    }

    fn handle(self, app: App, request: Request) -> impl Future<Output = Response> {
        match self {
            Self::Verify => Handler::call(verify::verify, request, app),
            Self::VerifyBatch => Handler::call(verify::verify_batch, request, app),
            Self::ForwardAuth => Handler::call(forward_auth::forward_auth, request, app),
            Self::ForwardAuthBelow => Handler::call(forward_auth::forward_auth_below, request, app),
            Self::Introspect => Handler::call(oauth::introspect, request, app),
        }
    }
}

/// The fast path, with the body limits that the router would look up for each request.
#[derive(Clone, Copy)]
pub struct FastPath {
    verify: BodyLimit,
    verify_batch: BodyLimit,
}

impl FastPath {
    pub fn new(endpoints: &Endpoints) -> Self {
        let limit_of = |path| {
            endpoints
                .get(&Method::POST, path)
                .map_or(BodyLimit::DEFAULT, |endpoint| endpoint.body_limit)
        };
        Self { verify: limit_of(VERIFY), verify_batch: limit_of(VERIFY_BATCH) }
    }

    /// Handles a request that [`FastRoute::of`] accepted.
    pub async fn respond(
        &self,
        app: &App,
        (route, pattern): (FastRoute, &str),
        mut request: Request,
    ) -> Response {
        let id = RequestId::from_headers(request.headers());
        self.prepare(route, &mut request, &id);

        let response = around(app, pattern, Share::Common, id, request, |request| {
            route.handle(app.clone(), request)
        })
        .await;
        yield_before_responding().await;
        response
    }

    /// Adds the extensions that the handler reads.
    fn prepare(&self, route: FastRoute, request: &mut Request, id: &RequestId) {
        let extensions = request.extensions_mut();
        match route {
            FastRoute::Verify => self.verify.attach(extensions),
            FastRoute::VerifyBatch => self.verify_batch.attach(extensions),
            FastRoute::ForwardAuth | FastRoute::ForwardAuthBelow => {}
            FastRoute::Introspect => {
                extensions.insert(Purpose::Introspection);
                extensions.insert(id.clone());
            }
        }
    }
}

/// Yields before responding, so that the thread first reads all other pending requests.
///
/// The thread then runs our code for a whole batch of requests, followed by the kernel's code for
/// that batch. This keeps both hot in the CPU caches, and a client with many connections wakes only
/// once (Larus and Parkes, "Using Cohort Scheduling to Enhance Server Performance", 2002). A busy
/// node serves 40% more verifications, and a lone request is not delayed.
async fn yield_before_responding() {
    tokio::task::yield_now().await;
}
