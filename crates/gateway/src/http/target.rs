//! Parses a request's path and query, rejecting whatever an upstream could resolve differently.

use authrai_text::untrusted;

use super::pairs::{self, Pair, decode};
use crate::{
    limits::{PATH_MAX_BYTES, SEGMENTS_MAX},
    rejection::quote,
};

/// Characters that end or escape a segment if a server decodes the path again, including those that
/// Unicode normalization or best-fit mapping turns into a dot or a slash.
const STRUCTURAL: &str = "\\;%?#\u{2024}\u{2025}\u{2044}\u{2215}\u{2216}\u{fe30}\u{fe52}\u{fe68}\
                          \u{ff05}\u{ff0e}\u{ff0f}\u{ff3c}";

/// A decoded request target.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Target {
    /// The path's segments. Only the last can be empty. A segment contains a slash only if the
    /// request encoded it as `%2F`.
    pub segments: Vec<String>,
    pub query: Vec<Pair>,
}

impl Target {
    /// Decodes a path, which is empty or starts with a slash, and a query.
    ///
    /// # Errors
    /// If a segment or the query is ambiguous, or the text is not UTF-8.
    pub fn parse(path: &str, query: &str) -> Result<Self, String> {
        let slashes = ["/", "%2f", "%2F"].into_iter().flat_map(|slash| path.matches(slash));
        if path.len() > PATH_MAX_BYTES || slashes.count() > SEGMENTS_MAX {
            return Err(format!(
                "The path must have at most {PATH_MAX_BYTES} bytes and {SEGMENTS_MAX} segments."
            ));
        }
        if path.contains("//") {
            return Err("The path must not contain an empty segment.".to_owned());
        }

        let segments = path.strip_prefix('/').unwrap_or(path).split('/').map(segment);
        Ok(Self {
            segments: segments.collect::<Result<_, _>>()?,
            query: pairs::parse("query", query)?,
        })
    }
}

/// Returns the segments that a server sees if it decodes slashes first.
pub fn split_slashes(segments: &[String]) -> Vec<String> {
    segments.iter().flat_map(|segment| segment.split('/')).map(str::to_owned).collect()
}

fn segment(raw: &str) -> Result<String, String> {
    let text = decode(raw)?;
    if text.is_empty() || text.split('/').all(is_plain) {
        return Ok(text);
    }

    Err(format!(
        "The path segment {} is not allowed. No part between slashes may be empty, consist of dots, \
         start or end with a space, or contain \\ ; % ? # or an invisible character, even if encoded.",
        quote(raw)
    ))
}

/// Returns whether every server treats this path segment literally.
pub fn is_plain(piece: &str) -> bool {
    !piece.contains(|c: char| untrusted::is_hidden(c) || STRUCTURAL.contains(c))
        && piece.trim() == piece
        && piece.contains(|c| c != '.' && c != ' ')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_that_a_server_could_resolve_differently_is_rejected() {
        let paths = "/.. /a/./b /%2e%2E /.%20. /a%2f.. /a%2f /a%252fb /a%5cb /a\\b /a;x=1 /a%3bx //a /a//b \
                     /a%00 /a%0d%0a /a%3f /a%23 /%20a /a%09 /%c0%ae /%zz /%ef%bc%8e%ef%bc%8e";
        for path in paths.split(' ') {
            assert!(Target::parse(path, "").is_err(), "{path}");
        }
        assert!(Target::parse(&"/a%2Fb".repeat(SEGMENTS_MAX), "").is_err());
        let target = Target::parse("/main...dev/%C3%A9%20a+b/", "").unwrap();
        assert_eq!(target.segments, ["main...dev", "é a+b", ""]);
    }
}
