//! Proofs: the results of checking foreign tokens, which commands carry.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{Identity, TrustedIssuer};
use crate::{
    Backers, Hash, Millis, Refusal, Seconds, State,
    agent::Agent,
    cluster::TrustAnchor,
    id::{IdentityId, TrustedIssuerId},
    limits,
};

/// A valid token of a trusted issuer. A node has checked it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForeignProof {
    pub issuer: TrustedIssuerId,
    /// The issuer's epoch at the time of the check.
    pub epoch: u32,
    /// The agent's identity that matches the token.
    pub identity: IdentityId,
    /// The `sub` of the token.
    pub subject: String,
    /// Identifies the token: SHA-256 of the tenant, the issuer, and the `jti` or else the signed text.
    pub nonce: Hash,
    /// The `iat` of the token, if it has one.
    pub issued_s: Option<Seconds>,
    /// The `exp` of the token.
    pub expires_s: Seconds,
    /// Whether the token works once, whatever the issuer says.
    pub single_use: bool,
}

impl ForeignProof {
    /// Returns the issuer, if it and the identity are still as the node saw them.
    ///
    /// # Errors
    ///
    /// [`Refusal::ProofRefused`] if they have changed or are suspended, or the token has expired or was used up.
    pub fn check<'a>(
        &self,
        state: &'a State,
        at: Millis,
        agent: &Agent,
    ) -> Result<&'a Arc<TrustedIssuer>, Refusal> {
        let refused = Refusal::ProofRefused(());
        let issuer = state.trusted_issuers.find(agent.tenant, self.issuer);
        let issuer = issuer.filter(|issuer| issuer.enabled && issuer.epoch == self.epoch);
        let issuer = issuer.ok_or(refused.clone())?;
        let identity = state.identities.find(agent.id, self.identity);
        let has_identity = identity.is_some_and(|identity| identity.issuer == self.issuer);
        let is_current = self.expires_s.saturating_add(limits::FOREIGN_SKEW_S) > at / 1000;
        match has_identity
            && is_current
            && self.suspended(state).is_none()
            && (!self.is_single_use(issuer)
                || is_unused(state, at, &self.nonce, self.issued_s, self.expires_s))
            && self.subject.len() <= limits::SUBJECT_MAX_BYTES
        {
            true => Ok(issuer),
            false => Err(refused),
        }
    }

    /// Returns the issuer or the identity, if a restore has suspended it.
    pub fn suspended(&self, state: &State) -> Option<TrustAnchor> {
        let anchors = [TrustAnchor::Issuer(self.issuer), TrustAnchor::Identity(self.identity)];
        anchors.into_iter().find(|anchor| state.is_suspended(*anchor))
    }

    fn is_single_use(&self, issuer: &TrustedIssuer) -> bool {
        self.single_use || issuer.single_use
    }

    /// Returns the end of the state's memory of the nonce, if the token works once.
    pub(crate) fn used_until(&self, issuer: &TrustedIssuer) -> Option<Millis> {
        self.is_single_use(issuer).then(|| remembered_until(self.expires_s))
    }
}

/// Returns whether a foreign token was never used. A token from before a restoration could have been used
/// after the backup was made, and the state does not remember a token for long.
pub(crate) fn is_unused(
    state: &State,
    at: Millis,
    nonce: &Hash,
    issued_s: Option<Seconds>,
    expires_s: Seconds,
) -> bool {
    let most = limits::SINGLE_USE_TTL_MAX_S + limits::FOREIGN_SKEW_S;
    let is_new = state.restored.as_ref().is_none_or(|restored| {
        let restored_s = (restored.at / 1000).saturating_add(limits::FOREIGN_SKEW_S);
        issued_s.is_some_and(|issued_s| issued_s > restored_s)
    });
    is_new && expires_s <= (at / 1000).saturating_add(most) && state.nonces.users.get(nonce) == 0
}

/// Returns the end of the state's memory of a foreign token that works once.
pub(crate) const fn remembered_until(expires_s: Seconds) -> Millis {
    expires_s.saturating_add(2 * limits::FOREIGN_SKEW_S).saturating_mul(1000)
}

impl State {
    /// Returns the parties that can have made themselves a workload with this identity.
    pub(crate) fn backers_of(&self, identity: &Identity) -> Backers {
        let issuer = self.trusted_issuers.get(&identity.issuer);
        issuer.iter().fold(identity.set_by.clone(), |all, issuer| all.and(&issuer.set_by))
    }
}
