//! The registration endpoint (RFC 7591, section 3).
//!
//! Anyone can call it, so it stores nothing: the returned client ID encodes the metadata. Every
//! registered client is treated as public, even with a secret, and gets no access without a
//! person's consent.

use authrai_api_base::{
    app::App,
    extract::{Json, body::receive},
    problem::{ApiResult, Code, Problem},
};
use authrai_core::limits::{CLIENT_ID_MAX_BYTES, REDIRECT_URIS_MAX};
use authrai_protocol::oauth::clients::{AllowedClients, Registration, RegistrationError};
use axum::{
    extract::{Request, State},
    http::StatusCode,
};
use serde_json::{Value, json};

use super::{error::as_error, request::check_restrictions, server::Server};
use crate::limits::{REGISTRATION_JSON, REGISTRATION_MAX_BYTES};

/// `POST …/oauth/register`
pub async fn register(
    State(app): State<App>,
    server: Server,
    request: Request,
) -> ApiResult<(StatusCode, Json<Value>)> {
    let (parts, body) = request.into_parts();
    let metadata = read_metadata(&receive(&parts, body).await?)?;
    let query = url::form_urlencoded::parse(parts.uri.query().unwrap_or_default().as_bytes());
    let in_query: Vec<_> = query.map(|(name, _)| name).collect();
    check_restrictions(|name| {
        metadata.get(name).is_some() || in_query.iter().any(|key| key == name)
    })
    .map_err(|problem| as_error(problem, 400, "invalid_client_metadata"))?;

    // The allowlists are rechecked at each consent, so no lease is needed.
    let view = app.views.without_lease();
    let settings = &view.state.organizations.settings(server.tenant).clients;
    let allowed = AllowedClients::of(settings, app.any_client_document);
    if !allowed.dynamic_registration {
        return Err(as_error(Code::FORBIDDEN.problem(TURNED_OFF), 403, "access_denied"));
    }

    let client = Registration::read(&metadata, &allowed.redirects).map_err(registration_error)?;
    let id = client.id(&app.key_file, &server.issuer).map_err(registration_error)?;
    let method = secret_method(&metadata);

    let mut response = json!({
        "client_id": id,
        "client_name": client.name,
        "redirect_uris": client.redirect_uris,
        "token_endpoint_auth_method": method.unwrap_or("none"),
        "grant_types": ["authorization_code", "refresh_token"],
        "response_types": ["code"],
    });
    if method.is_some() {
        response["client_secret"] = Registration::secret(&app.key_file, &id).into();
        response["client_secret_expires_at"] = 0.into();
    }

    Ok((StatusCode::CREATED, Json(response)))
}

/// Returns how the client will send its secret, or `None` if it wants no secret. The default is
/// `client_secret_basic` (RFC 7591, section 2).
fn secret_method(metadata: &Value) -> Option<&'static str> {
    match metadata["token_endpoint_auth_method"].as_str().unwrap_or_default() {
        "" | "client_secret_basic" => Some("client_secret_basic"),
        "client_secret_post" => Some("client_secret_post"),
        _ => None,
    }
}

const TURNED_OFF: &str = "This organization does not allow dynamic client registration. Use the \
    ID of an agent with redirect_uris as client_id, or ask an administrator to set \
    clients.dynamic_registration in the settings.";

fn read_metadata(body: &[u8]) -> ApiResult<Value> {
    if body.len() > REGISTRATION_MAX_BYTES {
        return Err(invalid_metadata(format!("The body exceeds {REGISTRATION_MAX_BYTES} bytes.")));
    }

    match authrai_json::parse(body, REGISTRATION_JSON) {
        Ok(metadata) if metadata.is_object() => Ok(metadata),
        Ok(_) => Err(invalid_metadata("The body must be a JSON object with redirect_uris.".into())),
        Err(error) => Err(invalid_metadata(format!("The body is not valid JSON: {error}."))),
    }
}

fn registration_error(error: RegistrationError) -> Problem {
    match error {
        RegistrationError::NoRedirect => {
            let detail = "redirect_uris has no URI that this organization allows. By default, it \
                allows http://127.0.0.1, http://[::1] and http://localhost on any port, and the \
                URIs of known MCP hosts. An administrator can add others to clients.redirects in \
                the settings.";
            as_error(Code::BAD_REQUEST.problem(detail), 400, "invalid_redirect_uri")
        }
        RegistrationError::TooLarge => invalid_metadata(format!(
            "A client can have at most {REDIRECT_URIS_MAX} redirect_uris, and together with \
             client_name they must fit in a client ID of {CLIENT_ID_MAX_BYTES} bytes. Send fewer \
             or shorter ones."
        )),
    }
}

fn invalid_metadata(detail: String) -> Problem {
    as_error(Code::BAD_REQUEST.problem(detail), 400, "invalid_client_metadata")
}
