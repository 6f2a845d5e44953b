//! A resource's upstream and gateway secret.

use std::collections::BTreeMap;

use authrai_codec::Sha256;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::{
    Hash, Rejection, SecretHolders,
    audited::{origin_only, without_secrets},
    codec::{self, stored_tags},
    id::ResourceId,
    key_file::{Sealed, SecretOwner},
    limits,
    text::{self, invalid},
};

/// Authorization parameters that cannot be configured, because they conflict with those set by
/// nodes or could expose a secret.
const RESERVED_PARAMETERS: [&str; 12] = [
    "client_id",
    "client_secret",
    "code_challenge",
    "code_challenge_method",
    "redirect_uri",
    "request",
    "request_uri",
    "resource",
    "response_mode",
    "response_type",
    "scope",
    "state",
];

stored_tags! {
    /// How people connect their accounts.
    pub enum UpstreamKind {
        1 => OAuth = "oauth",
        2 => ApiKey = "api_key",
    }
}

stored_tags! {
    /// How a client authenticates at an upstream's token endpoint (RFC 7591, section 2).
    pub enum AuthMethod {
        1 => None = "none",
        2 => ClientSecretBasic = "client_secret_basic",
        3 => ClientSecretPost = "client_secret_post",
    }
}

/// An upstream's authorization server.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OAuthSettings {
    pub issuer: String,
    pub authorization_endpoint: String,
    pub token_endpoint: String,
    /// The endpoint for registering a separate client for each grant. Unused if `client_id` is set.
    pub registration_endpoint: Option<String>,
    /// The resource indicator (RFC 8707). Defaults to the upstream's URL.
    pub resource: Option<String>,
    pub scopes: Vec<String>,
    /// Whether callbacks must carry `iss` (RFC 9207).
    pub iss_parameter: bool,
    /// Extra parameters for the authorization request.
    pub parameters: BTreeMap<String, String>,
    /// A preregistered client.
    pub client_id: Option<String>,
    /// Defaults to `client_secret_basic` for a client with a secret, and to `none` otherwise.
    pub token_endpoint_auth_method: Option<AuthMethod>,
}

/// An upstream's non-secret settings.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpstreamSettings {
    /// The upstream's URL. A gateway only receives a person's token if it names exactly this URL.
    pub url: String,
    /// `None` if people enter an API key instead.
    pub oauth: Option<OAuthSettings>,
}

/// The service behind a resource, at which each person uses their own account.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Upstream {
    pub settings: UpstreamSettings,
    /// The preregistered client's secret. See [`UpstreamSettings::client_secret_owner`].
    pub client_secret: Option<Sealed>,
}

/// The secret with which a resource's gateway gets upstream tokens.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GatewaySecret {
    /// SHA-256 of the secret.
    pub hash: Hash,
    /// The parties who have seen it.
    pub set_by: SecretHolders,
}

impl UpstreamSettings {
    /// Returns how people connect their accounts.
    pub const fn kind(&self) -> UpstreamKind {
        if self.oauth.is_some() { UpstreamKind::OAuth } else { UpstreamKind::ApiKey }
    }

    /// Returns the URL's host, and its port if it has one.
    pub fn host(&self) -> String {
        host_of(&self.url)
    }

    /// Returns the hash that binds consents and ciphertexts to these settings.
    pub fn digest(&self) -> Hash {
        Sha256::digest(codec::encode(self))
    }

    /// Returns the owner that the client secret is encrypted for. The owner includes a digest of
    /// these settings, so the secret cannot be decrypted if they change.
    pub fn client_secret_owner(&self, resource: ResourceId) -> SecretOwner {
        SecretOwner::UpstreamClient(resource, self.digest())
    }

    fn client_id(&self) -> Option<&String> {
        self.oauth.as_ref()?.client_id.as_ref()
    }
}

impl OAuthSettings {
    /// Returns whether only a node may set this request parameter.
    pub fn is_reserved(parameter: &str) -> bool {
        RESERVED_PARAMETERS.contains(&parameter.to_ascii_lowercase().as_str())
    }

    /// Returns the host at which people sign in.
    pub fn authorization_host(&self) -> String {
        host_of(&self.authorization_endpoint)
    }

    /// Returns the host of the token endpoint.
    pub fn token_host(&self) -> String {
        host_of(&self.token_endpoint)
    }

    fn check(&self) -> Result<(), Rejection> {
        let max_chars = limits::UPSTREAM_TEXT_MAX_CHARS;
        for (field, value) in [
            ("upstream.issuer", Some(&self.issuer)),
            ("upstream.authorization_endpoint", Some(&self.authorization_endpoint)),
            ("upstream.token_endpoint", Some(&self.token_endpoint)),
            ("upstream.registration_endpoint", self.registration_endpoint.as_ref()),
            ("upstream.resource", self.resource.as_ref()),
            ("upstream.client_id", self.client_id.as_ref()),
        ] {
            if let Some(value) = value {
                text::filled(field, value, max_chars)?;
            }
        }
        text::list("upstream.scopes", &self.scopes, limits::SCOPES_MAX, max_chars)?;

        let field = "upstream.parameters";
        text::list(field, self.parameters.keys(), limits::UPSTREAM_PARAMETERS_MAX, max_chars)?;
        for (name, value) in &self.parameters {
            text::filled(field, value, max_chars)?;
            if Self::is_reserved(name) {
                return Err(invalid(
                    field,
                    format!("includes {name}, which is reserved; remove it"),
                ));
            }
        }

        if self.client_id.is_none() && self.registration_endpoint.is_none() {
            return Err(invalid(
                "upstream.client_id",
                "is required without a registration_endpoint; register a client at the upstream",
            ));
        }
        Ok(())
    }
}

impl Upstream {
    /// Validates an upstream that replaces `old`.
    pub(crate) fn check(&self, old: Option<&Self>) -> Result<(), Rejection> {
        text::filled("upstream.url", &self.settings.url, limits::UPSTREAM_TEXT_MAX_CHARS)?;
        let oauth = self.settings.oauth.as_ref();
        if let Some(oauth) = oauth {
            oauth.check()?;
        }

        let client_id = self.settings.client_id();
        let method = oauth.and_then(|oauth| oauth.token_endpoint_auth_method);
        let takes_secret = client_id.is_some() && method != Some(AuthMethod::None);
        let had_secret = old.is_some_and(|old| {
            old.client_secret.is_some() && old.settings.client_id() == client_id
        });

        let message = match &self.client_secret {
            Some(_) if !takes_secret => {
                "needs a client_id, and a token_endpoint_auth_method other than none"
            }
            Some(Sealed(bytes)) if bytes.len() > limits::CLIENT_SECRET_SEALED_MAX_BYTES => {
                "is too long"
            }
            None if takes_secret && had_secret => {
                "must be sent again when anything else in upstream changes. To remove it, set \
                 token_endpoint_auth_method to none"
            }
            None if takes_secret && method.is_some() => {
                "is required by this token_endpoint_auth_method"
            }
            Some(_) | None => return Ok(()),
        };
        Err(invalid("upstream.client_secret", message))
    }

    /// Returns the upstream as the audit log shows it.
    pub(crate) fn to_json(&self) -> Value {
        let oauth = self.settings.oauth.as_ref();
        let registration = oauth.and_then(|oauth| oauth.registration_endpoint.as_deref());
        let method = oauth.and_then(|oauth| oauth.token_endpoint_auth_method);

        json!({
            "type": self.settings.kind().as_str(),
            "url": without_secrets(&self.settings.url),
            "issuer": oauth.map(|oauth| without_secrets(&oauth.issuer)),
            "authorization_endpoint": oauth.map(|oauth| without_secrets(&oauth.authorization_endpoint)),
            "token_endpoint": oauth.map(|oauth| without_secrets(&oauth.token_endpoint)),
            "registration_endpoint": registration.map(without_secrets),
            "scopes": oauth.map(|oauth| &oauth.scopes),
            "resource": oauth.and_then(|oauth| oauth.resource.as_deref()).map(without_secrets),
            "iss_parameter": oauth.map(|oauth| oauth.iss_parameter),
            "parameters": oauth.map(|oauth| &oauth.parameters),
            "token_endpoint_auth_method": method.map(AuthMethod::as_str),
            "client_id": self.settings.client_id(),
            "has_client_secret": self.client_secret.is_some(),
        })
    }
}

fn host_of(url: &str) -> String {
    origin_only(url).rsplit('/').next().unwrap_or_default().to_owned()
}
