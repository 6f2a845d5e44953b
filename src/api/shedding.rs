//! Refuses token requests that this node cannot take, before their bodies are read.
//!
//! A node that gets several times as many requests as it can serve must not spend its time on
//! refusals. So a refusal costs no more than the check of the API key, which determines the
//! organisation and its share. Every other request continues as if this module did not exist.

use axum::{
    body::Body,
    http::{Method, Request, Response},
};

use super::{app::App, auth::client_of, before_routing, client::Client};

/// The path of a token request.
const PATH: &str = "/v1/tokens";

/// Returns the response to a token request that would be refused, or `None` for any other request.
pub fn refusal<B>(app: &App, request: &Request<B>) -> Option<Response<Body>> {
    let queue = app.requests.token_queue();
    let is_token_request = request.method() == Method::POST && request.uri().path() == PATH;
    if !is_token_request || !queue.is_busy() {
        return None;
    }
    match client_of(app, request.headers(), request.extensions()) {
        Client::Organization(organization) => {
            let reason = queue.refusal(organization)?;
            Some(before_routing::refused(request, PATH, reason.into()))
        }
        Client::Urgent(_) | Client::Anonymous(_) => None,
    }
}
