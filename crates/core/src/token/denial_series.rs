//! Coalesces repeated denials into fewer audit events.
//!
//! The first denial is written to the audit log immediately. Identical denials that follow it form
//! a *series*, and are only counted in the state. A tick later writes the count as one event. The
//! older the series, the longer the delay between these events.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::{
    Data, Hash, MatchKey, Millis, Since, Subject, Target,
    audited::object,
    collections::Expires,
    id::{AgentId, PersonId, PolicyId, Tenant},
    limits, rfc3339,
};

/// A run of identical denials. Once an agent has exhausted its budget for denial events, its
/// further denials are counted in a single series without details, called a *summary*.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DenialSeries {
    pub tenant: Tenant,
    /// A digest of everything that the denials have in common.
    pub key: Hash,
    pub agent: AgentId,
    /// The person whose share holds the series, along with the agent's.
    pub person: Option<PersonId>,
    pub policy: Option<PolicyId>,
    /// Whether the denied requests are calls made with an access token.
    pub is_of_calls: bool,
    /// The event data that the denials share, as a JSON object.
    pub data: Arc<str>,
    /// The key of the target in `data`.
    pub target_key: Since<3, MatchKey>,
    /// The sequence number of the first denial's event; `None` for a summary.
    pub first_seq: Option<u64>,
    pub opened_at: Millis,
    /// The number of denials not yet flushed to an event.
    pub count: u64,
    /// When the first unflushed denial happened or, if there is none, when the last event was
    /// written.
    pub first_at: Millis,
    /// When the latest denial happened.
    pub last_at: Millis,
}

impl DenialSeries {
    /// Returns the series with one more denial.
    pub(super) fn with_one_more_denial(&self, at: Millis) -> Self {
        let first_at = if self.count == 0 { at } else { self.first_at };
        Self { count: self.count.saturating_add(1), first_at, last_at: at, ..self.clone() }
    }

    /// Returns the series after flushing its count.
    pub(super) fn after_flush(&self, at: Millis) -> Self {
        Self { count: 0, first_at: at, ..self.clone() }
    }

    /// Whether the latest denial is charged to a budget. Only denials that cause a detailed event
    /// are charged: the first in the series, and the first after each flush.
    pub(crate) const fn is_charged(&self) -> bool {
        self.first_seq.is_some() && self.count <= 1
    }

    pub(super) const fn subject(&self) -> Subject {
        Subject { agent: Some(self.agent), token: None, policy: self.policy }
    }

    /// Returns the requested target, scopes and tool. All are empty for a summary.
    pub(crate) fn access(&self) -> (Target, Vec<String>, Option<String>) {
        #[derive(Default, Deserialize)]
        struct Access {
            target_service: String,
            scope: Vec<String>,
            tool: Option<String>,
        }

        let Access { target_service, scope, tool } =
            serde_json::from_str(&self.data).unwrap_or_default();
        (Target::with_key(&target_service, self.target_key.clone()), scope, tool)
    }

    /// Returns the data of the event that will carry the count.
    pub fn event_data(&self) -> Data {
        let mut data: Data = serde_json::from_str(&self.data).unwrap_or_default();
        data.extend(object(json!({
            "count": self.count,
            "first_at": rfc3339::millis(self.first_at),
            "last_at": rfc3339::millis(self.last_at),
        })));
        if let Some(seq) = self.first_seq {
            data.insert("repeat_of".into(), seq.into());
        }
        data
    }
}

impl Expires for DenialSeries {
    /// Returns when a tick should flush the count or remove an idle series.
    fn expires_at(&self) -> Millis {
        let age_s = self.first_at.saturating_sub(self.opened_at) / 1000;
        let (shortest, longest) = limits::DENIAL_DELAY_S.into_inner();
        let wait_s = match (self.count, self.first_seq) {
            (0, Some(_)) => limits::DENIAL_SERIES_IDLE_S,
            (0, None) => limits::DENIAL_SUMMARY_IDLE_S,
            (1.., _) => (age_s / 4).clamp(shortest, longest),
        };
        self.first_at.saturating_add(wait_s * 1000)
    }
}
