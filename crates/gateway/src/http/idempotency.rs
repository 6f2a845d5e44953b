//! Gives each caller its own idempotency keys.
//!
//! The upstream cannot tell callers apart, because all requests come from the gateway. If two
//! callers used the same key, one could replay the other's response, or keep the other's request
//! from running.

use authrai_client::Caller;
use axum::http::{HeaderMap, HeaderName, HeaderValue};
use serde_json::json;
use sha2::{Digest, Sha256};

/// Appended to a rejection if the request has a key, since it may be a retry.
pub const NOTE: &str = "An earlier request with this Idempotency-Key may have run.";

/// Returns whether a header holds an idempotency key.
pub fn is_key(name: &HeaderName) -> bool {
    name.as_str().ends_with("idempotency-key") || name.as_str() == "paypal-request-id"
}

pub fn has_key(headers: &HeaderMap) -> bool {
    headers.keys().any(is_key)
}

/// Replaces each key with a hash of the key and its owner. The hash is the same on every replica.
pub fn scope_to(caller: &Caller, headers: &mut HeaderMap) {
    // Hashing an empty value would give unrelated requests the same key.
    for (_, key) in headers.iter_mut().filter(|(name, key)| is_key(name) && !key.is_empty()) {
        let owner = json!([caller.organization_id, caller.agent_id, caller.subject]);
        let hash = Sha256::new().chain_update(owner.to_string()).chain_update(&key).finalize();
        *key = uuid(hash.into());
    }
}

/// Puts the caller's own keys back where a response echoes them.
pub fn restore(request: &HeaderMap, response: &mut HeaderMap) {
    for (name, key) in request.iter().filter(|(name, _)| is_key(name)) {
        if let Some(echo) = response.get_mut(name) {
            *echo = key.clone();
        }
    }
}

/// Formats a hash as a version 4 UUID (RFC 9562, section 5.4), which some APIs require.
fn uuid(mut hash: [u8; 32]) -> HeaderValue {
    hash[6] = 0x40 | (hash[6] & 0x0f);
    hash[8] = 0x80 | (hash[8] & 0x3f);

    let groups = [0..4, 4..6, 6..8, 8..10, 10..16].map(|group| hex::encode(&hash[group]));
    groups.join("-").try_into().expect("hexadecimal digits are valid in a header")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Upstreams store these keys, so a retry through a newer gateway would otherwise run again.
    /// Python's `json`, `hashlib` and `uuid` computed them.
    #[test]
    fn the_scoped_key_of_a_given_caller_never_changes() {
        for (subject, expected) in [
            (None, "23c688d0-c1f1-4b67-ad22-a7904c43415a"),
            (Some("usr_1"), "51df127a-0a43-4a5d-aed0-6c6b8d9e497d"),
        ] {
            let caller = json!({
                "organization_id": "org_1", "agent_id": "agent_1", "subject": subject,
                "owner": "team", "environment": "live", "token_id": "tok_1", "scope": [],
                "target_service": "any", "expires_at": "2027-01-01T00:00:00Z",
            });
            let caller: Caller = serde_json::from_value(caller).unwrap();
            let mut headers = HeaderMap::new();
            headers.insert("idempotency-key", HeaderValue::from_static("order-1"));

            scope_to(&caller, &mut headers);
            assert_eq!(headers["idempotency-key"], expected);
        }
    }
}
