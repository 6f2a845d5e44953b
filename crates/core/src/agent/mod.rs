//! Agents: the identities to which tokens are issued.
//!
//! An agent is active, paused or revoked; revocation is permanent. A paused agent cannot get
//! tokens, and its existing tokens are invalid until it is reactivated. Two counters invalidate
//! tokens and signatures in bulk: `token_epoch` advances when all the agent's tokens are revoked,
//! and `key_epoch` when its key is rotated.

mod commands;
mod events;
mod records;
mod revoked;
mod search;
#[cfg(test)]
mod tests;

pub use commands::check_active;
pub use commands::{
    ClientChanges, CreateAgent, RevokeAgent, RevokeAgentTokens, RotateAgentKey, UpdateAgent,
};
pub(crate) use commands::{check_new, find, find_unrevoked};
pub use events::AgentEvent;
pub use records::{Agent, AgentStatus, Agents, ClientSettings};
pub use search::{AgentConditions, AgentCursor, AgentSort};
