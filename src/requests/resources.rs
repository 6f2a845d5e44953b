//! Requests that register protected resources, or trust issuers.

use std::sync::Arc;

use authrai_core::{
    id::{IdentityId, ResourceId, TrustedIssuerId},
    protected_resource::{CreateResource, ProtectedResource},
    trust::{AddIdentity, CreateTrustedIssuer, Identity, TrustedIssuer},
};

use super::Requests;
use crate::{
    actors::{ProposalResult, RequestContext},
    sys::mint,
};

impl Requests {
    /// Registers a protected resource.
    ///
    /// # Errors
    ///
    /// As [`Requests::propose`].
    pub async fn create_resource(
        &self,
        context: RequestContext,
        new: impl FnOnce(ResourceId) -> CreateResource,
    ) -> ProposalResult<Arc<ProtectedResource>> {
        self.propose(context, new(ResourceId::from_ulid(mint::ulid()))).await
    }

    /// Trusts an issuer.
    ///
    /// # Errors
    ///
    /// As [`Requests::propose`].
    pub async fn create_trusted_issuer(
        &self,
        context: RequestContext,
        new: impl FnOnce(TrustedIssuerId) -> CreateTrustedIssuer,
    ) -> ProposalResult<Arc<TrustedIssuer>> {
        self.propose(context, new(TrustedIssuerId::from_ulid(mint::ulid()))).await
    }

    /// Adds an identity to an agent.
    ///
    /// # Errors
    ///
    /// As [`Requests::propose`].
    pub async fn add_identity(
        &self,
        context: RequestContext,
        new: impl FnOnce(IdentityId) -> AddIdentity,
    ) -> ProposalResult<Arc<Identity>> {
        self.propose(context, new(IdentityId::from_ulid(mint::ulid()))).await
    }
}
