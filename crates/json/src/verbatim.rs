//! JSON that keeps its member order and number literals.
//!
//! `serde_json::Value` sorts members and rounds numbers, and either can change what a call does.
//! `serde_json` has Cargo features that prevent this, but they would apply to the whole workspace
//! and change the audit chain's hashes.

use std::{borrow::Cow, fmt, iter::Peekable};

use serde::{Deserialize, Serialize, Serializer, ser::Error};
use serde_json::value::RawValue;

/// Maximum nesting depth, which is also `serde_json`'s.
const DEPTH_MAX: usize = 128;

/// A JSON value as it was written, except for whitespace and the escapes in its strings.
///
/// It displays as compact JSON, or indented with `{:#}`. Only `serde_json` can serialize it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verbatim<'a> {
    Null,
    Bool(bool),
    /// A number's literal, such as `1.50`.
    Number(Cow<'a, str>),
    String(Cow<'a, str>),
    Array(Vec<Self>),
    Object(Vec<(Cow<'a, str>, Self)>),
}

impl<'a> Verbatim<'a> {
    /// Parses JSON. Returns `None` if it is malformed.
    ///
    /// Neither limits the number of values nor rejects duplicate names, so untrusted input must
    /// pass [`crate::parse`] first.
    pub fn parse(json: &'a str) -> Option<Self> {
        Self::from_raw(serde_json::from_str(json).ok()?)
    }

    /// Like [`Self::parse`], but does not check the syntax again.
    pub fn from_raw(valid: &'a RawValue) -> Option<Self> {
        Self::read(&mut Tokens(valid.get()).peekable(), 0)
    }

    fn read(tokens: &mut Peekable<Tokens<'a>>, depth: usize) -> Option<Self> {
        if depth > DEPTH_MAX {
            return None;
        }

        Some(match tokens.next()? {
            "null" => Self::Null,
            "true" => Self::Bool(true),
            "false" => Self::Bool(false),
            "[" => {
                let mut items = Vec::new();
                while tokens.next_if_eq(&"]").is_none() {
                    items.push(Self::read(tokens, depth + 1)?);
                    tokens.next_if_eq(&",");
                }
                Self::Array(items)
            }
            "{" => {
                let mut members = Vec::new();
                while tokens.next_if_eq(&"}").is_none() {
                    let name = unquote(tokens.next()?)?;
                    tokens.next_if_eq(&":")?;
                    members.push((name, Self::read(tokens, depth + 1)?));
                    tokens.next_if_eq(&",");
                }
                Self::Object(members)
            }
            string if string.starts_with('"') => Self::String(unquote(string)?),
            number => Self::Number(number.into()),
        })
    }

    /// Returns an object's members in order, or an empty slice if the value is not an object.
    pub fn members(&self) -> &[(Cow<'a, str>, Self)] {
        if let Self::Object(members) = self { members } else { &[] }
    }

    /// Returns an object's member. Takes linear time.
    pub fn get(&self, name: &str) -> Option<&Self> {
        self.members().iter().find(|(key, _)| key == name).map(|(_, value)| value)
    }
}

impl Serialize for Verbatim<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Null => serializer.serialize_unit(),
            Self::Bool(truth) => serializer.serialize_bool(*truth),
            Self::Number(literal) => {
                let raw: &RawValue = serde_json::from_str(literal).map_err(S::Error::custom)?;
                raw.serialize(serializer)
            }
            Self::String(text) => serializer.serialize_str(text),
            Self::Array(items) => serializer.collect_seq(items),
            Self::Object(members) => {
                serializer.collect_map(members.iter().map(|(name, value)| (name, value)))
            }
        }
    }
}

impl fmt::Display for Verbatim<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let json = if formatter.alternate() {
            serde_json::to_string_pretty(self)
        } else {
            serde_json::to_string(self)
        };
        formatter.write_str(&json.map_err(|_| fmt::Error)?)
    }
}

/// Removes the whitespace between the tokens of valid JSON, and changes nothing else.
pub fn compact(json: &str) -> String {
    let mut compact = String::with_capacity(json.len());
    compact.extend(Tokens(json));
    compact
}

/// Returns the text of a member of a valid JSON object, without reading the members after it.
pub fn member<'a>(object: &'a str, name: &str) -> Option<&'a str> {
    let mut tokens = Tokens(object);
    while matches!(tokens.next()?, "{" | ",") {
        let key = unquote(tokens.next()?)?;
        let rest = tokens.0.trim_ascii_start().strip_prefix(':')?.trim_ascii_start();
        let value = <&RawValue>::deserialize(&mut serde_json::Deserializer::from_str(rest)).ok()?;
        if key == name {
            return Some(value.get());
        }
        tokens = Tokens(&rest[value.get().len()..]);
    }
    None
}

fn unquote(token: &str) -> Option<Cow<'_, str>> {
    if token.contains('\\') {
        return serde_json::from_str(token).ok().map(Cow::Owned);
    }
    token.strip_prefix('"')?.strip_suffix('"').map(Cow::Borrowed)
}

/// Splits valid JSON into punctuation, strings and literals (RFC 8259, section 2).
struct Tokens<'a>(&'a str);

impl<'a> Iterator for Tokens<'a> {
    type Item = &'a str;

    fn next(&mut self) -> Option<&'a str> {
        let text = self.0.trim_ascii_start();
        let length = match text.as_bytes().first()? {
            b'{' | b'}' | b'[' | b']' | b':' | b',' => 1,
            b'"' => string_length(text)?,
            _ => text.find([',', ']', '}', ' ', '\t', '\n', '\r']).unwrap_or(text.len()),
        };

        let (token, rest) = text.split_at(length);
        self.0 = rest;
        Some(token)
    }
}

/// Returns the length of the string at the start of `text`, with its quotes.
fn string_length(text: &str) -> Option<usize> {
    let mut length = 1;
    loop {
        let (content, _) = text[length..].split_once('"')?;
        length += content.len() + 1;

        let backslashes = content.bytes().rev().take_while(|byte| *byte == b'\\').count();
        if backslashes % 2 == 0 {
            return Some(length);
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn order_and_literals_survive() {
        let json =
            r#" { "b" : [1.50 , -0,1E+2, 12345678901234567890123], "\u0061": {"\\": " \" "} }"#;
        let expected = r#"{"b":[1.50,-0,1E+2,12345678901234567890123],"\u0061":{"\\":" \" "}}"#;
        assert_eq!(compact(json), expected);
        assert_eq!(Verbatim::parse(json).unwrap().to_string(), expected.replace(r"\u0061", "a"));
    }

    #[test]
    fn a_member_is_found_only_at_the_top_level() {
        for (object, expected) in [
            (r#"{"a":1.50}"#, Some("1.50")),
            (r#" { "b" : -1e3 , "\u0061" : [ 1 ] , "c": 2 } "#, Some("[ 1 ]")),
            (r#"{"b":{"a":1},"c":"\",\"a\":2","d":null,"a":{}}"#, Some("{}")),
            (r#"{"b":{"a":1},"A":"a"}"#, None),
            ("{}", None),
            (r#"["a",1]"#, None),
        ] {
            assert_eq!(member(object, "a"), expected, "{object}");
        }
    }

    #[test]
    fn malformed_or_bottomless_json_is_rejected() {
        let deep = "[".repeat(100_000) + &"]".repeat(100_000);
        for json in ["", "[1 2]", r#"{"a"}"#, "01", r#""\ud800""#, "{} {}", &deep] {
            assert_eq!(Verbatim::parse(json), None);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn strings_end_where_serde_json_ends_them(text in r#"(["\\ ,:{}\[\]\n]|\PC){0,12}"#) {
            let value = json!({&text: [text, Value::Null, {}, [], true]});
            let indented = format!("{value:#}");
            prop_assert_eq!(compact(&indented), value.to_string());
            prop_assert_eq!(&format!("{:#}", Verbatim::parse(&indented).unwrap()), &indented);
        }
    }
}
