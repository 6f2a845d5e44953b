//! Requesting an approval, and collecting the token of an approved request.

use std::sync::Arc;

use sha2::{Digest, Sha256};

use super::{Approval, ApprovalEvent, ApprovalStatus};
use crate::{
    Decided, Decision, Event, Hash, Millis, Refusal, ResourceKind, State,
    agent::Agent,
    authority::caller::Caller,
    capacity::shares::{self, Bound},
    codec,
    id::{ApiKeyId, ApprovalId, Tenant, TokenId},
    limits,
    reply::TokenReply,
};

const KIND: ResourceKind = ResourceKind::Approval(());

/// Requests the pending approval `new`, or joins an equal one. An agent that asks for itself has no
/// `requester`, the API key that cannot answer.
pub(crate) fn request(
    state: &State,
    at: Millis,
    requester: Option<ApiKeyId>,
    new: Approval,
) -> Decided<TokenReply> {
    let pending = |approval: &Arc<Approval>| TokenReply::Pending(Arc::clone(approval));
    if let Some(known) = state.approvals.get(&new.id) {
        return Decision::repeated(&pending(known), known.has_request_of(&new), KIND);
    }
    let mut equal = state.approvals.open_like(&new);
    if let Some(known) = equal.find(|known| known.status_at(at) == ApprovalStatus::Pending) {
        let Some(requester) = requester.filter(|key| !known.asked_by.contains(key)) else {
            return Ok(Decision::unchanged(pending(known)));
        };
        let most = limits::APPROVAL_ASKERS_MAX;
        Refusal::check_room(known.asked_by.len(), most, "keys that ask for one approval")?;
        let mut joined = Approval::clone(known);
        joined.asked_by.insert(requester);
        let joined = Arc::new(joined);
        let reply = pending(&joined);
        return Ok(Decision::one(known.tenant, ApprovalEvent::Joined(joined), reply));
    }
    let forgotten = make_room(state, new.tenant)?;
    let new = Arc::new(new);
    let forgotten = forgotten.map(|old| Event::new(old.tenant, ApprovalEvent::Forgotten(old.id)));
    let requested = Event::new(new.tenant, ApprovalEvent::Requested(Arc::clone(&new)));
    Ok(Decision::of(forgotten.into_iter().chain([requested]).collect(), pending(&new)))
}

/// Returns the approval that the state forgets to make room for one more of `tenant`, if it must:
/// the oldest that is no longer open, of the same tenant if possible. An open approval is never
/// forgotten.
///
/// # Errors
///
/// If all approvals that could be forgotten are open.
fn make_room(state: &State, tenant: Tenant) -> Result<Option<&Arc<Approval>>, Refusal> {
    let own = Bound {
        used: state.approvals.count_of(tenant) as u64,
        most: limits::APPROVALS_PER_TENANT_MAX as u64,
        what: "approvals in this environment, answered ones included",
    };
    let all = Bound {
        used: state.approvals.len() as u64,
        most: limits::APPROVALS_MAX as u64,
        what: "approvals in the cluster, answered ones included",
    };
    let Err(full) = shares::check(1, &own, &all) else { return Ok(None) };
    // The state forgets an approval of another tenant only if the cluster has no room at all.
    let is_cluster_full = all.used >= all.most && own.used < own.most;
    let any = || state.approvals.oldest_ended(None).filter(|_| is_cluster_full);
    state.approvals.oldest_ended(Some(tenant)).or_else(any).map(Some).ok_or(full)
}

/// Refuses the token to the API key that approved it. Otherwise that key could request a token
/// through another key, and have the token to itself.
pub(crate) fn check_collector(
    state: &State,
    caller: Caller<'_>,
    id: Option<ApprovalId>,
) -> Result<(), Refusal> {
    let approval = id.and_then(|id| state.approvals.get(&id));
    let approver = approval.and_then(|approval| approval.answered_by);
    let collector = caller.api_key().map(|key| key.id);
    if collector.is_some() && collector == approver {
        return Err(Refusal::forbidden(
            "the key that approved a token request cannot collect the token; another one has to",
        ));
    }
    Ok(())
}

/// Returns the approval that answers `new`, because an earlier request was equal: one that a person gave,
/// and whose token was not collected, or one that was denied or has expired a short time ago. So a client
/// that repeats its request learns of the refusal, and a person is not asked again at once.
pub(crate) fn answered(state: &State, at: Millis, new: &Approval) -> Option<ApprovalId> {
    let open = || state.approvals.open_like(new);
    let with = |status| open().find(|known| known.status_at(at) == status);
    if let Some(approved) = with(ApprovalStatus::Approved) {
        return Some(approved.id);
    }
    if with(ApprovalStatus::Pending).is_some() {
        return None;
    }
    let refused = state.approvals.refused_like(new);
    // One that has expired is open until the next tick.
    let refused = with(ApprovalStatus::Expired).or(refused);
    let stands = |known: &&Arc<Approval>| {
        let (since, for_s) = match known.answered_at {
            Some(answered_at) => (answered_at, limits::APPROVAL_DENIAL_STANDS_S),
            None => (known.expires_at, limits::APPROVAL_EXPIRY_STANDS_S),
        };
        at < since.saturating_add(for_s * 1000)
    };
    refused.filter(stands).map(|known| known.id)
}

/// Returns the event that `token` is issued on approval `id`. The approval must be for the request
/// and the rule of `requested`.
pub(crate) fn collect(
    state: &State,
    at: Millis,
    id: ApprovalId,
    requested: &Approval,
    token: TokenId,
) -> Result<ApprovalEvent, Refusal> {
    let approval = state.approvals.find(requested.tenant, id).ok_or(Refusal::NotFound(KIND))?;
    if !approval.has_request_of(requested) {
        return Err(Refusal::ApprovalElsewhere(()));
    }
    match approval.status_at(at) {
        ApprovalStatus::Approved => {}
        other => return Err(Refusal::ApprovalNot(other)),
    }
    let is_rule_same = approval.rule.policy == requested.rule.policy
        && approval.rule_digest == requested.rule_digest;
    if !is_rule_same || approval.agent_digest != requested.agent_digest {
        return Err(Refusal::ApprovalStale(()));
    }
    Ok(ApprovalEvent::Consumed(Arc::new(Approval {
        status: ApprovalStatus::Consumed,
        token: Some(token),
        ..Approval::clone(approval)
    })))
}

impl State {
    /// Returns the digest of all that an approver sees of an agent, and of all its credentials: the holder
    /// of a new one must not collect a token that a person has approved for somebody else.
    pub(crate) fn approval_digest(&self, agent: &Agent) -> Hash {
        let own = (agent.public_key, agent.require_signature, &agent.client.keys);
        let digest: Hash =
            Sha256::digest(codec::encode(&(self.agents.policy_digest_of(agent), own))).into();
        // The epoch of an issuer advances with its keys.
        let epoch = |issuer| self.trusted_issuers.get(&issuer).map(|issuer| issuer.epoch);
        let identities = self.identities.list(&agent.id);
        let identities: Vec<_> = identities.map(|it| (it.id, epoch(it.issuer))).collect();
        Sha256::digest(codec::encode(&(digest, identities))).into()
    }

    /// Returns whether the agent is the same as when the approval was requested.
    pub fn is_approval_agent_same(&self, approval: &Approval) -> bool {
        let agent = self.agents.get(&approval.agent);
        agent.is_some_and(|agent| self.approval_digest(agent) == approval.agent_digest)
    }
}
