//! Server-rendered pages: sign-in, consent and approvals.
//!
//! They are outside `/v1`, take forms, and render errors as HTML. The dashboard is separate and
//! uses only the API.

mod approval;
pub mod compression;
pub mod dashboard;
pub mod layout;
mod sign_in;

use crate::endpoint::Routes;

/// Returns the page routes, except those of the authorization servers.
pub(super) fn router() -> Routes {
    sign_in::router().merge(approval::router())
}
