//! The DTO for a provider's new SCIM secret.

use authrai_core::identity_provider::IdentityProvider;
use authrai_node::requests::WithSecret;
use authrai_protocol::scim;
use serde::Serialize;
use utoipa::ToSchema;

use crate::schema;

/// The two settings that an identity provider needs for SCIM.
#[derive(Debug, Serialize, ToSchema)]
pub struct ScimSecret {
    /// The provider that the secret is for.
    pub identity_provider_id: schema::ProviderId,
    /// The URL of the SCIM service, which Entra calls the tenant URL and Okta the base URL.
    #[schema(examples("https://auth.example.com/scim/v2/idp_01j1qz4zk8e6m2v7x9c3b5n0ah"))]
    pub scim_url: String,
    /// The bearer token. Present only in this response.
    #[schema(format = Password, examples("rai_scim_…"))]
    pub secret: String,
}

impl ScimSecret {
    /// Builds the response for a provider's new secret.
    pub fn new(created: &WithSecret<IdentityProvider>, public_url: &str) -> Self {
        Self {
            identity_provider_id: schema::ProviderId(created.value.id.to_string()),
            scim_url: scim::url_of(public_url, created.value.id),
            secret: created.secret.expose().to_owned(),
        }
    }
}
