//! The last step of every sign-in: a new session, and the cookie that holds its secret.

use authrai_core::{
    Action, Actor, Decide, PersonRefusal, Refusal,
    id::{OrgId, PersonId, SessionId},
    reply::SignedIn,
    session::NewSession,
};
use axum::{
    http::{header, request::Parts},
    response::Response,
};

use super::return_to::ReturnTo;
use crate::{
    actors::{CommandError, RequestContext},
    api::{
        app::App,
        extract::session::{mint_secret, set_cookie},
        layers::request_id::RequestId,
        pages::layout::see_other,
    },
    sys::mint,
};

/// The name of sign-ins in the refusal of too many.
pub(super) const SIGN_INS: &str = "sign-ins of one person";

/// Proposes the command that signs `person` in with a new session, and sends the browser on with its cookie.
/// The node must have caught up, because a command that it would refuse never reaches the log.
pub(super) async fn open<C: Decide<Reply = SignedIn> + Into<Action> + Clone>(
    app: &App,
    parts: &Parts,
    (org, person): (OrgId, PersonId),
    return_to: &ReturnTo,
    command: impl FnOnce(NewSession) -> C,
) -> Result<Response, CommandError> {
    let secret = mint_secret(app, org);
    let session = NewSession { id: SessionId::from_ulid(mint::ulid()), secret_hash: secret.hash() };
    let context = RequestContext::new(Actor::Person(person), org, RequestId::of(&parts.extensions));
    if app.requests.propose_if_it_changes(context, command(session)).await?.session.is_none() {
        return Err(CommandError::Refused(Refusal::PersonRefused(PersonRefusal::NoRole)));
    }
    let mut response = see_other(return_to.as_str());
    for cookie in set_cookie(app, org, &secret) {
        response.headers_mut().append(header::SET_COOKIE, cookie);
    }
    Ok(response)
}
