//! Stateless dynamic client registration (RFC 7591, appendix A.5.2): the `client_id` encodes the
//! metadata.
//!
//! An id consists of the prefix, the Base64-encoded name and redirect URIs, a dot, and their MAC.
//! The MAC also covers the issuer, so an id is valid at only one authorization server.

use authrai_core::limits::{CLIENT_ID_MAX_BYTES, NAME_MAX_CHARS, REDIRECT_URIS_MAX};
use authrai_secrets::KeyFile;
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD as BASE64};
use serde_json::Value;

use super::{
    allow_list::{REGISTERED_PREFIX, is_allowed},
    redirect::{redirect_url, without_loopback_port},
};
use crate::limits::OFFERED_REDIRECT_URIS_MAX;

const PURPOSE: &str = "client registration";
const SECRET_PURPOSE: &str = "registered client secret";
/// The default client name.
const UNNAMED: &str = "Unnamed application";

/// Why a registration was rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RegistrationError {
    /// None of its redirect URIs is acceptable.
    NoRedirect,
    /// Its name and redirect URIs do not fit in an id.
    TooLarge,
}

/// The registered client metadata that we use.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Registration {
    /// The client's self-declared name.
    pub name: String,
    /// The URIs where it may receive codes.
    pub redirect_uris: Vec<String>,
}

impl Registration {
    /// Parses a registration request, keeping the redirect URIs that are safe and match `allowed`.
    ///
    /// # Errors
    ///
    /// Fails if no redirect URI is acceptable, or if more than [`REDIRECT_URIS_MAX`] are.
    pub fn read(metadata: &Value, allowed: &[impl AsRef<str>]) -> Result<Self, RegistrationError> {
        let redirect_uris: Vec<String> = texts(&metadata["redirect_uris"])
            .take(OFFERED_REDIRECT_URIS_MAX)
            .filter(|uri| redirect_url(uri).is_ok() && is_allowed(allowed, uri))
            .map(str::to_owned)
            .collect();
        let name = client_name(metadata).unwrap_or_else(|| UNNAMED.into());

        match redirect_uris.len() {
            0 => Err(RegistrationError::NoRedirect),
            1..=REDIRECT_URIS_MAX => Ok(Self { name, redirect_uris }),
            _ => Err(RegistrationError::TooLarge),
        }
    }

    /// Returns the client's id at `issuer`. It is independent of the redirect URIs' order and
    /// loopback ports.
    ///
    /// # Errors
    ///
    /// Fails if the id would exceed [`CLIENT_ID_MAX_BYTES`].
    pub fn id(&self, key_file: &KeyFile, issuer: &str) -> Result<String, RegistrationError> {
        let mut uris: Vec<_> =
            self.redirect_uris.iter().map(|uri| without_loopback_port(uri)).collect();
        uris.sort();
        uris.dedup();

        let lines = format!("{}\n{}", self.name, uris.join("\n"));
        let mac = key_file.identifier_key().mac(PURPOSE, &[issuer.as_bytes(), lines.as_bytes()]);
        let id = format!("{REGISTERED_PREFIX}{}.{}", BASE64.encode(lines), BASE64.encode(mac));
        if id.len() <= CLIENT_ID_MAX_BYTES { Ok(id) } else { Err(RegistrationError::TooLarge) }
    }

    /// Returns the `client_secret` for clients that cannot work without one. It grants nothing.
    pub fn secret(key_file: &KeyFile, id: &str) -> String {
        hex::encode(key_file.identifier_key().mac(SECRET_PURPOSE, &[id.as_bytes()]))
    }

    /// Returns whether `secret` is this client's [`Registration::secret`].
    pub fn has_secret(key_file: &KeyFile, id: &str, secret: &str) -> bool {
        authrai_token::hash(secret) == authrai_token::hash(&Self::secret(key_file, id))
    }

    /// Decodes a client id, if it was registered at `issuer`.
    pub fn of_id(key_file: &KeyFile, issuer: &str, id: &str) -> Option<Self> {
        let (lines, mac) = id.strip_prefix(REGISTERED_PREFIX)?.split_once('.')?;
        let lines = BASE64.decode(lines).ok()?;
        let mac = BASE64.decode(mac).ok()?;
        if !key_file.identifier_key().has_mac(PURPOSE, &[issuer.as_bytes(), &lines], &mac) {
            return None;
        }

        let mut lines = str::from_utf8(&lines).ok()?.split('\n').map(str::to_owned);
        Some(Self { name: lines.next()?, redirect_uris: lines.collect() })
    }
}

/// Returns `client_name`, collapsed to one line and truncated. Returns `None` if it is missing or
/// blank.
pub(super) fn client_name(metadata: &Value) -> Option<String> {
    let name: String = metadata["client_name"]
        .as_str()?
        .split(|c: char| c.is_whitespace() || c.is_control())
        .filter(|word| !word.is_empty())
        .flat_map(|word| " ".chars().chain(word.chars()))
        .skip(1) // The space before the first word.
        .take(NAME_MAX_CHARS)
        .collect();
    (!name.is_empty()).then_some(name)
}

/// Returns the strings in a JSON array, or nothing for any other value.
pub(super) fn texts(list: &Value) -> impl Iterator<Item = &str> {
    list.as_array().into_iter().flatten().filter_map(Value::as_str)
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use serde_json::json;

    use super::{super::allow_list::KNOWN_REDIRECTS, *};

    fn read(name: &str, uris: &[&str]) -> Result<Registration, RegistrationError> {
        Registration::read(&json!({"client_name": name, "redirect_uris": uris}), &KNOWN_REDIRECTS)
    }

    #[test]
    fn unacceptable_redirects_are_dropped_one_by_one() {
        let cursor = "cursor://anysphere.cursor-mcp/oauth/callback";
        let kept = read("Cursor", &["https://evil.example/", cursor, "javascript:alert(1)"]);
        assert_eq!(kept.unwrap().redirect_uris, [cursor]);
        assert_eq!(read("x", &["https://evil.example/"]), Err(RegistrationError::NoRedirect));
        assert_eq!(read("x", &[cursor; 11]), Err(RegistrationError::TooLarge));
    }

    #[test]
    fn id_is_deterministic_and_bound_to_one_issuer() {
        let (key_file, issuer) = (KeyFile::in_memory(), "https://auth.example");
        let id = |name, uris: &[&str]| read(name, uris).unwrap().id(&key_file, issuer);
        let one = id("CLI", &["http://localhost:1/a", "http://[::1]:1/a"]).unwrap();
        assert_eq!(id("CLI", &["http://[::1]:2/a", "http://localhost/a"]).unwrap(), one);
        let found = Registration::of_id(&key_file, issuer, &one);
        assert_eq!(found, read("CLI", &["http://[::1]/a", "http://localhost/a"]).ok());

        let other = id("CLI", &["http://localhost:1/b"]).unwrap();
        let mixed = [other.split_once('.').unwrap().0, one.split_once('.').unwrap().1].join(".");
        for (issuer, id) in
            [("https://auth.example/o/x", &*one), (issuer, &mixed), (issuer, &one[..one.len() - 3])]
        {
            assert_eq!(Registration::of_id(&key_file, issuer, id), None, "{id}");
        }
        let long = |letter: &str| format!("http://localhost/{}", letter.repeat(400));
        assert_eq!(id("CLI", &[&long("a"), &long("b")]), Err(RegistrationError::TooLarge));
    }

    #[test]
    fn a_name_cannot_add_a_redirect_or_fill_the_page() {
        for (name, expected) in [
            ("a\nhttps://evil.example/", "a https://evil.example/"),
            (" \u{0}\u{2028}", UNNAMED),
            (&"é".repeat(500), &"é".repeat(NAME_MAX_CHARS)),
        ] {
            assert_eq!(read(name, &["http://localhost/"]).unwrap().name, expected);
        }
    }

    /// Clients and grants store the ID. Python's `hmac` and `base64` computed it and the secret.
    #[test]
    fn the_id_and_secret_of_a_given_client_never_change() {
        let mut file = tempfile::NamedTempFile::new().unwrap();
        writeln!(file, "authrai key file 1\n1 {} 631eaf5e", "1".repeat(64)).unwrap();
        let key_file = KeyFile::load(file.path()).unwrap();
        let client =
            read("Zoë\u{a0}???", &["http://localhost:80/%7e", "http://[::1]:9/b"]).unwrap();

        let id = client.id(&key_file, "https://auth.example").unwrap();
        let expected = "dcr_Wm_DqyA_Pz8KaHR0cDovL1s6OjFdL2IKaHR0cDovL2xvY2FsaG9zdC8lN2U.\
                        qr7-9RySkCKQqK4SZJ0IKNA0-P3_XeFpNoY1MKQJ_Tg";
        assert_eq!(id, expected);

        let secret = "66bd0fb3bd17cf99103f9645c15df18cbd9f0f8116a77f34ac14ac778e5cc839";
        assert_eq!(Registration::secret(&key_file, &id), secret);
    }
}
