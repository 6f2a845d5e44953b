//! `Idempotency-Key` support: a retried request gets the original response.
//!
//! A request is identified by caller, route and header; the state machine compares the bodies.
//! Secrets in the response are encrypted under the caller's own secret, so only the same credential
//! can read them again. Handlers opt in with `idempotent_context`.

use std::sync::Arc;

use authrai_codec::Sha256;
use authrai_core::{Hash, limits};
use authrai_json::is_in_exact_range;
use authrai_node::actors::IdempotentRequest;
use authrai_secrets::ReplayKey;
use axum::http::{HeaderMap, HeaderName, Method, request::Parts};
use serde_json::Value;

use crate::{
    admission::notes::Notes,
    problem::{Code, Problem},
};

/// Identifies a request for a given caller and route.
pub static IDEMPOTENCY_KEY: HeaderName = HeaderName::from_static("idempotency-key");
/// Marks a replayed response.
pub static IDEMPOTENT_REPLAYED: HeaderName = HeaderName::from_static("idempotent-replayed");

/// The `Idempotency-Key` of a request.
#[derive(Debug)]
pub struct IdempotencyKey {
    key: ReplayKey,
    notes: Arc<Notes>,
}

impl IdempotencyKey {
    /// Reads the `Idempotency-Key` header of a POST. `id` identifies the caller, and `secret` is
    /// their key or session secret.
    ///
    /// # Errors
    ///
    /// A 400 if the header is invalid.
    pub fn read(parts: &Parts, id: &[u8], secret: &str) -> Result<Option<Self>, Problem> {
        if parts.method != Method::POST {
            return Ok(None);
        }

        let Some(name) = read_header(&parts.headers)? else { return Ok(None) };
        let key = ReplayKey::derive(secret, record_hash(id, parts.uri.path(), name));
        Ok(Some(Self { key, notes: Notes::of(&parts.extensions) }))
    }

    /// Returns the idempotency part of the request context. The body must have been read.
    pub fn request(&self) -> IdempotentRequest {
        // Without a body, the digest is zero.
        let request = self.notes.body.get().copied().unwrap_or_default();
        IdempotentRequest { key: self.key.clone(), request }
    }
}

/// Returns the value of the header: 1 to 255 visible ASCII characters.
fn read_header(headers: &HeaderMap) -> Result<Option<&[u8]>, Problem> {
    let mut values = headers.get_all(&IDEMPOTENCY_KEY).iter();
    let Some(value) = values.next() else { return Ok(None) };
    let is_valid = (1..=limits::IDEMPOTENCY_KEY_MAX_BYTES).contains(&value.len())
        && value.as_bytes().iter().all(u8::is_ascii_graphic)
        && values.next().is_none();
    if is_valid {
        return Ok(Some(value.as_bytes()));
    }

    Err(Code::INVALID_HEADER.problem(format!(
        "Send one Idempotency-Key of 1 to {} visible ASCII characters without spaces, such as a \
         UUID.",
        limits::IDEMPOTENCY_KEY_MAX_BYTES
    )))
}

fn record_hash(id: &[u8], path: &str, name: &[u8]) -> Hash {
    // The concatenation is unambiguous: an ID starts with 16 random bytes, and a path starts with a
    // slash and contains no NUL.
    Sha256::new()
        .chain_update(id)
        .chain_update(path)
        .chain_update([0])
        .chain_update(name)
        .finalize()
}

/// Hashes a body together with `is_signed`, which says whether the agent signed the request.
///
/// Member order and whitespace do not matter, because a [`Value`] has neither. If parsing may have
/// rounded a number, the body's original `source` is hashed instead.
pub fn digest(body: &Value, source: &[u8], is_signed: bool) -> Hash {
    let sorted = if is_exact(body) { serde_json::to_vec(body).ok() } else { None };
    let json = sorted.as_deref().unwrap_or(source);
    Sha256::new().chain_update([u8::from(is_signed)]).chain_update(json).finalize()
}

fn is_exact(value: &Value) -> bool {
    match value {
        Value::Number(number) => is_in_exact_range(number),
        Value::Array(items) => items.iter().all(is_exact),
        Value::Object(members) => members.values().all(is_exact),
        Value::Null | Value::Bool(_) | Value::String(_) => true,
    }
}

#[cfg(test)]
mod tests {
    use axum::http::{HeaderValue, Request};

    use super::*;

    fn parts(method: Method, path: &str, names: &[&[u8]]) -> Parts {
        let mut request = Request::builder().method(method).uri(path).body(()).unwrap();
        for name in names {
            let value = HeaderValue::from_bytes(name).unwrap();
            request.headers_mut().append(IDEMPOTENCY_KEY.clone(), value);
        }
        request.extensions_mut().insert(Arc::<Notes>::default());
        request.into_parts().0
    }

    #[test]
    fn a_key_is_short_visible_ascii() {
        let longest = vec![b'x'; limits::IDEMPOTENCY_KEY_MAX_BYTES];
        let too_long = vec![b'x'; limits::IDEMPOTENCY_KEY_MAX_BYTES + 1];
        for (names, fits) in [
            (&[&b"a"[..]][..], true),
            (&[&longest], true),
            (&[b"!~"], true),
            (&[], true),
            (&[b""], false),
            (&[b"a b"], false),
            (&[b"\xe9"], false),
            (&[&too_long], false),
            (&[b"a", b"a"], false),
        ] {
            let parts = parts(Method::POST, "/v1/agents", names);
            let read = IdempotencyKey::read(&parts, &[1; 16], "rai_pk_live_x");
            assert_eq!(read.is_ok(), fits, "{names:?}");
            assert_eq!(read.is_ok_and(|key| key.is_some()), fits && !names.is_empty());
        }
    }

    #[test]
    fn a_record_belongs_to_one_caller_route_and_key() {
        let read = |method, path, id, name: &[u8]| {
            let parts = parts(method, path, &[name]);
            let key = IdempotencyKey::read(&parts, &[id; 16], "rai_pk_live_x").unwrap();
            key.map(|key| key.request().key.record())
        };
        let first = read(Method::POST, "/v1/agents", 1, b"a");
        assert_eq!(first, read(Method::POST, "/v1/agents?x=1", 1, b"a"));
        for other in [
            read(Method::POST, "/v1/agents", 2, b"a"),
            read(Method::POST, "/v1/agents", 1, b"b"),
            read(Method::POST, "/v1/tokens", 1, b"a"),
        ] {
            assert!(other.is_some() && other != first);
        }
        assert_eq!(read(Method::GET, "/v1/agents", 1, b"a"), None);
    }

    #[test]
    fn digest_ignores_only_member_order() {
        let digest = |body: &[u8], is_signed| {
            digest(&serde_json::from_slice(body).unwrap(), body, is_signed)
        };
        let first = digest(br#"{"a":1,"b":[1,2]}"#, false);
        assert_eq!(first, digest(br#" { "b" : [1, 2], "a" : 1 } "#, false));
        assert_ne!(first, digest(br#"{"a":1,"b":[2,1]}"#, false));
        assert_ne!(first, digest(br#"{"a":1,"b":[1,2]}"#, true));
        assert_ne!(first, digest(b"{}", false));
        assert_ne!(digest(b"[9007199254740992]", false), digest(b"[9007199254740993]", false));
    }

    /// A retry must match the stored digest, also after an upgrade. Release 0.2.0 computed these.
    #[test]
    fn the_digest_of_a_given_body_never_changes() {
        for (body, expected) in [
            (
                r#"{"é":"\u001F\/\u007f\u2028","Z":[true,null],"\n":{}}"#,
                "fb4e0061a015b65c5b37048fd5bb5529be2d3c850ace02eef31cff96561acd6f",
            ),
            (
                "[1,1.0,-0,1E2,0.000001,1e-7,1.5e15]",
                "fa06301382691cdbbb37b9903e434e28cd681629bfc76e0418c52144fcdccaa6",
            ),
            // Without its `float_roundtrip` feature, `serde_json` parses these differently.
            (
                "[0.9999999999999999,2.2250738585072011e-308,123456.78901234567]",
                "0162a5576ddbcd5c4ab7c64fae7be3c88ecf6df4ae734be2e5b9333cf6e6162f",
            ),
        ] {
            let value: Value = serde_json::from_str(body).unwrap();
            assert_eq!(hex::encode(digest(&value, body.as_bytes(), false)), expected, "{body}");
        }
    }
}
