//! The one form of filter that providers use: `attribute eq "value"` (RFC 7644, section 3.4.2.2).

use serde_json::Value;

/// A comparison of an attribute with a value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Filter {
    pub attribute: String,
    pub value: String,
}

impl Filter {
    /// Reads a filter. A value of one word needs no quotes, as in `primary eq true`.
    pub fn read(text: &str) -> Option<Self> {
        let (attribute, rest) = text.trim().split_once(' ')?;
        let (operator, value) = rest.trim_start().split_once(' ')?;
        let value = match value.trim_start() {
            quoted if quoted.starts_with('"') => serde_json::from_str(quoted).ok()?,
            word if word.contains([' ', '"', '(', ')']) => return None,
            word => word.to_owned(),
        };
        operator.eq_ignore_ascii_case("eq").then(|| Self { attribute: attribute.to_owned(), value })
    }

    /// Returns whether `value` equals that of the filter, in any case.
    pub fn accepts(&self, value: &Value) -> bool {
        match value {
            Value::String(text) => text.eq_ignore_ascii_case(&self.value),
            Value::Bool(flag) => flag.to_string().eq_ignore_ascii_case(&self.value),
            _ => false,
        }
    }
}
