//! Requests approvals and consumes them.

use std::sync::Arc;

use authrai_codec::Sha256;

use super::{Approval, ApprovalEvent, ApprovalStatus, room::make_room};
use crate::{
    Decided, Decision, Event, Fact, Hash, Millis, Rejection, ResourceKind, State,
    agent::Agent,
    call::Call,
    codec,
    id::{ApprovalId, TokenId},
    limits,
    reply::TokenReply,
    token::{EffectiveStatus, Provenance, TokenEvent, TokenFingerprint},
};

const KIND: ResourceKind = ResourceKind::Approval(());

/// A consumed approval, and the audited events that consume it.
pub(crate) type Collected = (Arc<Approval>, Vec<Fact>);

/// Creates the pending approval `new`, or joins an identical one.
///
/// # Errors
///
/// If an identical request was recently denied or expired.
pub(crate) fn request(
    state: &State,
    at: Millis,
    new: Approval,
    from: &Arc<Provenance>,
) -> Decided<TokenReply> {
    if let Some(existing) = state.approvals.get(&new.id) {
        return Decision::repeated(&pending(existing), existing.has_request_of(&new), KIND);
    }

    // The node had not seen this decision when it proposed the request. Its next request will
    // collect the token.
    if let Some(existing) = find_settled(state, at, &new).and_then(|id| state.approvals.get(&id)) {
        return match existing.status_at(at) {
            ApprovalStatus::Denied | ApprovalStatus::Expired | ApprovalStatus::Canceled => {
                Err(existing.rejection(at))
            }
            ApprovalStatus::Pending | ApprovalStatus::Approved | ApprovalStatus::Consumed => {
                Ok(Decision::unchanged(pending(existing)))
            }
        };
    }

    let identical =
        state.approvals.open_like(&new).find(|open| open.status_at(at) == ApprovalStatus::Pending);
    if let Some(existing) = identical {
        let requesters = new.requesters.and(&existing.requesters);
        if requesters == existing.requesters {
            return Ok(Decision::unchanged(pending(existing)));
        }

        let joined =
            Arc::new(Approval { requesters: requesters.bounded()?, ..Approval::clone(existing) });
        let reply = pending(&joined);
        return Ok(Decision::one(existing.tenant, ApprovalEvent::Joined(joined), reply));
    }

    let mut events = make_room(state, at, &new)?;
    let new = Arc::new(new);
    let requested = ApprovalEvent::Requested(Arc::clone(&new), Arc::clone(from));
    events.push(Event::new(new.tenant, requested));
    Ok(Decision::of(events, pending(&new)))
}

fn pending(approval: &Arc<Approval>) -> TokenReply {
    TokenReply::Pending(Arc::clone(approval))
}

/// Returns a single-use approval's token if it is valid and unconsumed. The response that carried
/// it may have been lost, so collecting again replaces it.
fn replaceable(state: &State, at: Millis, approval: &Approval) -> Option<TokenFingerprint> {
    let token = state.unconsumed_token(approval, at)?;
    let is_replaceable = at < approval.expires_at
        && approval.replaced.len() < limits::APPROVAL_REPLACEMENTS_MAX
        && state.effective_status(token) == EffectiveStatus::Valid
        && state.are_requirements_met(approval, at);
    is_replaceable.then_some(TokenFingerprint { id: token.live.id, hash: token.hash })
}

/// Finds an earlier, identical request that settles `new`: one that is approved but uncollected, or
/// was recently denied or expired. This way a retrying client learns of the denial, and reviewers
/// are not immediately asked again.
pub(crate) fn find_settled(state: &State, at: Millis, new: &Approval) -> Option<ApprovalId> {
    let open_with =
        |status| state.approvals.open_like(new).filter(move |open| open.status_at(at) == status);

    let approved = open_with(ApprovalStatus::Approved)
        .find(|approval| state.are_requirements_met(approval, at));
    if let Some(approved) = approved {
        return Some(approved.id);
    }
    if open_with(ApprovalStatus::Pending).next().is_some() {
        return None;
    }

    let ended = state.approvals.ended_like(new);
    if let Some(collected) = ended
        && replaceable(state, at, collected).is_some()
    {
        return Some(collected.id);
    }

    let rejected = ended
        .filter(|ended| matches!(ended.status, ApprovalStatus::Denied | ApprovalStatus::Expired));
    // An expired approval stays open until the next tick.
    let rejected = open_with(ApprovalStatus::Expired).next().or(rejected)?;
    (at < cooldown_end(rejected)).then_some(rejected.id)
}

/// Returns when a denied or expired request may be made again.
fn cooldown_end(approval: &Approval) -> Millis {
    match approval.decided_at {
        Some(at) => at.saturating_add(limits::APPROVAL_DENIAL_COOLDOWN_S * 1000),
        None => approval.expires_at.saturating_add(limits::APPROVAL_EXPIRY_COOLDOWN_S * 1000),
    }
}

/// Marks approval `id` as consumed, by `token` if the request gets one, and returns it with the
/// resulting events. It must match the request and rules of `requested`.
pub(crate) fn collect(
    state: &State,
    at: Millis,
    id: ApprovalId,
    requested: &Approval,
    token: Option<TokenId>,
) -> Result<Collected, Rejection> {
    let approval = state.approvals.find(requested.tenant, id).ok_or(Rejection::NotFound(KIND))?;
    if !approval.has_request_of(requested) {
        return Err(Rejection::ApprovalMismatch(()));
    }

    let replaced = replaceable(state, at, approval);
    if approval.status_at(at) != ApprovalStatus::Approved && replaced.is_none() {
        return Err(approval.rejection(at));
    }

    // Otherwise a reviewer could have someone else request a token, approve it and keep it.
    if let Some(party) = approval.reviewer_among(&approval.reviews, &requested.requesters, true) {
        return Err(Rejection::forbidden(format!(
            "a reviewer cannot use their own approval, and {party} is linked to both you and a \
             reviewer; use it with another caller"
        )));
    }

    let reviews = state.valid_reviews(approval, at);
    let are_rules_same = approval.rules_digest == requested.rules_digest;
    let is_context_same = approval.context_digest == requested.context_digest;
    if !are_rules_same
        || !is_context_same
        || !state.target_holds(approval)
        || !approval.is_met_by(&reviews)
    {
        return Err(Rejection::ApprovalStale(()));
    }

    let status = ApprovalStatus::Consumed;
    let mut new = Approval { status, token, reviews, ..Approval::clone(approval) };
    let mut facts = Vec::new();
    if let Some(old) = replaced {
        new.replaced.push(old);
        facts.push(TokenEvent::Revoked(old.id, approval.agent, at).into());
    }

    let new = Arc::new(new);
    facts.push(ApprovalEvent::Consumed(Arc::clone(&new)).into());
    Ok((new, facts))
}

impl State {
    /// Hashes everything an approver sees of an agent, plus all its credentials, so that the holder
    /// of a new credential cannot collect a token approved for someone else. It also covers the
    /// called tool's signature and units, which say what the arguments mean.
    pub(crate) fn approval_digest(&self, agent: &Agent, target: &str, call: Option<&Call>) -> Hash {
        let credentials = (agent.public_key, agent.require_signature, &agent.client.keys);
        let digest: Hash =
            Sha256::digest(codec::encode(&(self.agents.policy_digest_of(agent), credentials)));

        // An issuer's epoch advances when its keys change.
        let identities: Vec<_> = self
            .identities
            .list(&agent.id)
            .map(|identity| {
                let issuer = self.trusted_issuers.get(&identity.issuer);
                (identity.id, issuer.map(|issuer| issuer.epoch))
            })
            .collect();

        let tool = call.and_then(|call| self.resources.at(agent.tenant, target)?.tool(&call.tool));
        let declaration = tool.map(|tool| (&tool.signature, &tool.units));
        Sha256::digest(codec::encode(&(digest, identities, declaration)))
    }

    /// Whether the approval is void because its agent or tool has changed. An open approval is also
    /// void if the underlying access was revoked or a required review is no longer valid.
    pub fn is_approval_stale(&self, approval: &Approval, at: Millis) -> bool {
        let status = approval.status_at(at);
        !self.is_approval_context_same(approval)
            || status.is_open() && !self.source_holds(approval, at)
            || status == ApprovalStatus::Approved && !self.are_requirements_met(approval, at)
    }

    /// Whether the agent and the called tool are unchanged since the approval was requested.
    pub fn is_approval_context_same(&self, approval: &Approval) -> bool {
        let Some(agent) = self.agents.get(&approval.agent) else { return false };
        let digest =
            self.approval_digest(agent, &approval.target_service, approval.call.as_deref());
        digest == approval.context_digest
    }
}
