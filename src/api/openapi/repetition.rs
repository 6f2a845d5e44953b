//! Which requests a client can send again when it does not know their outcome. The document says so
//! with `x-repeatable`. This module must not know how a client retries.

use serde_json::Value;

/// The POSTs without an `Idempotency-Key` that do no harm if they take effect twice. A replay is not among them,
/// because a client gives each attempt at such a request only a part of its time.
const REPEATABLE_POSTS: &[&str] = &[
    "admitNode",
    "approveApproval",
    "checkIdentityProvider",
    "checkTrustedIssuer",
    "consumeToken",
    "createSession",
    "denyApproval",
    "offboardPerson",
    "raiseVersion",
    "revokeAgentTokens",
    "revokePersonTokens",
    "revokeSigningKey",
    "revokeToken",
    "searchSecret",
    "simulatePolicies",
    "transferLeader",
    "verifyDomain",
    "verifyToken",
    "verifyTokenBatch",
];

/// Whether the same request can be sent twice without an `Idempotency-Key`. Every method but POST
/// names the state that it wants, and not a step.
pub(super) fn is_repeatable(method: &str, operation: &Value) -> bool {
    let id = operation["operationId"].as_str().unwrap_or_default();
    method != "post" || REPEATABLE_POSTS.contains(&id)
}
