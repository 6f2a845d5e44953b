//! DTOs for a resource's upstream and gateway secret.

use std::collections::BTreeMap;

use authrai_api_base::extract::{Checked, Fields, FromFields, rules};
use authrai_core::{
    id::ResourceId,
    limits,
    protected_resource::ProtectedResource,
    upstream::{AuthMethod, OAuthSettings, UpstreamKind, UpstreamSettings},
};
use authrai_node::requests::WithSecret;
use secrecy::SecretString;
use serde::Serialize;
use serde_json::Value;
use utoipa::ToSchema;

use crate::{identity_provider::secret, schema};

/// Returns the OAuth redirect URI for a resource's upstream.
pub fn redirect_uri(public_url: &str, resource: ResourceId) -> String {
    format!("{}/upstreams/{resource}/callback", public_url.trim_end_matches('/'))
}

/// The API behind a resource, which each person accesses with their own account. The type `api_key`
/// takes only `url`. The type `oauth` also needs `issuer`, `authorization_endpoint`,
/// `token_endpoint`, and either `client_id` or `registration_endpoint`.
#[derive(Debug, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Upstream {
    /// Whether people sign in at the upstream, or enter an API key.
    #[serde(rename = "type")]
    pub kind: schema::UpstreamType,
    /// The upstream's URL, exactly as in the gateway's file.
    #[schema(value_type = schema::UpstreamEndpoint)]
    pub url: String,
    /// The issuer of its authorization server.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<schema::UpstreamEndpoint>)]
    pub issuer: Option<String>,
    /// Where people sign in.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<schema::UpstreamEndpoint>)]
    pub authorization_endpoint: Option<String>,
    /// Where nodes get and refresh tokens.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<schema::UpstreamEndpoint>)]
    pub token_endpoint: Option<String>,
    /// Where nodes register a client per grant (RFC 7591), unless `client_id` is set.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<schema::UpstreamEndpoint>)]
    pub registration_endpoint: Option<String>,
    /// The resource indicator (RFC 8707). Defaults to `url`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<schema::UpstreamText>)]
    pub resource: Option<String>,
    /// The scopes to request. By default, none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<schema::UpstreamScopes>)]
    pub scopes: Option<Vec<String>>,
    /// Whether callbacks must include `iss` (RFC 9207). Defaults to false.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub iss_parameter: Option<bool>,
    /// Extra parameters for the authorization request.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<schema::UpstreamParameters>)]
    pub parameters: Option<BTreeMap<String, String>>,
    /// The ID of a client that you registered with the resource's `upstream_redirect_uri`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<schema::UpstreamText>)]
    pub client_id: Option<String>,
    /// How the client authenticates. Defaults to `client_secret_basic` if it has a secret.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub token_endpoint_auth_method: Option<schema::UpstreamAuthMethod>,
    /// That client's secret. It is stored encrypted and never returned. Omitting it keeps the stored
    /// one, provided that nothing else changes.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<schema::ProviderClientSecret>)]
    pub client_secret: Option<String>,
    /// In a configuration, the environment variable from which the CLI reads `client_secret`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<schema::VariableName>)]
    pub client_secret_env: Option<String>,
}

impl From<&UpstreamSettings> for Upstream {
    fn from(settings: &UpstreamSettings) -> Self {
        let oauth = settings.oauth.as_ref();
        let method = oauth.and_then(|oauth| oauth.token_endpoint_auth_method);

        Self {
            kind: schema::UpstreamType(settings.kind().as_str()),
            url: settings.url.clone(),
            issuer: oauth.map(|oauth| oauth.issuer.clone()),
            authorization_endpoint: oauth.map(|oauth| oauth.authorization_endpoint.clone()),
            token_endpoint: oauth.map(|oauth| oauth.token_endpoint.clone()),
            registration_endpoint: oauth.and_then(|oauth| oauth.registration_endpoint.clone()),
            resource: oauth.and_then(|oauth| oauth.resource.clone()),
            scopes: oauth.map(|oauth| oauth.scopes.clone()),
            iss_parameter: oauth.map(|oauth| oauth.iss_parameter),
            parameters: oauth.map(|oauth| oauth.parameters.clone()),
            client_id: oauth.and_then(|oauth| oauth.client_id.clone()),
            token_endpoint_auth_method: method
                .map(|method| schema::UpstreamAuthMethod(method.as_str())),
            client_secret: None,
            client_secret_env: None,
        }
    }
}

/// An [`Upstream`] in a request. Its URLs are still unchecked.
#[derive(Debug)]
pub struct NewUpstream {
    pub settings: UpstreamSettings,
    pub client_secret: Option<SecretString>,
    pub client_secret_env: Option<String>,
}

impl FromFields for NewUpstream {
    fn read(fields: &mut Fields) -> Option<Self> {
        let kind = fields.required("type", rules::one_of(UpstreamKind::ALL, UpstreamKind::as_str));
        let url = fields.required("url", text);
        if kind == Some(UpstreamKind::ApiKey) {
            for name in OAUTH_FIELDS {
                fields.optional::<()>(name, |_| Err("applies only to the type oauth".into()));
            }
            let settings = UpstreamSettings { url: url?, oauth: None };
            return Some(Self { settings, client_secret: None, client_secret_env: None });
        }

        let oauth = read_oauth(fields);
        let client_secret = fields.optional("client_secret", secret);
        let client_secret_env =
            fields.optional("client_secret_env", rules::text(1..=2 * limits::NAME_MAX_CHARS));

        let settings = UpstreamSettings { url: url?, oauth: Some(oauth?) };
        Some(Self { settings, client_secret, client_secret_env })
    }
}

const OAUTH_FIELDS: [&str; 12] = [
    "issuer",
    "authorization_endpoint",
    "token_endpoint",
    "registration_endpoint",
    "resource",
    "scopes",
    "iss_parameter",
    "parameters",
    "client_id",
    "token_endpoint_auth_method",
    "client_secret",
    "client_secret_env",
];

fn read_oauth(fields: &mut Fields) -> Option<OAuthSettings> {
    let issuer = fields.required("issuer", text);
    let authorization_endpoint = fields.required("authorization_endpoint", text);
    let token_endpoint = fields.required("token_endpoint", text);

    let scopes = rules::set(0..=limits::SCOPES_MAX, scope);
    let parameters =
        rules::map(limits::UPSTREAM_PARAMETERS_MAX, 1..=limits::UPSTREAM_TEXT_MAX_CHARS, text);
    let method = rules::one_of(AuthMethod::ALL, AuthMethod::as_str);

    Some(OAuthSettings {
        registration_endpoint: fields.optional("registration_endpoint", text),
        resource: fields.optional("resource", text),
        scopes: fields.optional("scopes", scopes).unwrap_or_default(),
        iss_parameter: fields.optional("iss_parameter", rules::boolean).unwrap_or(false),
        parameters: fields.optional("parameters", parameters).unwrap_or_default(),
        client_id: fields.optional("client_id", text),
        token_endpoint_auth_method: fields.optional("token_endpoint_auth_method", method),
        // These come last, so that every field is read even if one is missing.
        issuer: issuer?,
        authorization_endpoint: authorization_endpoint?,
        token_endpoint: token_endpoint?,
    })
}

fn text(value: Value) -> Checked<String> {
    rules::text(1..=limits::UPSTREAM_TEXT_MAX_CHARS)(value)
}

fn scope(value: Value) -> Checked<String> {
    let name = text(value)?;
    if !name.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err("must be one scope: visible ASCII without spaces".into());
    }
    Ok(name)
}

/// The external account that a grant is connected to.
#[derive(Debug, Serialize, ToSchema)]
pub struct UpstreamAccount {
    /// The upstream's host.
    #[schema(examples("notes.example.com"))]
    pub host: String,
    /// Whether the person signed in at the upstream, or entered an API key.
    #[serde(rename = "type")]
    pub kind: schema::UpstreamType,
}

impl From<&UpstreamSettings> for UpstreamAccount {
    fn from(settings: &UpstreamSettings) -> Self {
        Self { host: settings.host(), kind: schema::UpstreamType(settings.kind().as_str()) }
    }
}

/// The secret that a resource's gateway uses to fetch people's upstream tokens.
#[derive(Serialize, ToSchema)]
pub struct GatewaySecret {
    /// The resource that the secret is for.
    pub resource_id: schema::ResourceId,
    /// The bearer token. Present only in this response.
    #[schema(format = Password, examples("rai_gw_…"))]
    pub secret: String,
}

impl From<WithSecret<ProtectedResource>> for GatewaySecret {
    fn from(created: WithSecret<ProtectedResource>) -> Self {
        Self {
            resource_id: schema::ResourceId(created.value.id.to_string()),
            secret: created.secret.expose().to_owned(),
        }
    }
}
