//! Counts messages against a memory budget until their caller has read them.

use axum::body::Bytes;
use tokio::sync::OwnedSemaphorePermit;

use crate::limits;

struct Unread {
    bytes: Bytes,
    _permit: OwnedSemaphorePermit,
}

impl AsRef<[u8]> for Unread {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// Returns how many permits a message needs.
pub fn charge(message: &[u8]) -> u32 {
    message.len().max(limits::UNREAD_MESSAGE_MIN_BYTES) as u32
}

/// Returns a message that holds `permit` until it is dropped.
pub fn hold(bytes: Bytes, permit: OwnedSemaphorePermit) -> Bytes {
    Bytes::from_owner(Unread { bytes, _permit: permit })
}
