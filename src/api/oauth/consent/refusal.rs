//! The pages that end a request before the person's decision.
//!
//! Such an error never goes to the redirect URI: a link could otherwise send people anywhere through this
//! server (RFC 9700, section 4.11.2).

use authrai_core::protected_resource::{AllowedPeople, Exclusion, ProtectedResource};
use axum::{
    http::StatusCode,
    response::{IntoResponse, Response},
};
use maud::{Markup, html};

use crate::api::{
    pages::layout::{Page, untrusted},
    problem::Problem,
};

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

    /// Rejects a person whom the resource's `allowed_people` does not include.
    pub fn excluded(resource: &ProtectedResource, why: Exclusion) -> Self {
        let cause = html! {
            "You do not have access to " strong { (untrusted(&resource.name)) } ". "
            @match why {
                Exclusion::Closed | Exclusion::Unregistered => "It has not been opened to people yet.",
                Exclusion::NotInGroups => "You are in none of its allowed groups. If you just joined one, sign in again.",
                Exclusion::UnknownGroups(why) => {
                    "It requires a group, but your groups are unknown because " (why.as_str()) "."
                }
            }
        };
        let command = format!("authrai resource update {} --allowed-people", resource.id);
        let remedy = html! {
            p {
                "Ask an administrator for access. They can set " code { "allowed_people" }
                " on the service's page in the dashboard, or allow some groups:"
            }
            pre { (command) r#" '{"groups":["GROUP"]}'"# }
            @if matches!(resource.allowed_people, AllowedPeople::Groups(_)) {
                p { "The command replaces the list, so it must include the current groups." }
            } @else {
                p { "To allow everyone in the organization:" }
                pre { (command) " everyone" }
            }
        };
        let (status, error) = (StatusCode::FORBIDDEN, "access_denied");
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
