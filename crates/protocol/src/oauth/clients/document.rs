//! Client ID Metadata Documents (draft-ietf-oauth-client-id-metadata-document): the `client_id` is
//! a URL that serves the client's metadata.

use authrai_core::{grant::ClientProof, limits};
use authrai_token::{KeySet, check_public};
use serde_json::Value;
use url::Url;

use super::{
    plain_url::{is_native_app_loopback, plain_url},
    redirect::redirect_url,
    registration::{client_name, texts},
};

/// Parses a URL `client_id`. With `allows_http`, loopback documents do not need TLS.
///
/// # Errors
///
/// The error completes a sentence that starts with the URL's name.
pub fn document_url(text: &str, allows_http: bool) -> Result<Url, String> {
    let url = plain_url(text)?;
    if url.scheme() != "https" && !(allows_http && is_native_app_loopback(&url)) {
        return Err("must be an https URL".into());
    }
    if url.path() == "/" {
        return Err("must have a path, such as /oauth/client.json".into());
    }
    // Require the canonical form. Otherwise a revoked client could come back as a new agent by
    // spelling its URL differently.
    if url.as_str() != text {
        return Err("must have a lowercase scheme and host, and no default port".into());
    }

    Ok(url)
}

/// The document fields that we use. Logos and links are ignored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientDocument {
    /// The client's self-declared name.
    pub name: Option<String>,
    /// The redirect URIs that are safe to send a code to.
    pub redirect_uris: Vec<String>,
    /// How the client authenticates at the token endpoint.
    pub proof: ClientProof,
}

impl ClientDocument {
    /// Parses the document fetched from `url`.
    ///
    /// # Errors
    ///
    /// The error is a clause describing the problem. It never quotes the document.
    pub fn read(url: &str, document: &Value) -> Result<Self, &'static str> {
        if document["client_id"] != url {
            return Err("its client_id is not exactly its own URL");
        }
        if !document["client_secret"].is_null() || !document["client_secret_expires_at"].is_null() {
            return Err("it contains a client_secret, which anyone can read");
        }
        if excludes(&document["grant_types"], "authorization_code")
            || excludes(&document["response_types"], "code")
        {
            return Err("its grant_types or response_types exclude authorization codes");
        }

        let redirect_uris: Vec<String> = texts(&document["redirect_uris"])
            .filter(|uri| redirect_url(uri).is_ok())
            .map(str::to_owned)
            .collect();
        if redirect_uris.is_empty() {
            return Err("none of its redirect_uris uses https, loopback or an application scheme");
        }

        Ok(Self { name: client_name(document), redirect_uris, proof: proof(document)? })
    }
}

/// Whether `list` is present but does not contain `value`.
fn excludes(list: &Value, value: &str) -> bool {
    !list.is_null() && !texts(list).any(|item| item == value)
}

/// Returns the client's preferred authentication method, or else the strongest one it supports.
fn proof(document: &Value) -> Result<ClientProof, &'static str> {
    let preferred = &document["token_endpoint_auth_method"];
    let supported = &document["token_endpoint_auth_methods_supported"];
    let supports_jwt = texts(supported).any(|method| method == "private_key_jwt");
    let supports_none = texts(supported).any(|method| method == "none");
    let has_keys = !document["jwks"].is_null() || !document["jwks_uri"].is_null();

    match preferred.as_str() {
        Some("none") => Ok(ClientProof::None),
        Some("private_key_jwt") => keys(document),
        _ if supports_jwt && (has_keys || !supports_none) => keys(document),
        _ if supports_none || (preferred.is_null() && supported.is_null()) => Ok(ClientProof::None),
        _ => Err("its token_endpoint_auth_method is neither none nor private_key_jwt"),
    }
}

fn keys(document: &Value) -> Result<ClientProof, &'static str> {
    match (&document["jwks"]["keys"], &document["jwks_uri"]) {
        (Value::Null, Value::String(url)) => Ok(ClientProof::KeysAt(url.clone())),
        (Value::Array(jwks), Value::Null) => {
            if jwks.iter().any(|jwk| check_public(jwk).is_err()) {
                return Err("its jwks has a key that is not public");
            }
            let keys = KeySet::read(jwks, limits::TRUSTED_KEYS_MAX).keys;
            if keys.is_empty() {
                return Err("its jwks has no Ed25519, P-256, P-384 or RSA key for signatures");
            }
            Ok(ClientProof::Keys(keys))
        }
        _ => Err("it uses private_key_jwt, which requires either jwks or jwks_uri"),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const URL: &str = "https://host.example/client.json";
    const KEYS: &str = "https://host.example/jwks.json";

    fn read(changes: &Value) -> Result<ClientDocument, &'static str> {
        let mut document = json!({"client_id": URL, "redirect_uris": ["http://localhost/cb"]});
        for (name, value) in changes.as_object().unwrap() {
            document[name] = value.clone();
        }
        ClientDocument::read(URL, &document)
    }

    fn key() -> Value {
        json!({"kty": "OKP", "crv": "Ed25519", "x": "XTmtA4Kb7gwAGHU9RUlFLZXTzaiIqt-bre-uTYF4LAc"})
    }

    #[test]
    fn client_id_is_a_canonical_https_url_with_a_path() {
        assert!(document_url(URL, false).is_ok());
        assert!(document_url("http://127.0.0.1:9/client.json", true).is_ok());
        assert!(document_url("http://127.0.0.1:9/client.json", false).is_err());
        for text in [
            "https://host.example",
            "https://host.example/",
            "https://HOST.example/client.json",
            "https://host.example:443/client.json",
            "https://host.example/a/../client.json",
            "https://host.example/client.json#a",
            "https://me@host.example/client.json",
            "http://host.example/client.json",
            "file:///client.json",
        ] {
            assert!(document_url(text, true).is_err(), "{text}");
        }
    }

    #[test]
    fn document_for_another_client_or_with_a_secret_is_rejected() {
        let mut private = key();
        private["d"] = "AAAA".into();
        let method = "private_key_jwt";
        for changes in [
            json!({"client_id": "https://claude.ai/oauth/mcp-oauth-client-metadata"}),
            json!({"client_id": null}),
            json!({"client_secret": "x"}),
            json!({"grant_types": ["client_credentials"]}),
            json!({"response_types": ["token"]}),
            json!({"redirect_uris": ["javascript:alert(1)", 7]}),
            json!({"redirect_uris": "http://localhost/cb"}),
            json!({"token_endpoint_auth_method": "client_secret_basic"}),
            json!({"token_endpoint_auth_method": [method]}),
            json!({"token_endpoint_auth_methods_supported": ["client_secret_post"]}),
            json!({"token_endpoint_auth_method": method}),
            json!({"token_endpoint_auth_method": method, "jwks": {"keys": []}}),
            json!({"token_endpoint_auth_method": method, "jwks": {"keys": [private]}}),
            json!({"token_endpoint_auth_method": method, "jwks": {"keys": [key()]}, "jwks_uri": KEYS}),
        ] {
            assert!(read(&changes).is_err(), "{changes}");
        }
        assert!(ClientDocument::read(URL, &json!([URL])).is_err());
    }

    #[test]
    fn unknown_grants_and_unusable_redirects_are_ignored() {
        let document = read(&json!({
            "client_name": "Host",
            "grant_types": ["authorization_code", "urn:ietf:params:oauth:grant-type:device_code"],
            "redirect_uris": ["http://host.example/cb", "https://host.example/cb"],
        }));
        let redirect_uris = vec!["https://host.example/cb".into()];
        let (name, proof) = (Some("Host".into()), ClientProof::None);
        assert_eq!(document, Ok(ClientDocument { name, redirect_uris, proof }));
    }

    #[test]
    fn preferred_method_is_used_or_else_the_strongest() {
        let (none, at_url) = (ClientProof::None, ClientProof::KeysAt(KEYS.into()));
        let both = json!(["none", "private_key_jwt"]);
        for (preferred, supported, jwks_uri, expected) in [
            (json!("private_key_jwt"), &both, Some(KEYS), &at_url),
            (json!("none"), &both, Some(KEYS), &none),
            (Value::Null, &both, Some(KEYS), &at_url),
            (Value::Null, &both, None, &none),
            (json!("tls_client_auth"), &json!(["none"]), None, &none),
        ] {
            let changes = json!({
                "token_endpoint_auth_method": preferred, "jwks_uri": jwks_uri,
                "token_endpoint_auth_methods_supported": supported,
            });
            assert_eq!(&read(&changes).unwrap().proof, expected, "{changes}");
        }
        let inline =
            json!({"token_endpoint_auth_method": "private_key_jwt", "jwks": {"keys": [key()]}});
        assert!(matches!(read(&inline).unwrap().proof, ClientProof::Keys(keys) if keys.len() == 1));
    }
}
