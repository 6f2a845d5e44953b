//! Consumes single-use tokens. Log order decides which attempt wins.

use serde::{Deserialize, Serialize};

use super::{EffectiveStatus, TokenEvent, TokenFingerprint};
use crate::{
    Decide, Decided, Decision, Hash, Millis, State,
    authority::caller::{Caller, check_organization},
    reply::Consumption,
};

/// Consumes a single-use token. The node has already checked the request's conditions, which cannot
/// change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConsumeToken {
    pub token: TokenFingerprint,
    /// Identifies the attempt, so that retrying the successful attempt succeeds again.
    pub attempt: Hash,
}

impl ConsumeToken {
    /// Whether the token has not been consumed yet.
    pub fn is_open(&self, state: &State) -> bool {
        !state.tokens.consumed.contains_key(&self.token.id)
    }
}

impl Decide for ConsumeToken {
    type Reply = Consumption;

    fn decide(&self, state: &State, at: Millis, _caller: Caller<'_>) -> Decided<Consumption> {
        let token = state.tokens.find(&self.token).filter(|token| {
            !state.has_ended(token, at / 1000)
                && state.effective_status(token) == EffectiveStatus::Valid
                && token.is_single_use()
                && !state.is_tool_withdrawn(token)
        });
        let holder = token
            .and_then(|token| state.agents.get(&token.live.agent))
            .filter(|agent| check_organization(state, agent.tenant.org).is_ok());
        let Some(agent) = holder else {
            return Ok(Decision::unchanged(Consumption { is_won: false }));
        };

        if let Some(winner) = state.tokens.consumed.get(&self.token.id) {
            return Ok(Decision::unchanged(Consumption { is_won: *winner == self.attempt }));
        }

        let event = TokenEvent::Consumed(self.token.id, agent.id, self.attempt);
        Ok(Decision::one(agent.tenant, event, Consumption { is_won: true }))
    }
}
