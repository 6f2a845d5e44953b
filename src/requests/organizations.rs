//! Requests that create organisations.

use std::sync::Arc;

use authrai_core::{
    id::OrgId,
    organization::{CreateOrganization, Organization},
};

use super::Requests;
use crate::{
    actors::{ProposalResult, RequestContext},
    sys::mint,
};

impl Requests {
    /// Creates an organisation with a new id.
    ///
    /// # Errors
    ///
    /// As [`crate::actors::Proposals::propose`].
    pub async fn create_organization(
        &self,
        context: RequestContext,
        name: String,
        plan: String,
    ) -> ProposalResult<Arc<Organization>> {
        let id = OrgId::from_ulid(mint::ulid());
        self.propose(context, CreateOrganization { id, name, plan }).await
    }
}
