//! Error pages shown before the person can decide.
//!
//! These errors are never sent to the redirect URI, which would make this server an open redirector
//! (RFC 9700, section 4.11.2).

use authrai_core::protected_resource::{AllowedPeople, Exclusion, ProtectedResource};
use authrai_http::problem::Problem;
use axum::{
    http::StatusCode,
    response::{IntoResponse, Response},
};
use maud::{Markup, html};

use crate::api::pages::layout::{Page, untrusted};

/// Why the consent page cannot be shown.
pub enum ConsentError {
    /// A general error, such as an outage.
    Problem(Problem),
    /// A problem with the request or its client.
    Refused(Box<ErrorPage>),
}

/// The content of an error page.
pub struct ErrorPage {
    status: StatusCode,
    /// The error code (RFC 6749, section 4.1.2.1), shown for the client's developer.
    error: &'static str,
    cause: Markup,
    remedy: Markup,
}

impl ConsentError {
    /// Rejects a request that the client must fix.
    pub fn invalid(error: &'static str, cause: Markup) -> Self {
        let remedy = html! { p { "Try connecting again from the application. If you keep seeing \
        this page, contact its developer." } };
        Self::Refused(Box::new(ErrorPage { status: StatusCode::BAD_REQUEST, error, cause, remedy }))
    }

    /// Rejects a client that the organization does not allow.
    pub fn not_allowed(cause: Markup) -> Self {
        let remedy = html! { p { "Ask an administrator of your organization." } };
        let (status, error) = (StatusCode::FORBIDDEN, "unauthorized_client");
        Self::Refused(Box::new(ErrorPage { status, error, cause, remedy }))
    }

    /// Rejects a person whom the resource's `allowed_people` does not include.
    pub fn excluded(resource: &ProtectedResource, why: Exclusion) -> Self {
        let cause = html! {
            "You do not have access to " strong { (untrusted(&resource.name)) } ". "
            @match why {
                Exclusion::Closed | Exclusion::Unregistered => "It has not been opened to people yet.",
                Exclusion::NotInGroups => "You are not in any of its allowed groups. If you just \
                    joined one, sign in again.",
                Exclusion::UnknownGroups(why) => {
                    "It requires a group, but your groups are unknown because " (why.as_str()) "."
                }
            }
        };
        let allow = |people: &str| {
            format!("authrai resource update {} --allowed-people {people}", resource.id)
        };
        let remedy = html! {
            p {
                "Ask an administrator for access. They can set " code { "allowed_people" }
                " on the resource's page in the dashboard, or allow specific groups:"
            }
            pre { (allow(r#"'{"groups":["GROUP"]}'"#)) }
            @if matches!(resource.allowed_people, AllowedPeople::Groups(_)) {
                p { "The command replaces the list, so it must include the current groups." }
            } @else {
                p { "To allow everyone in the organization:" }
                pre { (allow("everyone")) }
            }
        };
        let (status, error) = (StatusCode::FORBIDDEN, "access_denied");
        Self::Refused(Box::new(ErrorPage { status, error, cause, remedy }))
    }

    /// Replaces the remedy with a command for an administrator. `purpose` completes "An
    /// administrator who trusts the application can".
    pub fn with_command(mut self, purpose: &str, command: &str) -> Self {
        if let Self::Refused(refusal) = &mut self {
            refusal.remedy = html! {
                p { "An administrator who trusts the application can " (purpose) ", using a key for this environment:" }
                pre { (command) }
            };
        }
        self
    }

    /// Renders the response. `place` adds the tenant to the page.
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

impl From<Problem> for ConsentError {
    fn from(problem: Problem) -> Self {
        Self::Problem(problem)
    }
}

/// Quotes a string as a single shell word.
pub fn shell_word(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''"))
}
