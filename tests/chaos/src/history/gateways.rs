//! The part of the history that is about calls through the gateways.

use serde::{Deserialize, Serialize};

use super::Span;

/// Gateways are numbered from here, and nodes from 1.
pub const FIRST_GATEWAY: u64 = 241;

/// A gateway's response to a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reply {
    /// The upstream's own response.
    Forwarded,
    Denied,
    InvalidToken,
    /// Any other error that says that the call has not run.
    Refused,
    /// The call may have run.
    Unknown,
}

/// A request to a gateway. It is never retried, so its `id` is unique.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sent {
    pub id: String,
    pub gateway: u64,
    pub span: Span,
    pub token: u32,
    /// Whether the policy denies it.
    pub is_forbidden: bool,
    pub reply: Reply,
}

/// An event in the gateways' history.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum GatewayEvent {
    Sent(Sent),
    /// The revocation of a token was acknowledged at this time.
    Revoked {
        token: u32,
        at: u64,
    },
    /// How often the upstream had received a call once all gateways had exited.
    Reached {
        id: String,
        times: u64,
    },
    /// The archive has a `call.allowed` event with this call's id.
    Archived {
        id: String,
    },
}
