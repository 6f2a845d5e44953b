//! Granting and denying token requests and calls.

use std::sync::Arc;

use authrai_token::scope;

use super::{
    Denial, DenialReason, Provenance, Rejected, RequestId, RequestRef, TokenRequest,
    checked::Checked, denying, signatures,
};
use crate::{
    Decided, Decision, Event, Fact, Millis, Rejection, Seconds, SecretHolders, Since, State,
    agent::{self, Agent, check_active},
    approval::{self, Approval, ApprovalEvent, ApprovalStatus, ClientName, Terms},
    authority::caller::Caller,
    call::CallFacts,
    id::{ApprovalId, TokenId},
    limits,
    person::PersonFacts,
    policy::{
        ApprovalRules, Evaluation, PolicyDecision, PolicyEvent, ThrottleCheck, check_throttles,
    },
    reply::TokenReply,
    text::{self, invalid},
};

/// A token request or call being decided.
pub(crate) struct Granting<'a> {
    pub(crate) state: &'a State,
    pub(crate) at: Millis,
    pub(crate) request: RequestRef<'a>,
    pub(crate) agent: &'a Arc<Agent>,
    pub(crate) evaluation: &'a Evaluation,
    pub(crate) id: RequestId,
    /// The key under which a denial is remembered for retries.
    pub(crate) denial_id: RequestId,
    pub(crate) caller: Caller<'a>,
}

/// The inputs for building a `token.issued` or `call.allowed` event.
pub(crate) struct Granted {
    /// The request's provenance, including the approval that it consumes.
    pub(crate) provenance: Arc<Provenance>,
    /// The number of audited events that the command emits before this event.
    pub(crate) earlier_events: u64,
}

impl<'a> Granting<'a> {
    /// Looks up the request's agent, and checks that the caller may act for it.
    pub(crate) fn new(
        state: &'a State,
        at: Millis,
        caller: Caller<'a>,
        request: impl Into<RequestRef<'a>>,
        evaluation: &'a Evaluation,
        id: RequestId,
    ) -> Result<Self, Rejection> {
        let request: RequestRef<'a> = request.into();
        let agent = agent::find(state, caller, request.agent())?;
        caller.check_acts_for(agent.id)?;
        Ok(Self { state, at, request, agent, evaluation, id, denial_id: id, caller })
    }

    /// Checks the agent's signature and returns the event that consumes its nonce.
    pub(crate) fn admit(&self) -> Result<Option<Event>, Rejection> {
        let signed = self.request.token().and_then(|request| request.signed.as_ref());
        let used = signatures::admit(self.state, self.at, self.agent, signed)?;
        Ok(used.map(|event| Event::new(self.agent.tenant, event)))
    }

    /// Rejects a policy evaluation that is too old or whose inputs have changed.
    pub(crate) fn check_evaluation(&self) -> Result<(), Rejection> {
        let tenant = self.agent.tenant;
        let is_current = self.evaluation.policy_epoch == self.state.policies.epoch(tenant)
            && self.evaluation.at.abs_diff(self.at) <= limits::EVALUATION_AGE_MAX_MS
            // If the tenant has no policies, changes to the agent cannot affect the result.
            && (self.state.policies.count(&tenant) == 0
                || self.evaluation.agent == self.state.agents.policy_digest_of(self.agent));
        if is_current { Ok(()) } else { Err(Rejection::Stale) }
    }

    /// Checks everything the request depends on.
    ///
    /// # Errors
    ///
    /// Includes [`Rejection::Stale`] if a call's delegators or the person's roles or groups changed
    /// since the evaluation, or the resource no longer allows the person. The node then
    /// re-evaluates.
    pub(crate) fn check_source(&self) -> Result<Checked<'a>, Rejection> {
        let Self { state, at, request, agent, caller, evaluation, .. } = *self;
        let checked = match request {
            RequestRef::Call(request) => request.check(state, at, agent, Some(evaluation)),
            RequestRef::Token(request) => request.check(state, at, agent, caller),
        }?;
        if request.call().is_some() && checked.provenance.resource.is_none() {
            return Err(Rejection::UnknownResource);
        }

        let on_behalf_of = checked.provenance.delegation_chain.on_behalf_of;
        let person = on_behalf_of.and_then(|authority| state.facts_under(&authority));
        if !self.are_parties_current(&checked, person.as_ref()) {
            return Err(Rejection::Stale);
        }

        if !matches!(evaluation.result.decision, PolicyDecision::Deny(_))
            && let Some(person) = &person
            && state.resources.exclusion(agent.tenant, request.target_service(), person).is_some()
        {
            return Err(Rejection::Stale);
        }
        Ok(checked)
    }

    /// Whether the person and a call's delegators are unchanged since the evaluation.
    fn are_parties_current(&self, checked: &Checked<'_>, person: Option<&PersonFacts>) -> bool {
        if self.state.policies.count(&self.agent.tenant) == 0 {
            return true;
        }
        if self.evaluation.person != person.map(PersonFacts::digest) {
            return false;
        }

        let chain = &checked.provenance.delegation_chain;
        self.request.call().is_none()
            || self.evaluation.delegators == self.state.delegators_digest(chain)
    }

    /// Checks that the agent may get tokens, and validates the request.
    pub(crate) fn check(&self) -> Result<(), Rejection> {
        check_active(self.state, self.agent)?;

        check_scope(self.request.scope())?;
        if let Some(request) = self.request.token() {
            check_requested_scope(request)?;
        }
        self.check_allowed_scope()?;

        text::target_service(self.request.target_service())?;
        text::intent(self.request.intent())
    }

    /// Rejects scopes outside the agent's `allowed_scope`.
    pub(crate) fn check_allowed_scope(&self) -> Result<(), Rejection> {
        let Some(allowed) = &self.agent.client.allowed_scope else {
            return Ok(());
        };

        for requested in self.request.scope() {
            if !allowed.iter().any(|allowed| scope::covers(allowed, requested)) {
                let problem = crate::wording::OUTSIDE_ALLOWED_SCOPE;
                return Err(text::invalid_scope("scope", requested, problem));
            }
        }
        Ok(())
    }

    /// Builds the approval that `rules` require.
    pub(crate) fn approval(
        &self,
        id: ApprovalId,
        rules: ApprovalRules,
        checked: &Checked<'_>,
    ) -> Result<Approval, Rejection> {
        let Self { state, at, .. } = *self;
        let tenant = self.agent.tenant;
        let terms = Terms::of(state, tenant, &rules)?;
        let grant =
            checked.provenance.delegation_chain.grant().and_then(|id| state.grants.get(&id));
        let client = grant.map(|grant| ClientName {
            name: grant.client.name.clone(),
            is_unverified: grant.client.is_registered(),
        });

        Ok(Approval {
            id,
            tenant,
            agent: self.agent.id,
            scope: self.request.scope().to_vec(),
            ttl_s: self.request.ttl_s(),
            target_service: self.request.target_service().clone(),
            intent: self.request.intent().map(str::to_owned),
            rule: rules.first(),
            rule_digests: terms.digests,
            call: self.request.call().cloned(),
            requirements: terms.requirements,
            error: self.evaluation.result.approval_error().cloned(),
            requesters: checked.requesters(state),
            reviews: Vec::new(),
            url: String::new(),
            status: ApprovalStatus::Pending,
            created_at: at,
            expires_at: at.saturating_add(terms.ttl_s.saturating_mul(1000)),
            decided_by: None,
            decided_at: None,
            reason: None,
            token: None,
            policy_epoch: self.evaluation.policy_epoch,
            context_digest: state.approval_digest(
                self.agent,
                self.request.target_service(),
                self.request.call().map(AsRef::as_ref),
            ),
            source: checked.approval_source(),
            resource: checked.provenance.resource,
            client: Since::if_active(state.version, client),
        })
    }

    /// Grants the request and consumes `approval`, unless a throttle is exceeded. `token` is the
    /// new token's id, or `None` for a call made with an access token. `record` builds the event
    /// and the reply.
    pub(crate) fn grant(
        &self,
        approval: Option<ApprovalId>,
        token: Option<TokenId>,
        checked: &Checked<'_>,
        record: impl FnOnce(Granted) -> Result<(Fact, TokenReply), Rejection>,
    ) -> Decided<TokenReply> {
        let approval = self.collect(approval, token, checked)?;
        let mut facts: Vec<Fact> = Vec::new();
        if let Some(approval) = &approval {
            facts.push(ApprovalEvent::Consumed(Arc::clone(approval)).into());
        }
        let earlier_events = facts.len() as u64;

        let windows = match self.throttles(checked)? {
            ThrottleCheck::Passed(windows) => windows,
            ThrottleCheck::Exceeded(by) => {
                return self.deny(checked, DenialReason::Throttled(by));
            }
        };
        for (key, window) in windows {
            facts.push(PolicyEvent::ThrottleCounted(key, window).into());
        }

        let mut provenance = Arc::clone(&checked.provenance);
        if let Some(approval) = &approval {
            let provenance = Arc::make_mut(&mut provenance);
            if token.is_some() {
                // The token records its reviewers, because a flood of requests can evict the
                // approval.
                provenance.requesters = with_reviewers(&provenance.requesters, approval)?;
            }
            if let Some(call) = &mut provenance.call {
                attach_approval(call, approval);
            }
        }

        let (granted, reply) = record(Granted { provenance, earlier_events })?;
        facts.push(granted);
        Ok(Decision::all(self.agent.tenant, facts, reply))
    }

    fn throttles(&self, checked: &Checked<'_>) -> Result<ThrottleCheck, Rejection> {
        let Self { state, at, agent, evaluation, .. } = *self;
        check_throttles(state, at, agent.tenant, checked.person(), &evaluation.result)
    }

    /// Checks that the evaluation grants the request, and consumes the approval that it needs.
    fn collect(
        &self,
        approval: Option<ApprovalId>,
        token: Option<TokenId>,
        checked: &Checked<'_>,
    ) -> Result<Option<Arc<Approval>>, Rejection> {
        match (self.evaluation.result.decision, approval) {
            (PolicyDecision::Allow(_), None) => Ok(None),
            // The rule that required the approval no longer applies.
            (PolicyDecision::Allow(_), Some(_)) => {
                Err(Rejection::ApprovalWrongStatus(ApprovalStatus::Stale))
            }
            (PolicyDecision::RequireApproval(rules), Some(id)) => {
                let requested = self.approval(id, rules, checked)?;
                approval::collect(self.state, self.at, id, &requested, token).map(Some)
            }
            (PolicyDecision::RequireApproval(_), None) | (PolicyDecision::Deny(_), _) => {
                Err(invalid("evaluation", "does not grant the request"))
            }
        }
    }

    /// Denies the request, or requests the approval that it needs.
    pub(crate) fn decline(&self, checked: &Checked<'_>, public_url: &str) -> Decided<TokenReply> {
        let Self { state, at, .. } = *self;
        self.check()?;
        if self.evaluation.has_unlisted_name {
            return self.deny(checked, DenialReason::NotAllowed(Rejected::ArgumentName));
        }
        if let ThrottleCheck::Exceeded(by) = self.throttles(checked)? {
            return self.deny(checked, DenialReason::Throttled(by));
        }

        match self.evaluation.result.decision {
            PolicyDecision::Allow(_) => Err(invalid("evaluation", "grants the request")),
            PolicyDecision::Deny(rule) => self.deny(checked, DenialReason::Policy(rule)),
            PolicyDecision::RequireApproval(rules) => {
                let new = self.approval(ApprovalId(self.id), rules, checked)?;
                if let Some(reason) =
                    state.policies.unapprovable(&rules, checked.person().is_some())
                {
                    return self.deny(checked, reason);
                }

                match &new.call {
                    Some(call) if !call.is_reviewable() => {
                        let reason = DenialReason::NotAllowed(Rejected::Arguments);
                        return self.deny(checked, reason);
                    }
                    // The node left out the arguments because it expected to consume an existing
                    // approval, but another attempt consumed it first.
                    Some(call) if call.arguments.is_none() => return Err(Rejection::Stale),
                    Some(_) | None => {}
                }

                text::filled("public_url", public_url, limits::ISSUER_MAX_CHARS)?;
                let url = format!("{public_url}/approvals/{}", new.id);
                approval::request(state, at, Approval { url, ..new }, &checked.provenance)
            }
        }
    }

    /// Records a denial.
    pub(crate) fn deny(&self, checked: &Checked<'_>, reason: DenialReason) -> Decided<TokenReply> {
        let error = self.evaluation.result.denial_error(reason);
        // If the call only needed a review because a rule could not be evaluated, report that rule
        // as the cause.
        let reason = match (reason, error) {
            (DenialReason::NotAllowed(_), Some(error)) => DenialReason::Policy(Some(error.rule)),
            _ => reason,
        };

        let denial = Denial {
            error: error.cloned(),
            tenant: self.agent.tenant,
            caller: self.caller.party(),
            agent: self.agent.id,
            scope: self.request.scope().to_vec(),
            ttl_s: self.request.ttl_s(),
            target_service: self.request.target_service().clone(),
            intent: self.request.intent().map(str::to_owned),
            provenance: Arc::clone(&checked.provenance),
            reason,
            request: self.denial_id,
            at: self.at,
        };
        Ok(Decision::one(self.agent.tenant, denying::record(self.state, denial), reason.into()))
    }
}

/// Adds the provenance of the approval's reviewers to `requesters`.
fn with_reviewers(
    requesters: &SecretHolders,
    approval: &Approval,
) -> Result<SecretHolders, Rejection> {
    let mut holders = requesters.clone();
    for review in &approval.reviews {
        holders = holders.and_provenance_of(&review.secret_holders);
    }
    holders.bounded()
}

/// Records the approval that a call consumed.
fn attach_approval(facts: &mut CallFacts, approval: &Approval) {
    // Reuse the approval's salt, so that both events show the same hash.
    if let Some(approved) = &approval.call {
        Arc::make_mut(&mut facts.call).salt = approved.salt;
    }

    let reviewers = approval.reviews.iter().map(|review| review.by).collect();
    facts.approval = Some((approval.id, reviewers));
}

pub(super) fn check_scope(scope: &[String]) -> Result<(), Rejection> {
    if scope.is_empty() || scope.len() > limits::SCOPES_MAX {
        return Err(invalid("scope", format!("must have 1 to {} scopes", limits::SCOPES_MAX)));
    }

    for (index, name) in scope.iter().enumerate() {
        if !scope::is_valid(name) {
            let max = limits::SCOPE_MAX_BYTES;
            let message = format!(
                "is not a valid scope: use dot-separated names of visible ASCII \
                 characters other than \", \\, comma and *, optionally ending in a * segment, up \
                 to {max} bytes"
            );
            return Err(text::invalid_scope("scope", name, &message));
        }
        if scope[..index].contains(name) {
            return Err(text::invalid_scope("scope", name, "is a duplicate"));
        }
    }
    Ok(())
}

/// Validates the scopes that the client originally requested. That list is empty unless policies
/// dropped some of them.
pub(super) fn check_requested_scope(request: &TokenRequest) -> Result<(), Rejection> {
    match request.source.requested_scope.as_slice() {
        [] => Ok(()),
        requested => check_scope(requested),
    }
}

pub(super) fn check_ttl(ttl: Seconds) -> Result<(), Rejection> {
    match ttl {
        0 => Err(invalid("ttl", "must be at least 1 second")),
        1..=limits::TTL_MAX_S => Ok(()),
        _ => Err(Rejection::TtlTooLong(limits::TTL_MAX_S)),
    }
}
