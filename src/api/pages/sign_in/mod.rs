//! Signing in: with an identity provider (`start`, then `callback`), or with a sign-in link (`link`).
//!
//! A sign-in in progress exists only in a cookie of its browser (`attempt`). Nothing is written before the ID
//! token or the link has been checked. This module must not know the page that a person returns to.

mod attempt;
mod callback;
mod failure;
mod id_token;
mod link;
mod report;
mod return_to;
mod session;
mod start;

use axum::{Extension, Router, routing::get};

use crate::api::{app::App, providers::wrong_codes::WrongCodes};

pub(super) fn router() -> Router<App> {
    let callback = get(callback::finish).layer(Extension(WrongCodes::default()));
    Router::new()
        .route("/sign-in", get(start::page).post(start::begin))
        .route("/sign-in/{organization}", get(start::page).post(start::begin))
        .route("/sign-in/link", get(link::page).post(link::sign_in))
        .route("/sign-in/callback/{provider}", callback)
}
