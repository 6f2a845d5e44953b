//! The size of the record that an event adds to the state. The module `sizes` checks it.

use serde::Serialize;

use crate::codec;

/// The size of the largest record that an event adds to the state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Size {
    /// The field of a request that makes the record large, for the refusal.
    pub(crate) field: &'static str,
    /// The length of the record's stored form.
    pub(crate) bytes: usize,
    /// Whether the state grows at the request of an organisation.
    pub(crate) grows: bool,
}

impl Size {
    /// Returns the size of a new record, which counts towards its organisation's quota.
    pub(crate) fn new<T: Serialize>(field: &'static str, record: &T) -> Option<Self> {
        Self::of_bytes(field, codec::encoded_len(record), true)
    }

    /// Returns the size of a record that replaces `old`, and can be larger.
    pub(crate) fn changed<T: Serialize>(
        field: &'static str,
        record: &T,
        old: Option<&T>,
    ) -> Option<Self> {
        let bytes = codec::encoded_len(record);
        Self::of_bytes(field, bytes, old.is_none_or(|old| bytes > codec::encoded_len(old)))
    }

    /// Returns the size of a record that counts towards no quota: no organisation requested the
    /// record, or it is as large as the record that it replaces.
    pub(crate) fn uncounted<T: Serialize>(field: &'static str, record: &T) -> Option<Self> {
        Self::of_bytes(field, codec::encoded_len(record), false)
    }

    /// Returns the size of a record of a known length.
    pub(crate) const fn of_bytes(field: &'static str, bytes: usize, grows: bool) -> Option<Self> {
        Some(Self { field, bytes, grows })
    }
}
