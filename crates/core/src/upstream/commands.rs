//! Commands that link, refresh and release accounts, and set gateway secrets.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{
    Account, AccountTokens, ClaimId, GatewaySecret, NextStep, PendingLink, ReleaseRequest,
};
use crate::{
    Decide, Decided, Decision, Hash, Millis, Rejection, ResourceKind, State, UpstreamRejection,
    authority::caller::Caller,
    codec::stored_enum,
    grant::{Grant, GrantEvent},
    id::{GrantId, ResourceId},
    protected_resource::{ProtectedResource, ProtectedResourceEvent},
};

/// Replaces or removes a resource's gateway secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetGatewaySecret {
    pub id: ResourceId,
    /// SHA-256 of the new secret.
    pub secret_hash: Option<Hash>,
}

impl Decide for SetGatewaySecret {
    type Reply = Arc<ProtectedResource>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let kind = ResourceKind::ProtectedResource;
        let old =
            state.resources.find(caller.tenant()?, self.id).ok_or(Rejection::NotFound(kind))?;
        if old.gateway_secret.as_ref().map(|secret| secret.hash) == self.secret_hash {
            return Ok(Decision::unchanged(Arc::clone(old)));
        }

        let gateway_secret = match self.secret_hash {
            Some(hash) if state.resources.by_secret(&hash).is_some() => {
                return Err(Rejection::IdTaken(kind));
            }
            Some(hash) => {
                let set_by = caller.holders_of_new_secret(state, at).bounded()?;
                Some(GatewaySecret { hash, set_by })
            }
            None => None,
        };

        let new =
            ProtectedResource { gateway_secret, updated_at: at, ..ProtectedResource::clone(old) };
        Ok(Decision::storing(old.tenant, new, |new| {
            ProtectedResourceEvent::Updated(new, Arc::clone(old), vec!["gateway_secret"])
        }))
    }
}

/// Finds a grant that is pending in the caller's session with this [`PendingLink::state_hash`].
fn find_pending<'a>(
    state: &'a State,
    at: Millis,
    caller: Caller<'_>,
    id: GrantId,
    state_hash: Option<Hash>,
) -> Option<(&'a Arc<Grant>, &'a Account)> {
    let session = caller.session()?;
    let grant = state.grants.find(caller.tenant().ok()?, id)?;
    let account = grant.account.as_deref()?;

    let is_expected = grant.person == session.person
        && account.pending == Some(PendingLink { session: session.id, state_hash });
    (is_expected && at < grant.ends_at() && state.grant_holds(grant)).then_some((grant, account))
}

/// Consumes a pending grant's `state`, so that only one callback redeems a code at the upstream.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClaimCallback {
    pub grant: GrantId,
    /// The resource in the callback's path.
    pub resource: ResourceId,
    /// SHA-256 of the presented `state`.
    pub state_hash: Hash,
}

impl Decide for ClaimCallback {
    type Reply = Arc<Grant>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let (grant, account) = find_pending(state, at, caller, self.grant, Some(self.state_hash))
            .filter(|(grant, _)| grant.resource == self.resource)
            .ok_or(UpstreamRejection::NotPending)?;

        let mut account = account.clone();
        if let Some(link) = &mut account.pending {
            link.state_hash = None;
        }
        Ok(Decision::storing(grant.tenant, grant.with_account(account), GrantEvent::AccountChanged))
    }
}

/// Stores an account's first tokens after [`ClaimCallback`], and issues the grant's authorization
/// code.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkAccount {
    pub grant: GrantId,
    pub tokens: AccountTokens,
    /// SHA-256 of the code that the host receives.
    pub code_hash: Hash,
}

impl Decide for LinkAccount {
    type Reply = Arc<Grant>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let (grant, account) = find_pending(state, at, caller, self.grant, None)
            .ok_or(UpstreamRejection::NotPending)?;

        let linked = Grant {
            code_hash: self.code_hash,
            key_versions: [state.key_versions.active; 2],
            generation_since: at,
            ..grant.with_account(account.with_tokens(&self.tokens, at)?)
        };
        Ok(Decision::storing(grant.tenant, linked, GrantEvent::AccountLinked))
    }
}

/// Claims the exclusive right to refresh an account. The command does nothing unless the account's
/// [`NextStep`] is a refresh, so the node must call [`Account::is_claimed_by`] on the reply to
/// learn whether it got the claim.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClaimRefresh {
    pub request: ReleaseRequest,
    /// The generation of the access token to replace. See [`Account::generation`].
    pub generation: u64,
    /// The generation of the access token that the upstream rejected with a 401, if any.
    pub rejected_generation: Option<u64>,
    pub claim: ClaimId,
}

impl Decide for ClaimRefresh {
    type Reply = Arc<Grant>;

    fn decide(&self, state: &State, at: Millis, _caller: Caller<'_>) -> Decided<Self::Reply> {
        let (grant, account) = self.request.check(state, at)?;
        if account.generation != self.generation
            || account.next_step(at, self.rejected_generation) != NextStep::Refresh
        {
            return Ok(Decision::unchanged(Arc::clone(grant)));
        }

        let claimed = grant.with_account(account.claimed(self.claim, at));
        Ok(Decision::storing(grant.tenant, claimed, GrantEvent::RefreshClaimed))
    }
}

fn find_claimed(state: &State, id: GrantId, claim: ClaimId) -> Option<(&Arc<Grant>, &Account)> {
    let grant =
        state.grants.get(&id).filter(|grant| state.organizations.is_open(grant.tenant.org))?;
    let account = grant.account.as_deref()?;
    account.is_claimed_by(claim).then_some((grant, account))
}

stored_enum! {
    /// The result of a refresh attempt. A permanent failure is reported with [`DisconnectAccount`]
    /// instead.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub enum RefreshResult {
        1 => Refreshed(AccountTokens),
        /// The old tokens are kept. Carries how long to wait before the next attempt.
        2 => Failed(Millis),
    }
}

/// Stores the result of a refresh, unless its claim or grant is gone.
///
/// The upstream may have rotated the refresh token, so the result must not be lost. This command
/// therefore checks no quota, gateway secret or caller token.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FinishRefresh {
    pub grant: GrantId,
    pub claim: ClaimId,
    pub result: RefreshResult,
}

impl Decide for FinishRefresh {
    type Reply = ();

    fn decide(&self, state: &State, at: Millis, _caller: Caller<'_>) -> Decided<()> {
        let Some((grant, account)) = find_claimed(state, self.grant, self.claim) else {
            return Ok(Decision::unchanged(()));
        };

        let account = match &self.result {
            RefreshResult::Refreshed(tokens) => account.with_tokens(tokens, at)?,
            RefreshResult::Failed(wait_ms) => account.after_failed_refresh(*wait_ms, at),
        };
        let event = GrantEvent::AccountChanged(Arc::new(grant.with_account(account)));
        Ok(Decision::one(grant.tenant, event, ()))
    }
}

/// Revokes a grant whose account can no longer be refreshed. Does nothing if the node no longer
/// holds the refresh claim.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DisconnectAccount {
    pub grant: GrantId,
    pub claim: ClaimId,
}

impl Decide for DisconnectAccount {
    type Reply = ();

    fn decide(&self, state: &State, _at: Millis, _caller: Caller<'_>) -> Decided<()> {
        let Some((grant, _)) = find_claimed(state, self.grant, self.claim) else {
            return Ok(Decision::unchanged(()));
        };
        Ok(Decision::one(grant.tenant, GrantEvent::Revoked(Arc::clone(grant)), ()))
    }
}

/// Records the release of the account's access token to a gateway. Succeeds even if the token is
/// due for a refresh, since a short-lived token might otherwise never be released.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReleaseUpstreamToken(pub ReleaseRequest);

impl Decide for ReleaseUpstreamToken {
    type Reply = Arc<Grant>;

    fn decide(&self, state: &State, at: Millis, _caller: Caller<'_>) -> Decided<Self::Reply> {
        let Self(request) = self;
        let (grant, _) = request.check(state, at)?;

        let event = GrantEvent::UpstreamTokenReleased(Arc::clone(grant), request.token.id);
        Ok(Decision::one(grant.tenant, event, Arc::clone(grant)))
    }
}
