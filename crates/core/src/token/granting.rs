//! Granting and denying token requests and calls.

use std::sync::Arc;

use authrai_token::scope;

use super::{
    Denial, DenialReason, Provenance, Rejected, RequestId, RequestRef, TokenRequest,
    checked::Checked, denying, signatures,
};
use crate::{
    Decided, Decision, Event, Fact, Millis, Rejection, Seconds, State,
    agent::{Agent, check_active},
    approval::{self, Approval, ApprovalStatus, Collected, Terms},
    authority::caller::Caller,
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
    pub(crate) request: RequestRef<'a>,
    pub(crate) agent: &'a Arc<Agent>,
    pub(crate) evaluation: &'a Evaluation,
    pub(crate) id: RequestId,
    pub(crate) caller: Caller<'a>,
}

/// What the event that grants a request needs to know.
pub(crate) struct Granted {
    /// The request's provenance, including the approval that it consumes.
    pub(crate) provenance: Arc<Provenance>,
    /// The number of audited events that precede it.
    pub(crate) earlier_events: u64,
}

impl Granting<'_> {
    /// Checks the agent's signature and returns the event that consumes its nonce.
    pub(crate) fn admit(&self, state: &State, at: Millis) -> Result<Option<Event>, Rejection> {
        let signed = self.request.token().and_then(|request| request.signed.as_ref());
        let used = signatures::admit(state, at, self.agent, signed)?;
        Ok(used.map(|event| Event::new(self.agent.tenant, event)))
    }

    /// Rejects a policy evaluation that is too old or whose inputs have changed.
    pub(crate) fn check_evaluation(&self, state: &State, at: Millis) -> Result<(), Rejection> {
        let tenant = self.agent.tenant;
        let is_current = self.evaluation.policy_epoch == state.policies.epoch(tenant)
            && self.evaluation.at.abs_diff(at) <= limits::EVALUATION_AGE_MAX_MS
            // Without policies, the agent is not part of the input.
            && (state.policies.count(&tenant) == 0
                || self.evaluation.agent == state.agents.policy_digest_of(self.agent));
        if is_current { Ok(()) } else { Err(Rejection::Stale(())) }
    }

    /// Checks everything the request depends on.
    ///
    /// # Errors
    ///
    /// Includes [`Rejection::Stale`] if a call's delegators or the person's roles or groups changed
    /// since the evaluation, or the resource no longer allows the person. The node then
    /// re-evaluates.
    pub(crate) fn check_source<'a>(
        &self,
        state: &'a State,
        at: Millis,
    ) -> Result<Checked<'a>, Rejection> {
        let Self { request, agent, caller, evaluation, .. } = *self;
        let checked = match request {
            RequestRef::Call(request) => request.check(state, at, agent, Some(evaluation)),
            RequestRef::Token(request) => request.check(state, at, agent, caller, evaluation),
        }?;
        request.check_call_is_registered(state, agent.tenant)?;

        let delegators = || state.delegators_digest(&checked.provenance.delegation_chain);
        let person = checked.person().and_then(|id| state.people.get(&id));
        let (tenant, person) = (self.agent.tenant, person.map(|person| state.facts_of(person)));
        let is_current = state.policies.count(&tenant) == 0
            || evaluation.person == person.as_ref().map(PersonFacts::digest)
                && (request.call().is_none() || evaluation.delegators == delegators());
        let target = self.request.target_service();
        let overlooks_exclusion =
            !matches!(self.evaluation.result.decision, PolicyDecision::Deny(_))
                && person
                    .is_some_and(|it| state.resources.exclusion(tenant, target, &it).is_some());
        if is_current && !overlooks_exclusion { Ok(checked) } else { Err(Rejection::Stale(())) }
    }

    /// Checks that the agent may get tokens, and validates the request.
    pub(crate) fn check(&self, state: &State) -> Result<(), Rejection> {
        check_active(state, self.agent)?;
        check_scope(self.request.scope())?;
        if let Some(request) = self.request.token() {
            check_requested_scope(request)?;
        }
        self.check_allowed_scope()?;
        if let Some(part) = self.request.rejected_by_resource(state, self.agent.tenant) {
            let message = format!("has a {} that the resource does not accept", part.as_str());
            return Err(invalid("authorization_details", message));
        }
        text::target_service(self.request.target_service())?;
        text::intent(self.request.intent())
    }

    /// Rejects scopes outside the agent's `allowed_scope`.
    pub(crate) fn check_allowed_scope(&self) -> Result<(), Rejection> {
        let Some(allowed) = &self.agent.client.allowed_scope else {
            return Ok(());
        };
        let is_allowed = |one: &String| allowed.iter().any(|other| scope::covers(other, one));
        match self.request.scope().iter().find(|one| !is_allowed(one)) {
            None => Ok(()),
            Some(one) => {
                Err(text::invalid_scope("scope", one, "is outside the agent's allowed_scope"))
            }
        }
    }

    /// Builds the approval that `rules` require.
    pub(crate) fn approval(
        &self,
        state: &State,
        at: Millis,
        id: ApprovalId,
        rules: ApprovalRules,
        checked: &Checked<'_>,
    ) -> Result<Approval, Rejection> {
        let tenant = self.agent.tenant;
        let terms = Terms::of(state, tenant, &rules)?;

        Ok(Approval {
            id,
            tenant,
            agent: self.agent.id,
            scope: self.request.scope().to_vec(),
            ttl_s: self.request.token().map(TokenRequest::lifetime_s),
            target_service: self.request.target_service().to_owned(),
            intent: self.request.intent().map(str::to_owned),
            rule: rules.first(),
            rules_digest: terms.digest,
            call: self.request.call().cloned(),
            single_use: checked.single_use,
            requirements: terms.requirements,
            error: self.evaluation.result.approval_error().cloned(),
            requesters: checked.requesters(state),
            reviews: Vec::new(),
            url: String::new(),
            status: ApprovalStatus::Pending,
            created_at: at,
            expires_at: at.saturating_add(terms.ttl_s.saturating_mul(1000)),
            answered_by: None,
            answered_at: None,
            reason: None,
            token: None,
            replaced: Vec::new(),
            policy_epoch: self.evaluation.policy_epoch,
            context_digest: state.approval_digest(
                self.agent,
                self.request.target_service(),
                self.request.call().map(AsRef::as_ref),
            ),
            source: checked.approval_source(),
        })
    }

    /// Grants the request, unless a throttle is exceeded. It consumes the approval `approval`, and
    /// gets `token` unless it is a call made with an access token. `record` builds the event and
    /// the reply.
    pub(crate) fn grant(
        &self,
        state: &State,
        at: Millis,
        approval: Option<ApprovalId>,
        token: Option<TokenId>,
        checked: &Checked<'_>,
        record: impl FnOnce(Granted) -> Result<(Fact, TokenReply), Rejection>,
    ) -> Decided<TokenReply> {
        let (approval, collected) = self.collect(state, at, approval, token, checked)?.unzip();
        let mut facts = collected.unwrap_or_default();
        let earlier_events = facts.len() as u64;
        // A call was charged when its first token was issued.
        let is_paid = approval.iter().any(|it| it.call.is_some() && !it.replaced.is_empty());
        if !is_paid {
            match self.throttles(state, at, checked)? {
                ThrottleCheck::Passed(windows) => facts.extend(
                    windows
                        .into_iter()
                        .map(|(key, it)| PolicyEvent::ThrottleCounted(key, it).into()),
                ),
                ThrottleCheck::Exceeded(by) => {
                    return self.deny(state, at, checked, DenialReason::Throttled(by));
                }
            }
        }
        let mut provenance = Arc::clone(&checked.provenance);
        if let Some(approval) = approval.as_ref().filter(|_| token.is_some()) {
            // The token records its reviewers, because a flood of requests can evict the approval.
            let mut holders = provenance.requesters.clone();
            for review in &approval.reviews {
                holders = holders.and_provenance_of(&review.secret_holders);
            }
            Arc::make_mut(&mut provenance).requesters = holders.bounded()?;
        }
        if let Some(approval) = approval
            && let Some(call) = &mut Arc::make_mut(&mut provenance).call
        {
            // Reuse the approval's salt, so that both events show the same hash.
            let salt = approval.call.as_ref().map_or(call.call.salt, |it| it.salt);
            Arc::make_mut(&mut call.call).salt = salt;
            call.approval = Some((approval.id, approval.reviews.iter().map(|it| it.by).collect()));
            call.cost = call.cost.filter(|_| !is_paid);
        }
        let (granted, reply) = record(Granted { provenance, earlier_events })?;
        facts.push(granted);
        Ok(Decision::all(self.agent.tenant, facts, reply))
    }

    fn throttles(
        &self,
        state: &State,
        at: Millis,
        checked: &Checked<'_>,
    ) -> Result<ThrottleCheck, Rejection> {
        check_throttles(state, at, self.agent.tenant, checked.person(), &self.evaluation.result)
    }

    /// Checks that the evaluation grants the request, and consumes the approval that it needs.
    fn collect(
        &self,
        state: &State,
        at: Millis,
        approval: Option<ApprovalId>,
        token: Option<TokenId>,
        checked: &Checked<'_>,
    ) -> Result<Option<Collected>, Rejection> {
        match (self.evaluation.result.decision, approval) {
            (PolicyDecision::Allow(_), _) if checked.needs_approval => Err(invalid(
                "scope",
                "requires approval for each call under the person's consent, but no policy \
                 requires approval for this agent; add such a rule, or have the person reconnect \
                 the host",
            )),
            (PolicyDecision::Allow(_), None) => Ok(None),
            // The rule that required the approval no longer applies.
            (PolicyDecision::Allow(_), Some(_)) => Err(Rejection::ApprovalStale(())),
            (PolicyDecision::RequireApproval(rules), Some(id)) => {
                let requested = self.approval(state, at, id, rules, checked)?;
                approval::collect(state, at, id, &requested, token).map(Some)
            }
            (PolicyDecision::RequireApproval(_), None) | (PolicyDecision::Deny(_), _) => {
                Err(invalid("evaluation", "does not grant the request"))
            }
        }
    }

    /// Denies the request, or requests the approval that it needs.
    pub(crate) fn decline(
        &self,
        state: &State,
        at: Millis,
        checked: &Checked<'_>,
        public_url: &str,
    ) -> Decided<TokenReply> {
        self.check(state)?;
        if self.evaluation.has_unlisted_name {
            return self.deny(state, at, checked, DenialReason::NotAllowed(Rejected::ArgumentName));
        }
        if let ThrottleCheck::Exceeded(by) = self.throttles(state, at, checked)? {
            return self.deny(state, at, checked, DenialReason::Throttled(by));
        }
        match self.evaluation.result.decision {
            PolicyDecision::Allow(_) => Err(invalid("evaluation", "grants the request")),
            PolicyDecision::Deny(rule) => self.deny(state, at, checked, DenialReason::Policy(rule)),
            PolicyDecision::RequireApproval(rules) => {
                let new = self.approval(state, at, ApprovalId(self.id), rules, checked)?;
                if let Some(reason) =
                    state.policies.unapprovable(&rules, checked.person().is_some())
                {
                    return self.deny(state, at, checked, reason);
                }
                match &new.call {
                    Some(call) if !call.is_reviewable() => {
                        let reason = DenialReason::NotAllowed(Rejected::Arguments);
                        return self.deny(state, at, checked, reason);
                    }
                    // The node expected to consume an approval, but another attempt was faster.
                    Some(call) if call.arguments.is_none() => return Err(Rejection::Stale(())),
                    Some(_) | None => {}
                }
                text::filled("public_url", public_url, limits::ISSUER_MAX_CHARS)?;
                let url = format!("{public_url}/approvals/{}", new.id);
                approval::request(state, at, Approval { url, ..new }, &checked.provenance)
            }
        }
    }

    /// Records a denial.
    pub(crate) fn deny(
        &self,
        state: &State,
        at: Millis,
        checked: &Checked<'_>,
        reason: DenialReason,
    ) -> Decided<TokenReply> {
        let error = self.evaluation.result.denial_error(reason);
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
            target_service: self.request.target_service().to_owned(),
            intent: self.request.intent().map(str::to_owned),
            provenance: Arc::clone(&checked.provenance),
            reason,
            request: self.id,
            at,
        };
        Ok(Decision::one(self.agent.tenant, denying::record(state, denial)?, reason.into()))
    }
}

pub(super) fn check_scope(scope: &[String]) -> Result<(), Rejection> {
    if scope.is_empty() || scope.len() > limits::SCOPES_MAX {
        return Err(invalid("scope", format!("must have 1 to {} scopes", limits::SCOPES_MAX)));
    }
    for (place, one) in scope.iter().enumerate() {
        if !scope::is_valid(one) {
            let most = limits::SCOPE_MAX_BYTES;
            let message = format!(
                "is not a valid scope: use dot-separated names of visible ASCII \
                 characters other than \", \\, comma and *, optionally ending in a * segment, up \
                 to {most} bytes"
            );
            return Err(text::invalid_scope("scope", one, &message));
        }
        if scope[..place].contains(one) {
            return Err(text::invalid_scope("scope", one, "is a duplicate"));
        }
    }
    Ok(())
}

/// Validates all the scopes that a grant's client requested, if policies dropped some.
pub(super) fn check_requested_scope(request: &TokenRequest) -> Result<(), Rejection> {
    match request.source.asked_scope.as_slice() {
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
