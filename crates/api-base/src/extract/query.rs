//! Validates query strings and reports all errors in one response, as [`super::fields`] does for
//! bodies.
//!
//! Malformed percent-encoding and numbers return 400. Unknown enum values, unknown or duplicate
//! parameters and out-of-range numbers return 422.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
    ops::RangeInclusive,
};

use authrai_protocol::limits::PARAMETERS_MAX;
use axum::{extract::FromRequestParts, http::request::Parts};
use percent_encoding::percent_decode_str;

use super::{fields::shortened, rules};
use crate::problem::{Code, FieldError, Problem};

/// The query parameters of a route. Most are declared with [`query_parameters!`].
pub trait FromQuery: Sized {
    /// Reads the parameters. The result is discarded if `parameters` recorded an error.
    fn read(parameters: &mut Parameters) -> Self;
}

/// Declares optional query parameters: their struct, their description in the OpenAPI document, and
/// their [`FromQuery`].
///
/// A parameter has the form `name: T as Schema = method(arguments),`. The [`Parameters`] method reads
/// it into an `Option<T>`. A final `check = function` validates parameters that depend on each other.
#[macro_export]
macro_rules! query_parameters {
    (
        $(#[$meta:meta])*
        pub struct $name:ident {$(
            $(#[$field_meta:meta])*
            $field:ident: $type:ty as $schema:ty = $method:ident($($argument:expr),+),
        )+}
        $(check = $check:expr)?
    ) => {
        #[derive(Debug, utoipa::IntoParams)]
        #[into_params(parameter_in = Query)]
        $(#[$meta])*
        pub struct $name {
            $( #[param(value_type = Option<$schema>)] $(#[$field_meta])* pub $field: Option<$type>, )+
        }

        impl $crate::extract::FromQuery for $name {
            fn read(parameters: &mut $crate::extract::Parameters) -> Self {
                let query = Self { $( $field: parameters.$method(stringify!($field), $($argument),+), )+ };
                $( $check(&query, parameters); )?
                query
            }
        }
    };
}
pub use query_parameters;

/// A valid query string.
#[derive(Debug)]
pub struct Query<T>(pub T);

impl FromQuery for () {
    fn read(_: &mut Parameters) {}
}

/// Reads the parameters of `T` and then those of `U` from the same query string.
impl<T: FromQuery, U: FromQuery> FromQuery for (T, U) {
    fn read(parameters: &mut Parameters) -> Self {
        (T::read(parameters), U::read(parameters))
    }
}

impl<S: Send + Sync, T: FromQuery> FromRequestParts<S> for Query<T> {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Problem> {
        read(parts.uri.query().unwrap_or_default()).map(Self)
    }
}

/// The unread parameters and the errors so far.
#[derive(Debug, Default)]
pub struct Parameters<'a> {
    unread: Vec<(Cow<'a, str>, Cow<'a, str>)>,
    unreadable: Vec<FieldError>,
    invalid: Vec<FieldError>,
}

/// Reads a query string.
///
/// # Errors
///
/// A 400 or 422 that lists each invalid parameter.
pub fn read<T: FromQuery>(query: &str) -> Result<T, Problem> {
    let mut parameters = Parameters::default();
    let pairs = query.split('&');
    if query.len() >= PARAMETERS_MAX && pairs.clone().nth(PARAMETERS_MAX).is_some() {
        let detail = format!("The query string has more than {PARAMETERS_MAX} parameters.");
        return Err(Code::INVALID_QUERY.problem(detail));
    }

    for pair in pairs.filter(|pair| !pair.is_empty()) {
        parameters.unread.push(decode_pair(pair).ok_or_else(|| {
            Code::INVALID_QUERY.problem("The query string is not percent-encoded UTF-8.")
        })?);
    }

    let parsed = T::read(&mut parameters);
    for name in parameters.names_after("") {
        parameters.add_error(&name, "is not a parameter of this route");
    }

    if !parameters.unreadable.is_empty() {
        let problem = Code::INVALID_QUERY.problem("The query string is malformed; see errors.");
        return Err(Problem { errors: parameters.unreadable, ..problem });
    }
    if !parameters.invalid.is_empty() {
        return Err(Problem::invalid(parameters.invalid));
    }
    Ok(parsed)
}

fn decode_pair(pair: &str) -> Option<(Cow<'_, str>, Cow<'_, str>)> {
    let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
    Some((decode(name)?, decode(value)?))
}

/// Decodes a name or value, treating `+` as a space. Returns `None` for invalid UTF-8 or an
/// incomplete escape, which `percent_encoding` would accept.
fn decode(text: &str) -> Option<Cow<'_, str>> {
    if !text.bytes().any(|byte| matches!(byte, b'%' | b'+')) {
        return Some(text.into());
    }
    if !text.split('%').skip(1).all(starts_with_hex_pair) {
        return None;
    }

    let text = text.replace('+', " ");
    let decoded = percent_decode_str(&text).decode_utf8().ok()?;
    Some(decoded.into_owned().into())
}

fn starts_with_hex_pair(text: &str) -> bool {
    text.as_bytes().get(..2).is_some_and(|digits| digits.iter().all(u8::is_ascii_hexdigit))
}

impl<'a> Parameters<'a> {
    /// Takes the value of a parameter that may appear at most once.
    fn take(&mut self, name: &str) -> Option<Cow<'a, str>> {
        let (earlier, text) = self.repeated(name).enumerate().last()?;
        if earlier > 0 {
            self.add_error(name, "is given more than once");
        }
        Some(text)
    }

    /// Records an error if the parameter is absent.
    pub fn require(&mut self, name: &str) {
        if self.unread.iter().all(|(key, _)| key != name) {
            self.add_error(name, "is required");
        }
    }

    /// Takes all values of a repeatable parameter.
    pub fn repeated(&mut self, name: &str) -> impl Iterator<Item = Cow<'a, str>> {
        self.unread.extract_if(.., move |(key, _)| key == name).map(|(_, text)| text)
    }

    /// Reads an integer in `range`.
    pub fn integer(&mut self, name: &str, range: RangeInclusive<u64>) -> Option<u64> {
        let text = self.take(name)?;
        let digits = text.strip_prefix('-').unwrap_or(&text);
        if digits.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
            let message = "must be a whole number".to_owned();
            self.unreadable.push(FieldError { field: name.into(), message });
            return None;
        }

        let number = text.parse().ok().filter(|number| range.contains(number));
        if number.is_none() {
            let (min, max) = range.into_inner();
            let got = shortened(&text);
            self.add_error(name, format!("must be between {min} and {max}; got {got}"));
        }
        number
    }

    /// Reads one of `values` by name.
    pub fn one_of<T: Copy, const N: usize>(
        &mut self,
        name: &str,
        values: [T; N],
        word: fn(T) -> &'static str,
    ) -> Option<T> {
        self.read_with(name, |text| {
            values
                .into_iter()
                .find(|value| word(*value) == text)
                .ok_or_else(|| format!("must be one of: {}", values.map(word).join(", ")))
        })
    }

    /// Parses a parameter as a `T`. `expected` completes the message "must be …".
    pub fn parsed<T: std::str::FromStr>(&mut self, name: &str, expected: &str) -> Option<T> {
        self.read_with(name, |text| text.parse().map_err(|_| format!("must be {expected}")))
    }

    /// Reads a string that has no control characters and whose length is within `chars`.
    pub fn text(&mut self, name: &str, chars: RangeInclusive<usize>) -> Option<String> {
        self.read_with(name, |text| rules::check_line(text, &chars).map(|()| text.to_owned()))
    }

    /// Reads each `name.<key>=<value>` as one entry. Keys and values follow [`Self::text`].
    pub fn map(
        &mut self,
        name: &str,
        key_max_chars: usize,
        value_max_chars: usize,
    ) -> Option<BTreeMap<String, String>> {
        let mut entries = BTreeMap::new();
        for key in self.names_after(&format!("{name}.")) {
            let name = format!("{name}.{key}");
            let value = self.text(&name, 0..=value_max_chars);
            if let Err(message) = rules::check_line(&key, &(1..=key_max_chars)) {
                self.add_error(&name, format!("after the dot {message}"));
            }
            if let Some(value) = value {
                entries.insert(key, value);
            }
        }

        (!entries.is_empty()).then_some(entries)
    }

    /// Returns the unread names that start with `prefix`, with the prefix stripped.
    fn names_after(&self, prefix: &str) -> Vec<String> {
        let names = self.unread.iter().filter_map(|(name, _)| name.strip_prefix(prefix));
        names.collect::<BTreeSet<_>>().into_iter().map(str::to_owned).collect()
    }

    /// Parses a parameter with `read`, whose error describes the allowed values.
    pub fn read_with<T>(
        &mut self,
        name: &str,
        read: impl FnOnce(&str) -> Result<T, String>,
    ) -> Option<T> {
        read(&self.take(name)?).map_err(|message| self.add_error(name, message)).ok()
    }

    /// Records that the parameter is invalid.
    pub fn add_error(&mut self, name: &str, message: impl Into<String>) {
        self.invalid.push(FieldError { field: shortened(name), message: message.into() });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, PartialEq)]
    struct Sample(Option<u64>, Option<bool>);

    impl FromQuery for Sample {
        fn read(parameters: &mut Parameters) -> Self {
            let limit = parameters.integer("limit", 1..=100);
            let word = |on| if on { "on" } else { "off" };
            Self(limit, parameters.one_of("status", [true, false], word))
        }
    }

    fn outcome(query: &str) -> Result<Sample, (u16, Vec<String>)> {
        read(query).map_err(|problem: Problem| {
            let names = problem.errors.iter().map(|error| error.field.clone()).collect();
            (problem.code.status, names)
        })
    }

    #[test]
    fn a_valid_query_is_read() {
        assert_eq!(outcome(""), Ok(Sample(None, None)));
        assert_eq!(outcome("limit=100&status=off"), Ok(Sample(Some(100), Some(false))));
        assert_eq!(outcome("%6cimit=1&&"), Ok(Sample(Some(1), None)));
    }

    #[test]
    fn malformed_is_400_and_not_allowed_is_422() {
        for (query, status, named) in [
            ("limit=x", 400, &["limit"][..]),
            ("limit=", 400, &["limit"]),
            ("limit=1.5", 400, &["limit"]),
            ("limit=%ff", 400, &[]),
            ("limit=%f", 400, &[]),
            ("limit=0", 422, &["limit"]),
            ("limit=101", 422, &["limit"]),
            ("limit=-1", 422, &["limit"]),
            ("limit=99999999999999999999999", 422, &["limit"]),
            ("limit=1&limit=2", 422, &["limit"]),
            ("status=maybe&limit=0", 422, &["limit", "status"]),
            ("stauts=on", 422, &["stauts"]),
        ] {
            let named = named.iter().map(|name| (*name).to_owned()).collect();
            assert_eq!(outcome(query), Err((status, named)), "{query}");
        }
    }
}
