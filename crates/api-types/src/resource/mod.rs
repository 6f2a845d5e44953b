//! DTOs for protected resources.

pub mod allowed_people;
mod filter;
pub mod own;
mod tool;
pub mod upstream;

use std::{collections::BTreeSet, sync::Arc};

use authrai_api_base::extract::{Checked, fields::object, request_body, rules};
use authrai_core::{
    Version,
    id::AgentId,
    limits,
    protected_resource::{
        AllowedPeople as StoredPeople, Identifier, PersonClaim, ProtectedResource, TokenFormat,
        UpdateResource,
    },
    spelling::current::resource_name_key,
    upstream::Upstream as StoredUpstream,
};
use authrai_protocol::oauth::resource_key;
use authrai_token::scope;
use serde::Serialize;
use serde_json::Value;
use utoipa::ToSchema;

pub use self::filter::ResourceFilter;
use self::{
    tool::{Tool, tools},
    upstream::{NewUpstream, Upstream, redirect_uri},
};
use super::{
    AN_AGENT_ID, description, name, schema, time,
    token::{scopes, ttl},
};
use crate::{edits, resource::allowed_people::AllowedPeople};

request_body! {
    /// A scope that a resource defines.
    #[derive(Clone, PartialEq, Eq, Serialize)]
    pub struct ResourceScope {
        /// The scope, such as `files.read`, without `*`.
        required name: String as schema::Scope = scope_name,
        /// A human-readable description.
        optional description: String as schema::Description = description,
    }
}

fn scope_name(value: Value) -> Checked<String> {
    let text = rules::string(value)?;
    if !scope::is_valid(&text) || text.ends_with('*') {
        let got = scope::shown(&text);
        return Err(format!("must be a scope without *, such as files.read; got {got}").into());
    }
    Ok(text)
}

fn resource_scopes(value: Value) -> Checked<Vec<authrai_core::protected_resource::ResourceScope>> {
    let scopes = rules::array(1..=limits::RESOURCE_SCOPES_MAX, object::<ResourceScope>)(value)?;
    Ok(scopes
        .into_iter()
        .map(|ResourceScope { name, description }| {
            authrai_core::protected_resource::ResourceScope { name, description }
        })
        .collect())
}

fn identifier(value: Value) -> Checked<String> {
    let text = rules::string(value)?;
    if resource_key(&text).is_none() {
        let max = limits::TARGET_SERVICE_MAX_CHARS;
        let rule =
            format!("must be an absolute URL without a fragment, of at most {max} characters");
        return Err(rule.into());
    }
    crate::without_userinfo(text)
}

fn token_format(value: Value) -> Checked<TokenFormat> {
    rules::one_of(TokenFormat::ALL, TokenFormat::as_str)(value)
}

fn person_claims(value: Value) -> Checked<BTreeSet<PersonClaim>> {
    let claim = rules::one_of(PersonClaim::ALL, PersonClaim::as_str);
    rules::set(0..=PersonClaim::ALL.len(), claim)(value).map(BTreeSet::from_iter)
}

fn page_url(value: Value) -> Checked<String> {
    let text = rules::text(1..=limits::DOCUMENTATION_URL_MAX_CHARS)(value)?;
    if !url::Url::parse(&text).is_ok_and(|url| matches!(url.scheme(), "http" | "https")) {
        return Err("must be an http or https URL".into());
    }
    crate::without_userinfo(text)
}

request_body! {
    /// Parameters for registering a resource.
    pub struct CreateResource {
        /// The resource's URL, which is the `aud` of its tokens. Registering it revokes all earlier
        /// tokens and approvals for this URL.
        required identifier: String as schema::ResourceUrl = identifier,
        /// The name by which rules refer to the resource. Must be unique in the environment, ignoring
        /// case, and cannot be `any`, a URL or an ID.
        required name: String as schema::Name = name,
        /// The scopes that the resource defines.
        #[schema(min_items = 1, max_items = 100)]
        required scopes: Vec<authrai_core::protected_resource::ResourceScope> as Vec<ResourceScope> = resource_scopes,
        /// The scopes to use when a request specifies none.
        optional default_scope: Vec<String> as schema::Scopes = scopes(1),
        /// The format of its tokens: `jwt` (the default), or `prefixed` to add `rai_live_` or
        /// `rai_test_`.
        optional token_format: TokenFormat as schema::TokenFormat = token_format,
        /// The ID of the resource's own agent, which can introspect and exchange the tokens that
        /// the resource receives.
        optional agent_id: AgentId as schema::AgentId = rules::parsed(AN_AGENT_ID),
        /// The URL of the resource's developer documentation.
        optional documentation: String as schema::PageUrl = page_url,
        /// The lifetime of tokens issued with a person's consent, in seconds. Defaults to 900.
        optional token_ttl: u64 as schema::TtlSeconds = ttl,
        /// The claims about a person that tokens, introspection and forward auth reveal to the
        /// resource. By default, none.
        optional person_claims: BTreeSet<PersonClaim> as schema::PersonClaims = person_claims,
        /// The tools that can be called. Calls to other tools are denied. If omitted, any tool can
        /// be called.
        #[schema(max_items = 500)]
        optional tools: Vec<authrai_core::protected_resource::Tool> as Vec<Tool> = tools,
        /// The people on whose behalf agents can get its tokens: `everyone`, or `{"groups":["NAME"]}`. By default, nobody.
        optional allowed_people: StoredPeople as AllowedPeople = AllowedPeople::read,
        /// The API behind the resource, which each person accesses with their own account.
        optional upstream: NewUpstream as Upstream = object::<NewUpstream>,
    }
}

impl CreateResource {
    /// Builds the command, with defaults. `upstream` is `self.upstream`, validated and encrypted.
    pub fn into_command(
        self,
        id: authrai_core::id::ResourceId,
        upstream: Option<Arc<StoredUpstream>>,
        active: Version,
    ) -> authrai_core::protected_resource::CreateResource {
        authrai_core::protected_resource::CreateResource {
            id,
            // The body was validated, so the URL has a key.
            key: resource_key(&self.identifier).unwrap_or_default(),
            identifier: self.identifier,
            name_key: resource_name_key(&self.name, active),
            name: self.name,
            scopes: self.scopes,
            default_scope: self.default_scope,
            token_format: self.token_format.unwrap_or(TokenFormat::Jwt),
            agent: self.agent_id,
            documentation: self.documentation,
            token_ttl_s: self.token_ttl.unwrap_or(limits::GRANT_TOKEN_TTL_DEFAULT_S),
            person_claims: self.person_claims.unwrap_or_default(),
            tools: self.tools,
            allowed_people: self.allowed_people.unwrap_or(StoredPeople::Nobody),
            upstream,
        }
    }
}

request_body! {
    /// Changes to a resource, as a JSON merge patch (RFC 7396): omitted fields keep their values,
    /// and null removes a value.
    pub struct PatchResource {
        /// The resource's new URL. It keeps its rules and budgets, but all earlier tokens, grants and
        /// approvals for the old and the new URL are revoked.
        changeable identifier: String as schema::ResourceUrl = identifier,
        /// The resource's name. Rules that refer to it keep applying after a rename.
        changeable name: String as schema::Name = name,
        /// The scopes that the resource defines. Replaces the existing scopes.
        #[schema(min_items = 1, max_items = 100)]
        changeable scopes: Vec<authrai_core::protected_resource::ResourceScope> as Vec<ResourceScope> = resource_scopes,
        /// The scopes to use when a request specifies none.
        clearable default_scope: Vec<String> as schema::Scopes = scopes(1),
        /// The format of its tokens.
        changeable token_format: TokenFormat as schema::TokenFormat = token_format,
        /// The ID of the resource's own agent.
        clearable agent_id: AgentId as schema::AgentId = rules::parsed(AN_AGENT_ID),
        /// The URL of the resource's developer documentation.
        clearable documentation: String as schema::PageUrl = page_url,
        /// The lifetime of tokens issued with a person's consent, in seconds.
        changeable token_ttl: u64 as schema::TtlSeconds = ttl,
        /// The claims about a person that tokens, introspection and forward auth reveal to the
        /// resource.
        changeable person_claims: BTreeSet<PersonClaim> as schema::PersonClaims = person_claims,
        /// The tools that can be called. Replaces the existing tools. Null allows any tool.
        #[schema(max_items = 500)]
        clearable tools: Vec<authrai_core::protected_resource::Tool> as Vec<Tool> = tools,
        /// The people on whose behalf agents can get its tokens: `everyone`, or `{"groups":["NAME"]}`. Null allows nobody.
        clearable allowed_people: StoredPeople as AllowedPeople = AllowedPeople::read,
        /// The API that each person accesses with their own account. Replaces the existing
        /// upstream, and revokes the resource's tokens, grants and approvals unless only
        /// `client_secret` changes.
        clearable upstream: NewUpstream as Upstream = object::<NewUpstream>,
        /// The `revision` that you read. The update fails with 409 `object_changed` if it is outdated.
        changeable revision: u64 as schema::Revision = edits::revision,
    }
}

impl PatchResource {
    /// Converts the patch to an update command for `id`. `upstream` is `self.upstream`, validated
    /// and encrypted.
    pub fn into_update(
        self,
        id: authrai_core::id::ResourceId,
        upstream: Option<Arc<StoredUpstream>>,
        active: Version,
    ) -> UpdateResource {
        UpdateResource {
            id,
            // The body was validated, so the URL has a key.
            identifier: self
                .identifier
                .map(|url| Identifier { key: resource_key(&url).unwrap_or_default(), url }),
            name_key: self.name.as_ref().map_or_default(|name| resource_name_key(name, active)),
            name: self.name,
            scopes: self.scopes,
            default_scope: self.default_scope,
            token_format: self.token_format,
            agent: self.agent_id,
            documentation: self.documentation,
            token_ttl_s: self.token_ttl,
            person_claims: self.person_claims,
            tools: self.tools,
            allowed_people: self
                .allowed_people
                .map(|people| people.unwrap_or(StoredPeople::Nobody)),
            upstream: self.upstream.is_some().then_some(upstream),
        }
    }
}

/// A protected resource: an API or MCP server that accepts tokens.
#[derive(Debug, Serialize, ToSchema)]
pub struct Resource {
    /// The resource's unique identifier.
    pub id: schema::ResourceId,
    /// The resource's URL, which is the `aud` of its tokens.
    pub identifier: schema::ResourceUrl,
    /// The resource's name.
    pub name: String,
    /// The scopes that the resource defines.
    pub scopes: Vec<ResourceScope>,
    /// The scopes used when a request specifies none, or null.
    #[schema(required)]
    pub default_scope: Option<Vec<String>>,
    /// The format of its tokens.
    pub token_format: schema::TokenFormat,
    /// The ID of the resource's own agent, or null.
    #[schema(required)]
    pub agent_id: Option<schema::AgentId>,
    /// The URL of the resource's developer documentation, or null.
    #[schema(required)]
    pub documentation: Option<String>,
    /// The lifetime of tokens issued with a person's consent, in seconds.
    pub token_ttl: schema::TtlSeconds,
    /// The claims about a person that tokens, introspection and forward auth reveal to the
    /// resource.
    pub person_claims: schema::PersonClaims,
    /// The tools that can be called, or null if all tools are allowed.
    #[schema(required)]
    pub tools: Option<Vec<Tool>>,
    /// The people on whose behalf agents can get its tokens, or null for nobody.
    #[schema(required)]
    pub allowed_people: Option<AllowedPeople>,
    /// The API that each person accesses with their own account, or null.
    #[schema(required)]
    pub upstream: Option<Upstream>,
    /// The redirect URI for a client that you register at the upstream.
    #[schema(examples(
        "https://auth.example.com/upstreams/res_01j1qz4zk8e6m2v7x9c3b5n0ah/callback"
    ))]
    pub upstream_redirect_uri: String,
    /// Whether the resource has a gateway secret.
    pub has_gateway_secret: bool,
    /// When the resource was registered.
    pub created_at: schema::Timestamp,
    /// When the resource was last updated.
    pub updated_at: schema::Timestamp,
    /// Advances with every edit. Send it with an update, so that you cannot undo someone else's.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub revision: Option<schema::Revision>,
}

impl Resource {
    /// Describes a resource of the cluster at `public_url`.
    pub fn new(resource: &ProtectedResource, active: Version, public_url: &str) -> Self {
        let scopes = resource.scopes.iter().map(|scope| ResourceScope {
            name: scope.name.clone(),
            description: scope.description.clone(),
        });

        Self {
            id: schema::ResourceId(resource.id.to_string()),
            identifier: schema::ResourceUrl(resource.identifier.as_ref().to_owned()),
            name: resource.name.clone(),
            scopes: scopes.collect(),
            default_scope: resource.default_scope.clone(),
            token_format: schema::TokenFormat(resource.token_format.as_str()),
            agent_id: resource.agent.map(|agent| schema::AgentId(agent.to_string())),
            documentation: resource.documentation.clone(),
            token_ttl: schema::TtlSeconds(resource.token_ttl_s),
            person_claims: schema::PersonClaims(
                resource.person_claims.iter().map(|claim| claim.as_str()).collect(),
            ),
            tools: resource.tools.as_ref().map(|tools| tools.iter().map(Tool::from).collect()),
            allowed_people: AllowedPeople::of(&resource.allowed_people),
            upstream: resource.upstream.as_ref().map(|stored| Upstream::from(&stored.settings)),
            upstream_redirect_uri: redirect_uri(public_url, resource.id),
            has_gateway_secret: resource.gateway_secret.is_some(),
            created_at: time(resource.created_at),
            updated_at: time(resource.updated_at),
            revision: edits::revision_of(&resource.edits, active),
        }
    }
}

/// Protected resource metadata (RFC 9728, section 2).
#[derive(Debug, Serialize, ToSchema)]
pub struct ResourceMetadata {
    /// The resource's URL.
    pub resource: schema::ResourceUrl,
    /// The issuers of its tokens.
    #[schema(examples(json!(["https://auth.example.com"])))]
    pub authorization_servers: [String; 1],
    /// The scopes that the resource defines.
    pub scopes_supported: Vec<String>,
    /// Always `header`.
    #[schema(examples(json!(["header"])))]
    pub bearer_methods_supported: [&'static str; 1],
    /// The resource's name.
    pub resource_name: String,
    /// The URL of the resource's developer documentation.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub resource_documentation: Option<String>,
}

impl ResourceMetadata {
    /// Builds the metadata for a resource whose tokens come from `issuer`.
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
