//! DTOs for search.

use std::fmt::Display;

use authrai_api_base::{
    extract::{Checked, query_parameters, request_body, rules},
    limits::{PAGE_MAX, SEARCH_MAX_CHARS},
    objects::names::Names,
};
use authrai_core::{Permission, id::AgentId};
use serde::Serialize;
use serde_json::Value;
use utoipa::ToSchema;

use super::schema;

macro_rules! kinds {
    ($($kind:ident $word:literal $permission:expr,)+) => {
        /// A searchable kind of object.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
        #[serde(rename_all = "snake_case")]
        pub enum SearchKind { $($kind),+ }

        impl SearchKind {
            /// All kinds.
            pub const ALL: [Self; [$($word),+].len()] = [$(Self::$kind),+];

            /// Returns the kind's API name.
            pub const fn as_str(self) -> &'static str {
                match self { $(Self::$kind => $word),+ }
            }

            /// Returns the permission required to list this kind.
            pub const fn permission(self) -> Option<Permission> {
                match self { $(Self::$kind => $permission),+ }
            }
        }
    };
}

kinds! {
    Agent "agent" Some(Permission::AgentsRead),
    Person "person" Some(Permission::PeopleRead),
    Token "token" Some(Permission::TokensRead),
    ApiKey "api_key" Some(Permission::ApiKeysRead),
    Policy "policy" Some(Permission::PoliciesRead),
    Resource "resource" Some(Permission::ResourcesRead),
    Tool "tool" Some(Permission::ResourcesRead),
    Grant "grant" Some(Permission::GrantsRead),
    Approval "approval" Some(Permission::ApprovalsRead),
    Webhook "webhook" Some(Permission::WebhooksRead),
    Domain "domain" Some(Permission::DomainsRead),
    IdentityProvider "identity_provider" Some(Permission::IdentityProvidersRead),
    TrustedIssuer "trusted_issuer" Some(Permission::TrustedIssuersRead),
    Organization "organization" None,
}

query_parameters! {
    /// Search parameters.
    pub struct SearchQuery {
        /// Part of a name, email address, URL or ID (case-insensitive), or up to 100 comma-separated
        /// IDs or resource URLs. Text around an ID is ignored. If omitted, the newest objects are
        /// returned.
        q: String as schema::SearchText = text(0..=SEARCH_MAX_CHARS),
        /// Only return objects of this kind. Tokens can be found only by ID, and approvals also by
        /// their agent's name.
        kind: SearchKind as SearchKind = one_of(SearchKind::ALL, SearchKind::as_str),
        /// The maximum number of results. Defaults to 20, and to 100 for IDs.
        #[param(minimum = 1, maximum = 100)]
        limit: u64 as u64 = integer(1..=PAGE_MAX),
    }
}

request_body! {
    /// A search query that may contain a secret.
    pub struct SearchBody {
        /// A token, API key, agent secret key, refresh token, webhook secret or SCIM secret, alone
        /// or in a log line. Anything else is treated like the `q` parameter of the GET endpoint.
        required q: String as schema::PastedText = pasted,
    }
}

fn pasted(value: Value) -> Checked<String> {
    let text = rules::string(value)?;
    let count = text.chars().count();
    if count > SEARCH_MAX_CHARS {
        return Err(format!("must be at most {SEARCH_MAX_CHARS} characters; got {count}").into());
    }
    Ok(text)
}

/// An object found by a search.
#[derive(Debug, Serialize, ToSchema)]
pub struct SearchResult {
    /// The object's kind.
    pub kind: SearchKind,
    /// The object's ID. For a tool, this is its resource's ID.
    #[schema(examples("agent_01j1qz4zk8e6m2v7x9c3b5n0ah"))]
    pub id: String,
    /// The object's name. Tokens and approvals use their agent's name, and grants their client's.
    /// If the name is missing or the caller cannot read it, this is the ID.
    #[schema(examples("mailer"))]
    pub name: String,
    /// A detail that distinguishes it from others with the same name, such as an owner, email
    /// address, URL or scopes, or a tool's title and resource. May be null.
    #[schema(required, examples("sales"))]
    pub detail: Option<String>,
    /// The object's status, or null if its kind has none. A token is `valid`, `paused`,
    /// `revoked` or `expired`. A pasted secret that has been rotated is `replaced`.
    #[schema(required, examples("active"))]
    pub status: Option<&'static str>,
    /// The agent's ID. Present only for tokens, grants and approvals.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub agent_id: Option<schema::AgentId>,
}

impl SearchResult {
    /// Creates a result with no optional fields.
    pub fn new(kind: SearchKind, id: impl Display, name: impl Into<String>) -> Self {
        Self {
            kind,
            id: id.to_string(),
            name: name.into(),
            detail: None,
            status: None,
            agent_id: None,
        }
    }

    /// Sets the result's agent.
    pub fn of_agent(self, agent: AgentId) -> Self {
        Self { agent_id: Some(schema::AgentId(agent.to_string())), ..self }
    }
}

/// The results of a search.
#[derive(Debug, Default, Serialize, ToSchema)]
pub struct SearchResults {
    /// The results, best match first. Lookups by ID keep the request order.
    pub data: Vec<SearchResult>,
    /// Display names of the objects referenced in the results.
    pub names: Names,
    /// Whether more objects may match, because there are more than `limit` or too many to scan.
    pub truncated: bool,
}
