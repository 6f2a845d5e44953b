//! Parses OAuth form bodies (RFC 6749, section 3.2 and appendix B).

use std::{borrow::Cow, collections::BTreeMap};

use percent_encoding::percent_decode_str;

/// Returns `authorization_details` (RFC 9396) if a request `carries` it. Tokens cannot express this
/// restriction, and ignoring it would grant more access than was asked for.
pub fn unsupported_restriction(carries: impl Fn(&str) -> bool) -> Option<&'static str> {
    carries("authorization_details").then_some("authorization_details")
}

/// A request's parameters. Empty parameters count as absent, and unknown ones are ignored (RFC
/// 6749, section 3.1).
#[derive(Default)]
pub struct Form(BTreeMap<String, String>);

impl Form {
    /// Parses a form body.
    ///
    /// # Errors
    ///
    /// Returns the name of a duplicated parameter.
    pub fn read(body: &[u8]) -> Result<Self, String> {
        let text = str::from_utf8(body).map_or_else(|_| String::from_utf8_lossy(body), Cow::from);

        let mut parameters = BTreeMap::new();
        for (name, value) in text.split('&').filter_map(|pair| pair.split_once('=')) {
            if value.is_empty() {
                continue;
            }
            if parameters.insert(Self::decode(name), Self::decode(value)).is_some() {
                return Err(Self::decode(name));
            }
        }
        Ok(Self(parameters))
    }

    /// Decodes a name or value. Input without escapes, such as a token, is simply copied, which is
    /// much faster than `form_urlencoded`.
    pub fn decode(text: &str) -> String {
        // Avoiding an early exit lets the compiler vectorize the loop.
        let has_escapes =
            text.bytes().fold(false, |seen, byte| seen | (byte == b'%') | (byte == b'+'));
        if !has_escapes {
            return text.to_owned();
        }

        percent_decode_str(&text.replace('+', " ")).decode_utf8_lossy().into_owned()
    }

    /// Returns a parameter's value.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn duplicates_are_rejected_and_empty_parameters_are_absent() {
        let form = Form::read(b"scope=a+b%2Fc&scope=&empty=&x=%C3%A9").ok().unwrap();
        assert_eq!((form.get("scope"), form.get("x")), (Some("a b/c"), Some("é")));
        assert_eq!((form.get("empty"), form.get("missing")), (None, None));
        assert_eq!(Form::read(b"scope=a&scope=a").err().as_deref(), Some("scope"));
    }
}
