//! A denied token request or call, and its audit event data.

use std::sync::Arc;

use serde_json::json;

use super::{DenialReason, Provenance, RequestId};
use crate::{
    Data, Millis, Party, Seconds,
    audited::{object, without_secrets},
    capacity::Writer,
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
    pub target_service: String,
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
    pub(super) fn shared_data(&self) -> Data {
        let mut data = object(json!({
            "scope": self.scope,
            "target_service": without_secrets(&self.target_service),
            "rule": self.reason.rule().map(|rule| rule.rule),
        }));
        if let Some(ttl_s) = self.ttl_s {
            data.extend(object(json!({ "ttl": ttl_s, "intent": self.intent })));
        }

        data.extend(self.provenance.data(self.ttl_s));
        if let Some(call) = &self.provenance.call {
            data.extend(call.shared_data());
        }

        data.extend(self.error.as_deref().map(EvaluationError::event_field));
        data.extend(object(match self.reason {
            DenialReason::Policy(_) if self.error.is_some() => json!({ "reason": "evaluation_error" }),
            DenialReason::Policy(_) => json!({ "reason": "policy_denied" }),
            DenialReason::Throttled(_) => json!({ "reason": "policy_throttled" }),
            DenialReason::NotAllowed(part) => {
                json!({ "reason": format!("{}_not_allowed", part.as_str()), "rejected": part.as_str() })
            }
        }));
        data
    }

    /// Returns the data for the first event in a series.
    pub(super) fn first_data(&self) -> Data {
        let mut data = self.shared_data();
        if let Some(call) = &self.provenance.call {
            data.extend(call.data());
        }
        data.insert("count".into(), 1.into());
        if let DenialReason::Throttled(by) = self.reason {
            data.insert("retry_after".into(), by.retry_after_s.into());
        }
        data
    }
}
