//! The token endpoint for personal accounts. Codes and tokens name their account, so the upstream
//! can tell whose credential a call carries.

use std::collections::HashMap;

use axum::{Form, Json, Router, http::StatusCode, routing::post};
use serde_json::{Value, json};
use tokio::net::TcpListener;

use crate::history::gateways::AccountToken;

/// Short enough that most accounts are refreshed before they are revoked.
const EXPIRES_IN_S: u64 = 2;

pub async fn serve(listener: TcpListener) {
    let router = Router::new().route("/token", post(issue));
    // This never returns: axum retries if it cannot accept a connection.
    let _ = axum::serve(listener, router).await;
}

/// Returns the authorization code that a person gets for signing in to `account`.
pub fn code(account: u32) -> String {
    format!("code-{account}-0")
}

/// Parses the access token in an `Authorization` header.
pub fn parse_header(header: &str) -> Option<AccountToken> {
    parse(header, "Bearer access-")
}

fn parse(text: &str, prefix: &str) -> Option<AccountToken> {
    let (account, refreshes) = text.strip_prefix(prefix)?.split_once('-')?;
    Some(AccountToken { account: account.parse().ok()?, refreshes: refreshes.parse().ok()? })
}

async fn issue(Form(form): Form<HashMap<String, String>>) -> Result<Json<Value>, StatusCode> {
    let token = match form.get("code") {
        Some(code) => parse(code, "code-"),
        None => form.get("refresh_token").and_then(|token| parse(token, "refresh-")),
    };
    let AccountToken { account, refreshes } = token.ok_or(StatusCode::BAD_REQUEST)?;

    Ok(Json(json!({
        "access_token": format!("access-{account}-{refreshes}"),
        "refresh_token": format!("refresh-{account}-{}", refreshes + 1),
        "token_type": "Bearer",
        "expires_in": EXPIRES_IN_S,
    })))
}
