//! Rechecks the access token with which a call is made.
//!
//! The check runs in the log, so no call is admitted after a revocation has been acknowledged.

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
    id::{ApprovalId, Tenant, TokenId},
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
        let held = state.presented(at / 1000, agent.tenant, &self.bearer).filter(|it| {
            it.token.live.agent == agent.id
                && !it.token.is_single_use()
                && *it.access.target_service == self.target_service
                && self.target_service != ANY_TARGET
        });
        let held = held.ok_or(Rejection::CallerUnknown(()))?;

        let request = RequestRef::Call(self);
        // A tool that its resource does not list has no scope, and is always denied.
        let is_unlisted =
            || request.rejected_by_resource(state, agent.tenant) == Some(Rejected::Tool);
        if !(self.scope.is_empty() && is_unlisted()) {
            check_scope(&self.scope)?;
        }
        held.check_scope(&self.scope)?;
        let chain = &held.delegation_chain;
        let attributes = RequestAttributes {
            depth: u8::try_from(chain.ancestors.len()).unwrap_or(u8::MAX),
            on_approval: self.scope.iter().filter(|it| !held.covers(it)).cloned().collect(),
            parent_agent_id: held.token.ancestors().last().map(|it| it.agent.to_string()),
            is_target_shortened: request.is_target_shortened(),
            ..RequestAttributes::default()
        };
        Ok(Checked {
            exchange: None,
            grant: None,
            nonces: Vec::new(),
            needs_approval: !attributes.on_approval.is_empty(),
            single_use: false,
            provenance: Arc::new(Provenance {
                call: request.call_facts(state, chain, evaluation)?,
                requesters: held.access.requesters.clone(),
                attributes,
                ..Provenance::of_call(held.delegation_chain)
            }),
        })
    }
}

impl ApprovalSource {
    /// Identifies the caller of a call made with the token `bearer`. An undelegated token is left
    /// out, so that the caller stays the same when it gets a new one.
    pub(crate) fn of_bearer(bearer: TokenId, chain: &DelegationChain) -> Option<Self> {
        let parent = (!chain.ancestors.is_empty()).then_some(bearer);
        let on_behalf_of = chain.on_behalf_of;
        (parent.is_some() || on_behalf_of.is_some()).then(|| Self {
            parent,
            on_behalf_of,
            subject: chain.subject(),
            may_act: None,
        })
    }
}

impl State {
    /// Returns the approval of a call, if `token` could consume it.
    pub fn approval_for(&self, token: TokenId, id: ApprovalId) -> Option<&Arc<Approval>> {
        let token = self.tokens.get(&token)?;
        let tenant = self.agents.tenant_of(token.live.agent)?;
        let held = self.presented(self.clock / 1000, tenant, &token.live.id)?;
        let caller = ApprovalSource::of_bearer(token.live.id, &held.delegation_chain);
        self.approvals.get(&id).filter(|it| {
            !it.is_for_token()
                && it.agent == token.live.agent
                && it.source == caller
                && it.target_service == *held.access.target_service
                && held.check_scope(&it.scope).is_ok()
        })
    }

    /// Returns whether approval `id` is for this very call and caller.
    pub(crate) fn is_approval_of(&self, request: &CallRequest, id: ApprovalId) -> bool {
        let approval = self.approval_for(request.bearer, id);
        approval.is_some_and(|approval| approval.has_call(&request.call))
    }

    /// Finds the approval of this call among those that reviewers of `tenant` denied most recently.
    pub fn denied_approval_of(&self, tenant: Tenant, request: &CallRequest) -> Option<ApprovalId> {
        let denied = self.approvals.list(&(tenant, ApprovalStatus::Denied)).rev();
        let newest = denied.take(limits::DENIED_APPROVALS_SEARCHED_MAX);
        let equal = newest.filter(|approval| approval.has_call(&request.call));
        equal.map(|approval| approval.id).find(|id| self.is_approval_of(request, *id))
    }
}
