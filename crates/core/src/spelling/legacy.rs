//! The keys of texts in entries and records from before [`crate::Gate::CarriedKeys`].
//!
//! [`key`] must return what release 0.2.0 computed, or replaying an old log could decide
//! differently, and revive a revoked token. Its test compares it with `tests/vectors/keys.txt`. If
//! an update fails that test, undo the difference here.
#![expect(clippy::disallowed_methods, clippy::disallowed_types, reason = "a corpus pins this")]

use std::{borrow::Cow, sync::LazyLock};

use authrai_token::target::{Parts, normalized};
use percent_encoding::percent_decode_str;
use regex::Regex;
use url::{Url, quirks::domain_to_unicode};

use crate::audited::origin_only;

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
        // It did not parse, and so was its own normal form.
        Raw::Target(target) if has_host_after_unicode_16(target) => target.into(),
        Raw::Target(target) => match with_slash_after_port(target) {
            Some(url) => normalized(&url).into_owned().into(),
            None => normalized(target),
        },
        Raw::ResourceName(name) => name.trim().to_lowercase().into(),
        Raw::UserName(name) => name.to_lowercase().into(),
        Raw::UnitLabel(label) => label.trim_start_matches(char::is_numeric).into(),
    }
}

/// Whether the URL's domain has a character that Unicode 16 lacks, as it is spelled or in Punycode.
fn has_host_after_unicode_16(target: &str) -> bool {
    static NEWER: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"\P{Age=16.0}").expect("the pattern is valid"));

    // Only these can spell an international domain.
    if target.is_ascii() && !target.contains('%') && !target.contains("--") {
        return false;
    }
    let Ok(url) = Url::parse(target) else { return false };
    let Some(domain) = url.host_str().filter(|_| url.is_special()) else { return false };

    let spelled = origin_only(target);
    NEWER.is_match(&percent_decode_str(&spelled).decode_utf8_lossy())
        || NEWER.is_match(&domain_to_unicode(domain))
}

/// A backslash used to end the port of any URL, and now does so only in a web URL. Returns the
/// spelling that still parses as such a URL did.
fn with_slash_after_port(target: &str) -> Option<String> {
    if !target.contains('\\') || Url::parse(target) != Err(url::ParseError::InvalidPort) {
        return None;
    }

    let before_path = &target[..target.len() - Parts::of(target)?.path.len()];
    let host = before_path.rfind('@').unwrap_or(0);
    let (origin, path) = target.split_at(host + before_path[host..].find('\\')?);
    let url = format!("{origin}/{path}");
    Url::parse(&url).is_ok().then_some(url)
}
