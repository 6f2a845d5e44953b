//! An inline string for formatting ids and timestamps without allocating. This matters because
//! every verification response contains several such values.

use std::ops::Deref;

use serde::{Serialize, Serializer};

/// ASCII text of at most 32 bytes, which needs no escaping in JSON.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ShortText {
    bytes: [u8; 32],
    len: usize,
}

impl ShortText {
    /// Concatenates ASCII parts.
    ///
    /// # Panics
    ///
    /// If their total length exceeds the capacity.
    #[inline]
    pub(crate) fn of<const N: usize>(parts: [&[u8]; N]) -> Self {
        let mut bytes = [0; 32];
        let mut len = 0;
        for part in parts {
            bytes[len..len + part.len()].copy_from_slice(part);
            len += part.len();
        }
        Self { bytes, len }
    }

    /// Returns the bytes, without the UTF-8 check that dereferencing needs.
    pub fn as_bytes(&self) -> &[u8] {
        &self.bytes[..self.len]
    }
}

impl Deref for ShortText {
    type Target = str;

    fn deref(&self) -> &str {
        str::from_utf8(self.as_bytes()).unwrap_or_default()
    }
}

impl Serialize for ShortText {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self)
    }
}
