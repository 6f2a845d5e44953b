//! The arguments of a tool call.
//!
//! Rules, reviewers and the tool itself must all see the same values, so anything that two parsers
//! could read differently is rejected (RFC 7493). The exception is a number beyond 2^53, such as an
//! ID. Such a number is passed through exactly as written, but rules cannot read it.

use std::{borrow::Cow, collections::BTreeSet, fmt};

use authrai_codec::Sha256;
use authrai_json::{JSON_INTEGER_MAX, verbatim::Verbatim};
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use unicase::UniCase;

/// Maximum nesting depth of the arguments, counting the object itself.
pub const ARGUMENTS_DEPTH_MAX: usize = 24;
/// The prefix that marks a `call_id` as one produced by [`Arguments::order_id`].
pub const ORDER_ID_PREFIX: &str = "member-order:";
/// Maximum length of an integer literal. This is long enough for a 256-bit integer, and short
/// enough never to be truncated in an audit event.
const INTEGER_MAX_BYTES: usize = 100;
/// Maximum length of any other number literal. A longer one could be padded with zeros to hide its
/// exponent from a reviewer.
const FRACTION_MAX_BYTES: usize = 40;
/// A double needs no more significant digits than this (IEEE 754, section 5.12.2).
const DIGITS_MAX: usize = 17;
/// How much of a name an error shows.
const NAME_SHOWN_MAX_CHARS: usize = 40;

/// Why a call is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{field} {message}")]
pub struct CallError {
    /// The path of the invalid value, such as `arguments.items[2].cents`.
    pub field: String,
    /// The problem, worded to follow the field's name, such as "must be an object".
    pub message: String,
}

impl CallError {
    pub(crate) fn new(field: &str, message: impl Into<String>) -> Self {
        Self { field: field.to_owned(), message: message.into() }
    }

    fn under(self, parent: &str) -> Self {
        Self { field: format!("{parent}{}", self.field), ..self }
    }
}

/// Validated arguments. They display as compact JSON that keeps the original member order and
/// number literals.
pub struct Arguments<'a>(Verbatim<'a>);

impl<'a> Arguments<'a> {
    /// Validates JSON that has passed [`authrai_json::parse`].
    ///
    /// # Errors
    ///
    /// Describes the first invalid value. Its path starts with `arguments`.
    pub fn parse(json: &'a str) -> Result<Self, CallError> {
        Self::new(Verbatim::parse(json))
    }

    /// Like [`Self::parse`], given the result of parsing.
    pub fn new(parsed: Option<Verbatim<'a>>) -> Result<Self, CallError> {
        let Some(object @ Verbatim::Object(_)) = parsed else {
            return Err(CallError::new("arguments", "must be an object"));
        };

        check(&object, 1).map_err(|error| error.under("arguments"))?;
        Ok(Self(object))
    }

    /// Returns a `call_id` that binds an approval to the order of the members in nested objects,
    /// and to the way numbers are written. The call's digest ignores both, but the tool's server
    /// might not.
    ///
    /// Returns `None` if no nested object has more than one member and all numbers are canonical.
    pub fn order_id(&self) -> Option<String> {
        let mut top_level: Vec<_> = self.0.members().iter().collect();
        top_level.sort_unstable_by_key(|(name, _)| name);

        let mut pending: Vec<_> = top_level.into_iter().map(|(_, value)| value).collect();
        let mut texts = Vec::new();
        let mut is_needed = false;
        while let Some(value) = pending.pop() {
            match value {
                Verbatim::Array(items) => pending.extend(items),
                Verbatim::Object(members) => {
                    is_needed |= members.len() > 1;
                    texts.extend(members.iter().map(|(name, _)| name));
                    pending.extend(members.iter().map(|(_, member)| member));
                }
                Verbatim::Number(literal) => {
                    is_needed = is_needed || canonical_number(literal) != *literal;
                    texts.push(literal);
                }
                Verbatim::Null | Verbatim::Bool(_) | Verbatim::String(_) => {}
            }
        }

        if !is_needed {
            return None;
        }

        let mut hash = Sha256::new();
        for text in texts {
            hash.update((text.len() as u64).to_be_bytes());
            hash.update(text.as_bytes());
        }
        Some(format!("{ORDER_ID_PREFIX}{}", URL_SAFE_NO_PAD.encode(hash.finalize())))
    }

    /// Returns the number of values, at any depth.
    pub(crate) fn values(&self) -> usize {
        count_values(&self.0)
    }

    /// Returns the RFC 8785 form, except that numbers beyond 2^53 stay as written.
    pub(crate) fn into_canonical(mut self) -> Verbatim<'a> {
        canonicalize(&mut self.0);
        self.0
    }
}

impl fmt::Display for Arguments<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

fn check(value: &Verbatim<'_>, depth: usize) -> Result<(), CallError> {
    match value {
        Verbatim::Array(_) | Verbatim::Object(_) if depth > ARGUMENTS_DEPTH_MAX => {
            let rule = format!("is nested more than {ARGUMENTS_DEPTH_MAX} levels deep");
            return Err(CallError::new("", rule));
        }
        Verbatim::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                check(item, depth + 1).map_err(|error| error.under(&format!("[{index}]")))?;
            }
        }
        Verbatim::Object(members) => {
            // Case-fold each name once, up front. A set of `UniCase` values would fold the names
            // again on every comparison.
            let mut seen = BTreeSet::new();
            for (name, value) in members {
                if !seen.insert(folded(name)) {
                    let rule = "differs from another name only by case";
                    return Err(CallError::new(&member(name), rule));
                }
                check(value, depth + 1).map_err(|error| error.under(&member(name)))?;
            }
        }
        Verbatim::Number(literal) => check_number(literal)?,
        Verbatim::Null | Verbatim::Bool(_) | Verbatim::String(_) => {}
    }
    Ok(())
}

/// Rejects a number if the rules and a server that uses decimal arithmetic could read it as
/// different values.
fn check_number(literal: &str) -> Result<(), CallError> {
    let max_bytes =
        if is_integer_literal(literal) { INTEGER_MAX_BYTES } else { FRACTION_MAX_BYTES };
    if literal.len() > max_bytes {
        return Err(invalid_number(&format!("must have at most {max_bytes} characters")));
    }
    if is_integer_literal(literal) {
        return Ok(());
    }

    if significant_digits(literal).len() > DIGITS_MAX {
        return Err(invalid_number(&format!(
            "must have at most {DIGITS_MAX} significant digits, unless it is a plain integer"
        )));
    }
    if let Some(whole) = parse_in_exact_range(literal).filter(|number| number.fract() == 0.0)
        && significant_digits(&whole.to_string()) != significant_digits(literal)
    {
        return Err(invalid_number("is a fraction that some parsers read as an integer"));
    }

    Ok(())
}

fn invalid_number(rule: &str) -> CallError {
    CallError::new("", format!("{rule}; round it, or send it as a string"))
}

fn is_integer_literal(literal: &str) -> bool {
    !literal.contains(['.', 'e', 'E']) && literal != "-0"
}

fn significant_digits(literal: &str) -> String {
    let mantissa = literal.split(['e', 'E']).next().unwrap_or_default();
    mantissa.trim_matches(['-', '0', '.']).replace('.', "")
}

fn parse_in_exact_range(literal: &str) -> Option<f64> {
    literal.parse().ok().filter(|number: &f64| number.abs() <= JSON_INTEGER_MAX as f64)
}

/// Returns the RFC 8785 form of a number's literal, such as `5` for `0.5e1`. A number beyond 2^53
/// stays as written.
pub fn canonical_number(literal: &str) -> Cow<'_, str> {
    if is_integer_literal(literal) {
        return literal.into();
    }

    parse_in_exact_range(literal)
        .and_then(|number| serde_json_canonicalizer::to_string(&number).ok())
        .map_or(literal.into(), Cow::Owned)
}

fn canonicalize(value: &mut Verbatim<'_>) {
    match value {
        Verbatim::Array(items) => {
            for item in items {
                canonicalize(item);
            }
        }
        Verbatim::Object(members) => {
            if members.iter().all(|(name, _)| name.is_ascii()) {
                members.sort_unstable_by(|(left, _), (right, _)| left.cmp(right));
            } else {
                members.sort_by_cached_key(|(name, _)| name.encode_utf16().collect::<Vec<_>>());
            }
            for (_, member) in members {
                canonicalize(member);
            }
        }
        Verbatim::Number(literal) => {
            if let Cow::Owned(canonical) = canonical_number(literal) {
                *literal = canonical.into();
            }
        }
        Verbatim::Null | Verbatim::Bool(_) | Verbatim::String(_) => {}
    }
}

fn count_values(value: &Verbatim<'_>) -> usize {
    1 + match value {
        Verbatim::Array(items) => items.iter().map(count_values).sum(),
        Verbatim::Object(members) => members.iter().map(|(_, member)| count_values(member)).sum(),
        Verbatim::Null | Verbatim::Bool(_) | Verbatim::Number(_) | Verbatim::String(_) => 0,
    }
}

/// Whether two names are equal under Unicode case folding. Some JSON decoders, such as Go's, treat
/// such names as the same key.
pub fn folds_to(left: &str, right: &str) -> bool {
    UniCase::new(left) == UniCase::new(right)
}

/// Returns the case-folded form of a name, which [`folds_to`] compares.
pub fn folded(name: &str) -> String {
    UniCase::new(name).to_folded_case()
}

/// Returns a path segment that is short and safe to display.
fn member(name: &str) -> String {
    format!(".{}", shown_name(name))
}

/// Escapes and truncates an argument's name for an error message.
pub fn shown_name(name: &str) -> String {
    let shown = name.chars().take(NAME_SHOWN_MAX_CHARS).flat_map(char::escape_default);
    let ellipsis = name.chars().nth(NAME_SHOWN_MAX_CHARS).map(|_| '…');
    shown.chain(ellipsis).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arguments_that_parsers_read_differently_are_rejected() {
        let deep = format!(r#"{{"a":{}{}}}"#, "[".repeat(24), "]".repeat(24));
        let padded = format!(r#"{{"n":5.{}}}"#, "0".repeat(100));
        for (arguments, error) in [
            (r#"{"a":[{"n":0.123456789012345678}]}"#, "arguments.a[0].n must have at most 17"),
            (r#"{"n":8999.9999999999999}"#, "arguments.n is a fraction"),
            (r#"{"n":1e-400}"#, "arguments.n is a fraction"),
            (&padded, "arguments.n must have at most 40 characters"),
            (r#"{"to":1,"To":2}"#, "arguments.To differs from another name only by case"),
            (r#"{"a":{"kind":1,"\u212aind":2}}"#, r"arguments.a.\u{212a}ind differs"),
            (r#"{"cents":1,"cent\u017f":2}"#, r"arguments.cent\u{17f} differs"),
            ("[]", "arguments must be an object"),
            (&deep, "[0][0] is nested more than 24 levels deep"),
        ] {
            let got = Arguments::parse(arguments).err().expect(arguments).to_string();
            assert!(got.contains(error), "{arguments}: {got}");
        }
    }

    #[test]
    fn every_number_that_a_program_prints_is_kept() {
        let json = r#"{"n":[0.30000000000000004,1.7976931348623157e308,5e-324,-0.0,100.00,1E2,18446744073709551617]}"#;
        assert_eq!(Arguments::parse(json).unwrap().to_string(), json);
    }

    #[test]
    fn literals_and_the_order_below_the_top_level_are_bound() {
        let id = |json| Arguments::parse(json).unwrap().order_id();
        let sorted = id(r#"{"a":[{"x":1,"y":1}],"b":{"y":1,"x":1}}"#);

        assert_eq!(id(r#"{"b":{"y":1,"x":1},"a":[{"x":1,"y":1}]}"#), sorted);
        assert_ne!(id(r#"{"b":{"x":1,"y":1},"a":[{"y":1,"x":1}]}"#), sorted);
        assert_ne!(id(r#"{"a":[{"y":1,"x":1}],"b":{"y":1,"x":1}}"#), sorted);
        assert_eq!(id(r#"{"b":{"x":1},"a":[1,2.5]}"#), None);
        assert_ne!(id(r#"{"a":1.10,"b":1.1}"#), id(r#"{"a":1.1,"b":1.10}"#));
    }

    /// Approvals store digests of these forms. JavaScript's `JSON.stringify` computed them.
    #[test]
    fn the_canonical_form_of_a_number_never_changes() {
        for (literal, expected) in [
            ("-0", "0"),
            ("0.0", "0"),
            ("1.0", "1"),
            ("1E2", "100"),
            ("4.50", "4.5"),
            ("-1.5e-3", "-0.0015"),
            ("0.000001", "0.000001"),
            ("0.0000009999999999999997", "9.999999999999997e-7"),
            ("1e-7", "1e-7"),
            ("5e-324", "5e-324"),
            ("2.2250738585072014e-308", "2.2250738585072014e-308"),
            ("0.10000000000000001", "0.1"),
            ("0.30000000000000004", "0.30000000000000004"),
            ("333333333.33333329", "333333333.3333333"),
            ("1424953923781206.3", "1424953923781206.2"),
            ("9.007199254740991e15", "9007199254740991"),
        ] {
            assert_eq!(canonical_number(literal), expected, "{literal}");
        }
    }

    /// Approvals store this ID. Python's `hashlib` and `base64` computed it.
    #[test]
    fn the_order_id_of_given_arguments_never_changes() {
        let arguments = Arguments::parse(r#"{"sort":{"é":2,"a":1.0}}"#).unwrap();
        let expected = "member-order:M4R0feh8CmG7U1yp0inSrj_ukd5f6JCv-TiyKe4qEoU";
        assert_eq!(arguments.order_id().as_deref(), Some(expected));
    }

    /// Folding selects the arguments that events record. Python's `str.casefold` computed these.
    #[test]
    fn the_folded_form_of_a_name_never_changes() {
        for (name, expected) in [
            ("Amount_1", "amount_1"),
            ("ſ\u{212a}", "sk"),
            ("Straßeẞ", "strassess"),
            ("ΣΑΣς", "σασσ"),
            ("İIı", "i\u{307}iı"),
            ("ﬁǅ", "fiǆ"),
            ("\u{ab70}\u{13a0}", "\u{13a0}\u{13a0}"),
        ] {
            assert_eq!(folded(name), expected, "{name}");
            assert!(folds_to(name, expected), "{name}");
        }
    }
}
