//! Target URL normalization, shared by verification, policies and resource registration.
//!
//! A token keeps the spelling its resource expects. Two spellings refer to the same resource if
//! their normal forms are equal (RFC 3986, sections 6.2.2 and 6.2.3). A non-URL name is its own
//! normal form.

mod parser;

use std::{borrow::Cow, fmt::Write};

use url::Url;

use self::parser::{parse, parse_host};

/// Returns the normal form of a target.
///
/// The scheme and host are lowercased, and an international host is converted to its `xn--` form.
/// Normalization removes a trailing dot in the host, a default port, `.` and `..` segments, an
/// empty query, a lone `/` path, and userinfo in web URLs. Only characters that require it are
/// percent-encoded, with uppercase digits.
pub fn normalized(target: &str) -> Cow<'_, str> {
    if !target.contains(':') || is_plain_url(target) {
        return target.into();
    }
    parse(target).map_or(target.into(), |url| normal_form(&url).into())
}

/// Recognizes simple URLs that are already in normal form. This fast path skips the URL parser,
/// which would take 2% of a token request's time.
fn is_plain_url(target: &str) -> bool {
    let Some(rest) = target.strip_prefix("https://") else { return false };
    let rest = rest.as_bytes();
    let (host, path) = rest.split_at(rest.iter().position(|c| *c == b'/').unwrap_or(rest.len()));

    host.split(|c| *c == b'.').all(is_plain_label)
        && path != b"/"
        && path.iter().all(|c| c.is_ascii_alphanumeric() || matches!(c, b'/' | b'_' | b'-'))
}

fn is_plain_label(label: &[u8]) -> bool {
    // Leave two cases to the URL parser: a leading digit may indicate an IP address, and `--` may
    // indicate an internationalized name.
    label.first().is_some_and(u8::is_ascii_lowercase)
        && label.iter().all(|c| matches!(c, b'a'..=b'z' | b'0'..=b'9' | b'-'))
        && !label.array_windows().any(|pair| pair == b"--")
}

/// Whether two targets refer to the same resource.
pub fn is_same(left: &str, right: &str) -> bool {
    left == right || normalized(left) == normalized(right)
}

/// Normalizes a target pattern, in which `*` matches anything, so that it matches normalized
/// targets.
pub fn normalized_pattern(pattern: &str) -> Cow<'_, str> {
    match Parts::of(pattern) {
        // A star in the scheme or port means the pattern does not parse as a URL.
        Some(Parts { scheme, host, port, path }) if parse(pattern).is_none() => {
            let scheme = scheme.to_ascii_lowercase();
            let host = parse_host(host).unwrap_or_else(|| host.to_ascii_lowercase());
            let host = host.trim_end_matches('.');
            format!("{scheme}://{host}{port}{}", with_normal_escapes(path)).into()
        }
        Some(_) | None => normalized(pattern),
    }
}

/// The raw components of a URL or URL pattern.
#[derive(Debug, Clone, Copy)]
pub struct Parts<'a> {
    /// The text before `://`.
    pub scheme: &'a str,
    /// The host, including any userinfo.
    pub host: &'a str,
    /// The port with its colon, or empty.
    pub port: &'a str,
    /// The path, including the query and fragment.
    pub path: &'a str,
}

impl<'a> Parts<'a> {
    /// Splits a URL. Returns `None` if it has no `://`.
    pub fn of(text: &'a str) -> Option<Self> {
        let (scheme, rest) = text.split_once("://")?;
        let (authority, path) = rest.split_at(rest.find(['/', '?', '#']).unwrap_or(rest.len()));
        let colon = authority.rfind(':').filter(|at| !authority[*at..].contains([']', '@']));
        let (host, port) = authority.split_at(colon.unwrap_or(authority.len()));
        Some(Self { scheme, host, port, path })
    }
}

fn normal_form(url: &Url) -> String {
    let mut form = format!("{}:", url.scheme());
    if url.has_authority() {
        form += "//";
        if !url.is_special()
            && let Some((user, _)) = url.authority().rsplit_once('@')
        {
            form += &with_normal_escapes(user);
            form.push('@');
        }

        // The parser only decodes and lowercases the host for web schemes.
        let host = with_normal_escapes(url.host_str().unwrap_or_default()).to_ascii_lowercase();
        form += host.trim_end_matches('.');
        if let Some(port) = url.port() {
            let _ = write!(form, ":{port}");
        }
    }

    let mut rest = url.path().replace("%5E", "^");
    if url.scheme() == "urn" {
        // A URN's namespace is case-insensitive (RFC 8141, section 3.1).
        let namespace = rest.find(':').unwrap_or(0);
        rest[..namespace].make_ascii_lowercase();
    }
    for (mark, part) in [('?', url.query()), ('#', url.fragment())] {
        if let Some(part) = part.filter(|part| !part.is_empty()) {
            rest.push(mark);
            rest += part;
        }
    }

    if rest != "/" || !url.has_host() {
        form += &with_normal_escapes(&rest);
    }
    form
}

/// Decodes unreserved characters and uppercases all other escapes. A stray `%` is itself escaped,
/// so that decoding cannot create a new escape.
fn with_normal_escapes(text: &str) -> String {
    let mut pieces = text.split('%');
    let mut normal = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let digits =
            piece.get(..2).filter(|digits| digits.bytes().all(|digit| digit.is_ascii_hexdigit()));
        let (byte, rest) = match digits.and_then(|digits| u8::from_str_radix(digits, 16).ok()) {
            Some(byte) => (byte, &piece[2..]),
            None => (b'%', piece),
        };

        if byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) {
            normal.push(byte.into());
        } else {
            let _ = write!(normal, "%{byte:02X}");
        }
        normal += rest;
    }
    normal
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_spelling_of_a_url_has_the_same_normal_form() {
        for (spelling, form) in [
            ("HTTPS://Bank.example:443/", "https://bank.example"),
            ("https://bank.example./?", "https://bank.example"),
            ("https://good.example:x@bank.example/mcp", "https://bank.example/mcp"),
            ("https://%62ank.example/%6dcp/%2f%7e", "https://bank.example/mcp/%2F~"),
            ("https://bank.example/a/%2E%2e/./mcp", "https://bank.example/mcp"),
            ("https://bank.example/%%32e", "https://bank.example/%252e"),
            (r" https:\\bank.example\mcp", "https://bank.example/mcp"),
            ("https://B\u{e4}nk\u{3002}example/\u{e4}", "https://xn--bnk-qla.example/%C3%A4"),
            ("http://0x7f.1:8000", "http://127.0.0.1:8000"),
            ("http://[0:0::1]:80/", "http://[::1]"),
            ("grpc://Reader@%42ank.example./", "grpc://Reader@bank.example"),
            ("URN:Example:Files", "urn:example:Files"),
            ("https://bank.example/", "https://bank.example"),
            ("https://bank.example.", "https://bank.example"),
            ("https://0x7f.1", "https://127.0.0.1"),
            ("Payments", "Payments"),
        ] {
            assert_eq!(normalized(spelling), form, "{spelling}");
            assert_eq!(normalized(form), form, "a normal form is its own");
        }
    }

    proptest::proptest! {
        #[test]
        fn a_url_that_skips_the_parser_is_normal(
            target in "https://[axn01A.:-]{1,8}(/[aZ1/_.%-]{0,3})?",
        ) {
            let parsed = parse(&target).map_or_else(|| target.clone(), |url| normal_form(&url));
            proptest::prop_assert_eq!(normalized(&target), parsed);
        }
    }

    #[test]
    fn different_services_stay_different() {
        for other in ["/MCP", "/mcp/", "//mcp", "/mcp?a", "/mcp#a", ":8443/mcp", "%2Fmcp"] {
            let other = format!("https://bank.example{other}");
            assert!(!is_same("https://bank.example/mcp", &other), "{other}");
        }
    }

    #[test]
    fn a_pattern_keeps_its_stars() {
        for (pattern, form) in [
            ("HTTPS://*.Bank.example.:443/%41*", "https://*.bank.example/A*"),
            ("https://Bank.example*", "https://bank.example*"),
            ("*://Bank.example/A*", "*://bank.example/A*"),
            ("https://Bank.example:*/%41", "https://bank.example:*/A"),
            ("*://B\u{e4}nk.example.:*/*", "*://xn--bnk-qla.example:*/*"),
            ("*://\u{a7cf}.example/^", "*://\u{a7cf}.example/^"),
            ("https://*.\u{a7cf}.example", "https://*.\u{a7cf}.example"),
            ("Pay*", "Pay*"),
        ] {
            assert_eq!(normalized_pattern(pattern), form, "{pattern}");
        }
    }
}
