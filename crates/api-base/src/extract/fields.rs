//! Validates JSON objects field by field and reports all errors in one response.
//!
//! [`request_body!`] declares a body with one rule per field. A rule converts a JSON value to the
//! field's type, or returns an error describing the allowed values. This is hand-written because
//! serde, and the validators built on it, stop at the first type error. `deserr` reports all
//! errors, but we would still have to write the rules and messages, which are most of this code.

use authrai_core::limits;
use authrai_text::spelling::nearest;
use serde_json::Value;

use crate::problem::FieldError;

/// A request body. Implement it by hand only if its fields depend on each other, or if another
/// module declares the type.
pub trait FromFields: Sized + Send + 'static {
    /// Reads the fields. Returns `None` only after an error was recorded in `fields`.
    fn read(fields: &mut Fields) -> Option<Self>;
}

/// Reads the fields of both `A` and `B` from the same object.
impl<A: FromFields, B: FromFields> FromFields for (A, B) {
    fn read(fields: &mut Fields) -> Option<Self> {
        // Read both before the first `?`, so that every error is reported.
        let first = A::read(fields);
        let second = B::read(fields);
        Some((first?, second?))
    }
}

/// Declares a request body: its struct, its schema in the OpenAPI document, and its [`FromFields`].
///
/// A field has the form `presence name: T as Schema = rule,`; a `bool` needs no schema and no rule.
/// `presence` names the [`Fields`] method that reads the field:
///
/// | Presence | Field type | May be omitted | May be null |
/// | --- | --- | --- | --- |
/// | `required` | `T` | no | no |
/// | `optional` | `Option<T>` | yes | yes, same as omitting it |
/// | `omittable` | `Option<T>` | yes | no, so responses omit `None` too |
/// | `changeable` | `Option<T>` | yes, keeps the value | no |
/// | `clearable` | `Option<Option<T>>` | yes | yes, clears the value |
///
/// With `required_verbatim` and `optional_verbatim`, the rule also gets the field's source text.
#[macro_export]
macro_rules! request_body {
    ($(#[$meta:meta])* pub struct $name:ident { $($fields:tt)+ }) => {
        request_body!(@next [$(#[$meta])* $name] [] $($fields)+);
    };

    // Each step moves one field to the processed list.
    (@next $head:tt $done:tt $(#[$meta:meta])* $presence:ident $field:ident: bool, $($rest:tt)*) => {
        request_body!(@next $head $done
            $(#[$meta])* $presence $field: bool as bool = $crate::extract::rules::boolean, $($rest)*);
    };
    (@next $head:tt $done:tt
        $(#[$meta:meta])* $presence:ident $field:ident: $type:ty as $schema:ty = $rule:expr,
        $($rest:tt)*
    ) => {
        request_body!(@type $presence $type, $schema,
            $head $done [$(#[$meta])* $presence $field = $rule] $($rest)*);
    };
    (@type required $type:ty, $schema:ty, $($rest:tt)+) => {
        request_body!(@add [$type, (value_type = $schema) ?] $($rest)+);
    };
    (@type optional $type:ty, $schema:ty, $($rest:tt)+) => {
        request_body!(@add [Option<$type>, (value_type = Option<$schema>)] $($rest)+);
    };
    (@type required_verbatim $($rest:tt)+) => {
        request_body!(@type required $($rest)+);
    };
    (@type optional_verbatim $($rest:tt)+) => {
        request_body!(@type optional $($rest)+);
    };
    (@type omittable $type:ty, $schema:ty, $head:tt $done:tt [$($field:tt)+] $($rest:tt)*) => {
        request_body!(@type changeable $type, $schema, $head $done
            [#[serde(skip_serializing_if = "Option::is_none")] $($field)+] $($rest)*);
    };
    (@type changeable $type:ty, $schema:ty, $($rest:tt)+) => {
        request_body!(@add [Option<$type>, (value_type = $schema, required = false)] $($rest)+);
    };
    (@type clearable $type:ty, $schema:ty, $($rest:tt)+) => {
        request_body!(@add [Option<Option<$type>>, (value_type = Option<$schema>)] $($rest)+);
    };
    (@add $type:tt $head:tt [$($done:tt)*] $field:tt $($rest:tt)*) => {
        request_body!(@next $head [$($done)* $field $type] $($rest)*);
    };

    (@next [$(#[$meta:meta])* $name:ident] [$(
        [$(#[$field_meta:meta])* $presence:ident $field:ident = $rule:expr]
        [$type:ty, $schema:tt $($or_return:tt)?]
    )+]) => {
        #[derive(Debug, utoipa::ToSchema)]
        $(#[$meta])*
        #[serde(deny_unknown_fields)]
        pub struct $name {
            $( #[schema $schema] $(#[$field_meta])* pub $field: $type, )+
        }

        impl $crate::extract::FromFields for $name {
            fn read(fields: &mut $crate::extract::Fields) -> Option<Self> {
                // Read all fields before the first `?`, so that every error is reported.
                let values = ($( fields.$presence(stringify!($field), $rule), )+);
                // Bind them only now, because a field's name could shadow a later field's rule.
                let ($($field,)+) = values;
                Some(Self { $( $field $(: $field $or_return)? ),+ })
            }
        }
    };
}
pub use request_body;

/// The errors of one field. Each has a path inside the field (`[2]`, `.key`, or empty for the field
/// itself) and a message.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct FieldErrors(pub Vec<(String, String)>);

impl FieldErrors {
    /// Adds the errors for the value at `path`, up to the per-response limit.
    pub fn add(&mut self, path: &str, inner: impl Into<Self>) {
        let room = limits::FIELD_ERRORS_MAX.saturating_sub(self.0.len());
        let Self(inner) = inner.into();
        for (subpath, message) in inner.into_iter().take(room) {
            self.0.push((format!("{path}{subpath}"), message));
        }
    }
}

impl<M: Into<String>> From<M> for FieldErrors {
    fn from(message: M) -> Self {
        Self(vec![(String::new(), message.into())])
    }
}

/// The result of a rule.
pub type Checked<T> = Result<T, FieldErrors>;

/// An object's unread fields and the errors so far.
#[derive(Debug, Default)]
pub struct Fields {
    /// Sorted by name. Requests have few fields, so a `Vec` beats a map.
    unread: Vec<(String, Value)>,
    /// The JSON that the object was parsed from, if it is known.
    source: Option<Vec<u8>>,
    errors: FieldErrors,
    /// The field names read so far, when called from [`names_of`].
    names: Option<Vec<String>>,
}

const MISSING: &str = "is required";
/// The maximum number of unknown fields per object that get a suggestion, since suggestions are
/// slow.
const SUGGESTIONS_MAX: usize = 5;

/// Reads a whole body.
pub fn read<T: FromFields>(body: Value) -> Result<T, Vec<FieldError>> {
    read_with_source(body, None)
}

pub(super) fn read_with_source<T: FromFields>(
    body: Value,
    source: Option<Vec<u8>>,
) -> Result<T, Vec<FieldError>> {
    read_inner(body, source).map_err(|FieldErrors(errors)| {
        errors
            .into_iter()
            .map(|(field, message)| FieldError {
                field: if field.is_empty() { "body".into() } else { field },
                message,
            })
            .collect()
    })
}

/// Accepts an object with the fields of `T`.
pub fn object<T: FromFields>(value: Value) -> Checked<T> {
    object_with_source(value, None)
}

/// Accepts an [`object`] whose verbatim fields come from `source`, the JSON of `value`.
pub fn object_with_source<T: FromFields>(value: Value, source: Option<&str>) -> Checked<T> {
    read_inner(value, source.map(Vec::from)).map_err(|FieldErrors(errors)| {
        FieldErrors(
            errors.into_iter().map(|(path, message)| (to_subpath(&path), message)).collect(),
        )
    })
}

fn to_subpath(path: &str) -> String {
    if path.is_empty() || path.starts_with('[') { path.into() } else { format!(".{path}") }
}

fn read_inner<T: FromFields>(value: Value, source: Option<Vec<u8>>) -> Checked<T> {
    let Value::Object(unread) = value else {
        return Err(format!("must be a JSON object; got {}", a_kind(&value)).into());
    };

    let mut fields = Fields { unread: unread.into_iter().collect(), source, ..Fields::default() };
    let parsed = T::read(&mut fields);
    if !fields.unread.is_empty() {
        fields.report_unread(&names_of::<T>());
    }

    match parsed {
        Some(parsed) if fields.has_no_errors() => Ok(parsed),
        _ => Err(fields.errors),
    }
}

/// Returns the names of all fields that `T` reads.
fn names_of<T: FromFields>() -> Vec<String> {
    let mut fields = Fields { names: Some(Vec::new()), ..Fields::default() };
    T::read(&mut fields);
    fields.names.unwrap_or_default()
}

/// Returns the type of a value, for error messages.
pub fn a_kind(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "a boolean",
        Value::Number(_) => "a number",
        Value::String(_) => "a string",
        Value::Array(_) => "an array",
        Value::Object(_) => "an object",
    }
}

/// Truncates a client-supplied name for an error message.
pub fn shortened(name: &str) -> String {
    const SHOWN_MAX_CHARS: usize = 64;
    let mut text: String = name
        .chars()
        .take(SHOWN_MAX_CHARS)
        .map(|c| if c.is_control() { '\u{fffd}' } else { c })
        .collect();
    if name.chars().nth(SHOWN_MAX_CHARS).is_some() {
        text.push('…');
    }
    text
}

impl Fields {
    fn take(&mut self, name: &str) -> Option<Value> {
        if let Some(names) = &mut self.names {
            names.push(name.to_owned());
        }

        let index = self.unread.iter().position(|(key, _)| key == name)?;
        let (_, value) = self.unread.remove(index);
        Some(value)
    }

    /// Records an error for each unknown field. A misspelled required field is reported once, with
    /// a suggestion.
    fn report_unread(&mut self, valid_names: &[String]) {
        let room = limits::FIELD_ERRORS_MAX.saturating_sub(self.errors.0.len());
        for (index, (name, _)) in self.unread.iter().take(room).enumerate() {
            let mut message = authrai_core::wording::UNKNOWN_FIELD.to_owned();
            if index < SUGGESTIONS_MAX
                && let Some(nearest) = nearest(name, valid_names.iter().map(String::as_str))
            {
                message += &format!("; did you mean {nearest}?");
                self.errors.0.retain(|(field, message)| field != nearest || message != MISSING);
            }
            self.errors.0.push((shortened(name), message));
        }
    }

    /// Reads a required field.
    pub fn required<T>(&mut self, name: &str, rule: impl FnOnce(Value) -> Checked<T>) -> Option<T> {
        match self.take(name) {
            None => {
                self.add_error(name, MISSING);
                None
            }
            Some(Value::Null) => {
                self.add_error(name, "is required; got null");
                None
            }
            Some(value) => self.check(name, value, rule),
        }
    }

    /// Reads an optional field. Null means that the field is absent.
    pub fn optional<T>(&mut self, name: &str, rule: impl FnOnce(Value) -> Checked<T>) -> Option<T> {
        match self.take(name) {
            None | Some(Value::Null) => None,
            Some(value) => self.check(name, value, rule),
        }
    }

    /// Reads a required field whose member order and number literals matter.
    pub fn required_verbatim<T>(
        &mut self,
        name: &str,
        rule: impl FnOnce(Value, &str) -> Checked<T>,
    ) -> Option<T> {
        let value = self.required(name, Ok)?;
        self.check_verbatim(name, value, rule)
    }

    /// Reads an optional field whose member order and number literals matter.
    pub fn optional_verbatim<T>(
        &mut self,
        name: &str,
        rule: impl FnOnce(Value, &str) -> Checked<T>,
    ) -> Option<T> {
        let value = self.optional(name, Ok)?;
        self.check_verbatim(name, value, rule)
    }

    /// Reads a field that may be omitted but must not be null. A null is probably a mistake, such
    /// as an unset variable or a YAML key whose items are commented out.
    pub fn omittable<T>(
        &mut self,
        name: &str,
        rule: impl FnOnce(Value) -> Checked<T>,
    ) -> Option<T> {
        match self.take(name)? {
            Value::Null => {
                self.add_error(name, "has no value; give it one, or remove the key");
                None
            }
            value => self.check(name, value, rule),
        }
    }

    /// Reads a removable merge patch field (RFC 7396). `None` keeps the old value, and `Some(None)`
    /// removes it.
    pub fn clearable<T>(
        &mut self,
        name: &str,
        rule: impl FnOnce(Value) -> Checked<T>,
    ) -> Option<Option<T>> {
        match self.take(name)? {
            Value::Null => Some(None),
            value => self.check(name, value, rule).map(Some),
        }
    }

    /// Reads a merge patch field that can be changed but not removed.
    pub fn changeable<T>(
        &mut self,
        name: &str,
        rule: impl FnOnce(Value) -> Checked<T>,
    ) -> Option<T> {
        match self.take(name)? {
            Value::Null => {
                self.add_error(name, "cannot be null: omit it to keep the current value");
                None
            }
            value => self.check(name, value, rule),
        }
    }

    /// Records an error that depends on several fields.
    pub fn add_error(&mut self, name: &str, message: impl Into<String>) {
        self.errors.0.push((name.into(), message.into()));
    }

    /// Whether no errors have been recorded.
    pub fn has_no_errors(&self) -> bool {
        self.errors.0.is_empty()
    }

    /// Returns a field's original JSON text. The source is reparsed on demand, so that requests
    /// without the field do no extra work.
    fn source_of(&self, name: &str) -> Option<&str> {
        authrai_json::verbatim::member(str::from_utf8(self.source.as_deref()?).ok()?, name)
    }

    fn check_verbatim<T>(
        &mut self,
        name: &str,
        value: Value,
        rule: impl FnOnce(Value, &str) -> Checked<T>,
    ) -> Option<T> {
        let checked = if let Some(json) = self.source_of(name) {
            rule(value, json)
        } else {
            let json = value.to_string();
            rule(value, &json)
        };
        checked.map_err(|errors| self.errors.add(name, errors)).ok()
    }

    fn check<T>(
        &mut self,
        name: &str,
        value: Value,
        rule: impl FnOnce(Value) -> Checked<T>,
    ) -> Option<T> {
        rule(value).map_err(|errors| self.errors.add(name, errors)).ok()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::extract::rules::{array, integer, text};

    request_body! {
        #[derive(PartialEq)]
        pub struct Sample {
            required name: String as String = text(1..=5),
            optional ttl: u64 as u64 = integer(1..=9, "seconds"),
            clearable note: String as String = text(0..=5),
            optional inner: Vec<Inner> as Vec<Inner> = array(0..=2, object),
        }
    }

    request_body! {
        #[derive(PartialEq)]
        pub struct Inner {
            required size: u64 as u64 = integer(0..=9, ""),
        }
    }

    #[test]
    fn null_means_absent_except_in_a_field_that_can_be_removed() {
        let read: Sample = read(json!({"name": "a", "ttl": null, "note": null})).unwrap();
        assert_eq!(read, Sample { name: "a".into(), ttl: None, note: Some(None), inner: None });
    }

    #[test]
    fn all_invalid_fields_are_named_with_their_paths() {
        let body = json!({
            "name": null,
            "ttl": 0,
            "note": 7,
            "inner": [{"size": 1}, {"size": 10, "seize": 1}],
            "nmae": "x",
        });
        let errors = read::<Sample>(body).unwrap_err();
        let said: Vec<_> =
            errors.iter().map(|error| format!("{}: {}", error.field, error.message)).collect();
        assert_eq!(
            said,
            [
                "name: is required; got null",
                "ttl: must be between 1 and 9 seconds; got 0",
                "note: must be a string; got a number",
                "inner[1].size: must be between 0 and 9; got 10",
                "inner[1].seize: is not a field of this request; did you mean size?",
                "nmae: is not a field of this request; did you mean name?",
            ]
        );
    }

    #[test]
    fn a_misspelled_field_is_one_error_with_a_suggestion() {
        let errors = read::<Sample>(json!({"nmae": "a"})).unwrap_err();
        let said = errors.iter().map(|error| (error.field.as_str(), error.message.as_str()));
        let expected = ("nmae", "is not a field of this request; did you mean name?");
        assert_eq!(said.collect::<Vec<_>>(), [expected]);
    }

    #[test]
    fn errors_per_response_are_bounded() {
        let unknown: serde_json::Map<String, Value> =
            (0..5_000).map(|n| (format!("x{n}"), Value::Null)).collect();
        let nested: Vec<_> = (0..2).map(|_| Value::Object(unknown.clone())).collect();
        for body in [Value::Object(unknown.clone()), json!({ "name": "a", "inner": nested })] {
            let errors = read::<Sample>(body).unwrap_err();
            assert!((limits::FIELD_ERRORS_MAX..110).contains(&errors.len()), "{}", errors.len());
        }
    }

    #[test]
    fn a_body_must_be_an_object() {
        let errors = read::<Sample>(json!([1])).unwrap_err();
        assert_eq!(errors[0].field, "body");
        assert_eq!(errors[0].message, "must be a JSON object; got an array");
    }
}
