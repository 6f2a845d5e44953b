//! Server-rendered pages: sign-in, consent and approvals.
//!
//! They are outside `/v1`, take forms, and render errors as HTML. The dashboard is separate and
//! uses only the API.

mod approval;
pub mod compression;
pub mod dashboard;
pub mod layout;
mod sign_in;

use authrai_http::app::App;
use axum::Router;

/// Returns the page routes, except those of the authorization servers.
pub(super) fn router() -> Router<App> {
    sign_in::router().merge(approval::router())
}
