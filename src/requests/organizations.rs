//! Requests that create organisations.

use std::sync::Arc;

use super::Requests;
use crate::{
    actors::{ProposalResult, RequestContext},
    domain::{CreateOrganization, OrgId, Organization},
    mint,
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
