//! Events of admitted calls. Denied calls are recorded like denied token requests.

use std::sync::Arc;

use super::{Attempt, AttemptId};
use crate::{
    State, Subject,
    audited::{events, without_secrets},
    billing::TokenCount,
    capacity::stored::Size,
    fields::Fields,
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

    fn data(&self) -> Fields {
        let mut data = Fields::new();
        if let Some(call) = &self.provenance.call {
            call.add_unique_to(&mut data);
        }
        self.provenance.add_to(&mut data, None);
        data.set("rule", self.provenance.call_rule().map(|rule| rule.rule));
        data.set("scope", &self.scope);
        data.set("target_service", without_secrets(&self.target_service));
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
