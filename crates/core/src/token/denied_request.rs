//! A denied token request or call, and its audit event data.

use std::sync::Arc;

use super::{DenialReason, Provenance, RequestId};
use crate::{
    Millis, Party, Seconds, Target,
    audited::without_secrets,
    capacity::Writer,
    fields::Fields,
    id::{AgentId, Tenant},
    policy::EvaluationError,
};

/// A denied token request or call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Denial {
    pub tenant: Tenant,
    /// The agent that requested the token or made the call.
    pub agent: AgentId,
    /// The caller, unless it is the agent itself.
    pub caller: Option<Party>,
    /// The requested scopes.
    pub scope: Vec<String>,
    /// The requested lifetime, or `None` for a call made with an access token.
    pub ttl_s: Option<Seconds>,
    /// The requested target.
    pub target_service: Target,
    /// The stated purpose.
    pub intent: Option<String>,
    /// How the token was requested.
    pub provenance: Arc<Provenance>,
    pub reason: DenialReason,
    /// The evaluation error that caused the request to be denied or throttled, if any.
    pub error: Option<Arc<EvaluationError>>,
    pub request: RequestId,
    pub at: Millis,
}

impl Denial {
    pub(crate) fn writer(&self) -> Writer {
        Writer::new(self.agent, self.provenance.person())
    }

    /// Returns the event data shared by all identical denials.
    pub(super) fn shared_data(&self) -> Fields {
        let mut data = Fields::new();
        data.set_some("evaluation_error", self.error.as_deref().map(EvaluationError::event_field));
        match self.reason {
            DenialReason::Policy(_) if self.error.is_some() => {
                data.set("reason", "evaluation_error");
            }
            DenialReason::Policy(_) => data.set("reason", "policy_denied"),
            DenialReason::Throttled(_) => data.set("reason", "policy_throttled"),
            DenialReason::NotAllowed(part) => {
                data.set("reason", format!("{}_not_allowed", part.as_str()));
                data.set("rejected", part.as_str());
            }
        }

        self.provenance.add_to(&mut data, self.ttl_s);
        data.set("rule", self.reason.rule().map(|rule| rule.rule));
        data.set("scope", &self.scope);
        data.set("target_service", without_secrets(&self.target_service));
        if let Some(ttl_s) = self.ttl_s {
            data.set("intent", &self.intent);
            data.set("ttl", ttl_s);
        }
        data
    }

    /// Returns the data for the first event in a series.
    pub(super) fn first_data(&self) -> Fields {
        let mut data = self.shared_data();
        if let Some(call) = &self.provenance.call {
            call.add_unique_to(&mut data);
        }
        data.set("count", 1);
        if let DenialReason::Throttled(by) = self.reason {
            data.set("retry_after", by.retry_after_s);
        }
        data
    }
}
