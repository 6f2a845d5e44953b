//! The API's response types. `build.rs` generates them from the OpenAPI document, so renaming a
//! field or an enum value breaks the build of each command that reads it.
//!
//! A field that the document marks as required must be present, even if it is nullable. Filling in
//! a default could make a failure look like a success, or hide something from a reviewer.
//!
//! To support newer nodes, unknown fields are ignored and unknown enum values are kept as strings.
//! `--output json` prints the original response.

use serde::{Deserialize, de::DeserializeOwned};
use serde_json::Value;

use crate::{Exit, Failure};

macro_rules! string_enum {
    ($name:ident { $($variant:ident = $value:literal,)+ }) => {
        #[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
        #[serde(from = "String")]
        pub enum $name {
            $($variant,)+
            /// A value from a newer node.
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

        #[cfg(test)]
        impl Default for $name {
            fn default() -> Self {
                Self::Unrecognized(String::new())
            }
        }
    };
}

include!(concat!(env!("OUT_DIR"), "/model.rs"));

impl Problem {
    /// Returns the problem document behind `failure`, if a node rejected the request.
    pub fn of(failure: &Failure) -> Option<Self> {
        parse(failure.rejection.as_deref()?).ok()
    }
}

/// The items of a list, from one page or from several merged pages.
#[derive(Deserialize)]
pub struct Items<T> {
    pub data: Vec<T>,
    /// Names by ID.
    pub names: Value,
}

/// An audit event of any type, including one that this version does not know.
pub struct AuditEvent<'a> {
    /// The event's type, such as `token.issued`.
    pub name: String,
    pub base: AuditEventBase,
    pub json: &'a Value,
}

impl<'a> AuditEvent<'a> {
    /// Reads the fields that all events have.
    ///
    /// # Errors
    /// As [`parse`].
    pub fn parse(json: &'a Value) -> Result<Self, Failure> {
        Ok(Self { name: parse(&json["event"])?, base: parse(json)?, json })
    }
}

/// Reads a response, or a part of one.
///
/// # Errors
/// If a required field is missing, or a field has an unexpected type.
pub fn parse<T: DeserializeOwned>(response: &Value) -> Result<T, Failure> {
    T::deserialize(response).map_err(|error| {
        let message = format!(
            "cannot read the node's response: {error}. Run `authrai cluster version`, and use a \
             CLI of the node's version"
        );
        Failure::new(Exit::Data, message)
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_response_from_a_newer_node_is_readable() {
        let part: SummaryPart = parse(&json!({"kind": "link", "text": "a", "new": 1})).unwrap();
        assert_eq!(part.kind.as_str(), "link");
    }

    fn required_fields() -> Value {
        json!({
            "agent_id": "a", "scope": [], "target_service": "t",
            "ttl": null, "intent": null, "resource_id": null,
        })
    }

    #[test]
    fn a_required_field_must_be_present_even_if_it_may_be_null() {
        let request = required_fields();
        parse::<ApprovalRequest>(&request).unwrap();

        for field in request.as_object().unwrap().keys() {
            let mut partial = request.clone();
            partial.as_object_mut().unwrap().remove(field);
            assert!(parse::<ApprovalRequest>(&partial).is_err(), "{field}");
        }
    }

    #[test]
    fn an_approval_may_hold_a_verbatim_call() {
        let mut request = required_fields();
        request["call"] = crate::verbatim::wrap("{}");
        parse::<ApprovalRequest>(&request).unwrap();
    }
}
