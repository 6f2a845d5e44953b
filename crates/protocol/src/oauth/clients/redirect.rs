//! Redirect URIs (RFC 6749, section 3.1.2; RFC 8252, section 7), where clients receive
//! authorization codes.

use std::borrow::Cow;

use url::{Position, Url};

use super::plain_url::{is_native_app_loopback, plain_url};

/// Schemes reserved by browsers and operating systems, which no application may use.
const RESERVED_SCHEMES: [&str; 16] = [
    "about",
    "blob",
    "chrome",
    "content",
    "data",
    "file",
    "filesystem",
    "ftp",
    "intent",
    "jar",
    "javascript",
    "smb",
    "vbscript",
    "view-source",
    "ws",
    "wss",
];

/// Authorization response parameters. If one appeared twice, the client could read the wrong value.
const RESPONSE_PARAMETERS: [&str; 4] = ["code", "state", "iss", "error"];

/// Parses a URI that is safe to send a code to: https, http on loopback, or an application scheme.
///
/// # Errors
///
/// The error completes a sentence that starts with the URI's name.
pub fn redirect_url(text: &str) -> Result<Url, String> {
    let url = plain_url(text)?;
    let is_safe = match url.scheme() {
        "https" => true,
        "http" => is_native_app_loopback(&url),
        scheme => !RESERVED_SCHEMES.contains(&scheme) && !url.cannot_be_a_base(),
    };
    if !is_safe {
        return Err("must be https, http on 127.0.0.1, [::1] or localhost, or use an application \
                    scheme"
            .into());
    }

    if url.query_pairs().any(|(name, _)| RESPONSE_PARAMETERS.contains(&&*name)) {
        return Err("must not have the parameters code, state, iss or error".into());
    }
    Ok(url)
}

/// Strips the port from a loopback URI, since a native application may listen on a different port
/// each time it starts. Other URIs are returned unchanged.
pub(super) fn without_loopback_port(text: &str) -> Cow<'_, str> {
    let Some(url) = plain_url(text).ok().filter(is_native_app_loopback) else { return text.into() };
    let (origin, rest) = text.split_at(url[..Position::AfterHost].len());
    match rest.strip_prefix(':') {
        Some(rest) => {
            [origin, rest.trim_start_matches(|c: char| c.is_ascii_digit())].concat().into()
        }
        None => text.into(),
    }
}

/// A request's redirect URI, matched against its client's registered URIs.
#[derive(Debug, Clone)]
pub struct Redirect {
    url: Url,
    /// The URI exactly as the client sent it.
    text: String,
}

impl Redirect {
    /// Returns `requested` if it equals one of the `registered` URIs. Only a loopback URI's port
    /// may differ.
    pub fn among(registered: &[String], requested: &str) -> Option<Self> {
        let redirect = Self { url: redirect_url(requested).ok()?, text: requested.to_owned() };
        registered.iter().any(|uri| redirect.matches(uri)).then_some(redirect)
    }

    /// Returns the redirect for a request that omits `redirect_uri`. There is a default only if the
    /// client has exactly one registered URI (OAuth 2.1, section 4.1.1). If that is a loopback URI,
    /// it must include a port, or the code could go to the wrong program.
    pub fn default_among(registered: &[String]) -> Option<Self> {
        let [only] = registered else { return None };
        Self::among(registered, only).filter(|redirect| {
            !is_native_app_loopback(&redirect.url) || redirect.url.port().is_some()
        })
    }

    /// Returns whether this is the `registered` URI, ignoring a loopback port.
    pub fn matches(&self, registered: &str) -> bool {
        without_loopback_port(registered) == without_loopback_port(&self.text)
    }

    /// Returns the URI exactly as the client sent it.
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// Returns whether the response goes to a program on the person's own device. Any program there
    /// can claim the address (RFC 8252, section 8.6).
    pub fn is_on_device(&self) -> bool {
        self.url.scheme() != "https" || is_native_app_loopback(&self.url)
    }

    /// Returns the host and port for display. An application scheme is included, because it alone
    /// determines who receives the response.
    pub fn host(&self) -> &str {
        match self.url.scheme() {
            "http" | "https" => &self.url[Position::BeforeHost..Position::AfterPort],
            _ => &self.url[..Position::AfterPort],
        }
    }

    /// Returns the URI with the response parameters appended to its query.
    pub fn with<'a>(&self, response: impl IntoIterator<Item = (&'a str, &'a str)>) -> String {
        let mut url = self.url.clone();
        url.query_pairs_mut().extend_pairs(response);
        url.into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(registered: &str, requested: &str) -> Option<Redirect> {
        Redirect::among(&[registered.to_owned()], requested)
    }

    #[test]
    fn codes_go_only_to_safe_destinations() {
        for text in [
            "http://app.example/callback",
            "http://localhost.evil.example/",
            "http://127.0.0.1.evil.example/",
            "http://127.0.0.2/",
            "javascript:alert(1)",
            "JavaScript://a.example/%0Aalert(1)",
            "data:text/html,x",
            "file:///etc/passwd",
            "blob:https://a.example/1",
            "intent://a.example/",
            "mailto:a@example.com",
            "urn:ietf:wg:oauth:2.0:oob",
            "https://a.example/?code=mine",
            "https://a.example/?x=1&%69ss=other",
        ] {
            assert!(redirect_url(text).is_err() && found(text, text).is_none(), "{text}");
        }
    }

    #[test]
    fn only_the_port_of_a_loopback_uri_can_differ() {
        for (registered, requested) in [
            ("http://localhost/callback", "http://localhost:53124/callback"),
            ("http://127.0.0.1:33418/", "http://127.0.0.1:1/"),
            ("http://127.0.0.1:33418/", "http://127.0.0.1/"),
            ("http://[::1]/a?b=c", "http://[::1]:80/a?b=c"),
            ("com.example.app:/done", "com.example.app:/done"),
        ] {
            assert!(found(registered, requested).is_some(), "{requested}");
        }
        for (registered, requested) in [
            ("http://localhost/callback", "http://127.0.0.1/callback"),
            ("http://localhost/callback", "https://localhost/callback"),
            ("http://localhost/callback", "http://LOCALHOST/callback"),
            ("http://localhost/callback", "http://localhost:1/callback/"),
            ("http://localhost/callback", "http://localhost:1/callback?x"),
            ("http://localhost/callback", "http://localhost:99999/callback"),
            ("http://localhost/callback", "http://localhost:1@evil.example/callback"),
            ("https://a.example/cb", "https://a.example:443/cb"),
            ("https://a.example/cb", "https://a.example:8443/cb"),
            ("https://a.example/cb", "https://A.example/cb"),
            ("https://a.example/cb", "https://a.example/cb/more"),
            ("https://a.example/cb", "https://a.example/%63b"),
            ("https://a.example/cb", "https://a.example.evil.example/cb"),
            ("app://localhost/cb", "app://localhost:1/cb"),
        ] {
            assert!(found(registered, requested).is_none(), "{requested}");
        }
    }

    #[test]
    fn person_sees_who_receives_the_response() {
        for (text, host, is_on_device) in [
            ("https://claude.ai/api/mcp/auth_callback", "claude.ai", false),
            ("http://localhost:7/callback", "localhost:7", true),
            ("cursor://claude.ai/callback", "cursor://claude.ai", true),
        ] {
            let redirect = found(text, text).unwrap();
            assert_eq!((redirect.host(), redirect.is_on_device()), (host, is_on_device));
        }
    }

    #[test]
    fn response_keeps_the_query_and_encodes_its_values() {
        let text = "https://a.example/cb?team=1";
        let response = found(text, text).unwrap().with([("state", "a&code=b#\r\n")]);
        assert_eq!(response, "https://a.example/cb?team=1&state=a%26code%3Db%23%0D%0A");
    }
}
