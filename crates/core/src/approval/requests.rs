//! Requests approvals and consumes them.

use std::sync::Arc;

use authrai_codec::Sha256;

use super::{Approval, ApprovalEvent, ApprovalStatus, room::make_room};
use crate::{
    Decided, Decision, Event, Hash, Millis, Rejection, ResourceKind, State, Target,
    agent::Agent,
    call::Call,
    codec,
    id::{ApprovalId, TokenId},
    limits,
    protected_resource::ProtectedResource,
    reply::TokenReply,
    token::Provenance,
};

const KIND: ResourceKind = ResourceKind::Approval;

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
        if matches!(existing.status_at(at), ApprovalStatus::Denied | ApprovalStatus::Expired) {
            return Err(existing.rejection(at));
        }
        return Ok(Decision::unchanged(pending_reply(existing)));
    }

    if let Some(existing) = find_open(state, at, &new, ApprovalStatus::Pending) {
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

/// Finds the open approval of a request identical to `new` that has this effective status.
fn find_open<'a>(
    state: &'a State,
    at: Millis,
    new: &Approval,
    status: ApprovalStatus,
) -> Option<&'a Arc<Approval>> {
    state.approvals.open_like(new).find(|open| state.approval_status(open, at) == status)
}

/// Finds an earlier, identical request whose outcome also applies to `new`. That request was either
/// approved and can still be collected, or was recently denied or expired. Reusing the outcome
/// tells a retrying client about a denial, and spares reviewers an immediate second request.
pub(crate) fn find_settled(state: &State, at: Millis, new: &Approval) -> Option<ApprovalId> {
    if let Some(approved) = find_open(state, at, new, ApprovalStatus::Approved) {
        return Some(approved.id);
    }
    if find_open(state, at, new, ApprovalStatus::Pending).is_some() {
        return None;
    }

    let ended = state.approvals.ended_like(new);
    let rejected = ended
        .filter(|ended| matches!(ended.status, ApprovalStatus::Denied | ApprovalStatus::Expired));
    // An expired approval stays open until the next tick.
    let rejected = find_open(state, at, new, ApprovalStatus::Expired).or(rejected)?;
    (at < cooldown_end(rejected)).then_some(rejected.id)
}

/// Returns when a denied or expired request may be made again.
fn cooldown_end(approval: &Approval) -> Millis {
    match approval.decided_at {
        Some(at) => at.saturating_add(limits::APPROVAL_DENIAL_COOLDOWN_S * 1000),
        None => approval.expires_at.saturating_add(limits::APPROVAL_EXPIRY_COOLDOWN_S * 1000),
    }
}

/// Returns approval `id` marked as consumed. `token` is the token being issued, if any. The
/// approval must have the same request and rules as `requested`.
pub(crate) fn collect(
    state: &State,
    at: Millis,
    id: ApprovalId,
    requested: &Approval,
    token: Option<TokenId>,
) -> Result<Arc<Approval>, Rejection> {
    let approval = state.approvals.find(requested.tenant, id).ok_or(Rejection::NotFound(KIND))?;
    if !approval.has_request_of(requested) {
        return Err(Rejection::ApprovalMismatch);
    }

    if !approval.status_at(at).is_open() {
        return Err(approval.rejection(at));
    }
    if approval.rule_digests != requested.rule_digests || state.is_approval_stale(approval, at) {
        return Err(Rejection::ApprovalWrongStatus(ApprovalStatus::Stale));
    }
    if approval.status == ApprovalStatus::Pending {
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
    let status = ApprovalStatus::Consumed;
    Ok(Arc::new(Approval { status, token, reviews, ..Approval::clone(approval) }))
}

impl Approval {
    /// Returns the request's resource, even if it has moved since.
    pub fn resource_in<'a>(&self, state: &'a State) -> Option<&'a ProtectedResource> {
        state.resources.get(&self.resource?).map(Arc::as_ref)
    }
}

impl State {
    /// Hashes the agent details that an approver sees, together with all the agent's credentials.
    /// Including the credentials stops the holder of a new credential from collecting a token that
    /// was approved for someone else. The hash also covers the called tool's signature and units,
    /// which define what the arguments mean.
    pub(crate) fn approval_digest(
        &self,
        agent: &Agent,
        target: &Target,
        call: Option<&Call>,
    ) -> Hash {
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

        let tool = call.and_then(|call| self.resources.of(agent.tenant, target)?.tool(&call.tool));
        let declaration = tool.map(|tool| (&tool.signature, &tool.units));
        Sha256::digest(codec::encode(&(digest, identities, declaration)))
    }

    /// Returns the approval's effective status. The core evaluates no rules, so it notices a newly
    /// matching rule only when the request is retried.
    pub fn approval_status(&self, approval: &Approval, at: Millis) -> ApprovalStatus {
        let status = approval.status_at(at);
        let is_stale = status.is_open() && self.is_approval_stale(approval, at);
        if is_stale { ApprovalStatus::Stale } else { status }
    }

    /// Whether the approval's rules, agent or tool have changed, the underlying access was revoked,
    /// or it was approved with a review that no longer counts.
    fn is_approval_stale(&self, approval: &Approval, at: Millis) -> bool {
        let Approval { agent, target_service, call, rule_digests, .. } = approval;
        let Some(agent) = self.agents.get(agent) else { return true };

        let are_rules_in_force = rule_digests.rules.iter().all(|(id, digest)| {
            self.policies.get(id).is_some_and(|policy| policy.is_active)
                && self.policies.place_of(*id, digest).is_some()
        });
        !are_rules_in_force
            || self.approval_digest(agent, target_service, call.as_deref())
                != approval.context_digest
            || !self.source_holds(approval, at)
            || approval.status != ApprovalStatus::Pending
                && !self.are_requirements_met(approval, at)
    }
}
