//! Rechecks the access token with which a call is made.
//!
//! The check runs when the log entry is applied, so no call is admitted after a revocation has been
//! acknowledged.

use std::sync::Arc;

use super::{
    ANY_TARGET, DelegationChain, Provenance, Rejected, RequestAttributes, RequestRef,
    checked::Checked, granting::check_scope,
};
use crate::{
    Millis, Rejection, State,
    agent::Agent,
    approval::{Approval, ApprovalSource, ApprovalStatus},
    call::CallRequest,
    id::{AgentId, ApprovalId, Tenant, TokenId},
    limits,
    policy::Evaluation,
};

impl CallRequest {
    /// Checks a call that `agent` makes at `at`.
    ///
    /// # Errors
    ///
    /// [`Rejection::CallerUnknown`] if the token is no longer valid.
    pub(super) fn check<'a>(
        &self,
        state: &'a State,
        at: Millis,
        agent: &Agent,
        evaluation: Option<&Evaluation>,
    ) -> Result<Checked<'a>, Rejection> {
        let bearer = state
            .presented(at / 1000, agent.tenant, &self.bearer)
            .ok_or(Rejection::CallerUnknown)?;
        let can_call = bearer.token.live.agent == agent.id
            && *bearer.access.target_service == *self.target_service
            && self.target_service.as_str() != ANY_TARGET;
        if !can_call {
            return Err(Rejection::CallerUnknown);
        }

        let request = RequestRef::Call(self);
        let is_rejected = self.rejected.is_some();
        // A call that is certain to be denied may have no scope to validate.
        let needs_no_scope = self.scope.is_empty()
            && (is_rejected
                || request.rejected_by_resource(state, agent.tenant) == Some(Rejected::Tool));
        if !needs_no_scope {
            check_scope(&self.scope)?;
        }

        let mut on_approval = Vec::new();
        if !is_rejected {
            bearer.check_call_scope(&self.scope)?;
            on_approval.extend(self.scope.iter().filter(|scope| !bearer.covers(scope)).cloned());
        }

        let chain = &bearer.delegation_chain;
        let attributes = RequestAttributes {
            depth: u8::try_from(chain.ancestors.len()).unwrap_or(u8::MAX),
            on_approval,
            parent_agent_id: bearer.token.ancestors().last().map(|parent| parent.agent.to_string()),
            is_target_shortened: request.is_target_shortened(),
            ..RequestAttributes::default()
        };

        Ok(Checked {
            exchange: None,
            grant: None,
            nonces: Vec::new(),
            provenance: Arc::new(Provenance {
                resource: state.resources.id_of(agent.tenant, &self.target_service),
                call: Some(Box::new(self.facts(state, chain, evaluation)?)),
                requesters: bearer.access.requesters.clone(),
                attributes,
                ..Provenance::of_call(bearer.delegation_chain)
            }),
        })
    }
}

impl ApprovalSource {
    /// Identifies the caller that presents the token `bearer`. The token's id is only included if
    /// the token was delegated, so that other callers keep their identity across a token refresh.
    pub(crate) fn of_bearer(bearer: TokenId, chain: &DelegationChain) -> Option<Self> {
        let parent = (!chain.ancestors.is_empty()).then_some(bearer);
        Self::new(chain, parent, None)
    }

    /// Returns `None` for a request that involves only the agent itself.
    pub(super) fn new(
        chain: &DelegationChain,
        parent: Option<TokenId>,
        may_act: Option<AgentId>,
    ) -> Option<Self> {
        let on_behalf_of = chain.on_behalf_of;
        let involves_others = parent.is_some() || on_behalf_of.is_some() || may_act.is_some();
        involves_others.then(|| Self { parent, on_behalf_of, subject: chain.subject(), may_act })
    }
}

impl State {
    /// Looks up the call approval `id`, provided that a call made with `token` could consume it.
    pub fn approval_for(&self, token: TokenId, id: ApprovalId) -> Option<&Arc<Approval>> {
        let token = self.tokens.get(&token)?;
        let tenant = self.agents.tenant_of(token.live.agent)?;
        let bearer = self.presented(self.clock / 1000, tenant, &token.live.id)?;
        let caller = ApprovalSource::of_bearer(token.live.id, &bearer.delegation_chain);

        self.approvals.get(&id).filter(|approval| {
            !approval.is_for_token()
                && approval.agent == token.live.agent
                && approval.source == caller
                && *approval.target_service == *bearer.access.target_service
                && bearer.check_call_scope(&approval.scope).is_ok()
        })
    }

    /// Returns whether approval `id` matches both this call and its caller.
    pub fn is_approval_of(&self, request: &CallRequest, id: ApprovalId) -> bool {
        let approval = self.approval_for(request.bearer, id);
        approval.is_some_and(|approval| approval.has_call(&request.call))
    }

    /// Finds this call among `tenant`'s most recently denied approvals.
    pub fn denied_approval_of(&self, tenant: Tenant, request: &CallRequest) -> Option<ApprovalId> {
        self.approvals
            .list(&(tenant, ApprovalStatus::Denied))
            .rev()
            .take(limits::DENIED_APPROVALS_SEARCHED_MAX)
            .filter(|approval| approval.has_call(&request.call))
            .map(|approval| approval.id)
            .find(|id| self.is_approval_of(request, *id))
    }
}
