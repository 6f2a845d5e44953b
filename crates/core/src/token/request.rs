//! The token request. Built once by the API and shared by policies, signing, the log and the core.

use serde::{Deserialize, Serialize};

use super::{Basis, SignedRequest, TokenSource};
use crate::{
    Seconds, State, Target,
    id::{AgentId, ApprovalId},
    person::OnBehalfOf,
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
    pub target_service: Target,
    /// The stated purpose.
    pub intent: Option<String>,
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
            Basis::Own => None,
            Basis::Exchange(parent) => state.tokens.get(parent)?.context.as_ref()?.on_behalf_of,
            Basis::Assertion(asserted) => {
                Some(OnBehalfOf { person: asserted.person, epoch: asserted.epoch, grant: None })
            }
            Basis::Grant(used) => Some(state.grants.get(&used.grant)?.on_behalf_of()),
        }
    }
}
