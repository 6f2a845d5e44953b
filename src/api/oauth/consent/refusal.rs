//! The pages that end a request before the person's decision.
//!
//! Such an error never goes to the redirect URI: a link could otherwise send people anywhere through this
//! server (RFC 9700, section 4.11.2).

use axum::{
    http::StatusCode,
    response::{IntoResponse, Response},
};
use maud::{Markup, html};

use crate::api::{pages::layout::Page, problem::Problem};

/// Why a person cannot decide on a request.
pub enum Stop {
    /// A cause that other routes have too, such as an outage.
    Problem(Problem),
    /// A fault of the request or of its client.
    Refused(Box<Refusal>),
}

/// The explanation of such a fault.
pub struct Refusal {
    status: StatusCode,
    /// The error of RFC 6749, section 4.1.2.1, for the developer of the client.
    error: &'static str,
    cause: Markup,
    remedy: Markup,
}

impl Stop {
    /// Refuses a request that the client must change.
    pub fn invalid(error: &'static str, cause: Markup) -> Self {
        let remedy = html! { p { "Connect again from the application. If this page returns, tell its developer." } };
        Self::Refused(Box::new(Refusal { status: StatusCode::BAD_REQUEST, error, cause, remedy }))
    }

    /// Refuses a client that the organisation does not allow.
    pub fn not_allowed(cause: Markup) -> Self {
        let remedy = html! { p { "Ask an administrator of your organisation." } };
        let (status, error) = (StatusCode::FORBIDDEN, "unauthorized_client");
        Self::Refused(Box::new(Refusal { status, error, cause, remedy }))
    }

    /// Replaces the remedy by a command for an administrator. `purpose` continues "An administrator who trusts
    /// the application can".
    pub fn with_command(mut self, purpose: &str, command: &str) -> Self {
        if let Self::Refused(refusal) = &mut self {
            refusal.remedy = html! {
                p { "An administrator who trusts the application can " (purpose) ", with a key of this environment:" }
                pre { (command) }
            };
        }
        self
    }

    /// Returns the response. `place` names the tenant on a page.
    pub fn respond(self, place: impl FnOnce(Page) -> Page) -> Response {
        match self {
            Self::Problem(problem) => problem.into_response(),
            Self::Refused(refusal) => {
                let body = html! {
                    p.notice.danger role="alert" { (refusal.cause) }
                    (refusal.remedy)
                    p.muted.small { "Nothing was shared with it. For its developer: " code { (refusal.error) } }
                };
                let page = Page::new("This application cannot connect", body);
                place(page).status(refusal.status).into_response()
            }
        }
    }
}

impl From<Problem> for Stop {
    fn from(problem: Problem) -> Self {
        Self::Problem(problem)
    }
}

/// Returns text as one word for a shell.
pub fn shell_word(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''"))
}
