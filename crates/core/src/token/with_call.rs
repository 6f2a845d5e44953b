//! Checks a call against its resource, and prepares it for the log.

use std::{collections::BTreeSet, sync::Arc};

use authrai_call::visible::Visible;
use authrai_codec::Sha256;

use super::{ANY_TARGET, DelegationChain, Rejected, Request, RequestRef, TokenRequest};
use crate::{
    Hash, Rejection, State,
    agent::Agent,
    call::{CallFacts, CallRequest},
    codec,
    id::Tenant,
    limits,
    policy::{Amount, Charge, Evaluation},
    protected_resource::UnlistedName,
    text::{invalid, invalid_scope},
};

impl CallRequest {
    /// Checks that a call names one resource and only specific scopes.
    ///
    /// # Errors
    ///
    /// [`Rejection::Invalid`] on `target_service` or `scope`.
    pub fn check_is_specific(&self) -> Result<(), Rejection> {
        if self.target_service.as_str() == ANY_TARGET {
            return Err(invalid("target_service", "must name the resource that runs the call"));
        }
        if let Some(wildcard) = self.scope.iter().find(|scope| scope.contains('*')) {
            let problem = "has a *; list the scopes that the call needs";
            return Err(invalid_scope("scope", wildcard, problem));
        }
        Ok(())
    }

    /// Validates the call, and returns what events record about it.
    pub(super) fn facts(
        &self,
        state: &State,
        chain: &DelegationChain,
        evaluation: Option<&Evaluation>,
    ) -> Result<CallFacts, Rejection> {
        self.call.check(state.version)?;
        self.check_is_specific()?;

        let grant = chain.grant().and_then(|id| state.grants.get(&id));
        Ok(CallFacts {
            call: Arc::clone(&self.call),
            bearer: self.bearer,
            client_name: grant.map(|grant| grant.client.name.clone()),
            is_client_unverified: grant.is_some_and(|grant| grant.client.is_registered()),
            cost: evaluation
                .and_then(|evaluation| highest_cost(state, &evaluation.result.throttles)),
            rule: evaluation.and_then(|evaluation| evaluation.result.decision.rule()),
            approval: None,
        })
    }
}

impl RequestRef<'_> {
    /// Checks the call against its resource's tool list, and returns the rejected part, if any.
    pub fn rejected_by_resource(self, state: &State, tenant: Tenant) -> Option<Rejected> {
        let call = self.call()?;
        let resource = state.resources.of(tenant, self.target_service())?;
        // A resource without a list accepts any tool.
        resource.tools.as_ref()?;

        match resource.callable_tool(&call.tool) {
            Some(tool) if self.scope().contains(&tool.scope) => None,
            Some(_) => Some(Rejected::Scope),
            None => Some(Rejected::Tool),
        }
    }

    /// Finds an argument that the call's tool does not declare, in time linear in the size of the
    /// arguments. This only works on the node that received the call, because other nodes do not
    /// have the arguments.
    pub fn unlisted_name(self, state: &State, tenant: Tenant) -> Option<UnlistedName> {
        let call = self.call()?;
        let resource = state.resources.of(tenant, self.target_service())?;
        let signature = resource.tool(&call.tool)?.signature.as_ref()?;

        match call.visible.as_deref()? {
            Visible::Whole(arguments) => signature.check_names(arguments).err(),
            // The node wrote this JSON itself, so it parses.
            Visible::Unparsed { json, .. } => {
                signature.check_names(&serde_json::from_str(json).ok()?).err()
            }
            Visible::NotRecorded | Visible::SomeMembers(_) => None,
        }
    }

    /// Returns the request as it enters the log, with its target's normal form. See also
    /// [`crate::call::Call::for_log`].
    #[must_use]
    #[expect(clippy::disallowed_methods, reason = "this runs before the log")]
    pub fn for_log(self, state: &State, tenant: Tenant, opens_approval: bool) -> Request {
        let target_service = self.target_service().for_log(state, tenant);
        let request = match self {
            Self::Token(request) => {
                return TokenRequest { target_service, ..request.clone() }.into();
            }
            Self::Call(request) => request,
        };

        let resource = state.resources.of(tenant, &target_service);
        let tool = resource.and_then(|resource| resource.tool(&request.call.tool));
        let paths = match (*request.rejected, tool) {
            // Without these, the event would not say what was tried.
            (Some(Rejected::Route), _) => vec!["method", "path"],
            (Some(Rejected::ToolName), _) => vec!["name"],
            (_, Some(tool)) => tool.audit_arguments.iter().map(String::as_str).collect(),
            (_, None) => Vec::new(),
        };
        let call = request.call.for_log(&paths, state.version, opens_approval);
        CallRequest { target_service, call: Arc::new(call), ..request.clone() }.into()
    }
}

/// Returns the highest cost in `charges`, considering only throttles that have a `cost` expression.
fn highest_cost(state: &State, charges: &[Charge]) -> Option<Amount> {
    charges
        .iter()
        .filter(|charge| {
            let throttle = state.policies.rule_at(charge.rule).and_then(|rule| rule.throttle());
            throttle.is_some_and(|throttle| throttle.cost.is_some())
        })
        .map(|charge| charge.cost.min(Amount::whole(limits::JSON_INTEGER_MAX)))
        .max()
}

impl State {
    /// Returns the distinct agents in `chain`, other than its last holder.
    pub fn delegators(
        &self,
        chain: &DelegationChain,
    ) -> impl Iterator<Item = &Arc<Agent>> + use<'_> {
        let last = chain.holders.last();
        let others: BTreeSet<_> =
            chain.holders.iter().copied().filter(|id| Some(id) != last).collect();
        others.into_iter().filter_map(|id| self.agents.get(&id))
    }

    /// Hashes all the attributes of the [`Self::delegators`] that policies can read. Returns `None`
    /// if there are no delegators.
    pub fn delegators_digest(&self, chain: &DelegationChain) -> Option<Hash> {
        let digests: Vec<_> =
            self.delegators(chain).map(|agent| self.agents.policy_digest_of(agent)).collect();
        (!digests.is_empty()).then(|| Sha256::digest(codec::encode(&digests)))
    }
}
