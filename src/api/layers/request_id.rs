//! The id of a request, which the answer, the log and the audit log contain.

use std::sync::{
    Arc, LazyLock,
    atomic::{AtomicU64, Ordering},
};

use authrai_core::limits;
use axum::http::{Extensions, HeaderMap, HeaderName, HeaderValue};

use crate::sys::mint;

static X_REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");

#[derive(Debug, Clone)]
pub struct RequestId(Arc<str>);

impl RequestId {
    /// Returns the id of the request with these extensions.
    pub fn of(extensions: &Extensions) -> String {
        extensions.get::<Self>().map(|id| id.0.to_string()).unwrap_or_default()
    }

    /// Returns the client's `X-Request-Id` if that is short visible ASCII, and otherwise a new id.
    pub fn from_headers(headers: &HeaderMap) -> Self {
        let is_valid = |text: &&str| {
            (1..=limits::REQUEST_ID_MAX_BYTES).contains(&text.len())
                && text.bytes().all(|byte| byte.is_ascii_graphic())
        };
        let given = headers.get(&X_REQUEST_ID).and_then(|value| value.to_str().ok());
        Self(given.filter(is_valid).map_or_else(generate, Arc::from))
    }

    /// Returns the id as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Sets the `X-Request-Id` header.
    pub fn write_to(&self, headers: &mut HeaderMap) {
        if let Ok(value) = HeaderValue::from_str(&self.0) {
            headers.insert(X_REQUEST_ID.clone(), value);
        }
    }
}

/// Returns a random number of this process and a counter. Takes no lock, since every verification
/// needs an id.
fn generate() -> Arc<str> {
    static PROCESS: LazyLock<u64> = LazyLock::new(|| mint::ulid() as u64);
    static NEXT: AtomicU64 = AtomicU64::new(0);
    let number = NEXT.fetch_add(1, Ordering::Relaxed);
    let mut id = *b"req-000000000000000000000000";
    let (process, request) = id[4..].split_at_mut(16);
    // The parts have the length of their numbers in hexadecimal.
    let _ = hex::encode_to_slice(PROCESS.to_be_bytes(), process);
    let _ = hex::encode_to_slice((number as u32).to_be_bytes(), request);
    id.iter().copied().map(char::from).collect::<String>().into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_request_id_is_replaced() {
        let longest = "x".repeat(limits::REQUEST_ID_MAX_BYTES);
        for (given, taken) in [
            ("abc-123", true),
            ("!~", true),
            (longest.as_str(), true),
            ("", false),
            ("with space", false),
            ("t\tab", false),
            (&format!("{longest}x"), false),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert(X_REQUEST_ID.clone(), given.parse().unwrap());
            let id = RequestId::from_headers(&headers).0;
            assert_eq!(&*id == given, taken, "{given:?} became {id:?}");
            assert!(!id.is_empty());
        }
        let latin = HeaderValue::from_bytes(b"\xe9").unwrap();
        let id = RequestId::from_headers(&HeaderMap::from_iter([(X_REQUEST_ID.clone(), latin)]));
        assert!(id.0.starts_with("req-"));
    }
}
