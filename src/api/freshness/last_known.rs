//! The answers that a node gives without a lease, from its last state: the public keys, the metadata
//! of OAuth, and the status of the cluster.
//!
//! None of them grants or changes anything, and each says that it can be out of date. Every other route
//! needs a lease.

use std::convert::Infallible;

use authrai_cluster::NotReady;
use axum::{
    extract::FromRequestParts,
    http::{HeaderValue, request::Parts},
    response::{IntoResponseParts, ResponseParts},
};

use super::{catch_up::MIN_INDEX, serving::unavailable};
use crate::api::{
    app::App,
    extract::{Operator, auth::admit_known_operator},
    problem::{Code, Problem},
};

/// Whether an answer can lack changes that the cluster has acknowledged. As a part of a response, it adds
/// `AuthRAI-Stale: true` in that case.
#[derive(Debug, Clone, Copy)]
pub struct Stale(pub bool);

impl Stale {
    /// Checks the lease. Call it before the view is loaded.
    pub fn of(app: &App) -> Self {
        Self(!app.handle.may_serve())
    }
}

impl IntoResponseParts for Stale {
    type Error = Infallible;

    fn into_response_parts(self, mut parts: ResponseParts) -> Result<ResponseParts, Infallible> {
        if self.0 {
            parts.headers_mut().insert("authrai-stale", HeaderValue::from_static("true"));
        }
        Ok(parts)
    }
}

/// Returns whether this node will never learn of another change, because it was removed.
fn is_removed(reason: &NotReady) -> bool {
    matches!(reason, NotReady::Removed | NotReady::ReportedRemoved { .. })
}

/// Returns whether this node only lags behind the cluster, and can still catch up.
pub fn is_only_behind(app: &App) -> bool {
    let is_lost = |reason: &NotReady| {
        is_removed(reason) || matches!(reason, NotReady::Diverged | NotReady::Rebuilding)
    };
    !app.handle.reasons_not_ready().iter().any(is_lost)
}

/// An operator who only reads the status. Without a lease, the key must be valid in the node's last
/// state. Any other key then gets a 503, because it can be newer than this node's state.
pub struct Observer {
    /// The node that serves the request.
    pub app: App,
    /// Whether the key was checked without a lease.
    pub stale: Stale,
}

impl FromRequestParts<App> for Observer {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, app: &App) -> Result<Self, Problem> {
        if app.handle.may_serve() || parts.headers.contains_key(&MIN_INDEX) {
            match Operator::from_request_parts(parts, app).await {
                Ok(_) => return Ok(Self { app: app.clone(), stale: Stale(false) }),
                // The lease has just ended.
                Err(problem)
                    if problem.code == Code::VERIFICATION_UNAVAILABLE
                        && !parts.headers.contains_key(&MIN_INDEX) => {}
                Err(problem) => return Err(problem),
            }
        }
        if app.handle.reasons_not_ready().iter().any(is_removed) {
            return Err(unavailable(app));
        }
        admit_known_operator(app, parts)?;
        Ok(Self { app: app.clone(), stale: Stale(true) })
    }
}
