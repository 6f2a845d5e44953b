//! Requesting an approval, and collecting the token of an approved request.

use std::sync::Arc;

use sha2::{Digest, Sha256};

use super::{Approval, ApprovalEvent, ApprovalStatus, Review, room::make_room};
use crate::{
    Decided, Decision, Event, Fact, Hash, Millis, Party, Permission, Refusal, ResourceKind, State,
    agent::Agent,
    codec,
    id::{ApprovalId, TokenId},
    limits,
    policy::Approvers,
    reply::TokenReply,
    token::{OriginStatus, Provenance, TokenEvent, TokenFingerprint},
};

const KIND: ResourceKind = ResourceKind::Approval(());

/// Requests the pending approval `new`, or joins an equal one.
///
/// # Errors
///
/// If an equal request was denied or has expired a short time ago.
pub(crate) fn request(
    state: &State,
    at: Millis,
    new: Approval,
    from: &Arc<Provenance>,
) -> Decided<TokenReply> {
    let pending = |approval: &Arc<Approval>| TokenReply::Pending(Arc::clone(approval));
    if let Some(known) = state.approvals.get(&new.id) {
        return Decision::repeated(&pending(known), known.has_request_of(&new), KIND);
    }
    // The node did not know of this answer when it proposed the request. It collects a token at the next one.
    if let Some(known) = answered(state, at, &new).and_then(|id| state.approvals.get(&id)) {
        return match known.status_at(at) {
            ended @ (ApprovalStatus::Denied
            | ApprovalStatus::Expired
            | ApprovalStatus::Canceled) => Err(Refusal::ApprovalNot(ended)),
            ApprovalStatus::Pending | ApprovalStatus::Approved | ApprovalStatus::Consumed => {
                Ok(Decision::unchanged(pending(known)))
            }
        };
    }
    let mut equal = state.approvals.open_like(&new);
    if let Some(known) = equal.find(|known| known.status_at(at) == ApprovalStatus::Pending) {
        let requesters = new.requesters.and(&known.requesters);
        if requesters == known.requesters {
            return Ok(Decision::unchanged(pending(known)));
        }
        let joined =
            Arc::new(Approval { requesters: requesters.bounded()?, ..Approval::clone(known) });
        let reply = pending(&joined);
        return Ok(Decision::one(known.tenant, ApprovalEvent::Joined(joined), reply));
    }
    let forgotten = make_room(state, at, &new)?;
    let new = Arc::new(new);
    let requested =
        Event::new(new.tenant, ApprovalEvent::Requested(Arc::clone(&new), Arc::clone(from)));
    Ok(Decision::of(forgotten.into_iter().chain([requested]).collect(), pending(&new)))
}

/// Returns the token of an approval for single use, if it is valid and nobody has consumed it. Its response can
/// have been lost, so the next collection replaces it.
fn replaceable(state: &State, at: Millis, approval: &Approval) -> Option<TokenFingerprint> {
    let token = state.unconsumed_token(approval, at)?;
    let is_replaceable = at < approval.expires_at
        && approval.replaced.len() < limits::APPROVAL_REPLACEMENTS_MAX
        && state.standing(token) == OriginStatus::Valid
        && state.reviews_stand(approval, at);
    is_replaceable.then_some(TokenFingerprint { id: token.live.id, hash: token.hash })
}

/// Returns the approval that answers `new`, because an earlier request was equal: one that a person gave,
/// and whose token was not collected, or one that was denied or has expired a short time ago. So a client
/// that repeats its request learns of the refusal, and a person is not asked again at once.
pub(crate) fn answered(state: &State, at: Millis, new: &Approval) -> Option<ApprovalId> {
    let open = || state.approvals.open_like(new);
    let with = |status| open().find(|known| known.status_at(at) == status);
    let mut approved = open().filter(|known| known.status_at(at) == ApprovalStatus::Approved);
    if let Some(approved) = approved.find(|known| state.reviews_stand(known, at)) {
        return Some(approved.id);
    }
    if with(ApprovalStatus::Pending).is_some() {
        return None;
    }
    let ended = state.approvals.ended_like(new);
    if let Some(collected) = ended.filter(|known| replaceable(state, at, known).is_some()) {
        return Some(collected.id);
    }
    let refused = ended
        .filter(|known| matches!(known.status, ApprovalStatus::Denied | ApprovalStatus::Expired));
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

/// Returns approval `id` once `token` is issued on it, and the events. The approval must be for the request
/// and the rule of `requested`.
pub(crate) fn collect(
    state: &State,
    at: Millis,
    id: ApprovalId,
    requested: &Approval,
    token: TokenId,
) -> Result<(Arc<Approval>, Vec<Fact>), Refusal> {
    let approval = state.approvals.find(requested.tenant, id).ok_or(Refusal::NotFound(KIND))?;
    if !approval.has_request_of(requested) {
        return Err(Refusal::ApprovalElsewhere(()));
    }
    let (status, replaced) = (approval.status_at(at), replaceable(state, at, approval));
    if status != ApprovalStatus::Approved && replaced.is_none() {
        return Err(Refusal::ApprovalNot(status));
    }
    // Otherwise a reviewer could request a token through somebody else, and have it to themselves.
    if let Some(party) = approval.reviewer_among(&requested.requesters) {
        return Err(Refusal::forbidden(format!(
            "a reviewer of a token request cannot collect the token, and {party} stands behind both; \
             another caller has to"
        )));
    }
    let is_rule_same = approval.rule.policy == requested.rule.policy
        && approval.rule_digest == requested.rule_digest;
    let is_agent_same = approval.agent_digest == requested.agent_digest;
    if !is_rule_same || !is_agent_same || !state.reviews_stand(approval, at) {
        return Err(Refusal::ApprovalStale(()));
    }
    let (status, token) = (ApprovalStatus::Consumed, Some(token));
    let mut new = Approval { status, token, ..Approval::clone(approval) };
    new.replaced.extend(replaced);
    let new = Arc::new(new);
    let revoked = replaced.map(|old| TokenEvent::Revoked(old.id, approval.agent, at).into());
    let facts = revoked.into_iter().chain([ApprovalEvent::Consumed(Arc::clone(&new)).into()]);
    Ok((new, facts.collect()))
}

impl State {
    /// Returns whether a review still counts: its key works, or its person has lost neither the right to give it, nor
    /// the session in which they gave it to a suspension or a revocation of all their tokens.
    pub(super) fn review_stands(&self, approval: &Approval, review: &Review, at: Millis) -> bool {
        if !self.sponsors_hold(&review.sponsors) {
            return false;
        }
        match review.by {
            Party::Person(id) => self.person_at(id, review.epoch).is_some_and(|person| {
                let held = self.permissions_of(person, approval.tenant.environment);
                match &approval.approvers {
                    Approvers::Subject(()) => true,
                    Approvers::Reviewers(rule) => {
                        let is_member = |groups| {
                            self.groups_of(person).is_ok_and(|own| !own.is_disjoint(groups))
                        };
                        held.contains(Permission::ApprovalsWrite)
                            && rule.groups.as_ref().is_none_or(is_member)
                    }
                }
            }),
            Party::ApiKey(id) => self.api_keys.get(&id).is_some_and(|key| self.key_works(key, at)),
        }
    }

    fn reviews_stand(&self, approval: &Approval, at: Millis) -> bool {
        approval.reviews.iter().all(|review| self.review_stands(approval, review, at))
    }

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
