//! Sessions of the dashboard: a key, encrypted in a cookie.
//!
//! A browser should not keep a key where a script can read it. So the dashboard exchanges the key
//! for a cookie that only this cluster can decrypt. A request with the cookie is then a request with
//! the key: it has the same rights, and ends with the key. A node stores nothing.
//!
//! No other site can use the cookie. `SameSite=Strict` keeps it out of the requests of other sites.
//! In addition, every request that changes something needs a header that a browser sends to another
//! site only with permission (CORS), which no node gives.
//!
//! No other site can plant a cookie either. On https its name begins with `__Host-`, which a browser
//! accepts only from this very host (RFC 6265bis, section 4.1.3.2), and no other name counts. Plain http
//! has no such protection, but a request with two session cookies is refused.

use axum::{
    extract::{FromRequestParts, Request, State},
    http::{HeaderName, HeaderValue, Method, header, request::Parts},
};
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use utoipa_axum::{router::OpenApiRouter, routes};
use zeroize::Zeroizing;

use crate::{
    api::{
        App,
        extract::{Anyone, Json, auth},
        freshness::catch_up::wait_for_min_index,
        problem::{Code, Problem},
        wire::{Deleted, session::Identity},
    },
    limits,
    secrets::KeyFile,
    sys::clock,
};

const PATH: &str = "/v1/session";
/// The header that a request with a cookie needs to change something.
const PROOF: &str = "authrai-session";
/// Binds the encrypted text to its purpose.
const PURPOSE: &[u8] = b"authrai dashboard session";

pub(crate) fn router() -> OpenApiRouter<App> {
    OpenApiRouter::new().routes(routes!(create, get, delete))
}

/// Start a session
///
/// Exchanges the key of the request for a session cookie, with which a browser sends further requests
/// instead of the `Authorization` header. The session ends after 12 hours, or with the key.
///
/// With the cookie, requests other than GET need the header `AuthRAI-Session: 1`.
#[utoipa::path(
    post, path = "/v1/session", tag = "Sessions", operation_id = "createSession",
    responses((status = 200, description = "The session has started.", body = Identity,
               headers(("Set-Cookie" = String, description = "The session cookie.")))),
    security(("api_key" = []), ("operator_key" = [])),
)]
async fn create(
    Known { app, identity, key }: Known,
) -> ([(HeaderName, String); 1], Json<Identity>) {
    let expires_at_ms = clock::now_ms() + 1_000 * limits::connections::SESSION_MAX_S;
    let sealed = seal(&app.key_file, &key, expires_at_ms);
    let cookie = cookie(&app, &sealed, limits::connections::SESSION_MAX_S);
    ([(header::SET_COOKIE, cookie)], Json(identity))
}

/// Get the current key
///
/// Returns the key of the request, which is an API key or an operator key, with its permissions.
#[utoipa::path(
    get, path = "/v1/session", tag = "Sessions", operation_id = "getSession",
    responses((status = 200, description = "The key.", body = Identity)),
    security(("api_key" = []), ("operator_key" = [])),
)]
async fn get(Known { identity, .. }: Known) -> Json<Identity> {
    Json(identity)
}

/// End the session
///
/// Deletes the cookie. The key stays valid. Needs no key, so it also works without a quorum, and after the
/// key has ended.
#[utoipa::path(
    delete, path = "/v1/session", tag = "Sessions", operation_id = "deleteSession",
    responses((status = 200, description = "The session has ended.", body = Deleted)),
    security(()),
)]
async fn delete(_: Anyone, State(app): State<App>) -> ([(HeaderName, String); 1], Json<Deleted>) {
    let body = Json(Deleted { id: "session".into(), deleted: true });
    ([(header::SET_COOKIE, cookie(&app, "", 0))], body)
}

/// A caller with any valid key.
struct Known {
    app: App,
    identity: Identity,
    key: Zeroizing<String>,
}

impl FromRequestParts<App> for Known {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, app: &App) -> Result<Self, Problem> {
        let client = auth::client_of(app, &parts.headers, &parts.extensions);
        wait_for_min_index(app, client, &parts.headers).await?;
        let identity = auth::identify(app, &parts.headers, &parts.extensions)?;
        let authorization = parts.headers.get(header::AUTHORIZATION);
        let text = authorization.and_then(|value| value.to_str().ok()).unwrap_or_default();
        let key = text.trim().split_once(' ').map_or("", |(_, key)| key.trim());
        Ok(Self { app: app.clone(), identity, key: Zeroizing::new(key.to_owned()) })
    }
}

fn bearer(key: &str) -> Option<HeaderValue> {
    let mut value = HeaderValue::from_str(&format!("Bearer {key}")).ok()?;
    value.set_sensitive(true);
    Some(value)
}

/// Returns the name of the cookie, and the attributes that this name needs.
fn name_and_scope(app: &App) -> (&'static str, &'static str) {
    match app.public_url.starts_with("https://") {
        true => ("__Host-authrai_session", "Path=/; Secure"),
        false => ("authrai_session", "Path=/v1"),
    }
}

fn cookie(app: &App, value: &str, max_age_s: u64) -> String {
    let (name, scope) = name_and_scope(app);
    format!("{name}={value}; {scope}; Max-Age={max_age_s}; HttpOnly; SameSite=Strict")
}

/// Encrypts `key` and the time at which the session ends.
fn seal(key_file: &KeyFile, key: &str, expires_at_ms: u64) -> String {
    let plain = Zeroizing::new([&expires_at_ms.to_be_bytes(), key.as_bytes()].concat());
    URL_SAFE_NO_PAD.encode(key_file.seal(PURPOSE, &plain))
}

/// Decrypts the result of [`seal`]. Returns `None` if it is not valid, or was at `now_ms`.
fn open(key_file: &KeyFile, sealed: &str, now_ms: u64) -> Option<Zeroizing<String>> {
    let plain = key_file.open(PURPOSE, &URL_SAFE_NO_PAD.decode(sealed).ok()?).ok()?;
    let (expires_at_ms, key) = plain.split_first_chunk::<8>()?;
    let is_open = now_ms < u64::from_be_bytes(*expires_at_ms);
    is_open.then(|| String::from_utf8(key.to_vec()).ok().map(Zeroizing::new))?
}

/// Returns the session cookies that count: those of a request to the API without a key. Reads bytes,
/// because other hosts can set cookies that are not ASCII.
fn sessions_of<'a>(app: &App, request: &'a Request) -> Vec<&'a [u8]> {
    let (headers, path) = (request.headers(), request.uri().path());
    // Only a key starts a session. Otherwise, a stolen cookie could be renewed for ever.
    let starts_session = request.method() == Method::POST && path == PATH;
    if headers.contains_key(header::AUTHORIZATION) || !path.starts_with("/v1/") || starts_session {
        return Vec::new();
    }
    let (name, _) = name_and_scope(app);
    let value = |pair: &'a [u8]| {
        let rest = pair.trim_ascii().strip_prefix(name.as_bytes())?;
        Some(rest.trim_ascii_start().strip_prefix(b"=")?.trim_ascii_start())
    };
    let lines = headers.get_all(header::COOKIE).iter().map(HeaderValue::as_bytes);
    lines.flat_map(|line| line.split(|byte| *byte == b';')).filter_map(value).collect()
}

/// Returns whether a request has a session cookie instead of a key.
pub fn is_used(app: &App, request: &Request) -> bool {
    !sessions_of(app, request).is_empty()
}

/// Returns whether a request ends a session, for which no node needs to read the cookie.
pub fn is_end(method: &Method, path: &str) -> bool {
    method == Method::DELETE && path == PATH
}

/// Replaces the session cookie of a request by the `Authorization` header that it stands for. A
/// request with that header keeps it.
///
/// # Errors
///
/// [`Code::INVALID_API_KEY`] for two session cookies, and [`Code::CROSS_SITE_REQUEST`] if the request
/// changes something and could come from another site.
pub fn authorize(app: &App, request: &mut Request) -> Result<(), Problem> {
    let method = request.method().clone();
    let sealed = match sessions_of(app, request)[..] {
        [] => return Ok(()),
        [sealed] => str::from_utf8(sealed).unwrap_or_default(),
        _ if is_end(&method, request.uri().path()) => return Ok(()),
        _ => {
            return Err(Code::INVALID_API_KEY.problem(
                "The request has more than one session cookie, so another host can have planted \
                 one. Nothing was done. Delete the cookies of this domain, and sign in again.",
            ));
        }
    };
    let key = open(&app.key_file, sealed, clock::now_ms());
    let headers = request.headers_mut();
    let Some(authorization) = key.and_then(|key| bearer(&key)) else { return Ok(()) };
    if !method.is_safe() && !headers.contains_key(PROOF) {
        return Err(Code::CROSS_SITE_REQUEST.problem(
            "A request with a session cookie needs the header AuthRAI-Session: 1, unless it only \
             reads. Nothing was done. Programs should send an API key instead of the cookie.",
        ));
    }
    headers.insert(header::AUTHORIZATION, authorization);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_cluster_that_sealed_a_session_can_open_it_and_only_until_it_ends() {
        let (own, other) = (KeyFile::in_memory(), KeyFile::in_memory());
        let sealed = seal(&own, "rai_pk_live_x", 1_000);
        assert_eq!(open(&own, &sealed, 999).as_deref().map(String::as_str), Some("rai_pk_live_x"));
        assert_eq!(open(&own, &sealed, 1_000), None);
        assert_eq!(open(&other, &sealed, 0), None);
        let mut changed = sealed.into_bytes();
        changed[20] ^= 1;
        for text in [String::from_utf8_lossy(&changed).as_ref(), "", "€", "AAAA"] {
            assert_eq!(open(&own, text, 0), None, "{text}");
        }
    }
}
