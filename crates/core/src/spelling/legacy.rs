//! The keys of texts in entries and records from before [`crate::Gate::CarriedKeys`].
//!
//! [`key`] must return what release 0.2.0 computed, or replaying an old log could decide
//! differently, and revive a revoked token. Its test compares it with `tests/vectors/keys.txt`. If
//! an update fails that test, undo the difference in a way that keeps stored keys matching.
#![expect(clippy::disallowed_methods, reason = "a corpus pins this")]

use std::borrow::Cow;

use authrai_token::target::normalized;

/// A text without a key.
#[derive(Debug, Clone, Copy)]
pub enum Raw<'a> {
    Target(&'a str),
    ResourceName(&'a str),
    UserName(&'a str),
    /// A unit's label, whose key omits any leading numerals.
    UnitLabel(&'a str),
}

impl<'a> Raw<'a> {
    pub(super) const fn text(self) -> &'a str {
        match self {
            Self::Target(text)
            | Self::ResourceName(text)
            | Self::UserName(text)
            | Self::UnitLabel(text) => text,
        }
    }
}

/// Returns the key that release 0.2.0 computed.
pub(super) fn key(raw: Raw<'_>) -> Cow<'_, str> {
    match raw {
        Raw::Target(target) => normalized(target),
        Raw::ResourceName(name) => name.trim().to_lowercase().into(),
        Raw::UserName(name) => name.to_lowercase().into(),
        Raw::UnitLabel(label) => label.trim_start_matches(char::is_numeric).into(),
    }
}
