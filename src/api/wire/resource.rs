//! DTOs of protected resources.

use serde::Serialize;
use serde_json::Value;
use utoipa::ToSchema;

use super::{AN_AGENT_ID, description, name, schema, time, token::scopes};
use crate::{
    api::{
        fields::{Checked, Fields, FromFields, object},
        rules,
    },
    domain::{self, AgentId, ProtectedResource, TokenFormat, UpdateResource},
    limits,
    oauth::resource_key,
    token::scope,
};

/// A scope of a resource.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ResourceScope {
    /// The scope, such as `files.read`, without `*`.
    #[schema(value_type = schema::Scope)]
    pub name: String,
    /// A description for people.
    #[schema(value_type = Option<schema::Description>)]
    pub description: Option<String>,
}

fn scope_name(value: Value) -> Checked<String> {
    let text = rules::string(value)?;
    match scope::is_valid(&text) && !text.ends_with('*') {
        true => Ok(text),
        false => Err("must be a scope without *, such as files.read".into()),
    }
}

impl FromFields for ResourceScope {
    fn read(fields: &mut Fields) -> Option<Self> {
        let name = fields.required("name", scope_name);
        let description = fields.optional("description", description);
        Some(Self { name: name?, description })
    }
}

fn resource_scopes(value: Value) -> Checked<Vec<domain::ResourceScope>> {
    let scopes = rules::array(1..=limits::RESOURCE_SCOPES_MAX, object::<ResourceScope>)(value)?;
    let scopes = scopes.into_iter();
    Ok(scopes
        .map(|ResourceScope { name, description }| domain::ResourceScope { name, description })
        .collect())
}

fn identifier(value: Value) -> Checked<String> {
    let text = rules::string(value)?;
    match resource_key(&text) {
        Some(_) => Ok(text),
        None => {
            let most = limits::TARGET_SERVICE_MAX_CHARS;
            Err(format!("must be an absolute URL without a fragment, of at most {most} characters")
                .into())
        }
    }
}

fn token_format(value: Value) -> Checked<TokenFormat> {
    rules::one_of(TokenFormat::ALL, TokenFormat::as_str)(value)
}

fn page_url(value: Value) -> Checked<String> {
    let text = rules::text(1..=limits::DOCUMENTATION_URL_MAX_CHARS)(value)?;
    match url::Url::parse(&text).is_ok_and(|url| matches!(url.scheme(), "http" | "https")) {
        true => Ok(text),
        false => Err("must be an http or https URL".into()),
    }
}

/// A new resource.
#[derive(Debug, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateResource {
    /// The URL of the service, which is the `aud` of its tokens. It cannot change.
    #[schema(value_type = schema::ResourceUrl)]
    pub identifier: String,
    /// The name of the service.
    #[schema(value_type = schema::Name)]
    pub name: String,
    /// The scopes of the service.
    #[schema(value_type = Vec<ResourceScope>, min_items = 1, max_items = 100)]
    pub scopes: Vec<domain::ResourceScope>,
    /// The scopes of a request that names none.
    #[schema(value_type = Option<schema::Scopes>)]
    pub default_scope: Option<Vec<String>>,
    /// The form of its tokens: `jwt`, the default, or `prefixed` with `rai_live_` or `rai_test_`.
    #[schema(value_type = Option<schema::TokenFormat>)]
    pub token_format: Option<TokenFormat>,
    /// The id of the service's own agent, which can inspect and exchange the tokens that the service
    /// receives.
    #[schema(value_type = Option<schema::AgentId>)]
    pub agent_id: Option<AgentId>,
    /// The URL of a page for developers.
    #[schema(value_type = Option<schema::PageUrl>)]
    pub documentation: Option<String>,
}

impl FromFields for CreateResource {
    fn read(fields: &mut Fields) -> Option<Self> {
        let identifier = fields.required("identifier", identifier);
        let name = fields.required("name", name);
        let scopes_ = fields.required("scopes", resource_scopes);
        Some(Self {
            default_scope: fields.optional("default_scope", scopes(1)),
            token_format: fields.optional("token_format", token_format),
            agent_id: fields.optional("agent_id", rules::parsed(AN_AGENT_ID)),
            documentation: fields.optional("documentation", page_url),
            identifier: identifier?,
            name: name?,
            scopes: scopes_?,
        })
    }
}

/// Changes to a resource, as a JSON merge patch (RFC 7396): omitted fields keep their values, and null
/// removes a value.
#[derive(Debug, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PatchResource {
    /// The name of the service.
    #[schema(value_type = schema::Name, required = false)]
    pub name: Option<String>,
    /// The scopes of the service, instead of all old ones.
    #[schema(value_type = Vec<ResourceScope>, min_items = 1, max_items = 100, required = false)]
    pub scopes: Option<Vec<domain::ResourceScope>>,
    /// The scopes of a request that names none.
    #[schema(value_type = Option<schema::Scopes>)]
    pub default_scope: Option<Option<Vec<String>>>,
    /// The form of its tokens.
    #[schema(value_type = schema::TokenFormat, required = false)]
    pub token_format: Option<TokenFormat>,
    /// The id of the service's own agent.
    #[schema(value_type = Option<schema::AgentId>)]
    pub agent_id: Option<Option<AgentId>>,
    /// The URL of a page for developers.
    #[schema(value_type = Option<schema::PageUrl>)]
    pub documentation: Option<Option<String>>,
}

impl FromFields for PatchResource {
    fn read(fields: &mut Fields) -> Option<Self> {
        Some(Self {
            name: fields.changeable("name", name),
            scopes: fields.changeable("scopes", resource_scopes),
            default_scope: fields.clearable("default_scope", scopes(1)),
            token_format: fields.changeable("token_format", token_format),
            agent_id: fields.clearable("agent_id", rules::parsed(AN_AGENT_ID)),
            documentation: fields.clearable("documentation", page_url),
        })
    }
}

impl PatchResource {
    /// Returns the command for the resource with this id.
    pub fn into_update(self, id: domain::ResourceId) -> UpdateResource {
        let Self { name, scopes, default_scope, token_format, agent_id, documentation } = self;
        UpdateResource {
            id,
            name,
            scopes,
            default_scope,
            token_format,
            agent: agent_id,
            documentation,
        }
    }
}

/// A protected resource: a service that accepts tokens, such as an MCP server.
#[derive(Debug, Serialize, ToSchema)]
pub struct Resource {
    /// The unique identifier of the resource.
    pub id: schema::ResourceId,
    /// The URL of the service, which is the `aud` of its tokens.
    pub identifier: schema::ResourceUrl,
    /// The name of the service.
    pub name: String,
    /// The scopes of the service.
    pub scopes: Vec<ResourceScope>,
    /// The scopes of a request that names none, or null.
    #[schema(required)]
    pub default_scope: Option<Vec<String>>,
    /// The form of its tokens.
    pub token_format: schema::TokenFormat,
    /// The id of the service's own agent, or null.
    #[schema(required)]
    pub agent_id: Option<schema::AgentId>,
    /// The URL of a page for developers, or null.
    #[schema(required)]
    pub documentation: Option<String>,
    /// The time at which the resource was registered.
    pub created_at: schema::Timestamp,
    /// The time of the last change to the resource.
    pub updated_at: schema::Timestamp,
}

impl From<&ProtectedResource> for Resource {
    fn from(resource: &ProtectedResource) -> Self {
        let scope = |scope: &domain::ResourceScope| ResourceScope {
            name: scope.name.clone(),
            description: scope.description.clone(),
        };
        Self {
            id: schema::ResourceId(resource.id.to_string()),
            identifier: schema::ResourceUrl(resource.identifier.as_ref().to_owned()),
            name: resource.name.clone(),
            scopes: resource.scopes.iter().map(scope).collect(),
            default_scope: resource.default_scope.clone(),
            token_format: schema::TokenFormat(resource.token_format.as_str()),
            agent_id: resource.agent.map(|agent| schema::AgentId(agent.to_string())),
            documentation: resource.documentation.clone(),
            created_at: time(resource.created_at),
            updated_at: time(resource.updated_at),
        }
    }
}

/// The metadata of a protected resource (RFC 9728, section 2).
#[derive(Debug, Serialize, ToSchema)]
pub struct ResourceMetadata {
    /// The URL of the service.
    pub resource: schema::ResourceUrl,
    /// The issuers of its tokens.
    #[schema(examples(json!(["https://auth.example.com"])))]
    pub authorization_servers: [String; 1],
    /// The scopes of the service.
    pub scopes_supported: Vec<String>,
    /// Always `header`.
    #[schema(examples(json!(["header"])))]
    pub bearer_methods_supported: [&'static str; 1],
    /// The name of the service.
    pub resource_name: String,
    /// The URL of a page for developers.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub resource_documentation: Option<String>,
}

impl ResourceMetadata {
    /// Returns the metadata of a resource whose tokens `issuer` issues.
    pub fn new(resource: &ProtectedResource, issuer: String) -> Self {
        Self {
            resource: schema::ResourceUrl(resource.identifier.as_ref().to_owned()),
            authorization_servers: [issuer],
            scopes_supported: resource.scopes.iter().map(|scope| scope.name.clone()).collect(),
            bearer_methods_supported: ["header"],
            resource_name: resource.name.clone(),
            resource_documentation: resource.documentation.clone(),
        }
    }
}
