//! The precondition of a change set.

use serde::{Deserialize, Serialize};

use crate::id::{AgentId, WebhookId};

/// The tenant state that a plan was based on. Changing a policy or adding an object invalidates it,
/// so two concurrent applies cannot both create the same agent.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Precondition {
    /// The number of agents that are not revoked, and the newest. `None` if the changes create no
    /// agent.
    pub agents: Option<(u64, Option<AgentId>)>,
    /// The number of webhooks, and the newest.
    pub webhooks: (u64, Option<WebhookId>),
    /// The number of workload identities.
    pub identities: u64,
    pub policy_epoch: u64,
}
