//! Parses a target as release 0.2.0 did, with `url` 2.5.8 and Unicode 16.
//!
//! Resources, revocations, budgets, rules and the audit log's index all depend on normal forms, so
//! a form must not follow the URL Standard or Unicode. If an update fails the comparison with
//! `tests/vectors/keys.txt`, undo the difference here.
//!
//! One difference remains: Unicode 18 changed the direction of the Balinese marks U+1B3A, U+1B3C and
//! U+1B42, which decides whether a host that also has right-to-left letters is valid.

use std::{borrow::Cow, sync::LazyLock};

use percent_encoding::percent_decode_str;
use regex::Regex;
use url::{Host, ParseError, Url, quirks::domain_to_unicode};

/// Parses a URL. In its path, `%5E` stands for `^`, and `%5e` for an escape.
pub(super) fn parse(target: &str) -> Option<Url> {
    // The parser escapes `^` with uppercase digits, and leaves existing escapes alone.
    let text: Cow<str> =
        if target.contains("%5E") { target.replace("%5E", "%5e").into() } else { target.into() };

    let mut url = match Url::parse(&text) {
        Err(ParseError::InvalidPort) => Url::parse(&with_slash_after_port(&text)?),
        parsed => parsed,
    }
    .ok()?;

    if url.is_special()
        && let Some(domain) = url.domain()
        && is_after_unicode_16(spelled_host(&text), domain)
    {
        return None;
    }
    if is_on_drive(&url, &text) {
        url.set_host(None).ok()?;
    }
    Some(url)
}

/// Returns the ASCII form of a web URL's host.
pub(super) fn parse_host(spelled: &str) -> Option<String> {
    let host = Host::parse(spelled).ok()?.to_string();
    (!is_after_unicode_16(spelled, &host)).then_some(host)
}

/// Ends a port at a backslash, as the parser does only in web URLs.
fn with_slash_after_port(text: &str) -> Option<String> {
    let (_, rest) = text.split_once("://")?;
    let authority = rest.split(['/', '?', '#']).next()?;
    let host = authority.rfind('@').unwrap_or(0);
    let backslash = text.len() - rest.len() + host + authority[host..].find('\\')?;

    let (origin, path) = text.split_at(backslash);
    Some(format!("{origin}/{path}"))
}

/// Returns the host and port of a web URL, in which any slashes or backslashes follow the scheme.
fn spelled_host(text: &str) -> &str {
    let (_, rest) = text.split_once(':').unwrap_or_default();
    let mut authority = rest.trim_start_matches(['/', '\\']).split(['/', '\\', '?', '#']);
    authority.next().and_then(|authority| authority.rsplit('@').next()).unwrap_or_default()
}

/// Whether a domain has a character that Unicode 16 lacks, as it is `spelled` or in its Punycode.
fn is_after_unicode_16(spelled: &str, domain: &str) -> bool {
    static NEWER: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"\P{Age=16.0}").expect("the pattern is valid"));

    let decoded = percent_decode_str(spelled).decode_utf8_lossy();
    !decoded.is_ascii() && NEWER.is_match(&decoded)
        || domain.contains("xn--") && NEWER.is_match(&domain_to_unicode(domain))
}

/// Whether a file's path starts with a Windows drive, in which case it has no host.
fn is_on_drive(url: &Url, text: &str) -> bool {
    if url.scheme() != "file" || !url.has_host() {
        return false;
    }
    let Some(drive) = url.path().split('/').nth(1) else { return false };
    if !matches!(drive.as_bytes(), [letter, b':'] if letter.is_ascii_alphabetic()) {
        return false;
    }

    // The parsed path has lost any empty segments before the drive. But the parser turns `C|` into
    // `C:` only if there were none.
    let piped = text.replace(drive, &drive.replace(':', "|"));
    let (_, rest) = piped.split_once(['/', '\\']).unwrap_or_default();
    Url::parse(&format!("file:/{rest}"))
        .is_ok_and(|url| url.path().split('/').nth(1) == Some(drive))
}
