//! The pages that the node renders for people: signing in, consent and approvals.
//!
//! They are not below `/v1`, take forms, and answer every problem with a page. This module must not know
//! the dashboard, which uses nothing but the API.

mod approval;
pub mod layout;
mod sign_in;

use axum::Router;

use super::app::App;

/// Returns the routes of the pages, except for those of an authorization server.
pub(super) fn router() -> Router<App> {
    sign_in::router().merge(approval::router())
}
