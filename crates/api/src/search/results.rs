//! Builds search results for objects in the state, limited to what the caller can read.

use std::{borrow::Cow, fmt::Display};

use authrai_api_base::objects::{Object, Reader};
use authrai_api_types::search::{SearchKind, SearchResult};
use authrai_core::{
    Millis, Party, Permission, State,
    api_key::ApiKey,
    approval::Approval,
    grant::Grant,
    id::{AgentId, ResourceId, TokenId},
    protected_resource::{ProtectedResource, Tool},
    token::{ANY_TARGET, EffectiveStatus, TokenRecord},
    without_secrets,
};

/// The state as one caller sees it at one instant.
#[derive(Clone, Copy)]
pub struct CallerView<'a> {
    pub state: &'a State,
    pub reader: Reader,
    pub at: Millis,
}

impl<'a> CallerView<'a> {
    /// Whether the caller can list objects of this kind.
    pub fn can_list(self, kind: SearchKind) -> bool {
        kind.permission().is_none_or(|permission| self.reader.can_use(permission))
    }

    /// Returns the object with this ID, or the resource with this URL.
    pub fn with_key(self, key: &str) -> Option<SearchResult> {
        self.reader
            .find(self.state, key)
            .and_then(|object| self.object(object))
            .or_else(|| self.token(self.token_record(key.parse().ok()?)?))
            .or_else(|| self.grant(self.state.grants.get(&key.parse().ok()?)?))
            .or_else(|| self.approval(self.state.approvals.get(&key.parse().ok()?)?))
    }

    /// Returns the result for a named object.
    pub fn object(self, object: Object<'_>) -> Option<SearchResult> {
        if !self.reader.can_read(object) {
            return None;
        }

        let (kind, status) = match object {
            Object::Agent(agent) => (SearchKind::Agent, Some(agent.status.as_str())),
            Object::Person(person) => (SearchKind::Person, Some(person.status.as_str())),
            Object::ApiKey(key) => (SearchKind::ApiKey, Some(self.key_status(key))),
            Object::Policy(policy) => {
                (SearchKind::Policy, Some(if policy.is_active { "active" } else { "inactive" }))
            }
            Object::Resource(_) => (SearchKind::Resource, None),
            Object::Webhook(webhook) => {
                (SearchKind::Webhook, Some(enabled_status(webhook.disabled.is_none())))
            }
            Object::Domain(domain) => (SearchKind::Domain, Some(domain.status.as_str())),
            Object::IdentityProvider(provider) => {
                (SearchKind::IdentityProvider, Some(enabled_status(provider.settings.enabled)))
            }
            Object::TrustedIssuer(issuer) => {
                (SearchKind::TrustedIssuer, Some(enabled_status(issuer.enabled)))
            }
            Object::Organization(org) => (SearchKind::Organization, Some(org.status.as_str())),
            Object::OperatorKey(_) => return None,
        };

        let id = object.id();
        let name = object.label().map_or_else(|| id.clone(), Cow::into_owned);
        Some(SearchResult { detail: detail(object), status, ..SearchResult::new(kind, id, name) })
    }

    /// Returns the result for one of a resource's tools.
    pub fn tool(self, resource: &ProtectedResource, tool: &Tool) -> Option<SearchResult> {
        if !self.reader.can_read(Object::Resource(resource)) {
            return None;
        }

        let detail = match &tool.title {
            Some(title) => format!("{title} at {}", resource.name),
            None => resource.name.clone(),
        };
        Some(SearchResult {
            detail: Some(detail),
            status: tool.hidden.then_some("hidden"),
            ..SearchResult::new(SearchKind::Tool, resource.id, &tool.name)
        })
    }

    fn key_status(self, key: &ApiKey) -> &'static str {
        self.state.key_status(key, self.at).as_str()
    }

    /// Returns a token's record in the caller's tenant. The record outlives the token by a minute.
    pub fn token_record(self, id: TokenId) -> Option<&'a TokenRecord> {
        self.state.tokens.get(&id).filter(|record| {
            self.state.agents.tenant_of(record.live.agent) == Some(self.reader.tenant)
        })
    }

    /// Returns the result for a [`CallerView::token_record`].
    pub fn token(self, record: &TokenRecord) -> Option<SearchResult> {
        if !self.can_list(SearchKind::Token) {
            return None;
        }

        let live = record.live;
        let status = match self.state.effective_status(record) {
            EffectiveStatus::Ended => "revoked",
            _ if u64::from(live.expires_at) <= self.at / 1000 => "expired",
            EffectiveStatus::Paused => "paused",
            EffectiveStatus::Valid => "valid",
        };

        let detail = record.access.as_ref().map(|access| {
            // After a revocation of the target, another resource may have its URL.
            let resource = self.state.resources.id_of(self.reader.tenant, &access.target_service);
            let resource = resource.filter(|_| !self.state.is_target_revoked(record));
            self.access(&access.scope, &access.target_service, resource)
        });
        let result = self.of_agent(SearchKind::Token, live.id, live.agent);
        Some(SearchResult { detail, status: Some(status), ..result })
    }

    /// Returns the result for a grant. People can always read their own grants.
    pub fn grant(self, grant: &Grant) -> Option<SearchResult> {
        let is_own = self.reader.party == Some(Party::Person(grant.person));
        if !is_own && !self.reader.has(Permission::GrantsRead, grant.tenant) {
            return None;
        }

        let reader = Reader::administrator(grant.tenant, self.reader.party);
        Some(SearchResult {
            detail: reader.name_of(self.state, &grant.person.text()),
            status: Some(if self.state.is_live(grant, self.at) { "active" } else { "ended" }),
            ..SearchResult::new(SearchKind::Grant, grant.id, &grant.client.name)
                .of_agent(grant.agent)
        })
    }

    /// Returns the result for an approval. Anyone named in an approval can read it.
    pub fn approval(self, approval: &Approval) -> Option<SearchResult> {
        let is_own = approval.tenant == self.reader.tenant
            && self.reader.party.is_some_and(|party| self.state.is_named_in(approval, party));
        if !is_own && !self.reader.has(Permission::ApprovalsRead, approval.tenant) {
            return None;
        }

        Some(SearchResult {
            detail: Some(self.access(&approval.scope, &approval.target_service, approval.resource)),
            status: Some(self.state.approval_status(approval, self.at).as_str()),
            ..self.of_agent(SearchKind::Approval, approval.id, approval.agent)
        })
    }

    /// Returns a result named after its agent.
    fn of_agent(self, kind: SearchKind, id: impl Display, agent: AgentId) -> SearchResult {
        let name = self.name_of(&agent.to_string());
        SearchResult::new(kind, id, name).of_agent(agent)
    }

    /// Describes what a token allows, as in "files.read at Files".
    fn access(self, scope: &[String], target: &str, resource: Option<ResourceId>) -> String {
        let resource = resource.and_then(|id| self.reader.find(self.state, &id.to_string()));
        let service = match resource.and_then(Object::name) {
            Some(name) => name.into_owned(),
            None if target == ANY_TARGET => "any resource".to_owned(),
            None => without_secrets(target),
        };
        format!("{} at {service}", scope.join(" "))
    }

    /// Returns the name for an ID, falling back to the ID itself.
    fn name_of(self, key: &str) -> String {
        let label = self.reader.find(self.state, key).and_then(Object::label);
        label.map_or_else(|| key.to_owned(), Cow::into_owned)
    }
}

const fn enabled_status(is_enabled: bool) -> &'static str {
    if is_enabled { "enabled" } else { "disabled" }
}

fn detail(object: Object<'_>) -> Option<String> {
    match object {
        Object::Agent(agent) => Some(agent.owner.clone()),
        Object::ApiKey(key) => Some(format!("{} key …{}", key.tenant.environment, key.last_four)),
        Object::Policy(policy) => policy.description.clone(),
        other => other.address().map(Cow::into_owned),
    }
}
