//! Determines which requests are safe to retry when their outcome is unknown. The document marks
//! them with `x-repeatable`.

use serde_json::Value;

/// POSTs that are idempotent without an `Idempotency-Key`, some thanks to an `attempt_id` in their
/// body. Policy replay is excluded because clients split their timeout across attempts for these
/// requests.
const REPEATABLE_POSTS: &[&str] = &[
    "admitNode",
    "applyConfiguration",
    "approveApproval",
    "checkIdentityProvider",
    "checkTrustedIssuer",
    "consumeToken",
    "containActor",
    "containApiKey",
    "createSession",
    "decideCall",
    "decideCallBatch",
    "denyApproval",
    "offboardPerson",
    "planConfiguration",
    "raiseVersion",
    "releaseUpstreamToken",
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

/// Whether a request is safe to retry without an `Idempotency-Key`. All methods except POST are
/// idempotent.
pub(super) fn is_repeatable(method: &str, operation: &Value) -> bool {
    let id = operation["operationId"].as_str().unwrap_or_default();
    method != "post" || REPEATABLE_POSTS.contains(&id)
}
