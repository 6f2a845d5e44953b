//! A grant's upstream account and its refresh schedule.

use serde::{Deserialize, Serialize};

use crate::{Hash, Millis, Rejection, id::SessionId, key_file::Sealed, limits, text::invalid};

/// Random bytes that identify one refresh attempt.
pub type ClaimId = [u8; 16];

/// The initial account data, supplied at consent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewAccount {
    /// The digest of the upstream settings that the person consented to.
    pub upstream: Hash,
    /// The person's API key, or the data needed to complete the OAuth callback.
    pub sealed: Sealed,
    /// SHA-256 of the `state` that the callback must present. `None` links the account at once.
    pub state_hash: Option<Hash>,
}

/// The response from an upstream's token endpoint.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccountTokens {
    /// The tokens, and the client that they were issued to.
    pub sealed: Sealed,
    /// When to refresh them, or `None` if the upstream stated no expiry.
    pub refresh_at: Option<Millis>,
}

/// A sign-in at the upstream that has not finished.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingLink {
    /// The session in which the person consented.
    pub session: SessionId,
    /// SHA-256 of the `state`, or `None` once a callback has consumed it.
    pub state_hash: Option<Hash>,
}

/// A node's exclusive claim to call the token endpoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct RefreshClaim {
    id: ClaimId,
    /// When another node may take over the refresh. The claim remains valid after this time until
    /// another node actually does.
    expires_at: Millis,
}

/// A person's account at an upstream.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    /// The digest of the upstream's settings.
    pub upstream: Hash,
    /// Encrypted for [`crate::key_file::SecretOwner::Account`].
    pub sealed: Sealed,
    pub pending: Option<PendingLink>,
    /// The number of access tokens stored so far; 0 while pending.
    pub generation: u64,
    /// When the access token is due for a refresh, if ever.
    pub refresh_at: Option<Millis>,
    claim: Option<RefreshClaim>,
    /// The earliest time for another attempt after a failed refresh.
    retry_at: Millis,
    /// The number of failed refreshes since the last success.
    failures: u8,
    /// The earliest time at which an upstream's 401 can force another refresh.
    forceable_at: Millis,
    /// When a tick should next check whether the account's grant is still valid.
    pub(crate) sweep_at: Millis,
}

/// What a node must do when a gateway asks for an account's access token.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NextStep {
    Release,
    Refresh,
    /// Another attempt holds the claim, which expires at this time.
    Wait(Millis),
    /// The last refresh failed, and the next one must not start before this time.
    BackOff(Millis),
    /// The upstream rejected the token, but no refresh can be forced before this time.
    Throttle(Millis),
}

impl Account {
    /// Creates the account for a consent in `session`.
    pub(crate) fn new(new: &NewAccount, session: SessionId, at: Millis) -> Result<Self, Rejection> {
        check_size(&new.sealed)?;

        let pending = new.state_hash.map(|hash| PendingLink { session, state_hash: Some(hash) });
        Ok(Self {
            upstream: new.upstream,
            sealed: new.sealed.clone(),
            pending,
            generation: u64::from(pending.is_none()),
            sweep_at: next_sweep(at),
            ..Self::default()
        })
    }

    /// Returns what the node should do at time `at`. If the upstream rejected an access token with
    /// a 401, `rejected_generation` is that token's generation.
    pub fn next_step(&self, at: Millis, rejected_generation: Option<u64>) -> NextStep {
        if let Some(claim) = self.claim.filter(|claim| at < claim.expires_at) {
            return NextStep::Wait(claim.expires_at);
        }

        if at < self.retry_at {
            NextStep::BackOff(self.retry_at)
        } else if self.is_due(at) {
            NextStep::Refresh
        } else if rejected_generation != Some(self.generation) {
            NextStep::Release
        } else if at < self.forceable_at {
            NextStep::Throttle(self.forceable_at)
        } else {
            NextStep::Refresh
        }
    }

    /// Whether this attempt has the claim.
    pub fn is_claimed_by(&self, id: ClaimId) -> bool {
        self.claim.is_some_and(|claim| claim.id == id)
    }

    fn is_due(&self, at: Millis) -> bool {
        self.refresh_at.is_some_and(|refresh_at| refresh_at <= at)
    }

    pub(crate) fn claimed(&self, id: ClaimId, at: Millis) -> Self {
        let expires_at = at.saturating_add(limits::REFRESH_CLAIM_S * 1000);
        let mut claimed = Self { claim: Some(RefreshClaim { id, expires_at }), ..self.clone() };

        if !self.is_due(at) {
            // This refresh was forced because the upstream rejected the token. Mark the token as
            // due, so that it is still refreshed if this attempt fails.
            claimed.refresh_at = Some(at);
            claimed.forceable_at = at.saturating_add(limits::FORCED_REFRESH_INTERVAL_S * 1000);
        }
        claimed
    }

    pub(super) fn with_tokens(
        &self,
        tokens: &AccountTokens,
        at: Millis,
    ) -> Result<Self, Rejection> {
        check_size(&tokens.sealed)?;

        let earliest = at.saturating_add(limits::REFRESH_INTERVAL_MIN_MS);
        Ok(Self {
            sealed: tokens.sealed.clone(),
            pending: None,
            generation: self.generation.saturating_add(1),
            refresh_at: tokens.refresh_at.map(|refresh_at| refresh_at.max(earliest)),
            claim: None,
            failures: 0,
            ..*self
        })
    }

    pub(super) fn after_failed_refresh(&self, wait_ms: Millis, at: Millis) -> Self {
        let backoff_ms = 1000 << self.failures.min(limits::REFRESH_BACKOFF_DOUBLINGS_MAX);
        let wait_ms = wait_ms.min(limits::REFRESH_BACKOFF_MAX_S * 1000).max(backoff_ms);
        Self {
            claim: None,
            retry_at: at.saturating_add(wait_ms),
            failures: self.failures.saturating_add(1),
            ..self.clone()
        }
    }

    pub(crate) fn swept(&self, at: Millis) -> Self {
        Self { sweep_at: next_sweep(at), ..self.clone() }
    }
}

/// Aligns sweep times across accounts, so that one tick can handle many.
fn next_sweep(at: Millis) -> Millis {
    let period_ms = limits::ACCOUNT_SWEEP_S * 1000;
    (at - at % period_ms).saturating_add(period_ms)
}

fn check_size(Sealed(bytes): &Sealed) -> Result<(), Rejection> {
    let max = limits::ACCOUNT_SEALED_MAX_BYTES;
    if bytes.len() > max {
        let message = format!("has {} bytes of credentials, but the limit is {max}", bytes.len());
        return Err(invalid("upstream_account", message));
    }
    Ok(())
}
