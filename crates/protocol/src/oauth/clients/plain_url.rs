//! Parses unambiguous URLs, which every browser and server interprets the same way. Ambiguous URLs
//! are rejected before any comparison.

use authrai_core::limits::CLIENT_URL_MAX_CHARS;
use percent_encoding::percent_decode_str;
use url::{Host, Url};

/// Parses a URL, rejecting forms that could disguise its real destination.
///
/// # Errors
///
/// The error completes a sentence that starts with the URL's name.
pub(super) fn plain_url(text: &str) -> Result<Url, String> {
    if text.len() > CLIENT_URL_MAX_CHARS {
        return Err(format!(
            "must be at most {CLIENT_URL_MAX_CHARS} characters; got {}",
            text.len()
        ));
    }
    if !text.chars().all(|c| c.is_ascii_graphic() && !r#""<>\^`{|}*"#.contains(c)) {
        return Err("must contain only URL characters, and no wildcard".into());
    }

    let url = Url::parse(text).map_err(|error| format!("must be an absolute URL: {error}"))?;
    if !url.username().is_empty() || url.password().is_some() {
        return Err("must not contain a user name or password".into());
    }
    if url.fragment().is_some() {
        return Err("must not contain a fragment (#…)".into());
    }
    if text.split('?').next().unwrap_or_default().split('/').any(is_path_traversal) {
        return Err("must not contain the segments . and .., or an encoded slash".into());
    }

    // A browser parses `https:evil.example` as a path, and `https://0x7f.1` as an IP address.
    let origin = &url[..url::Position::AfterHost];
    if !text.get(..origin.len()).is_some_and(|start| start.eq_ignore_ascii_case(origin)) {
        return Err("must begin with its scheme and host in canonical form".into());
    }
    Ok(url)
}

/// Returns whether some servers would treat this segment as path traversal after decoding it.
fn is_path_traversal(segment: &str) -> bool {
    let decoded: Vec<u8> = percent_decode_str(segment).collect();
    let name = decoded.split(|byte| *byte == b';').next().unwrap_or_default();
    matches!(name, b"." | b"..") || decoded.iter().any(|byte| b"/\\%".contains(byte))
}

/// Returns whether a URL points to a web server on the machine that opens it (RFC 8252, section
/// 7.3).
pub(super) fn is_native_app_loopback(url: &Url) -> bool {
    let is_local = match url.host() {
        Some(Host::Domain(name)) => name == "localhost",
        Some(Host::Ipv4(address)) => address == std::net::Ipv4Addr::LOCALHOST,
        Some(Host::Ipv6(address)) => address.is_loopback(),
        None => false,
    };
    is_local && matches!(url.scheme(), "http" | "https")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ambiguous_url_is_rejected() {
        for text in [
            "",
            "/callback",
            "//evil.example/",
            " https://a.example/",
            "https://a.example/\tx",
            "https://a.example/é",
            "https://*.a.example/",
            "https://a.example@evil.example/",
            "https://@a.example/",
            "https://a.example\\@evil.example/",
            "https://a.example/#",
            "https://a.example/x/../y",
            "https://a.example/x/./y",
            "https://a.example/x/%2E%2e/y",
            "https://a.example/x/..;/y",
            "https://a.example/x/..%2fy",
            "https://a.example/x/..%5Cy",
            "https://a.example/x/%252e%252e/y",
            "https://a%2eexample/",
            "https:a.example/",
            "https:///a.example/",
            "http://0x7f.1/",
            "http://2130706433/",
            "http://[0::1]/",
        ] {
            assert!(plain_url(text).is_err(), "{text}");
        }
        assert!(plain_url(&format!("https://a.example/{}", "x".repeat(1000))).is_err());
        for text in ["https://a.example", "HTTPS://A.example:443/a%20b?next=/../%2f", "a.b:/c"] {
            assert_eq!(plain_url(text).err(), None, "{text}");
        }
    }
}
