//! The call data recorded in events.

use std::sync::Arc;

use serde_json::Value;

use super::Call;
use crate::{
    Data, Party,
    id::{ApprovalId, TokenId},
    policy::RuleRef,
};

/// A call and the circumstances of its decision.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CallFacts {
    pub call: Arc<Call>,
    /// The caller's access token.
    pub bearer: TokenId,
    /// The name of the client that the person consented to.
    pub client_name: Option<String>,
    /// Whether that client registered itself, and so could choose any name.
    pub is_client_unverified: bool,
    /// The call's cost. If it is charged to several budgets, this is the largest charge.
    pub cost: Option<u64>,
    /// The rule that required the approval.
    pub rule: Option<RuleRef>,
    /// The approval that the call consumed, and its reviewers.
    pub approval: Option<(ApprovalId, Vec<Party>)>,
}

impl CallFacts {
    /// Returns the event fields that repeated calls have in common.
    pub(crate) fn shared_data(&self) -> Data {
        let mut data = self.call.data();
        if let Some(name) = self.client_name.as_deref() {
            data.insert("client_name".into(), name.into());
        }
        if self.is_client_unverified {
            data.insert("is_client_unverified".into(), true.into());
        }
        if let Some(cost) = self.cost {
            data.insert("cost".into(), cost.into());
        }
        data
    }

    /// Returns all event fields.
    pub(crate) fn data(&self) -> Data {
        let mut data = self.shared_data();
        data.insert("call_hash".into(), self.call.hash().into());
        if let Some((id, reviewers)) = &self.approval {
            let reviewers: Value = reviewers.iter().map(ToString::to_string).collect();
            data.insert("approval_id".into(), id.to_string().into());
            data.insert("approved_by".into(), reviewers);
        }
        data
    }
}
