//! Decides which person's account a gateway may use. A node first runs these checks against its
//! local view, and they run again when the log entry is applied.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::Account;
use crate::{
    Hash, Millis, Rejection, State, UpstreamRejection, authority::caller::check_organization,
    grant::Grant, protected_resource::ProtectedResource, token::TokenFingerprint,
};

/// A gateway's request for its caller's upstream token.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReleaseRequest {
    /// SHA-256 of the gateway secret.
    pub secret_hash: Hash,
    /// The caller's token.
    pub token: TokenFingerprint,
    /// Where the gateway will send the upstream token.
    pub upstream_url: String,
}

impl State {
    /// Returns the resource whose gateway secret has this hash.
    ///
    /// # Errors
    ///
    /// [`Rejection::CallerUnknown`] if there is none. Also fails if the resource or its
    /// organization is suspended.
    pub fn resource_of_gateway(&self, hash: &Hash) -> Result<&Arc<ProtectedResource>, Rejection> {
        let resource = self.resources.by_secret(hash).ok_or(Rejection::CallerUnknown)?;
        check_organization(self, resource.tenant.org)?;
        self.check_upstream_reinstated(resource.id)?;
        Ok(resource)
    }
}

impl ReleaseRequest {
    /// Returns the grant and the account that the gateway may use at `at`.
    ///
    /// # Errors
    ///
    /// Fails like [`State::resource_of_gateway`], or with [`Rejection::UpstreamRejected`].
    pub fn check<'a>(
        &self,
        state: &'a State,
        at: Millis,
    ) -> Result<(&'a Arc<Grant>, &'a Account), Rejection> {
        let resource = state.resource_of_gateway(&self.secret_hash)?;
        let upstream = resource
            .upstream
            .as_ref()
            .filter(|upstream| upstream.settings.url == self.upstream_url)
            .ok_or(UpstreamRejection::Mismatch)?;

        let bearer = state
            .presented(at / 1000, resource.tenant, &self.token.id)
            .filter(|bearer| bearer.token.hash == self.token.hash)
            .ok_or(UpstreamRejection::Disconnected)?;
        if *bearer.access.target_service != *resource.identifier {
            return Err(UpstreamRejection::NotConnected.into());
        }

        // Only a token issued directly from the grant may use the account. `renewed_by` excludes
        // exchanged tokens, even though they carry the same `grant_id`.
        let id = bearer.token.renewed_by().ok_or(UpstreamRejection::NotConnected)?;
        let grant = state
            .grants
            .get(&id)
            .filter(|grant| state.is_live(grant, at))
            .ok_or(UpstreamRejection::Disconnected)?;

        let account = grant.account.as_deref().filter(|account| {
            grant.resource == resource.id && account.upstream == upstream.settings.digest()
        });
        Ok((grant, account.ok_or(UpstreamRejection::NotConnected)?))
    }
}
