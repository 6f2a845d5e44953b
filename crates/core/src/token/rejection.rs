//! Records requests that were rejected for reasons other than a policy, so that an agent that
//! probes for access shows up in the audit log.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{
    Basis, DelegationChain, Denial, DenialReason, Provenance, Request, RequestId, RequestRef,
    TokenRequest, denying,
    granting::{check_requested_scope, check_scope, check_ttl},
};
use crate::{
    Decide, Decided, Decision, Millis, State,
    agent::{self, Agent, check_active},
    authority::caller::Caller,
    text,
};

/// Records a rejected request as `token.denied` or `call.denied`, within the same budgets as policy
/// denials. It grants nothing and consumes no nonce.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordRejection {
    /// A fresh id, so that a retried command counts once.
    pub id: RequestId,
    /// The request, with the rejected scopes. The scope list may be empty.
    pub request: Request,
    pub reason: DenialReason,
}

impl Decide for RecordRejection {
    type Reply = ();

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<()> {
        let request = self.request.to_ref();
        let agent = agent::find(state, caller, request.agent())?;
        caller.check_acts_for(agent.id)?;
        if state.denials.reply_to(&self.id).is_some() {
            return Ok(Decision::unchanged(()));
        }

        check_active(state, agent)?;
        if !request.scope().is_empty() {
            check_scope(request.scope())?;
        }

        let provenance = match request {
            RequestRef::Call(request) => {
                let mut provenance = request.check(state, at, agent, None)?.provenance;
                // Record the approval's id only if the approval belongs to this call. Only then
                // does its history explain the denial.
                let approval = request.approval.filter(|id| state.is_approval_of(request, *id));
                Arc::make_mut(&mut provenance).attributes.approval_id =
                    approval.map(|id| id.to_string());
                provenance
            }
            RequestRef::Token(request) => {
                check_requested_scope(request)?;
                check_ttl(request.ttl_s)?;
                Arc::new(build_provenance(request, state, at, agent))
            }
        };
        text::target_service(request.target_service())?;
        text::intent(request.intent())?;

        let denial = Denial {
            tenant: agent.tenant,
            agent: agent.id,
            caller: caller.party(),
            scope: request.scope().to_vec(),
            ttl_s: request.ttl_s(),
            target_service: request.target_service().clone(),
            intent: request.intent().map(str::to_owned),
            provenance,
            reason: self.reason,
            error: None,
            request: self.id,
            at,
        };
        Ok(Decision::one(agent.tenant, denying::record(state, denial), ()))
    }
}

/// Builds the provenance of a rejected token request.
///
/// A subject token is ignored if the agent cannot exchange it. Such a token may belong to another
/// tenant, and the person it acts for must not be charged for the attempt.
fn build_provenance(
    request: &TokenRequest,
    state: &State,
    at: Millis,
    agent: &Agent,
) -> Provenance {
    let mut delegation_chain = DelegationChain::of_agent(agent.id);
    let mut exchange = None;
    match &request.source.basis {
        Basis::Own => {}
        Basis::Exchange(parent) => exchange = state.exchange(at / 1000, agent, parent).ok(),
        Basis::Assertion(_) | Basis::Grant(_) => {
            delegation_chain.on_behalf_of = request
                .on_behalf_of(state)
                .filter(|authority| state.people.of(agent.tenant.org, authority.person).is_some());
        }
    }
    if let Some(exchange) = &exchange {
        delegation_chain =
            exchange.delegation_chain.clone().extended(exchange.token.live.id, agent.id);
    }

    let attributes = request.attributes(state, exchange.as_ref());
    let resource = state.resources.id_of(agent.tenant, &request.target_service);
    Provenance { attributes, resource, ..Provenance::new(&request.source, delegation_chain) }
}
