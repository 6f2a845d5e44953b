//! Events of admitted calls. Denied calls are recorded like denied token requests.

use std::sync::Arc;

use serde_json::json;

use super::{Attempt, AttemptId, AuditedArgument};
use crate::{
    Data, State, Subject,
    audited::{events, object, without_secrets},
    billing::TokenCount,
    capacity::{budgets::Budget, requester::Requester, stored::Size},
    codec,
    id::AgentId,
    token::Provenance,
};

/// The size of a typical event's field names, ids and hash.
const DATA_FIXED_BYTES: usize = 256;
/// The size of one agent in `act`.
const HOLDER_BYTES: usize = 48;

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
    /// Returns the budgets that the call's audit event is charged to.
    pub(crate) fn budgets(&self) -> Vec<Budget> {
        let (_, attempt) = &self.attempt;
        let requesters = Requester::all(attempt.tenant, self.agent, self.provenance.person());
        requesters.into_iter().map(Budget::Calls).collect()
    }

    /// Estimates the size of the event's data. Serializing it for each budget check would
    /// cost more than deciding the call.
    pub(crate) fn estimated_bytes(&self) -> usize {
        let facts = self.provenance.call.as_deref();
        let texts = (&self.scope, &self.target_service, &self.provenance.attributes.on_approval);
        let name = facts.and_then(|facts| facts.client_name.as_deref()).unwrap_or_default();
        let call = facts.map(|facts| (&facts.call.tool, name));
        let audited = facts.iter().flat_map(|facts| &facts.call.audited);
        let holders = self.provenance.delegation_chain.holders.len();

        DATA_FIXED_BYTES
            + holders * HOLDER_BYTES
            + codec::encoded_len(&(texts, call))
            + audited.map(AuditedArgument::json_bytes).sum::<usize>()
    }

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
