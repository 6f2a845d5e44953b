//! The API's response types. `build.rs` generates them from the OpenAPI document, so renaming a
//! field or an enum value breaks the build of each command that reads it.
//!
//! The node may be older or newer than the CLI. Unknown fields are therefore ignored, missing ones
//! take their default, and unknown enum values are kept as strings. `--output json` prints the
//! original response, never one of these types.

use serde::{Deserialize, de::DeserializeOwned};
use serde_json::Value;

use crate::{Exit, Failure};

macro_rules! string_enum {
    ($name:ident { $($variant:ident = $value:literal,)+ }) => {
        #[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
        #[serde(from = "String")]
        pub enum $name {
            $($variant,)+
            /// A value from a newer node, or an empty string if the field is missing.
            Unrecognized(String),
        }

        impl $name {
            /// Returns the value as the API spells it.
            pub fn as_str(&self) -> &str {
                match self {
                    $(Self::$variant => $value,)+
                    Self::Unrecognized(value) => value,
                }
            }
        }

        impl From<String> for $name {
            fn from(value: String) -> Self {
                match value.as_str() {
                    $($value => Self::$variant,)+
                    _ => Self::Unrecognized(value),
                }
            }
        }

        impl Default for $name {
            fn default() -> Self {
                Self::Unrecognized(String::new())
            }
        }
    };
}

include!(concat!(env!("OUT_DIR"), "/model.rs"));

/// An audit event of any type, including one that this version does not know.
pub struct AuditEvent<'a> {
    /// The event's type, such as `token.issued`.
    pub name: &'a str,
    pub base: AuditEventBase,
    pub json: &'a Value,
}

impl<'a> AuditEvent<'a> {
    /// Reads the fields that all events have.
    pub fn new(json: &'a Value) -> Self {
        Self {
            name: json["event"].as_str().unwrap_or_default(),
            base: parse_or_default(json),
            json,
        }
    }
}

/// Reads a response, or a part of one.
///
/// # Errors
/// If a field has an unexpected type.
pub fn parse<T: DeserializeOwned>(response: &Value) -> Result<T, Failure> {
    T::deserialize(response).map_err(|error| {
        let message = format!(
            "cannot read the node's response: {error}. Run `authrai version` to compare versions, \
             or add -o json"
        );
        Failure::new(Exit::Data, message)
    })
}

/// Like [`parse`], for output that must not fail the command, such as the text around a new secret.
pub fn parse_or_default<T: DeserializeOwned + Default>(response: &Value) -> T {
    parse(response).unwrap_or_default()
}

/// Applies [`parse_or_default`] to each item of an array.
pub fn parse_items<T: DeserializeOwned + Default>(array: &Value) -> Vec<T> {
    array.as_array().into_iter().flatten().map(parse_or_default).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_response_from_another_version_is_readable() {
        let response = json!({"name": "a", "status": "dormant", "framework": null, "new": 1});
        let agent: Agent = parse(&response).unwrap();
        assert_eq!(agent.status.as_str(), "dormant");
        assert_eq!(agent.framework, None);
        assert_eq!(agent.owner, "");

        assert!(parse::<Agent>(&json!({"name": 1})).is_err());
    }

    #[test]
    fn an_approval_may_hold_a_verbatim_call() {
        let details = crate::verbatim::wrap("[{}]");
        parse::<Approval>(&json!({"request": {"authorization_details": details}})).unwrap();
    }
}
