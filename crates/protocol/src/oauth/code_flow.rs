//! The client side of the authorization code flow (RFC 6749, 7591, 7636, 8707 and 9207).
//!
//! Nodes use it at identity providers and upstreams, and the CLI uses it to sign an operator in. It
//! builds each request and checks the callback. Callers send the requests through their own guarded
//! transport, and word the errors for their own readers.

use std::collections::BTreeMap;

use authrai_core::upstream::AuthMethod;
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use url::{Url, form_urlencoded};
use zeroize::Zeroize;

use super::Form;
use crate::limits::CODE_MAX_BYTES;

/// What a client asks an authorization server for.
pub struct CodeFlow<'a> {
    pub redirect_uri: String,
    pub scopes: &'a [String],
    /// The resource indicator.
    pub resource: Option<&'a str>,
}

impl CodeFlow<'_> {
    /// Returns the body of a registration request.
    pub fn registration(&self, client_name: &str, auth_method: &str) -> Value {
        let mut metadata = json!({
            "client_name": client_name,
            "redirect_uris": [self.redirect_uri],
            "grant_types": ["authorization_code", "refresh_token"],
            "response_types": ["code"],
            "token_endpoint_auth_method": auth_method,
        });
        if !self.scopes.is_empty() {
            metadata["scope"] = self.scopes.join(" ").into();
        }
        metadata
    }

    /// Returns the URL at which the person signs in. Neither the endpoint's own query nor the extra
    /// `parameters` can override those of the flow.
    pub fn authorization_url(
        &self,
        endpoint: &Url,
        client_id: &str,
        state: &str,
        verifier: &str,
        mut parameters: BTreeMap<String, String>,
    ) -> Url {
        let challenge = challenge_of(verifier);
        let scope = self.scopes.join(" ");
        let mut required = vec![
            ("response_type", "code"),
            ("client_id", client_id),
            ("redirect_uri", self.redirect_uri.as_str()),
            ("scope", scope.as_str()),
            ("state", state),
            ("code_challenge", challenge.as_str()),
            ("code_challenge_method", "S256"),
        ];
        required.extend(self.resource.map(|resource| ("resource", resource)));
        parameters
            .extend(required.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())));

        let kept = endpoint.query_pairs().filter(|(name, _)| !parameters.contains_key(&**name));
        let added = parameters.iter().filter(|(_, value)| !value.is_empty());
        let mut url = endpoint.clone();
        url.query_pairs_mut().clear().extend_pairs(kept).extend_pairs(added);
        url
    }

    /// Returns the fields of the token request that redeems `code`.
    pub fn redemption<'f>(&'f self, code: &'f str, verifier: &'f str) -> Vec<(&'f str, &'f str)> {
        let mut fields = vec![
            ("grant_type", "authorization_code"),
            ("code", code),
            ("code_verifier", verifier),
            ("redirect_uri", self.redirect_uri.as_str()),
        ];
        fields.extend(self.resource.map(|resource| ("resource", resource)));
        fields
    }
}

/// A client at an authorization server. Its secret is zeroized on drop.
#[derive(Clone, Serialize, Deserialize)]
pub struct ClientCredentials {
    pub id: String,
    pub secret: Option<String>,
    pub method: AuthMethod,
}

impl ClientCredentials {
    /// Creates a client that sends its secret, if it has one, with `method` or else HTTP Basic.
    pub fn new(id: &str, secret: Option<&str>, method: Option<AuthMethod>) -> Self {
        let method = match secret {
            Some(_) => method.unwrap_or(AuthMethod::ClientSecretBasic),
            None => AuthMethod::None,
        };
        Self { id: id.to_owned(), secret: secret.map(str::to_owned), method }
    }

    /// Returns a token request's HTTP Basic user name and password (RFC 6749, section 2.3.1).
    pub fn basic(&self) -> Option<[String; 2]> {
        let parts = [self.id.as_str(), self.secret.as_deref()?];
        (self.method == AuthMethod::ClientSecretBasic)
            .then(|| parts.map(|part| form_urlencoded::byte_serialize(part.as_bytes()).collect()))
    }

    /// Returns a token request's body: `fields`, and the credentials unless [`Self::basic`] has them.
    pub fn form(&self, fields: &[(&str, &str)]) -> String {
        let mut form = form_urlencoded::Serializer::new(String::new());
        form.extend_pairs(fields);
        if self.method != AuthMethod::ClientSecretBasic {
            form.append_pair("client_id", &self.id);
        }
        if self.method == AuthMethod::ClientSecretPost {
            form.append_pair("client_secret", self.secret.as_deref().unwrap_or_default());
        }
        form.finish()
    }
}

impl Drop for ClientCredentials {
    fn drop(&mut self) {
        self.secret.zeroize();
    }
}

/// Why a callback has no usable code.
pub enum CallbackError<'a> {
    /// The response may come from another server, for this reason.
    Issuer(&'static str),
    /// The server returned this `error` and description.
    Denied(&'a str, &'a str),
    /// The code is missing or too long.
    NoCode,
}

/// Returns a callback's code, after checking that it comes from `issuer` (RFC 9207, section 2.4).
pub fn read_code<'a>(
    query: &'a Form,
    issuer: &str,
    sends_issuer: bool,
) -> Result<&'a str, CallbackError<'a>> {
    if query.get("iss").is_some_and(|claimed| claimed != issuer) {
        return Err(CallbackError::Issuer("iss names another provider"));
    }
    // Some servers omit `iss` from errors, which is harmless because those carry no code.
    if let Some(error) = query.get("error") {
        let description = query.get("error_description").unwrap_or_default();
        return Err(CallbackError::Denied(error, description));
    }
    if sends_issuer && query.get("iss").is_none() {
        return Err(CallbackError::Issuer("iss is missing, although the provider sends it"));
    }
    query.get("code").filter(|code| code.len() <= CODE_MAX_BYTES).ok_or(CallbackError::NoCode)
}

/// Parses a `token_endpoint_auth_method`.
pub fn auth_method(name: &str) -> Option<AuthMethod> {
    AuthMethod::ALL.into_iter().find(|method| method.as_str() == name)
}

/// Generates a `state` or a PKCE verifier.
pub fn random_string() -> String {
    URL_SAFE_NO_PAD.encode(authrai_secrets::random::<32>().as_slice())
}

/// Returns the S256 challenge for a PKCE verifier.
pub fn challenge_of(verifier: &str) -> String {
    URL_SAFE_NO_PAD.encode(Sha256::digest(verifier))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_overrides_the_parameters_of_the_flow() {
        let flow = CodeFlow { redirect_uri: "back".into(), scopes: &[], resource: Some("ours") };
        let endpoint = Url::parse("https://a.example/?tenant=1&%72esource=x&scope=x").unwrap();
        let extra = BTreeMap::from([("state".to_owned(), "x".to_owned())]);

        let url = flow.authorization_url(&endpoint, "client", "fresh", "verifier", extra);
        let query = Form::read(url.query().unwrap().as_bytes()).unwrap();
        let values = ["tenant", "resource", "scope", "state"].map(|name| query.get(name));
        assert_eq!(values, [Some("1"), Some("ours"), None, Some("fresh")]);
    }
}
