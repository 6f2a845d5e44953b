//! Named objects, and which of them a caller can read.
//!
//! A page's `names`, the search endpoint and chat messages all look up objects here, so none reveals
//! more than the corresponding list endpoint.

use std::{borrow::Cow, fmt::Display, str::FromStr};

use authrai_core::{
    Party, Permission, Permissions, State,
    agent::Agent,
    api_key::ApiKey,
    collections::{Record, Table},
    dns_domain::DnsDomain,
    id::Tenant,
    identity_provider::IdentityProvider,
    operator_key::OperatorKey,
    organization::Organization,
    origin_only,
    person::Person,
    policy::Policy,
    protected_resource::ProtectedResource,
    trust::TrustedIssuer,
    webhook::Webhook,
};
use authrai_protocol::oauth::resource_key;
use url::Url;

/// A named record.
#[derive(Debug, Clone, Copy)]
pub enum Object<'a> {
    Agent(&'a Agent),
    Person(&'a Person),
    ApiKey(&'a ApiKey),
    Policy(&'a Policy),
    Resource(&'a ProtectedResource),
    Webhook(&'a Webhook),
    Domain(&'a DnsDomain),
    IdentityProvider(&'a IdentityProvider),
    TrustedIssuer(&'a TrustedIssuer),
    Organization(&'a Organization),
    OperatorKey(&'a OperatorKey),
}

impl<'a> Object<'a> {
    /// Looks up an object by ID, regardless of owner.
    fn with_id(state: &'a State, id: &str) -> Option<Self> {
        fn get<'a, R: Record<Id: FromStr>>(table: &'a Table<R>, id: &str) -> Option<&'a R> {
            table.get(&id.parse().ok()?).map(AsRef::as_ref)
        }
        let found = get(&state.agents, id).map(Self::Agent);
        found
            .or_else(|| get(&state.people, id).map(Self::Person))
            .or_else(|| get(&state.api_keys, id).map(Self::ApiKey))
            .or_else(|| get(&state.policies, id).map(Self::Policy))
            .or_else(|| get(&state.resources, id).map(Self::Resource))
            .or_else(|| get(&state.webhooks, id).map(Self::Webhook))
            .or_else(|| get(&state.domains, id).map(Self::Domain))
            .or_else(|| get(&state.identity_providers, id).map(Self::IdentityProvider))
            .or_else(|| get(&state.trusted_issuers, id).map(Self::TrustedIssuer))
            .or_else(|| get(&state.organizations, id).map(Self::Organization))
            .or_else(|| get(&state.operator_keys, id).map(Self::OperatorKey))
    }

    /// Looks up a resource in `tenant` by any equivalent form of its URL.
    pub fn with_url(state: &'a State, tenant: Tenant, url: &str) -> Option<Self> {
        if state.resources.count(&tenant) == 0 {
            return None;
        }
        let named = |name: &str| state.resources.with_identifier(tenant, name);
        named(url).or_else(|| named(&resource_key(url)?)).map(|it| Self::Resource(it))
    }

    /// Returns the ID, with its prefix.
    pub fn id(self) -> String {
        self.identify().1.to_string()
    }

    /// Returns the ID's bytes, which sort objects of all kinds by creation time.
    pub fn ulid(self) -> [u8; 16] {
        self.identify().0
    }

    fn identify(self) -> ([u8; 16], &'a dyn Display) {
        match self {
            Self::Agent(it) => (it.id.0, &it.id),
            Self::Person(it) => (it.id.0, &it.id),
            Self::ApiKey(it) => (it.id.0, &it.id),
            Self::Policy(it) => (it.id.0, &it.id),
            Self::Resource(it) => (it.id.0, &it.id),
            Self::Webhook(it) => (it.id.0, &it.id),
            Self::Domain(it) => (it.id.0, &it.id),
            Self::IdentityProvider(it) => (it.id.0, &it.id),
            Self::TrustedIssuer(it) => (it.id.0, &it.id),
            Self::Organization(it) => (it.id.0, &it.id),
            Self::OperatorKey(it) => (it.id.0, &it.id),
        }
    }

    /// Returns the email address or URL, without URL parts that may be secret.
    pub fn address(self) -> Option<Cow<'a, str>> {
        match self {
            Self::Agent(it) => it.client.metadata_url.as_deref().map(Cow::from),
            Self::Person(it) => it.email.as_deref().map(Cow::from),
            Self::Resource(it) => Some(Cow::from(&*it.identifier)),
            Self::Webhook(it) => Some(origin_only(&it.url).into()),
            Self::IdentityProvider(it) => Some(Cow::from(&it.issuer)),
            Self::TrustedIssuer(it) => Some(Cow::from(&it.issuer)),
            Self::ApiKey(_)
            | Self::Policy(_)
            | Self::Domain(_)
            | Self::Organization(_)
            | Self::OperatorKey(_) => None,
        }
    }

    /// Returns the current name. A webhook's defaults to its URL's host, and a person may have none.
    pub fn name(self) -> Option<Cow<'a, str>> {
        let name: &str = match self {
            Self::Agent(it) => &it.name,
            Self::Person(it) => it.name.as_ref()?,
            Self::ApiKey(it) => &it.name,
            Self::Policy(it) => &it.name,
            Self::Resource(it) => &it.name,
            Self::Webhook(Webhook { name: Some(name), .. }) => name,
            Self::Webhook(it) => {
                return Some(Url::parse(&it.url).ok()?.host_str()?.to_owned().into());
            }
            Self::Domain(it) => &it.name,
            Self::IdentityProvider(it) => &it.settings.name,
            Self::TrustedIssuer(it) => &it.name,
            Self::Organization(it) => &it.name,
            Self::OperatorKey(it) => &it.name,
        };
        Some(name.into())
    }

    /// Returns the name for a caller who can read the whole object. A person without a name falls
    /// back to their email address.
    pub fn label(self) -> Option<Cow<'a, str>> {
        let email = || if let Self::Person(it) = self { it.email.as_deref() } else { None };
        self.name().or_else(|| email().map(Cow::from))
    }
}

/// The parts of a caller that determine what they can read.
#[derive(Debug, Clone, Copy)]
pub struct Reader {
    /// The tenant that the caller acts in, or [`Tenant::SYSTEM`] for an operator.
    pub tenant: Tenant,
    /// The permissions in that tenant.
    pub permissions: Permissions,
    /// The calling key or person, or `None` for an operator.
    pub party: Option<Party>,
}

impl Reader {
    /// Returns a reader with all permissions in `tenant`.
    pub fn administrator(tenant: Tenant) -> Self {
        Self { tenant, permissions: Permissions::all(), party: None }
    }

    /// Whether the caller has an operator key.
    pub fn is_operator(&self) -> bool {
        self.tenant == Tenant::SYSTEM
    }

    /// Whether the caller has `permission` in `tenant`.
    pub fn has(&self, permission: Permission, tenant: Tenant) -> bool {
        tenant == self.tenant && self.permissions.contains(permission)
    }

    /// Whether the caller can see `object`. Everyone can read themselves and their organization.
    pub fn can_read(&self, object: Object<'_>) -> bool {
        let in_org = |needed, org| self.has(needed, Tenant { org, ..self.tenant });
        match object {
            Object::Agent(it) => self.has(Permission::AgentsRead, it.tenant),
            Object::Person(it) => {
                in_org(Permission::PeopleRead, it.org) || self.party == Some(Party::Person(it.id))
            }
            Object::ApiKey(it) => {
                it.is_seen_from(self.tenant) && self.permissions.contains(Permission::ApiKeysRead)
                    || self.party == Some(Party::ApiKey(it.id))
            }
            Object::Policy(it) => self.has(Permission::PoliciesRead, it.tenant),
            Object::Resource(it) => self.has(Permission::ResourcesRead, it.tenant),
            Object::Webhook(it) => self.has(Permission::WebhooksRead, it.tenant),
            Object::Domain(it) => in_org(Permission::DomainsRead, it.org),
            Object::IdentityProvider(it) => in_org(Permission::IdentityProvidersRead, it.org),
            Object::TrustedIssuer(it) => self.has(Permission::TrustedIssuersRead, it.tenant),
            Object::Organization(it) => self.is_operator() || it.id == self.tenant.org,
            Object::OperatorKey(_) => self.is_operator(),
        }
    }

    /// Looks up an object by ID or a resource by URL, if the caller can read it.
    pub fn find<'a>(&self, state: &'a State, key: &str) -> Option<Object<'a>> {
        let found = match key.contains(':') {
            true => Object::with_url(state, self.tenant, key),
            false => Object::with_id(state, key),
        };
        found.filter(|object| self.can_read(*object))
    }
}
