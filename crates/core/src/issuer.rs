//! Token issuers. Each tenant has its own, so that offline verifiers reject other tenants' tokens.

use super::{
    State,
    id::{OrgId, Tenant},
};

/// The organization whose live environment uses the cluster's root issuer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RootOrganization {
    /// No organization uses it.
    None,
    /// The oldest organization. If it is removed, the root issuer does not pass to another one.
    First,
    /// A specific organization.
    Named(OrgId),
}

impl RootOrganization {
    /// Returns the tenant that uses the cluster's root issuer.
    pub fn tenant(self, state: &State) -> Option<Tenant> {
        let org = match self {
            Self::None => None,
            Self::First => state.organizations.oldest_id(),
            Self::Named(org) => Some(org),
        };
        org.map(Tenant::live)
    }

    /// Returns a tenant's token issuer under the cluster issuer `base`.
    pub fn issuer(self, state: &State, tenant: Tenant, base: &str) -> String {
        if self.tenant(state) == Some(tenant) {
            base.trim_end_matches('/').to_owned()
        } else {
            tenant.issuer(base)
        }
    }
}
