//! The request for a decision on a call, from `POST /v1/calls`.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::Call;
use crate::{
    Hash, Since, Target,
    id::{AgentId, ApprovalId, TokenId},
    token::Rejected,
};

/// A call made with an access token. The reply is only a decision; no new token is issued.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallRequest {
    /// The caller's access token. The node has already matched the presented string to its record.
    pub bearer: TokenId,
    /// The token's holder.
    pub agent: AgentId,
    /// The token's target, which must be a registered resource.
    pub target_service: Target,
    /// The scopes that the call needs. Empty only if the resource does not list the tool or hides
    /// it, or if the call is `rejected`.
    pub scope: Vec<String>,
    pub call: Arc<Call>,
    /// If set, the call may consume this approval and no other.
    pub approval: Option<ApprovalId>,
    /// SHA-256 of the `attempt_id`.
    pub attempt: Hash,
    /// Set if the resource or the node has already rejected the call. It is then only recorded.
    pub rejected: Since<2, Option<Rejected>>,
}
