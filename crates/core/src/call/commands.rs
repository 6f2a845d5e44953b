//! Decides a call made with an access token.

use std::sync::Arc;

use authrai_codec::Sha256;
use serde::{Deserialize, Serialize};

use super::{Admission, AdmittedCall, Attempt, AttemptId, CallEvent, CallRequest};
use crate::{
    Decide, Decided, Decision, Fact, Gate, Millis, Rejection, State, approval,
    authority::caller::Caller,
    billing::{self, Allowance, Quota},
    capacity::Writer,
    codec,
    id::{ApprovalId, Tenant},
    limits,
    policy::{Evaluation, PolicyDecision},
    reply::TokenReply,
    token::{Checked, DenialReason, Granted, Granting, Rejected},
};

/// Admits or denies a call, or requests approval for it. No token needs signing, so the core makes
/// the whole decision, including which approval to consume.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DecideCall {
    pub request: CallRequest,
    pub evaluation: Evaluation,
    /// A fresh id, used for the approval if one is requested.
    pub id: ApprovalId,
    /// The cluster's public URL, without a trailing slash, for linking to the review page.
    pub public_url: Arc<str>,
}

impl Decide for DecideCall {
    type Reply = TokenReply;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<TokenReply> {
        let Self { request, evaluation, id, .. } = self;
        let mut granting = Granting::new(state, at, caller, request, evaluation, id.0)?;
        let tenant = granting.agent.tenant;
        // Check the token first, so that a retry fails once the token is revoked.
        let checked = granting.check_source()?;

        let (attempt, digest) = self.identify_attempt(tenant, &checked);
        match state.attempts.get(&attempt, at) {
            Some(earlier) if earlier.request == digest && request.rejected.is_none() => {
                return Ok(Decision::unchanged(TokenReply::Admitted(earlier.admission)));
            }
            Some(_) => return Err(Rejection::AttemptReused),
            None => {}
        }

        // Remember a denial by its attempt, so that a retry at another node is not counted again.
        if Gate::DenialsByAttempt.is_open(state.version) {
            granting.denial_id = short_digest(&(attempt, digest));
        }
        if let Some(reply) = state.denials.reply_to(&granting.denial_id) {
            return Ok(Decision::unchanged(reply));
        }

        granting.check_evaluation()?;
        if let Some(part) = request.rejected.or_else(|| find_violation(&granting, &checked)) {
            return granting.deny(&checked, DenialReason::NotAllowed(part));
        }

        let approval = match evaluation.result.decision {
            PolicyDecision::Allow(_) => request.approval,
            PolicyDecision::Deny(_) => {
                return granting.decline(&checked, &self.public_url);
            }
            PolicyDecision::RequireApproval(rules) => {
                let new = granting.approval(*id, rules, &checked)?;
                let settled = request.approval.or_else(|| approval::find_settled(state, at, &new));
                if settled.is_none() {
                    return granting.decline(&checked, &self.public_url);
                }
                settled
            }
        };

        granting.grant(approval, None, &checked, |granted| {
            self.admit(state, at, tenant, (attempt, digest), granted)
        })
    }
}

/// Checks the restrictions that apply even if the policies allow the call. Returns the part of the
/// request that violates one, if any.
fn find_violation(granting: &Granting<'_>, checked: &Checked<'_>) -> Option<Rejected> {
    let Granting { state, request, agent, .. } = *granting;
    if let Some(part) = request.rejected_by_resource(state, agent.tenant) {
        return Some(part);
    }
    if granting.check_allowed_scope().is_err() {
        return Some(Rejected::Scope);
    }

    let lacks_approval_rule = checked.needs_approval()
        && matches!(granting.evaluation.result.decision, PolicyDecision::Allow(_));
    lacks_approval_rule.then_some(Rejected::UnapprovedScope)
}

impl DecideCall {
    /// Returns the attempt's id, and a digest of its caller and request.
    fn identify_attempt(&self, tenant: Tenant, checked: &Checked<'_>) -> (AttemptId, [u8; 20]) {
        let CallRequest { agent, scope, target_service, call, approval, attempt, .. } =
            &self.request;
        let request = (
            agent,
            checked.approval_source(),
            scope,
            target_service.as_str(),
            call.digest,
            approval,
        );
        (short_digest(&(tenant, attempt)), short_digest(&request))
    }

    fn admit(
        &self,
        state: &State,
        at: Millis,
        tenant: Tenant,
        (id, request): (AttemptId, [u8; 20]),
        Granted { provenance, earlier_events }: Granted,
    ) -> Result<(Fact, TokenReply), Rejection> {
        billing::check(state, at, tenant.org, Quota::TokensPerMonth, Allowance::WHOLE)?;

        let admission = Admission { seq: state.chain_end(tenant) + earlier_events + 1 };
        let until = at.saturating_add(limits::CALL_ATTEMPT_MEMORY_S * 1000);
        let writer = Writer::new(self.request.agent, provenance.person());
        let call = AdmittedCall {
            agent: self.request.agent,
            scope: self.request.scope.clone(),
            target_service: self.request.target_service.clone(),
            provenance,
            attempt: (id, Attempt { tenant, request, admission, until, writer }),
            count: state.usage.with_one_more_token(tenant.org, at),
        };
        Ok((CallEvent::Allowed(Arc::new(call)).into(), TokenReply::Admitted(admission)))
    }
}

fn short_digest<const BYTES: usize>(value: &impl Serialize) -> [u8; BYTES] {
    let digest = Sha256::digest(codec::encode(value));
    std::array::from_fn(|index| digest[index])
}
