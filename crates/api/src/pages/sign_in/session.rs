//! The last step of every sign-in: creating a session and setting its cookie.

use authrai_api_base::{
    app::App,
    auth::{
        cookies::{self, CookieOwner},
        session::mint_cookie,
        session_proof,
    },
    request::context::context_of,
};
use authrai_core::{
    Action, Actor, Decide, PersonRejection, Rejection,
    id::{OrgId, PersonId, SessionId},
    reply::SignedIn,
    session::NewSession,
};
use authrai_node::actors::CommandError;
use authrai_sys::mint;
use axum::{
    http::{header, request::Parts},
    response::{IntoResponse, Response},
};
use maud::html;
use sha2::{Digest, Sha256};

use super::return_to::ReturnTo;
use crate::pages::layout::{Page, see_other};

/// How the rate limit error refers to sign-ins.
pub(super) const SIGN_INS: &str = "sign-ins by one person";

/// Creates a session for `person` and redirects with its cookie. The node must be caught up,
/// because a command that it rejects locally never reaches the log.
pub(super) async fn open<C: Decide<Reply = SignedIn> + Into<Action> + Clone>(
    app: &App,
    parts: &Parts,
    org: OrgId,
    person: PersonId,
    return_to: &ReturnTo,
    command: impl FnOnce(NewSession) -> C,
) -> Result<Response, CommandError> {
    let proof = session_proof::mint(app, &parts.headers);
    let value = mint_cookie(app, org, proof.as_deref());
    let secret_hash = Sha256::digest(value.as_bytes()).into();
    let session = NewSession { id: SessionId::from_ulid(mint::ulid()), secret_hash };

    let context = context_of(Actor::Person(person), org, &parts.extensions);
    let signed_in = app.requests.propose_if_it_changes(context, command(session)).await?;
    if signed_in.session.is_none() {
        return Err(CommandError::Rejected(Rejection::PersonRejected(PersonRejection::NoRole)));
    }

    let mut response = match proof {
        Some(proof) => keep_proof(&proof, return_to).into_response(),
        None => see_other(return_to.as_str()),
    };
    for cookie in cookies::set(app, CookieOwner::Person(org), &value) {
        response.headers_mut().append(header::SET_COOKIE, cookie);
    }
    Ok(response)
}

/// Renders the page whose script stores `proof` and then navigates to `return_to`.
fn keep_proof(proof: &str, return_to: &ReturnTo) -> Page {
    let body = html! {
        noscript #session data-proof=(proof) data-next=(return_to.as_str()) {
            p.notice.warn {
                "This server shares its cookies with every other port on this machine, so it \
                 needs JavaScript to protect your session. Enable JavaScript and sign in again."
            }
        }
    };
    Page::new("Signing in", body).script(include_str!("keep_proof.js"))
}
