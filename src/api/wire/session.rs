//! DTOs of sessions.

use authrai_core::{Permission, api_key::ApiKey, operator_key::OperatorKey};
use serde::Serialize;
use utoipa::ToSchema;

use super::{schema, time};

/// A key and its rights.
#[derive(Debug, Serialize, ToSchema)]
pub struct Identity {
    /// The kind of key.
    pub kind: schema::IdentityKind,
    /// The unique identifier of the key.
    #[schema(examples("key_01j1qz4zk8e6m2v7x9c3b5n0ah"))]
    pub key_id: String,
    /// The name of the key.
    pub name: String,
    /// The organisation of an API key, or null for an operator key.
    #[schema(required)]
    pub organization_id: Option<schema::OrganizationId>,
    /// The name of the organisation, or null for an operator key.
    #[schema(required)]
    pub organization_name: Option<String>,
    /// The environment of an API key, or null for an operator key.
    #[schema(required)]
    pub environment: Option<schema::Environment>,
    /// The issuer of the tokens of its agents, which OAuth clients need. Null for an operator key.
    #[schema(required)]
    pub issuer: Option<schema::IssuerUrl>,
    /// The permissions of an API key. Empty for an operator key, which gives access to all routes
    /// for operators.
    pub permissions: Vec<schema::Permission>,
    /// The time from which the key is no longer valid, or null if it does not expire.
    #[schema(required)]
    pub expires_at: Option<schema::Timestamp>,
}

impl Identity {
    /// Describes an API key of the organisation with this name.
    pub fn of_api_key(key: &ApiKey, organization: String, issuer: String) -> Self {
        let permissions = key.permissions.iter().map(Permission::as_str);
        Self {
            kind: schema::IdentityKind(schema::IDENTITY_KINDS[0]),
            key_id: key.id.to_string(),
            name: key.name.clone(),
            organization_id: Some(schema::OrganizationId(key.tenant.org.to_string())),
            organization_name: Some(organization),
            environment: Some(schema::Environment(key.tenant.environment.as_str())),
            issuer: Some(schema::IssuerUrl(issuer)),
            permissions: permissions.map(schema::Permission).collect(),
            expires_at: key.expires_at.map(time),
        }
    }

    /// Describes an operator key.
    pub fn of_operator_key(key: &OperatorKey) -> Self {
        Self {
            kind: schema::IdentityKind(schema::IDENTITY_KINDS[1]),
            key_id: key.id.to_string(),
            name: key.name.clone(),
            organization_id: None,
            organization_name: None,
            environment: None,
            issuer: None,
            permissions: Vec::new(),
            expires_at: None,
        }
    }
}
