//! Events of admitted calls. Denied calls are recorded like denied token requests.

use std::sync::Arc;

use serde_json::json;

use super::{Attempt, AttemptId};
use crate::{
    Data, State, Subject,
    audited::{events, object, without_secrets},
    billing::TokenCount,
    capacity::stored::Size,
    id::AgentId,
    token::Provenance,
};

/// An admitted call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AdmittedCall {
    pub agent: AgentId,
    /// The scopes that the call needs.
    pub scope: Vec<String>,
    pub target_service: String,
    pub provenance: Arc<Provenance>,
    pub attempt: (AttemptId, Attempt),
    /// The organization's monthly count of tokens and calls, including this call.
    pub count: TokenCount,
}

events! {
    /// A call event.
    pub enum CallEvent {
        /// The call was admitted. That does not prove that the tool ran.
        Allowed(call: Arc<AdmittedCall>) = "call.allowed" about call.subject(), call.data();
    }
    bookkeeping {
        /// The attempt was removed from the state.
        AttemptForgotten(AttemptId);
    }
}

impl AdmittedCall {
    fn subject(&self) -> Subject {
        let policy = self.provenance.call_rule().map(|rule| rule.policy);
        Subject { agent: Some(self.agent), token: self.provenance.bearer(), policy }
    }

    fn data(&self) -> Data {
        let mut data = object(json!({
            "scope": self.scope,
            "target_service": without_secrets(&self.target_service),
            "rule": self.provenance.call_rule().map(|rule| rule.rule),
        }));
        data.extend(self.provenance.data(None));
        data.extend(self.provenance.call.iter().flat_map(|call| call.data()));
        data
    }
}

impl CallEvent {
    pub(crate) const fn stored(&self, _state: &State) -> Option<Size> {
        match self {
            Self::Allowed(_) | Self::AttemptForgotten(_) => None,
        }
    }

    pub(crate) fn apply(&self, state: &mut State) {
        match self {
            Self::Allowed(call) => {
                let (id, attempt) = call.attempt;
                state.usage.tokens.insert(attempt.tenant.org, call.count);
                state.attempts.insert(id, attempt);
            }
            Self::AttemptForgotten(id) => state.attempts.remove(id),
        }
    }
}
