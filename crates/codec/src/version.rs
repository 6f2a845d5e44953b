//! The state machine version, which selects both the stored layouts and the rules by which commands
//! are decided.
//!
//! During a rolling upgrade, two releases process the same log entries and must reach the same
//! result. A release that adds stored data or changes any result therefore gets a new version,
//! which takes effect only after the log entry that activates it.

use std::cell::Cell;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A state machine version.
///
/// As a field, it raises the enclosing item to this version. That gates contents that the codec
/// cannot inspect, such as a condition that reads a new attribute.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Version(pub u32);

impl Version {
    /// The version of the first release.
    pub const FIRST: Self = Self(1);

    /// The newest version that this binary supports.
    pub const NEWEST: Self = Self(3);

    /// Returns the version in which something was added.
    ///
    /// # Panics
    ///
    /// If this binary does not support it. In a constant, that is a compile error.
    #[must_use]
    pub const fn since(number: u32) -> Self {
        assert!(number > Self::FIRST.0, "additions start at version 2");
        assert!(
            number <= Self::NEWEST.0 || cfg!(test),
            "raise Version::NEWEST in crates/codec/src/version.rs"
        );
        Self(number)
    }

    /// Returns the version of an encoded item, or 0 if `bytes` is empty.
    #[must_use]
    pub fn of_encoded(bytes: &[u8]) -> Self {
        Self(bytes.first().copied().map_or(0, u32::from))
    }

    /// Returns the first byte of an item that has this version.
    #[must_use]
    pub fn to_byte(self) -> u8 {
        u8::try_from(self.0).unwrap_or(u8::MAX)
    }

    /// Records that the item being encoded or decoded needs this version.
    #[inline]
    pub fn require(self) {
        if self > Self::FIRST {
            REQUIRED.set(REQUIRED.get().max(self));
        }
    }
}

impl Default for Version {
    fn default() -> Self {
        Self::FIRST
    }
}

impl Serialize for Version {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.require();
        self.0.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Version {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let version = Self(u32::deserialize(deserializer)?);
        version.require();
        Ok(version)
    }
}

// Serde cannot pass context to a field, so the codec shares it through the thread.
thread_local! {
    /// The layout in which the current item is being encoded or decoded.
    static LAYOUT: Cell<Version> = const { Cell::new(Version::FIRST) };
    /// The newest version that any part of the current item has required so far.
    static REQUIRED: Cell<Version> = const { Cell::new(Version::FIRST) };
}

/// Returns the layout of the item being encoded or decoded.
pub(crate) fn layout() -> Version {
    LAYOUT.get()
}

/// Runs `pass`, which encodes or decodes one item in `layout`. Also returns the version that the
/// item's contents require. Passes can nest.
pub(crate) fn in_layout<R>(layout: Version, pass: impl FnOnce() -> R) -> (R, Version) {
    let outer_layout = LAYOUT.replace(layout);
    let outer_required = REQUIRED.replace(Version::FIRST);

    let result = pass();

    LAYOUT.set(outer_layout);
    (result, REQUIRED.replace(outer_required))
}

/// Runs `encode` in the oldest layout that can represent its item, and returns that layout too.
pub(crate) fn in_oldest_layout<R>(mut encode: impl FnMut(Version) -> R) -> (R, Version) {
    let mut layout = Version::FIRST;
    loop {
        let (result, required) = in_layout(layout, || encode(layout));
        if required <= layout {
            return (result, layout);
        }
        layout = required;
    }
}
