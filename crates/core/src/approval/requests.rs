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

/// Creates the pending approval `new`. If an identical approval is already pending, adds the
/// requesters to that one instead.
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
        return Decision::repeated(&pending_reply(existing), existing.has_request_of(&new), KIND);
    }

    // An identical request was decided, but the node did not know that when it proposed this one.
    // If it was approved, reply that it is pending, and the client's next attempt collects the
    // token.
    if let Some(existing) = find_settled(state, at, &new).and_then(|id| state.approvals.get(&id)) {
        return match existing.status_at(at) {
            ApprovalStatus::Denied | ApprovalStatus::Expired | ApprovalStatus::Canceled => {
                Err(existing.rejection(at))
            }
            ApprovalStatus::Pending | ApprovalStatus::Approved | ApprovalStatus::Consumed => {
                Ok(Decision::unchanged(pending_reply(existing)))
            }
        };
    }

    let identical =
        state.approvals.open_like(&new).find(|open| open.status_at(at) == ApprovalStatus::Pending);
    if let Some(existing) = identical {
        let requesters = new.requesters.and(&existing.requesters);
        if requesters == existing.requesters {
            return Ok(Decision::unchanged(pending_reply(existing)));
        }

        let joined =
            Arc::new(Approval { requesters: requesters.bounded()?, ..Approval::clone(existing) });
        let reply = pending_reply(&joined);
        return Ok(Decision::one(existing.tenant, ApprovalEvent::Joined(joined), reply));
    }

    let mut events = make_room(state, at, &new)?;
    let new = Arc::new(new);
    let requested = ApprovalEvent::Requested(Arc::clone(&new), Arc::clone(from));
    events.push(Event::new(new.tenant, requested));
    Ok(Decision::of(events, pending_reply(&new)))
}

fn pending_reply(approval: &Arc<Approval>) -> TokenReply {
    TokenReply::Pending(Arc::clone(approval))
}

/// Returns the token of a single-use approval if that token can still be replaced. The response
/// that carried the token may have been lost, so a client that collects the approval again gets a
/// new token in place of the unconsumed one.
fn find_replaceable_token(
    state: &State,
    at: Millis,
    approval: &Approval,
) -> Option<TokenFingerprint> {
    let token = state.unconsumed_token(approval, at)?;
    let is_replaceable = at < approval.expires_at
        && approval.replaced.len() < limits::APPROVAL_REPLACEMENTS_MAX
        && state.effective_status(token) == EffectiveStatus::Valid
        && state.are_requirements_met(approval, at);
    is_replaceable.then_some(TokenFingerprint { id: token.live.id, hash: token.hash })
}

/// Finds an earlier, identical request whose outcome also applies to `new`. That request was either
/// approved and can still be collected, or was recently denied or expired. Reusing the outcome
/// tells a retrying client about a denial, and spares reviewers an immediate second request.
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
        && find_replaceable_token(state, at, collected).is_some()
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

/// Marks approval `id` as consumed, and returns it with the resulting events. `token` is the token
/// being issued, if any. The approval must have the same request and rules as `requested`.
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

    let replaced = find_replaceable_token(state, at, approval);
    if approval.status_at(at) != ApprovalStatus::Approved && replaced.is_none() {
        return Err(approval.rejection(at));
    }

    // Reviewers cannot collect an approval that they gave. Otherwise a reviewer could have someone
    // else request a token, approve the request, and take the token.
    let allow_local = true;
    let reviewer = approval.reviewer_among(&approval.reviews, &requested.requesters, allow_local);
    if let Some(party) = reviewer {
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
    /// Hashes the agent details that an approver sees, together with all the agent's credentials.
    /// Including the credentials stops the holder of a new credential from collecting a token that
    /// was approved for someone else. The hash also covers the called tool's signature and units,
    /// which define what the arguments mean.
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
