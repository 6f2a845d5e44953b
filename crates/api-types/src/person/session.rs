//! DTOs for sessions.

use authrai_core::{
    Permission, Permissions, State,
    api_key::ApiKey,
    id::{Environment, SessionId, Tenant},
    operator_key::OperatorKey,
    person, session,
};
use serde::Serialize;
use utoipa::ToSchema;

use crate::{person::Person, schema, time};

/// A caller and its permissions.
#[derive(Debug, Serialize, ToSchema)]
pub struct Identity {
    /// The kind of caller.
    pub kind: schema::IdentityKind,
    /// The key's unique identifier, or null for a person.
    #[schema(required, examples("key_01j1qz4zk8e6m2v7x9c3b5n0ah"))]
    pub key_id: Option<String>,
    /// The person, or null for a key.
    #[schema(required)]
    pub person: Option<Person>,
    /// The name of the key or person.
    pub name: String,
    /// The caller's organization, or null for an operator key.
    #[schema(required)]
    pub organization_id: Option<schema::OrganizationId>,
    /// The organization's name, or null for an operator key.
    #[schema(required)]
    pub organization_name: Option<String>,
    /// The environment that the caller acts in, or null for an operator key.
    #[schema(required)]
    pub environment: Option<schema::Environment>,
    /// The issuer of the environment's tokens, which OAuth clients need. Null for an operator key.
    #[schema(required)]
    pub issuer: Option<schema::IssuerUrl>,
    /// The caller's permissions in that environment. Empty for an operator key, which has access to
    /// all operator routes.
    pub permissions: Vec<schema::Permission>,
    /// When the key or session expires, or null if it never does.
    #[schema(required)]
    pub expires_at: Option<schema::Timestamp>,
}

impl Identity {
    /// Describes an API key whose tenant has this issuer.
    pub fn of_api_key(state: &State, key: &ApiKey, issuer: String) -> Self {
        let [api_key, _, _] = schema::IDENTITY_KINDS;
        Self {
            key_id: Some(key.id.to_string()),
            expires_at: key.expires_at.map(time),
            ..Self::new(api_key, key.name.clone())
        }
        .acting_in(state, key.tenant, key.permissions, issuer)
    }

    /// Describes an operator key.
    pub fn of_operator_key(key: &OperatorKey) -> Self {
        let [_, operator_key, _] = schema::IDENTITY_KINDS;
        Self { key_id: Some(key.id.to_string()), ..Self::new(operator_key, key.name.clone()) }
    }

    /// Describes a person who acts in `environment`, which has this issuer.
    pub fn of_person(
        state: &State,
        session: &session::Session,
        person: &person::Person,
        environment: Environment,
        issuer: String,
    ) -> Self {
        let [_, _, person_kind] = schema::IDENTITY_KINDS;
        let name = match person.name.as_ref().or(person.email.as_ref()) {
            Some(name) => name.clone(),
            None => person.id.to_string(),
        };
        let tenant = Tenant { org: person.org, environment };

        Self {
            person: Some(Person::new(state, person)),
            expires_at: Some(time(session.expires_at)),
            ..Self::new(person_kind, name)
        }
        .acting_in(state, tenant, state.permissions_of(person, environment), issuer)
    }

    const fn new(kind: &'static str, name: String) -> Self {
        Self {
            kind: schema::IdentityKind(kind),
            key_id: None,
            person: None,
            name,
            organization_id: None,
            organization_name: None,
            environment: None,
            issuer: None,
            permissions: Vec::new(),
            expires_at: None,
        }
    }

    fn acting_in(
        self,
        state: &State,
        tenant: Tenant,
        permissions: Permissions,
        issuer: String,
    ) -> Self {
        Self {
            organization_id: Some(schema::OrganizationId(tenant.org.to_string())),
            organization_name: state.organizations.get(&tenant.org).map(|org| org.name.clone()),
            environment: Some(schema::Environment(tenant.environment.as_str())),
            issuer: Some(schema::IssuerUrl(issuer)),
            permissions: permissions
                .in_version(state.version)
                .map(Permission::as_str)
                .map(schema::Permission)
                .collect(),
            ..self
        }
    }
}

/// A person's browser session.
#[derive(Debug, Serialize, ToSchema)]
pub struct Session {
    /// The session's unique identifier.
    pub id: schema::SessionId,
    /// Whether this is the session making the request.
    pub current: bool,
    /// When the person signed in.
    pub created_at: schema::Timestamp,
    /// When the session expires.
    pub expires_at: schema::Timestamp,
}

impl Session {
    /// Describes a session. `current` is the requesting session.
    pub fn new(session: &session::Session, current: SessionId) -> Self {
        Self {
            id: schema::SessionId(session.id.to_string()),
            current: session.id == current,
            created_at: time(session.created_at),
            expires_at: time(session.expires_at),
        }
    }
}
