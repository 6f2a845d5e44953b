//! Session cookies and CSRF protection.
//!
//! All organizations share one origin, so a person has one cookie per organization. A *key session*
//! is started by signing in with a key. It has a single cookie, which is ignored if any person's
//! cookie is present.
//!
//! Other sites cannot plant a cookie. Over HTTPS we accept only cookies with the `__Host-` prefix,
//! which browsers do not let any other host set (RFC 6265bis, section 4.1.3.2). Plain HTTP has no
//! such protection, but requests with duplicate cookie names are rejected.
//!
//! Browsers send cookies to every port on a host (RFC 6265, section 8.5), and MCP hosts listen for
//! authorization codes on other loopback ports. On loopback and plain HTTP, cookies are therefore
//! scoped to the paths that read them, and browser sessions also need a proof (`session_proof.rs`).

use authrai_core::{id::OrgId, limits::SESSION_TTL_S};
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, header};
use cookie::{Cookie, SameSite, time::Duration};
use url::{Host, Url};

use crate::{
    app::App,
    limits::SESSION_MAX_S,
    problem::{Code, Problem},
};

/// The header required on cookie-authenticated writes. In a request, it also carries the browser's
/// session proofs, separated by spaces. In a response, it carries a newly issued proof.
pub const SESSION_HEADER: HeaderName = HeaderName::from_static("authrai-session");
/// The cookie name for key sessions.
const OF_KEY: &str = "authrai_session";
/// The cookie name prefix for people, followed by the organization ID.
const OF_PERSON: &str = "authrai_person_";

/// The paths that read a person's cookie.
const PERSON_PATHS: [&str; 6] =
    ["/v1", "/sign-in", "/approvals", "/oauth/authorize", "/o", "/upstreams"];

/// The owner of a session cookie.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CookieOwner {
    Key,
    /// A person in this organization.
    Person(OrgId),
}

impl CookieOwner {
    fn from_cookie_name(name: &str) -> Option<Self> {
        if name == OF_KEY {
            return Some(Self::Key);
        }
        name.strip_prefix(OF_PERSON)?.parse().ok().map(Self::Person)
    }
}

/// The session cookies of a request.
pub struct Cookies<'a>(Vec<(CookieOwner, &'a str)>);

impl<'a> Cookies<'a> {
    /// Parses the session cookies in `headers`.
    pub fn of(app: &App, headers: &'a HeaderMap) -> Self {
        let cookies = all(app, headers)
            .filter_map(|(name, value)| Some((CookieOwner::from_cookie_name(name)?, value)));
        Self(cookies.collect())
    }

    /// Returns the cookie value for `holder`.
    ///
    /// # Errors
    ///
    /// [`Code::INVALID_SESSION`] if the cookie is duplicated.
    pub fn value(&self, holder: CookieOwner) -> Result<Option<&'a str>, Problem> {
        let mut values =
            self.0.iter().filter(|(owner, _)| *owner == holder).map(|(_, value)| *value);
        match (values.next(), values.next()) {
            (value, None) => Ok(value),
            (_, Some(_)) => Err(Code::INVALID_SESSION.problem(
                "The request has two session cookies with the same name, so another host may have \
                 planted one. No changes were made. Clear the cookies for this domain and sign \
                 in again.",
            )),
        }
    }

    /// Returns the organization and value of each person's cookie.
    pub fn of_people(&self) -> impl Iterator<Item = (OrgId, &'a str)> {
        self.0.iter().filter_map(|(holder, value)| match holder {
            CookieOwner::Person(org) => Some((*org, *value)),
            CookieOwner::Key => None,
        })
    }

    /// Returns the value of each key cookie. There are several only if one was planted.
    pub fn of_keys(&self) -> impl Iterator<Item = &'a str> {
        self.0.iter().filter(|(owner, _)| *owner == CookieOwner::Key).map(|(_, value)| *value)
    }

    /// Returns whether the key session cookie applies.
    pub fn are_of_key(&self) -> bool {
        !self.0.is_empty() && self.of_people().next().is_none()
    }
}

/// Returns the name and value of each accepted cookie. Splits the header as bytes, so that
/// another host's non-UTF-8 cookie cannot hide ours.
pub fn all<'a>(
    app: &App,
    headers: &'a HeaderMap,
) -> impl Iterator<Item = (&'a str, &'a str)> + use<'a> {
    let prefix = if headers.contains_key(header::COOKIE) { prefix(app) } else { "" };
    headers
        .get_all(header::COOKIE)
        .iter()
        .flat_map(|line| line.as_bytes().split(|byte| *byte == b';'))
        .filter_map(move |pair| parse_pair(pair, prefix))
}

/// Parses `name=value`, and strips the required `prefix` from the name.
fn parse_pair<'a>(pair: &'a [u8], prefix: &str) -> Option<(&'a str, &'a str)> {
    let pair = str::from_utf8(pair).ok()?;
    // Ignore cookies with Unicode whitespace. The parser would trim it, but browsers treat it as
    // part of the name, so it could be used to bypass their rules for the prefix.
    if pair.contains(|c: char| c.is_whitespace() && !c.is_ascii_whitespace()) {
        return None;
    }

    let cookie = Cookie::parse(pair).ok()?;
    Some((cookie.name_raw()?.strip_prefix(prefix)?, cookie.value_raw()?))
}

fn is_https(app: &App) -> bool {
    app.public_url.starts_with("https://")
}

/// Returns whether browsers resolve a URL's host to loopback. Unlike some system resolvers, they
/// always do so for `*.localhost`.
fn is_browser_loopback(url: &Url) -> bool {
    url.host().is_some_and(|host| match host {
        Host::Domain(name) => name == "localhost" || name.ends_with(".localhost"),
        Host::Ipv4(address) => address.is_loopback(),
        Host::Ipv6(address) => address.is_loopback(),
    })
}

/// Returns whether cookies are scoped to specific paths. If so, they cannot use the `__Host-`
/// prefix, which requires `Path=/`.
pub(super) fn uses_paths(app: &App) -> bool {
    !is_https(app) || Url::parse(&app.public_url).is_ok_and(|url| is_browser_loopback(&url))
}

fn prefix(app: &App) -> &'static str {
    match (is_https(app), uses_paths(app)) {
        (true, false) => "__Host-",
        (true, true) => "__Secure-",
        (false, _) => "",
    }
}

/// Returns whether a browser sent to `target` would hand its session cookies to another server.
pub fn would_leak_to(app: &App, target: &str) -> bool {
    let Ok(own) = Url::parse(&app.public_url) else { return true };
    let Ok(target) = Url::parse(target) else { return true };

    let is_same_host =
        own.host() == target.host() || is_browser_loopback(&own) && is_browser_loopback(&target);
    matches!(target.scheme(), "http" | "https")
        && is_same_host
        && own.origin() != target.origin()
        && (!uses_paths(app) || PERSON_PATHS.iter().any(|path| is_under(target.path(), path)))
}

/// Returns whether `path` equals `base`, or continues it with further segments.
fn is_under(path: &str, base: &str) -> bool {
    path.strip_prefix(base).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// Returns the `Set-Cookie` headers that sign `holder` in, or out if `value` is empty. A person's
/// cookie is `Lax` because other sites redirect to the consent page.
///
/// # Panics
///
/// If `value` is not visible ASCII.
pub fn set(app: &App, holder: CookieOwner, value: &str) -> Vec<HeaderValue> {
    match holder {
        CookieOwner::Key => vec![write(app, OF_KEY, value, SESSION_MAX_S, "/v1", SameSite::Strict)],
        CookieOwner::Person(org) => {
            let name = format!("{OF_PERSON}{org}");
            let paths: &[&str] = if uses_paths(app) { &PERSON_PATHS } else { &["/"] };
            paths
                .iter()
                .map(|path| write(app, &name, value, SESSION_TTL_S, path, SameSite::Lax))
                .collect()
        }
    }
}

/// Returns the `Set-Cookie` header for a sign-in in progress.
///
/// # Panics
///
/// See [`set`].
pub fn set_for_sign_in(app: &App, name: &str, value: &str, life_s: u64) -> HeaderValue {
    write(app, name, value, life_s, "/sign-in", SameSite::Lax)
}

fn write(
    app: &App,
    name: &str,
    value: &str,
    life_s: u64,
    path: &str,
    same_site: SameSite,
) -> HeaderValue {
    let life_s = if value.is_empty() { 0 } else { life_s };
    let cookie = Cookie::build((format!("{}{name}", prefix(app)), value))
        .path(if uses_paths(app) { path } else { "/" })
        .max_age(Duration::seconds(life_s.cast_signed()))
        .secure(is_https(app))
        .http_only(true)
        .same_site(same_site);

    let mut header = HeaderValue::try_from(cookie.to_string()).expect("a cookie is visible ASCII");
    header.set_sensitive(true);
    header
}

/// Checks that an API request is read-only or has our custom header. Browsers send a custom header
/// cross-site only if the server allows it through CORS, and nodes never do.
///
/// # Errors
///
/// [`Code::CROSS_SITE_REQUEST`].
pub fn check_proof(method: &Method, headers: &HeaderMap) -> Result<(), Problem> {
    if method.is_safe() || headers.contains_key(SESSION_HEADER) {
        return Ok(());
    }
    Err(Code::CROSS_SITE_REQUEST.problem(
        "Write requests that use a session cookie require the header AuthRAI-Session: 1. No \
         changes were made. Scripts should use an API key instead of the cookie.",
    ))
}

/// Checks that a form was posted from one of our own pages. A client that sends neither
/// `Sec-Fetch-Site` nor `Origin` is not a browser, so CSRF does not apply.
///
/// # Errors
///
/// [`Code::CROSS_SITE_REQUEST`].
pub fn check_same_origin(app: &App, headers: &HeaderMap) -> Result<(), Problem> {
    match (header_text(headers, "sec-fetch-site"), header_text(headers, "origin")) {
        (Some("same-origin"), _) | (None | Some("none"), None) => Ok(()),
        (None | Some("none"), Some(origin)) if is_own_origin(app, headers, origin) => Ok(()),
        _ => Err(Code::CROSS_SITE_REQUEST.problem(
            "This form was submitted from another site. No changes were made. Open the page on \
             this server and submit it there.",
        )),
    }
}

/// Returns whether `origin` matches the public URL or the request's `Host`.
fn is_own_origin(app: &App, headers: &HeaderMap, origin: &str) -> bool {
    let Some((_, host)) = origin.split_once("://") else { return false };
    is_under(&app.public_url, origin) || header_text(headers, "host") == Some(host)
}

/// Returns a header's value, or an empty string if the value is not visible ASCII.
fn header_text<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name).map(|value| value.to_str().unwrap_or_default())
}
