//! A tool's definition, with the member order and number literals that its server wrote.
//!
//! Models tend to write arguments in the order of the schema's properties, so that order matters.

use std::fmt;

use authrai_json::verbatim::Verbatim;
use serde_json::Value;

/// An entry of `tools/list`. It displays as compact JSON, or indented with `{:#}`.
///
/// Equality compares the JSON text. To ignore member order, compare [`Definition::value`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Definition {
    json: String,
    value: Value,
}

impl Definition {
    /// Returns `None` if the JSON is nested too deeply, or has a number that overflows an `f64`.
    pub(super) fn new(written: &Verbatim<'_>) -> Option<Self> {
        let json = serde_json::to_string(written).ok()?;
        let value = serde_json::from_str(&json).ok()?;
        Some(Self { json, value })
    }

    /// Returns the tool's name, which is empty if it has none.
    pub fn name(&self) -> &str {
        self.value["name"].as_str().unwrap_or_default()
    }

    /// Returns the parsed definition, with sorted members and rounded numbers.
    pub fn value(&self) -> &Value {
        &self.value
    }
}

impl From<Value> for Definition {
    fn from(value: Value) -> Self {
        Self { json: value.to_string(), value }
    }
}

impl fmt::Display for Definition {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if formatter.alternate()
            && let Some(written) = Verbatim::parse(&self.json)
        {
            return write!(formatter, "{written:#}");
        }
        formatter.write_str(&self.json)
    }
}
