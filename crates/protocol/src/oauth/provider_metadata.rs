//! Identity provider metadata (OpenID Connect Discovery 1.0, section 3).

use authrai_core::upstream::AuthMethod;
use authrai_token::Algorithm;
use serde_json::Value;

use crate::limits;

/// The parts of a discovery document needed for sign-in. A list is `None` if the document omits it.
#[derive(Debug, Clone, Default)]
pub struct ProviderMetadata {
    pub authorization_endpoint: Option<String>,
    pub token_endpoint: Option<String>,
    pub userinfo_endpoint: Option<String>,
    /// Whether every authorization response includes `iss` (RFC 9207).
    pub sends_issuer: bool,
    pub response_types: Option<Vec<String>>,
    pub grant_types: Option<Vec<String>>,
    pub challenge_methods: Option<Vec<String>>,
    pub algorithms: Option<Vec<String>>,
    pub scopes: Option<Vec<String>>,
    pub authentication_methods: Option<Vec<String>>,
}

impl ProviderMetadata {
    /// Parses a document. Fields of the wrong type are treated as absent.
    pub fn read(document: &Value) -> Self {
        Self {
            authorization_endpoint: string(&document["authorization_endpoint"]),
            token_endpoint: string(&document["token_endpoint"]),
            userinfo_endpoint: string(&document["userinfo_endpoint"]),
            sends_issuer: document["authorization_response_iss_parameter_supported"] == true,
            response_types: strings(&document["response_types_supported"]),
            grant_types: strings(&document["grant_types_supported"]),
            challenge_methods: strings(&document["code_challenge_methods_supported"]),
            algorithms: strings(&document["id_token_signing_alg_values_supported"]),
            scopes: strings(&document["scopes_supported"]),
            authentication_methods: strings(&document["token_endpoint_auth_methods_supported"]),
        }
    }

    /// Returns the provider's ID token signing algorithms that this server supports.
    pub fn usable_algorithms(&self) -> Vec<Algorithm> {
        Algorithm::ALL.into_iter().filter(|algorithm| self.may_sign_with(*algorithm)).collect()
    }

    fn may_sign_with(&self, algorithm: Algorithm) -> bool {
        let Some(names) = &self.algorithms else { return true };
        names.iter().any(|name| {
            name == algorithm.as_str() || (name == "Ed25519" && algorithm == Algorithm::EdDsa)
        })
    }

    /// Returns the authentication methods that the provider offers to a client with or without a
    /// secret, most common first. Many providers accept public clients without advertising it.
    pub fn client_methods(&self, has_secret: bool) -> Vec<AuthMethod> {
        if !has_secret {
            return vec![AuthMethod::None];
        }

        let mut methods = vec![AuthMethod::ClientSecretBasic, AuthMethod::ClientSecretPost];
        if let Some(offered) = &self.authentication_methods {
            methods.retain(|method| offered.iter().any(|offer| offer == method.as_str()));
        }
        methods
    }
}

fn string(value: &Value) -> Option<String> {
    value.as_str().map(str::to_owned)
}

fn strings(value: &Value) -> Option<Vec<String>> {
    let items = value.as_array()?;
    Some(items.iter().take(limits::CLAIM_ITEMS_MAX).filter_map(string).collect())
}
