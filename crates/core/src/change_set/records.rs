//! The precondition of a change set.

use serde::{Deserialize, Serialize};

use crate::id::{AgentId, WebhookId};

/// A summary of the tenant state that a plan was based on. It stops matching when a policy changes
/// or an object is added, so two concurrent runs of `authrai apply` cannot create the same agent.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Precondition {
    /// The number of unrevoked agents, and the id of the newest one. `None` if the changes do not
    /// create an agent.
    pub agents: Option<(u64, Option<AgentId>)>,
    /// The number of webhooks, and the id of the newest one.
    pub webhooks: (u64, Option<WebhookId>),
    /// The number of workload identities.
    pub identities: u64,
    pub policy_epoch: u64,
}
