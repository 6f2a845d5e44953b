//! Declares events along with their audit log name, subject and data.
//!
//! The hash chain covers all three, so an event must always serialize identically. Events must
//! never contain a secret or its hash.

use serde_json::{Map, Value};

use super::{
    Millis,
    id::{AgentId, PolicyId, TokenId},
};
use crate::{fields::Fields, rfc3339};

/// The fields of a JSON object. Frequent events use `Fields` instead, which is much faster.
pub type Data = Map<String, Value>;

/// Event data. All numbers must be integers.
pub(super) trait Canonical {
    /// Returns the RFC 8785 form.
    fn canonical(self) -> Vec<u8>;
}

/// `serde_json` output matches RFC 8785, except that it sorts keys by bytes rather than UTF-16 code
/// units. The two orders agree for ASCII keys, and `serde_json` is seven times faster than the RFC
/// 8785 library.
impl Canonical for Data {
    fn canonical(self) -> Vec<u8> {
        let json = if has_ascii_names(&self) {
            serde_json::to_vec(&self)
        } else {
            serde_json_canonicalizer::to_vec(&self)
        };
        json.expect("strings, small integers and maps of them have a JSON form")
    }
}

fn has_ascii_names(object: &Data) -> bool {
    fn value_has_ascii_names(value: &Value) -> bool {
        match value {
            Value::Object(object) => has_ascii_names(object),
            Value::Array(items) => items.iter().all(value_has_ascii_names),
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => true,
        }
    }

    object.iter().all(|(name, value)| name.is_ascii() && value_has_ascii_names(value))
}

impl Canonical for Fields {
    fn canonical(self) -> Vec<u8> {
        self.into_json()
    }
}

/// The resources that an event is about, for the audit log's columns and filters.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Subject {
    /// The agent concerned.
    pub agent: Option<AgentId>,
    /// The token concerned.
    pub token: Option<TokenId>,
    /// The policy concerned.
    pub policy: Option<PolicyId>,
}

impl From<AgentId> for Subject {
    fn from(id: AgentId) -> Self {
        Self { agent: Some(id), ..Self::default() }
    }
}

impl From<PolicyId> for Subject {
    fn from(id: PolicyId) -> Self {
        Self { policy: Some(id), ..Self::default() }
    }
}

/// Declares an event enum. Each audited variant is followed by its name, an optional [`Subject`]
/// and its [`Data`]; the last two may use the variant's fields. The remaining variants are
/// bookkeeping events, which never appear in audit logs or webhooks. Each name needs an entry in
/// [`crate::catalog`].
macro_rules! events {
    (@subject) => { $crate::Subject::default() };
    (@subject $subject:expr) => { $subject.into() };
    (
        $(#[$meta:meta])*
        pub enum $name:ident {
            $(
                $(#[$audited_meta:meta])*
                $audited:ident($($field:ident: $type:ty),+) =
                    $text:literal $(about $subject:expr)?, $data:expr;
            )*
        }
        bookkeeping {
            $( $(#[$other_meta:meta])* $other:ident($($other_type:ty),+); )*
        }
    ) => {
        $(#[$meta])*
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub enum $name {
            $( $(#[$audited_meta])* $audited($($type),+), )*
            $( $(#[$other_meta])* $other($($other_type),+), )*
        }

        #[allow(unused_variables, reason = "a subject or data need not use every field")]
        impl $name {
            /// The names of all audited events of this kind.
            #[cfg(test)]
            pub(crate) const NAMES: &[&str] = &[$($text),*];

            pub(crate) fn name(&self) -> Option<&'static str> {
                match self {
                    $( Self::$audited(..) => Some($text), )*
                    $( Self::$other(..) => None, )*
                }
            }

            pub(crate) fn subject(&self) -> $crate::Subject {
                match self {
                    $( Self::$audited($($field),+) => events!(@subject $($subject)?), )*
                    $( Self::$other(..) => $crate::Subject::default(), )*
                }
            }

            pub(crate) fn data(&self) -> Vec<u8> {
                use $crate::audited::Canonical;
                match self {
                    $( Self::$audited($($field),+) => $data.canonical(), )*
                    $( Self::$other(..) => $crate::Data::new().canonical(), )*
                }
            }
        }
    };
}

pub(super) use events;

/// Unwraps `members`, which must be a JSON object.
pub(super) fn object(members: Value) -> Data {
    match members {
        Value::Object(members) => members,
        _ => Data::new(),
    }
}

/// Sets `field` to `value`, unless `value` is `None`. If that changes the field, adds `name` to
/// `changed`, so that the event lists only the fields that really changed.
pub(super) fn set<T: PartialEq + Clone>(
    field: &mut T,
    value: &Option<T>,
    name: &'static str,
    changed: &mut Vec<&'static str>,
) {
    if let Some(value) = value
        && field != value
    {
        field.clone_from(value);
        if !changed.contains(&name) {
            changed.push(name);
        }
    }
}

/// Returns the members with these names.
pub(super) fn only(mut all: Data, names: &[&str]) -> Data {
    all.retain(|name, _| names.contains(&name.as_str()));
    all
}

/// Builds an update event's data: the `kept` fields of `new`, plus `changes`, which maps each
/// `changed` field to `{"from":…,"to":…}`. A redacted change (a secret, personal data or a URL
/// query) appears as `{}`.
pub(super) fn change(mut old: Data, new: Data, changed: &[&str], kept: &[&str]) -> Data {
    let mut changes = Data::new();
    for &name in changed {
        // A field that a later version added is omitted while it is unused.
        let from = old.remove(name).unwrap_or_default();
        let to = new.get(name).unwrap_or(&Value::Null);

        let mut values = Data::new();
        if from != *to {
            values.insert("from".into(), from);
            values.insert("to".into(), to.clone());
        }
        changes.insert(name.to_owned(), values.into());
    }

    let mut data = only(new, kept);
    data.insert("changes".into(), changes.into());
    data
}

/// Returns the names of the fields that are marked as changed.
pub(super) fn marked(fields: &[(&'static str, bool)]) -> Vec<&'static str> {
    fields.iter().filter(|(_, is_changed)| *is_changed).map(|(name, _)| *name).collect()
}

/// Strips a URL's userinfo, query and fragment, which often hold secrets. Non-URLs are returned
/// unchanged.
pub fn without_secrets(text: &str) -> String {
    if !text.bytes().any(|byte| matches!(byte, b'@' | b'?' | b'#')) {
        return text.to_owned();
    }

    let start = text.split(['?', '#']).next().unwrap_or_default();
    let Some((scheme, rest)) = start.split_once("://") else {
        return if start.contains(':') { start } else { text }.to_owned();
    };

    let authority = rest.split(['/', '\\']).next().unwrap_or_default();
    let host_start = authority.rfind('@').map_or(0, |at| at + 1);
    format!("{scheme}://{}", &rest[host_start..])
}

/// Returns only the scheme, host and port of a URL. For many webhook receivers, such as Slack, the
/// path is the secret.
pub fn origin_only(url: &str) -> String {
    let (scheme, rest) = url.split_once(':').unwrap_or_default();
    // URL parsers accept any number of slashes or backslashes after the scheme.
    let rest = rest.trim_start_matches(['/', '\\']);
    let authority = rest.split(['/', '\\', '?', '#']).next().unwrap_or_default();
    let host = authority.rsplit('@').next().unwrap_or_default();
    format!("{scheme}://{host}")
}

pub(super) fn time(at: Millis) -> String {
    rfc3339::seconds(at / 1000)
}

#[cfg(test)]
mod tests {
    use proptest::{collection::vec, prelude::*};
    use serde_json::json;

    use super::*;

    #[test]
    fn origin_contains_no_secret_for_any_url_spelling() {
        for rest in
            ["//a:1/secret", "a:1/x@secret", "///u:secret@a:1", r"\\a:1\secret", "//a:1?secret"]
        {
            assert_eq!(origin_only(&format!("https:{rest}")), "https://a:1");
        }
    }

    proptest! {
        /// The chain hashes the serialized bytes, so both libraries must agree.
        #[test]
        fn ascii_keys_serialize_identically_in_both_libraries(
            members in vec(("[ -~]{0,9}", "(?s).{0,40}", any::<u64>()), 0..20),
        ) {
            let inner = members.iter().map(|(name, text, number)| {
                (name.clone(), json!([text, null, true, number >> 11]))
            });
            let inner: Map<String, Value> = inner.collect();
            let mut object = inner.clone();
            object.insert("inner".into(), inner.into());
            let canonical = serde_json_canonicalizer::to_string(&object).expect("canonical");
            prop_assert_eq!(object.canonical(), canonical.into_bytes());
        }
    }

    #[test]
    fn non_ascii_keys_sort_by_utf_16_code_units() {
        let object =
            Map::from_iter([("\u{ffff}".into(), json!(1)), ("\u{10000}".into(), json!(2))]);
        let text = "{\"inner\":{\"\u{10000}\":2,\"\u{ffff}\":1}}";
        let outer = Map::from_iter([("inner".into(), object.into())]);
        assert_eq!(outer.canonical(), text.as_bytes());
    }

    /// The chain hashes this text. Python's `json.dumps` writes the same.
    #[test]
    fn the_escapes_in_event_data_never_change() {
        for (text, escaped) in [
            ("\0\u{1}\u{b}\u{1f}", r"\u0000\u0001\u000b\u001f"),
            ("\u{8}\t\n\u{c}\r", r"\b\t\n\f\r"),
            ("\"\\", r#"\"\\"#),
            ("/<>&'", "/<>&'"),
            ("\u{7f}\u{80}é\u{2028}\u{feff}😀", "\u{7f}\u{80}é\u{2028}\u{feff}😀"),
        ] {
            // The name selects the library.
            for name in ["a", "é"] {
                let data =
                    Map::from_iter([(name.to_owned(), json!([text, -9_007_199_254_740_991_i64]))]);
                let expected = format!(r#"{{"{name}":["{escaped}",-9007199254740991]}}"#);
                assert_eq!(String::from_utf8(data.canonical()).unwrap(), expected);
            }
        }
    }
}
