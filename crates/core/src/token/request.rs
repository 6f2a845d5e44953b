//! The token request. Built once by the API and shared by policies, signing, the log and the core.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{Basis, SignedRequest, TokenSource};
use crate::{
    Seconds, State,
    call::Call,
    id::{AgentId, ApprovalId, Tenant},
    limits,
    person::OnBehalfOf,
    policy::{Effect, Evaluation, PolicyDecision},
};

/// A request for a token, from `POST /v1/tokens` or from an OAuth grant.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenRequest {
    /// The agent that gets the token.
    pub agent: AgentId,
    /// 1 to 64 scopes.
    pub scope: Vec<String>,
    /// The requested lifetime. The actual lifetime is shorter if the parent token expires earlier.
    pub ttl_s: Seconds,
    /// Where the token is valid, or `any`.
    pub target_service: String,
    /// The stated purpose.
    pub intent: Option<String>,
    /// The call to decide. A token that is bound to it is single-use.
    pub call: Option<Arc<Call>>,
    /// Whether to issue a single-use token. A call or a rule can also force this.
    pub single_use: bool,
    /// The approval granted to an earlier, identical request.
    pub approval: Option<ApprovalId>,
    /// The agent's verified signature on the request, if there is one.
    pub signed: Option<SignedRequest>,
    /// Whether the token has the prefix `rai_live_` or `rai_test_`. OAuth clients expect none.
    pub has_prefix: bool,
    /// The grant type, client authentication, and any parent token or external proof.
    pub source: TokenSource,
}

impl TokenRequest {
    /// Returns the on-behalf-of authority the request relies on, without validating it.
    pub(super) fn on_behalf_of(&self, state: &State) -> Option<OnBehalfOf> {
        match &self.source.basis {
            Basis::Own(()) => None,
            Basis::Exchange(parent) => state.tokens.get(parent)?.context.as_ref()?.on_behalf_of,
            Basis::Assertion(asserted) => {
                Some(OnBehalfOf { person: asserted.person, epoch: asserted.epoch, grant: None })
            }
            Basis::Grant(used) => Some(state.grants.get(&used.grant)?.on_behalf_of()),
        }
    }

    /// Whether policies decide each scope separately, so that the token gets only the allowed ones.
    /// A request with a call is decided as a whole, with an approval if needed.
    pub fn is_decided_by_scope(&self) -> bool {
        self.source.has_consent() && self.call.is_none()
    }

    /// Whether the token will be single-use. This is the case if the request or one of its approval
    /// rules asks for it, or if the person must approve each use of a scope. Single-use tokens are
    /// opaque, so that offline verifiers cannot accept them.
    pub fn is_single_use(&self, state: &State, tenant: Tenant, evaluation: &Evaluation) -> bool {
        if self.single_use || self.call.is_some() {
            return true;
        }

        let parent = self.source.basis.parent().and_then(|id| state.tokens.get(&id));
        if parent.is_some_and(|parent| !parent.missing_scopes(&self.scope).is_empty()) {
            return true;
        }

        let PolicyDecision::RequireApproval(rules) = evaluation.result.decision else {
            return false;
        };
        rules.as_slice().iter().any(|place| {
            let Some((rule, _)) = state.policies.rule(tenant, *place) else { return false };
            matches!(&rule.effect, Effect::RequireApproval(terms) if terms.single_use)
        })
    }

    /// Returns the requested lifetime, shortened if the token is bound to a call.
    pub fn lifetime_s(&self) -> Seconds {
        match self.call {
            Some(_) => self.ttl_s.min(limits::CALL_TOKEN_TTL_MAX_S),
            None => self.ttl_s,
        }
    }
}
