//! Parses query and form pairs (URL standard, section 5), and re-encodes them canonically.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

use crate::{limits, rejection::quote};

/// Everything but the unreserved characters of RFC 3986, section 2.3.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// A decoded name and value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pair {
    pub name: String,
    /// `None` if there was no `=`.
    pub value: Option<String>,
}

impl Pair {
    /// Returns the value as rules see it.
    pub fn text(&self) -> &str {
        self.value.as_deref().unwrap_or_default()
    }
}

/// Decodes a query or form. `kind` names it in error messages.
///
/// # Errors
/// If servers could split or decode the text differently.
pub fn parse(kind: &str, text: &str) -> Result<Vec<Pair>, String> {
    if text.contains([';', '\0']) || text.contains("%00") {
        return Err(format!("The {kind} must not contain %00, or a semicolon other than %3B."));
    }

    let mut pairs = Vec::new();
    for pair in text.replace('+', " ").split('&').filter(|pair| !pair.is_empty()) {
        if pairs.len() == limits::PAIRS_MAX {
            return Err(format!("The {kind} must have at most {} pairs.", limits::PAIRS_MAX));
        }

        let mut parts = pair.splitn(2, '=');
        let name = decode(parts.next().unwrap_or_default())?;
        if name.len() > limits::PAIR_NAME_MAX_BYTES {
            return Err(format!(
                "A name in the {kind} exceeds {} bytes.",
                limits::PAIR_NAME_MAX_BYTES
            ));
        }
        pairs.push(Pair { name, value: parts.next().map(decode).transpose()? });
    }

    Ok(pairs)
}

/// Encodes pairs in their order.
pub fn serialize(pairs: &[Pair]) -> String {
    let mut text = String::new();
    for Pair { name, value } in pairs {
        if !text.is_empty() {
            text.push('&');
        }
        text.extend(utf8_percent_encode(name, ENCODED));
        if let Some(value) = value {
            text.push('=');
            text.extend(utf8_percent_encode(value, ENCODED));
        }
    }
    text
}

/// Returns the part of a name before any `[key]`.
pub fn root_of(name: &str) -> &str {
    name.split_once('[').map_or(name, |(root, _)| root)
}

pub fn encode(text: &str) -> String {
    utf8_percent_encode(text, ENCODED).to_string()
}

pub fn decode(raw: &str) -> Result<String, String> {
    let text = percent_decode_str(raw)
        .decode_utf8()
        .map_err(|_| format!("{} is not valid UTF-8.", quote(raw)))?;
    Ok(text.into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pairs_are_forwarded_in_their_order_and_in_one_spelling() {
        for query in ["a=1;b=2", "a=%00", "a=\0", "a=%ff", &"a&".repeat(1_001)] {
            assert!(parse("query", query).is_err(), "{query}");
        }
        let pairs = parse("query", "b=x+y%26z=1&&%61&b=").unwrap();
        assert_eq!(serialize(&pairs), "b=x%20y%26z%3D1&a&b=");
    }
}
