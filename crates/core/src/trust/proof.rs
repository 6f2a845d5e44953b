//! Proofs: the results of verifying external tokens, carried in commands.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{Identity, TrustedIssuer};
use crate::{
    Hash, Millis, Rejection, Seconds, SecretHolders, State,
    agent::Agent,
    cluster::TrustAnchor,
    id::{IdentityId, TrustedIssuerId},
    limits,
};

/// A trusted issuer's token, verified by a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkloadProof {
    pub issuer: TrustedIssuerId,
    /// The issuer's epoch at verification time.
    pub epoch: u32,
    /// The agent identity that matches the token.
    pub identity: IdentityId,
    /// The token's `sub` claim.
    pub subject: String,
    /// Identifies the token: SHA-256 of the tenant, the issuer, and the `jti` (or the signed
    /// content if there is none).
    pub nonce: Hash,
    /// The token's `iat` claim, if present.
    pub issued_s: Option<Seconds>,
    /// The token's `exp` claim.
    pub expires_s: Seconds,
    /// Forces single use, regardless of the issuer's setting.
    pub single_use: bool,
}

impl WorkloadProof {
    /// Returns the issuer if neither it nor the identity changed since the node's check.
    ///
    /// # Errors
    ///
    /// [`Rejection::ProofRejected`] if either changed or is suspended, or the token has expired or
    /// was already used.
    pub fn check<'a>(
        &self,
        state: &'a State,
        at: Millis,
        agent: &Agent,
    ) -> Result<&'a Arc<TrustedIssuer>, Rejection> {
        let issuer = state
            .trusted_issuers
            .find(agent.tenant, self.issuer)
            .filter(|issuer| issuer.enabled && issuer.epoch == self.epoch)
            .ok_or(Rejection::ProofRejected)?;

        let identity = state.identities.find(agent.id, self.identity);
        let has_identity = identity.is_some_and(|identity| identity.issuer == self.issuer);
        let is_current = self.expires_s.saturating_add(limits::FOREIGN_SKEW_S) > at / 1000;
        let may_be_replay = self.is_single_use(issuer)
            && !is_unused(state, at, &self.nonce, self.issued_s, self.expires_s);

        let is_valid = has_identity
            && is_current
            && self.suspended(state).is_none()
            && !may_be_replay
            && self.subject.len() <= limits::SUBJECT_MAX_BYTES;
        if is_valid { Ok(issuer) } else { Err(Rejection::ProofRejected) }
    }

    /// Returns the issuer or identity if a restore has suspended it.
    pub fn suspended(&self, state: &State) -> Option<TrustAnchor> {
        let anchors = [TrustAnchor::Issuer(self.issuer), TrustAnchor::Identity(self.identity)];
        anchors.into_iter().find(|anchor| state.is_suspended(*anchor))
    }

    fn is_single_use(&self, issuer: &TrustedIssuer) -> bool {
        self.single_use || issuer.single_use
    }

    /// Returns how long to remember the nonce, if the token is single-use.
    pub(crate) fn used_until(&self, issuer: &TrustedIssuer) -> Option<Millis> {
        self.is_single_use(issuer).then(|| remembered_until(self.expires_s))
    }
}

/// Whether an external token is known to be unused.
///
/// There are two cases in which a missing nonce proves nothing, so this returns `false`. A token
/// issued before a restore may have been used after the backup was taken. A long-lived token could
/// outlast the time for which nonces are remembered.
pub(crate) fn is_unused(
    state: &State,
    at: Millis,
    nonce: &Hash,
    issued_s: Option<Seconds>,
    expires_s: Seconds,
) -> bool {
    let max = limits::SINGLE_USE_TTL_MAX_S + limits::FOREIGN_SKEW_S;
    let is_new = state.restored.as_ref().is_none_or(|restored| {
        let restored_s = (restored.at / 1000).saturating_add(limits::FOREIGN_SKEW_S);
        issued_s.is_some_and(|issued_s| issued_s > restored_s)
    });
    is_new && expires_s <= (at / 1000).saturating_add(max) && state.nonces.users.get(nonce) == 0
}

/// Returns how long to remember a single-use external token.
pub(crate) const fn remembered_until(expires_s: Seconds) -> Millis {
    expires_s.saturating_add(2 * limits::FOREIGN_SKEW_S).saturating_mul(1000)
}

impl State {
    /// Returns the parties who could have set up a workload that matches this identity.
    pub(crate) fn secret_holders_of(&self, identity: &Identity) -> SecretHolders {
        let holders = identity.set_by.clone();
        match self.trusted_issuers.get(&identity.issuer) {
            Some(issuer) => holders.and(&issuer.set_by),
            None => holders,
        }
    }
}
