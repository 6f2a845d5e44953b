//! Browser sessions: a person's session, or a key encrypted in a cookie.
//!
//! A browser should not keep a key where scripts can read it, so the dashboard exchanges the key
//! for a cookie that only this cluster can decrypt. The cookie then stands in for the key: it has
//! the same permissions and stops working when the key does. Nodes store nothing until the session
//! is signed out.
//!
//! The latest sign-in wins: signing in with a key deletes people's cookies, and a person's cookie
//! shadows a key's. Signing out ends both.

use authrai_api_base::{
    app::App,
    auth::{
        Anyone, caller,
        cookies::{self, CookieOwner, Cookies},
        credential::{Credential, named_environment, named_organization, set_key_session},
        principal::Principal,
        session::{SignedIn, was_minted},
        session_proof,
    },
    caller_rate::count_write,
    extract::Json,
    freshness::{
        barrier::await_all_nodes,
        catch_up::{catch_up, wait_for_min_index},
    },
    limits,
    problem::{ApiResult, Code},
    request::client::Client,
};
use authrai_api_types::{Deleted, person::session::Identity};
use authrai_core::{
    Gate, Hash, Rejection,
    id::{Environment, OrgId, Tenant},
    session::{EndKeySession, EndSession, KeySession},
};
use authrai_node::actors::CommandError;
use authrai_secrets::Key;
use authrai_sys::clock;
use axum::{
    extract::{Request, State},
    http::{HeaderMap, HeaderValue, header, request::Parts},
};
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use sha2::{Digest, Sha256};
use zeroize::Zeroizing;

use crate::endpoint::{Endpoint, Retry, Routes, Urgency, routes};

const PATH: &str = "/v1/session";
/// Binds the ciphertext to its purpose.
const PURPOSE: &[u8] = b"authrai dashboard session";

pub(crate) fn router() -> Routes {
    Routes::new()
        .route(routes!(create), Endpoint::on_voter(Retry::Safe))
        .route(routes!(get), Endpoint::READ)
        .route(routes!(delete), Endpoint::on_voter(Retry::Safe).with_urgency(Urgency::Urgent))
}

/// Start a session with a key
///
/// Exchanges the request's key for a session cookie, which a browser can then send instead of the
/// `Authorization` header. The session ends after 12 hours, or when the key becomes invalid. It
/// replaces any person's session in this browser. People sign in at `/sign-in`.
///
/// With the cookie, requests other than GET require the header `AuthRAI-Session: 1`. On loopback, a
/// browser receives a secret in the `AuthRAI-Session` response header and must send it in that
/// header with every request.
#[utoipa::path(
    post, path = "/v1/session", tag = "Sessions", operation_id = "createSession",
    responses((status = 200, description = "The session has started.", body = Identity,
               headers(("Set-Cookie" = String, description = "The session cookie.")))),
    security(("api_key" = []), ("operator_key" = [])),
)]
async fn create(State(app): State<App>, parts: Parts) -> ApiResult<(HeaderMap, Json<Identity>)> {
    // Only a key can start a session. Otherwise a stolen cookie could be renewed forever.
    let key = Credential::of_key(&parts.headers)?.text;
    let identity = identify(&app, &parts).await?;

    let expires_at_ms = clock::now_ms() + 1_000 * limits::SESSION_MAX_S;
    let proof = session_proof::mint(&app, &parts.headers);
    let sealed = seal(&app.key_file.active()?, key, expires_at_ms, proof.as_deref());

    let mut new_cookies = cookies::set(&app, CookieOwner::Key, &sealed);
    for (org, _) in Cookies::of(&app, &parts.headers).of_people() {
        new_cookies.extend(cookies::set(&app, CookieOwner::Person(org), ""));
    }

    let mut headers = set_cookie_headers(new_cookies);
    if let Some(proof) = proof
        && let Ok(value) = HeaderValue::try_from(proof)
    {
        headers.insert(cookies::SESSION_HEADER, value);
    }
    Ok((headers, Json(identity)))
}

/// Get the current caller
///
/// Returns the API key, operator key or person making the request, with its permissions. A node
/// without a quorum responds only to an operator key, from its last known state.
#[utoipa::path(
    get, path = "/v1/session", tag = "Sessions", operation_id = "getSession",
    responses((status = 200, description = "The caller.", body = Identity)),
    security(("api_key" = []), ("operator_key" = []), ("session" = [])),
)]
async fn get(State(app): State<App>, parts: Parts) -> ApiResult<Json<Identity>> {
    identify(&app, &parts).await.map(Json)
}

/// Sign out
///
/// Ends this browser's sessions, or only the one for the organization in `AuthRAI-Organization`,
/// and deletes their cookies. Once you have the response, no node accepts a copy of those cookies.
/// For a person in a suspended organization, only the cookie is deleted.
///
/// If the session began with a key, the key itself stays valid.
#[utoipa::path(
    delete, path = "/v1/session", tag = "Sessions", operation_id = "deleteSession",
    responses((status = 200, description = "The session was revoked.", body = Deleted)),
    security(()),
)]
async fn delete(
    _: Anyone,
    State(app): State<App>,
    parts: Parts,
) -> ApiResult<(HeaderMap, Json<Deleted>)> {
    let jar = Cookies::of(&app, &parts.headers);
    let only_org = named_organization(&parts.headers)?;

    for cookie in jar.of_keys() {
        end_key_session(&app, &parts, cookie).await?;
    }

    let mut deleted = cookies::set(&app, CookieOwner::Key, "");
    for (org, secret) in jar.of_people() {
        if only_org.is_some_and(|only_org| only_org != org) {
            continue;
        }
        cookies::check_proof(&parts.method, &parts.headers)?;
        sign_out(&app, &parts, org, secret).await?;
        deleted.extend(cookies::set(&app, CookieOwner::Person(org), ""));
    }

    Ok((set_cookie_headers(deleted), Json(Deleted { id: "session".into(), deleted: true })))
}

async fn end_key_session(app: &App, parts: &Parts, cookie: &str) -> ApiResult<()> {
    let Some((key, session)) = open(&app.key_file.active()?, cookie, clock::now_ms()) else {
        return Ok(());
    };
    cookies::check_proof(&parts.method, &parts.headers)?;

    catch_up(app, Client::anonymous(&parts.extensions)).await?;
    if !Gate::KeySessions.is_open(app.views.without_lease().state.version) {
        return Ok(());
    }

    // Propose even if the session has ended, so that a retry also waits for every node. Retries
    // count against the session's rate limit, so that a copied cookie cannot use up the key's.
    let secret_hash = Sha256::digest(key.as_str()).into();
    let has_ended = app.views.without_lease().state.has_key_session_ended(&secret_hash, &session);
    let payer = if has_ended { session.id } else { first_half(&secret_hash) };
    count_write(app, payer, "sign-outs with one key")?;

    let end = EndKeySession { secret_hash, session };
    app.requests.propose(app.requests.node_context(), end).await?;
    Ok(())
}

fn first_half(hash: &Hash) -> [u8; 16] {
    std::array::from_fn(|index| hash[index])
}

async fn sign_out(app: &App, parts: &Parts, org: OrgId, secret: &str) -> ApiResult<()> {
    let signed_in = match SignedIn::with_secret(app, parts, org, secret) {
        Ok(Some(signed_in)) => signed_in,
        Ok(None) if was_minted(app, org, secret) => return await_all_nodes(app, org).await,
        Ok(None) => return Ok(()),
        // The core rejects commands from a suspended organization, but the cookie must still be
        // deleted.
        Err(problem) if problem.code == Code::ORGANIZATION_SUSPENDED => return Ok(()),
        Err(problem) => return Err(problem),
    };

    let context = signed_in.context(parts, Environment::Live);
    match app.requests.propose(context, EndSession(signed_in.session.id)).await {
        // A concurrent request already ended the session.
        Ok(_) | Err(CommandError::Rejected(Rejection::CallerUnknown)) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

async fn identify(app: &App, parts: &Parts) -> ApiResult<Identity> {
    let client = caller::client_of(app, &parts.headers, &parts.extensions);
    wait_for_min_index(app, client, &parts.headers).await?;
    let principal = match caller::identify(app, parts) {
        // An operator needs the cluster's status most when there is no quorum.
        Err(problem) if problem.code == Code::VERIFICATION_UNAVAILABLE => {
            caller::admit_known_operator(app, parts)?
        }
        result => result?,
    };

    let state = &app.views.without_lease().state;
    let issuer = app.issuer_of(state, principal.tenant());
    Ok(match &principal {
        Principal::ApiKey(key) => Identity::of_api_key(state, key, issuer),
        Principal::Person(signed_in, environment, _) => {
            Identity::of_person(state, &signed_in.session, &signed_in.person, *environment, issuer)
        }
        Principal::Operator(key) => Identity::of_operator_key(key),
    })
}

fn set_cookie_headers(cookies: impl IntoIterator<Item = HeaderValue>) -> HeaderMap {
    cookies.into_iter().map(|cookie| (header::SET_COOKIE, cookie)).collect()
}

fn bearer(key: &str) -> Option<HeaderValue> {
    let mut value = HeaderValue::from_str(&format!("Bearer {key}")).ok()?;
    value.set_sensitive(true);
    Some(value)
}

/// Encrypts `key` and the session's expiry, and binds both to `proof`.
fn seal(cookie_key: &Key, key: &str, expires_at_ms: u64, proof: Option<&str>) -> String {
    let plain = Zeroizing::new([&expires_at_ms.to_be_bytes(), key.as_bytes()].concat());
    let suffix = session_proof::suffix(proof);
    let purpose = [PURPOSE, suffix.as_bytes()].concat();
    URL_SAFE_NO_PAD.encode(cookie_key.seal(&purpose, &plain)) + &suffix
}

/// Decrypts the result of [`seal`]. Returns `None` if it is invalid or has expired by `now_ms`.
fn open(cookie_key: &Key, cookie: &str, now_ms: u64) -> Option<(Zeroizing<String>, KeySession)> {
    let (sealed, suffix) = session_proof::split(cookie);
    let sealed = URL_SAFE_NO_PAD.decode(sealed).ok()?;
    let plain = cookie_key.open(&[PURPOSE, suffix.as_bytes()].concat(), &sealed).ok()?;

    let (expires_at, key) = plain.split_first_chunk::<8>()?;
    let expires_at = u64::from_be_bytes(*expires_at);
    let key = Zeroizing::new(String::from_utf8(key.to_vec()).ok()?);
    let session = KeySession { expires_at, id: first_half(&Sha256::digest(&sealed).into()) };
    (now_ms < expires_at).then_some((key, session))
}

/// Returns whether the request authenticates with a key cookie, which only a node with the key file
/// can decrypt. Requests that start or end a session never authenticate with that cookie.
pub fn has_key_cookie(app: &App, request: &Request) -> bool {
    let headers = request.headers();
    let path = request.uri().path();
    let starts_or_ends = path == PATH && !request.method().is_safe();

    headers.contains_key(header::COOKIE)
        && !headers.contains_key(header::AUTHORIZATION)
        && path.starts_with("/v1/")
        && !starts_or_ends
        && Cookies::of(app, headers).are_of_key()
}

/// Converts a key cookie to the equivalent `Authorization` header, unless the request already has
/// one.
///
/// # Errors
///
/// If the cookie is duplicated, or the request is a write that could be cross-site.
pub fn authorize(app: &App, request: &mut Request) -> ApiResult<()> {
    if !has_key_cookie(app, request) {
        return Ok(());
    }

    let sealed = Cookies::of(app, request.headers()).value(CookieOwner::Key)?;
    let proofs = session_proof::in_headers(request.headers());
    let sealed = sealed.filter(|sealed| session_proof::check(sealed, proofs).is_ok());
    let cookie_key = app.key_file.active()?;
    let opened = sealed.and_then(|sealed| open(&cookie_key, sealed, clock::now_ms()));

    if let Some((key, session)) = opened
        && let Some(authorization) = bearer(&key)
    {
        cookies::check_proof(request.method(), request.headers())?;
        request.headers_mut().insert(header::AUTHORIZATION, authorization);
        set_key_session(request.headers_mut(), session);
        check_tenant(app, request.headers())?;
    }
    Ok(())
}

/// Rejects a key for a tenant other than the requested one, which means that another tab replaced
/// the cookie.
fn check_tenant(app: &App, headers: &HeaderMap) -> ApiResult<()> {
    let Some(org) = named_organization(headers)? else { return Ok(()) };

    let view = app.views.without_lease();
    let hash = Credential::of_key(headers)?.hash;
    let tenant = view.state.api_keys.by_secret(&hash).map_or(Tenant::SYSTEM, |key| key.tenant);
    if tenant.org == org
        && named_environment(headers)?.is_none_or(|environment| environment == tenant.environment)
    {
        return Ok(());
    }

    Err(Code::INVALID_SESSION.problem(
        "This browser is no longer signed in to the requested organization and environment. No \
         changes were made. Sign in again.",
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use authrai_secrets::KeyFile;

    #[test]
    fn sealed_session_opens_only_in_its_cluster_and_until_expiry() {
        let (own, other) = (KeyFile::in_memory().newest(), KeyFile::in_memory().newest());
        let sealed = seal(&own, "rai_pk_live_x", 1_000, None);
        let (key, session) = open(&own, &sealed, 999).unwrap();
        assert_eq!((key.as_str(), session.expires_at), ("rai_pk_live_x", 1_000));
        assert_eq!(open(&own, &sealed, 1_000), None);
        assert_eq!(open(&other, &sealed, 0), None);
        let mut changed = sealed.into_bytes();
        changed[20] ^= 1;
        for text in [String::from_utf8_lossy(&changed).as_ref(), "", "€", "AAAA"] {
            assert_eq!(open(&own, text, 0), None, "{text}");
        }
    }
}
