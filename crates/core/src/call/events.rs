//! Events of admitted calls. Denied calls are recorded like denied token requests.

use std::sync::Arc;

use super::{Attempt, AttemptId, PageId, ReportedResults};
use crate::{
    Gate, State, Subject, Target,
    audited::{events, without_secrets},
    billing::TokenCount,
    capacity::stored::Size,
    fields::Fields,
    grant::Grant,
    id::AgentId,
    token::Provenance,
};

/// An admitted call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AdmittedCall {
    pub agent: AgentId,
    /// The scopes that the call needs.
    pub scope: Vec<String>,
    pub target_service: Target,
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
        /// The results of admitted calls were reported.
        Results(reported: Arc<ReportedResults>) = "call.results", reported.data();
    }
    bookkeeping {
        /// The attempt was removed from the state.
        AttemptForgotten(AttemptId);
        /// The handles for this page of calls have expired.
        ReportedForgotten(PageId);
    }
}

impl AdmittedCall {
    fn subject(&self) -> Subject {
        let policy = self.provenance.call_rule().map(|rule| rule.policy);
        Subject { agent: Some(self.agent), token: self.provenance.bearer(), policy }
    }

    /// Updates the grant's last use, at most once a second.
    fn mark_grant_used(&self, state: &mut State) {
        if Gate::CallsUseGrants.is_open(state.version)
            && let Some(id) = self.provenance.delegation_chain.grant()
            && let Some(grant) = state.grants.get(&id)
            && grant.last_used_at / 1000 < state.clock / 1000
        {
            let used = Grant { last_used_at: state.clock, ..Grant::clone(grant) };
            state.grants.insert(Arc::new(used));
        }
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
            Self::Allowed(_)
            | Self::Results(_)
            | Self::AttemptForgotten(_)
            | Self::ReportedForgotten(_) => None,
        }
    }

    pub(crate) fn apply(&self, state: &mut State) {
        match self {
            Self::Allowed(call) => {
                let (id, attempt) = call.attempt;
                state.usage.tokens.insert(attempt.tenant.org, call.count);
                state.attempts.insert(id, attempt);
                call.mark_grant_used(state);
            }
            Self::Results(reported) => {
                state.reported.insert(reported.id, Arc::new(reported.page.clone()));
            }
            Self::ReportedForgotten(id) => state.reported.remove(id),
            Self::AttemptForgotten(id) => state.attempts.remove(id),
        }
    }
}
