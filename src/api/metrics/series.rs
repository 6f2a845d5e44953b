//! Registers every series of the API's metrics when the node starts.
//!
//! Prometheus computes a rate from the difference between two values. If a series appeared with its
//! first event, that event would be missing from every rate and would raise no alert. So each label
//! whose values are known has all of its series from the start. A status that the OpenAPI document
//! does not describe for a route adds its series later.

use axum::http::{Method, StatusCode};

use super::Answers;
use crate::api::{metrics, openapi::route::Route};
/// Registers the series of these routes, and those of the API that do not depend on a route.
pub(crate) fn register(routes: &[Route]) {
    for route in routes {
        let Ok(method) = route.method.parse::<Method>() else { continue };
        for status in &route.statuses {
            if let Ok(status) = StatusCode::from_u16(*status) {
                Answers::of(&method, &route.path, status);
            }
        }
    }
    metrics::register();
}
