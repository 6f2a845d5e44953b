//! Sessions and CSRF tokens for server-rendered pages.
//!
//! A form token is a MAC over the session and the form's purpose and content. It is useless for any
//! other person or request, and needs no server-side state.

use authrai_core::{
    Permissions, Seconds,
    id::{Environment, OrgId, Tenant},
};
use authrai_node::actors::RequestContext;
use authrai_protocol::oauth::Form;
use authrai_secrets::{KeyKind, Secret};
use axum::http::request::Parts;
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use zeroize::Zeroizing;

pub use super::principal::SignedIn;
use super::{
    cookies::{self, CookieOwner, Cookies},
    credential::{Credential, session_ended},
    principal::Principal,
    session_proof,
};
use crate::{
    app::App,
    freshness::serving::now_s,
    limits::FORM_TOKEN_TTL_S,
    problem::{ApiResult, Code},
};

/// The form field that holds the token.
pub const FORM_TOKEN_FIELD: &str = "form_token";

/// Domain separator for form token MACs.
const FORM_TOKEN: &str = "form token";

/// Domain separator for the MAC in a session secret.
const SESSION_SECRET: &str = "secret of a session";

/// Returns the cookie value for a new session in `org`, bound to `proof`. Half of the secret is a
/// MAC, so a node can tell an ended session from a forged one.
pub fn mint_cookie(app: &App, org: OrgId, proof: Option<&str>) -> Zeroizing<String> {
    let secret = secret_from(app, org, &*authrai_secrets::random::<16>());
    Zeroizing::new([secret.expose(), &session_proof::suffix(proof)].concat())
}

/// Returns whether this cookie's secret came from [`mint_cookie`].
pub fn was_minted(app: &App, org: OrgId, cookie: &str) -> bool {
    let (text, _) = session_proof::split(cookie);
    let Ok((_, bytes)) = authrai_secrets::parse(text) else { return false };

    // Compare hashes rather than the secrets, so that timing reveals nothing about the MAC.
    let expected = secret_from(app, org, &bytes[..16]);
    expected.hash() == Secret::from_bytes(KeyKind::Session, &bytes).hash()
}

fn secret_from(app: &App, org: OrgId, random: &[u8]) -> Secret {
    let mut bytes =
        Zeroizing::new(app.key_file.identifier_key().mac(SESSION_SECRET, &[&org.0, random]));
    bytes[..random.len()].copy_from_slice(random);
    Secret::from_bytes(KeyKind::Session, &bytes)
}

impl SignedIn {
    /// Returns the person signed in to `org`, and counts the request toward their rate limit.
    ///
    /// # Errors
    ///
    /// If the cookie is duplicated, the organization is suspended, the person is rate-limited, or
    /// this node has no lease.
    pub fn find(app: &App, parts: &Parts, org: OrgId) -> ApiResult<Option<Self>> {
        let Some(secret) = Cookies::of(app, &parts.headers).value(CookieOwner::Person(org))? else {
            return Ok(None);
        };
        Self::with_secret(app, parts, org, secret)
    }

    /// Like [`SignedIn::find`], for a given cookie value.
    ///
    /// # Errors
    ///
    /// See [`SignedIn::find`].
    pub fn with_secret(
        app: &App,
        parts: &Parts,
        org: OrgId,
        secret: &str,
    ) -> ApiResult<Option<Self>> {
        let credential = Credential::of_session(Tenant::live(org), secret);
        let principal = match Principal::authenticate(app, &credential) {
            Err(problem) if problem.code == Code::INVALID_SESSION => return Ok(None),
            result => result?,
        };
        principal.count(app, Permissions::default(), &parts.extensions)?;
        Ok(principal.signed_in().cloned())
    }

    /// Returns the context for the person's commands in `environment`. No permissions are needed
    /// here, because the core looks them up itself.
    pub fn context(&self, parts: &Parts, environment: Environment) -> RequestContext {
        let principal = Principal::Person(self.clone(), environment, Permissions::default());
        principal.context(self.session.secret_hash, &parts.extensions)
    }

    /// Returns a CSRF token that is valid only for this `purpose` and the form data in `bound_to`.
    pub fn form_token(&self, app: &App, purpose: &str, bound_to: &[u8]) -> ApiResult<String> {
        let expires_s = (cluster_time_s(app) + FORM_TOKEN_TTL_S).to_be_bytes();
        let mac =
            app.key_file.active()?.mac(FORM_TOKEN, &self.mac_inputs(purpose, bound_to, &expires_s));
        Ok(URL_SAFE_NO_PAD.encode([expires_s.as_slice(), &mac].concat()))
    }

    /// Checks a form's origin, CSRF token and session proof.
    ///
    /// # Errors
    ///
    /// [`Code::CROSS_SITE_REQUEST`], [`Code::INVALID_SESSION`] or [`Code::FORM_EXPIRED`].
    pub fn check_form(
        &self,
        app: &App,
        parts: &Parts,
        purpose: &str,
        bound_to: &[u8],
        form: &Form,
    ) -> ApiResult<()> {
        cookies::check_same_origin(app, &parts.headers)?;
        let cookie =
            Cookies::of(app, &parts.headers).value(CookieOwner::Person(self.person.org))?;
        session_proof::check(cookie.ok_or_else(session_ended)?, form.get(session_proof::FIELD))?;

        let token = form.get(FORM_TOKEN_FIELD).unwrap_or_default();
        let token = URL_SAFE_NO_PAD.decode(token).unwrap_or_default();
        let key = app.key_file.active()?;
        let genuine = token.split_first_chunk().filter(|(expires_s, mac)| {
            key.has_mac(FORM_TOKEN, &self.mac_inputs(purpose, bound_to, expires_s), mac)
        });

        match genuine.map(|(expires_s, _)| Seconds::from_be_bytes(*expires_s)) {
            Some(expires_s) if cluster_time_s(app) < expires_s => Ok(()),
            Some(_) => Err(Code::FORM_EXPIRED.problem(format!(
                "This page was open for more than {} minutes. No changes were made. Go back, \
                 reload the page, and try again.",
                FORM_TOKEN_TTL_S / 60
            ))),
            None => Err(Code::CROSS_SITE_REQUEST.problem(
                "This form is no longer valid: it belongs to another session, the request has \
                 changed since the page loaded, or the server has rotated its key. No changes \
                 were made. Go back, reload the page, and try again.",
            )),
        }
    }

    /// Returns the inputs to a form token's MAC.
    fn mac_inputs<'a>(
        &'a self,
        purpose: &'a str,
        bound_to: &'a [u8],
        expires_s: &'a [u8; 8],
    ) -> [&'a [u8]; 4] {
        [&self.session.secret_hash, purpose.as_bytes(), bound_to, expires_s]
    }
}

fn cluster_time_s(app: &App) -> Seconds {
    now_s(app, &app.views.without_lease().state)
}
