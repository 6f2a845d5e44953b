//! Requests that add domains or check their DNS records.

use std::sync::Arc;

use authrai_core::{
    Rejection, ResourceKind,
    dns_domain::{CreateDomain, DnsDomain},
    id::DomainId,
};
use authrai_sys::mint;

use super::Requests;
use crate::{
    actors::{CommandError, Completed, LookupError, ProposalResult, RequestContext},
    limits,
};

impl Requests {
    /// Adds a domain with a new challenge for its TXT record.
    ///
    /// # Errors
    ///
    /// See [`crate::actors::Proposals::propose`].
    pub async fn create_domain(
        &self,
        context: RequestContext,
        name: String,
    ) -> ProposalResult<Arc<DnsDomain>> {
        let id = DomainId::from_ulid(mint::ulid());
        self.propose(context, CreateDomain { id, name, challenge: *authrai_secrets::random() })
            .await
    }

    /// Looks up a domain's TXT record and records the result. Retries if another lookup finished in
    /// the meantime. The caller must hold a permit from [`Requests::domain_checks`].
    ///
    /// # Errors
    ///
    /// Fails if the caller's organization has no such domain, no DNS server responds, or the core
    /// rejects the result.
    pub async fn check_domain(
        &self,
        context: RequestContext,
        id: DomainId,
    ) -> Result<Completed<Arc<DnsDomain>>, LookupError> {
        let mut attempt = 1;
        loop {
            let view = self.actors.node.views.load_full();
            let not_found = CommandError::Rejected(Rejection::NotFound(ResourceKind::Domain));
            let domain = view.state.domains.find(context.org, id).ok_or(not_found)?;

            match self.actors.node.look_up(context.clone(), domain).await {
                Err(LookupError::Command(CommandError::Rejected(Rejection::DomainCheckStale)))
                    if attempt < limits::DOMAIN_CHECK_ATTEMPTS_MAX =>
                {
                    attempt += 1;
                }
                result => return result,
            }
        }
    }
}
