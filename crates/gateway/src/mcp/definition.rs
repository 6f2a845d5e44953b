//! A tool's definition, with the member order and number literals that its server wrote.
//!
//! Models tend to write arguments in the order of the schema's properties, so that order matters.

use std::fmt;

use authrai_json::verbatim::Verbatim;
use serde::{
    Deserialize, Deserializer,
    de::{MapAccess, SeqAccess, Visitor},
};
use serde_json::{Number, Value};
use serde_saphyr::{Span, Spanned};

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

/// A YAML value and its position. Serde passes on only a number's value, so its literal has to be
/// looked up in the source.
#[derive(Deserialize)]
#[serde(transparent)]
pub struct Yaml(Spanned<Node>);

enum Node {
    Null,
    Bool(bool),
    /// The value as JSON, for literals that only YAML allows, such as `0x1F` and `.5`.
    Number(String),
    String(String),
    Sequence(Vec<Yaml>),
    Mapping(Vec<(String, Yaml)>),
}

impl Yaml {
    /// Converts a value that was parsed from `source`.
    pub fn to_json<'a>(&'a self, source: &'a str) -> Verbatim<'a> {
        let Self(Spanned { value, defined, .. }) = self;
        match value {
            Node::Null => Verbatim::Null,
            Node::Bool(truth) => Verbatim::Bool(*truth),
            Node::Number(number) => {
                let literal = json_number_at(source, defined.span());
                Verbatim::Number(literal.unwrap_or(number.as_str()).into())
            }
            Node::String(text) => Verbatim::String(text.into()),
            Node::Sequence(items) => {
                Verbatim::Array(items.iter().map(|item| item.to_json(source)).collect())
            }
            Node::Mapping(members) => Verbatim::Object(
                members.iter().map(|(name, value)| (name.into(), value.to_json(source))).collect(),
            ),
        }
    }
}

fn json_number_at(source: &str, span: Span) -> Option<&str> {
    let start = usize::try_from(span.byte_offset()?).ok()?;
    let length = usize::try_from(span.byte_len()?).ok()?;
    source.get(start..start + length).filter(|literal| literal.parse::<Number>().is_ok())
}

impl<'de> Deserialize<'de> for Node {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(NodeVisitor)
    }
}

struct NodeVisitor;

macro_rules! visit_numbers {
    ($($method:ident($number:ty))+) => {$(
        fn $method<E>(self, number: $number) -> Result<Node, E> {
            Ok(Node::Number(number.to_string()))
        }
    )+};
}

impl<'de> Visitor<'de> for NodeVisitor {
    type Value = Node;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a JSON value")
    }

    visit_numbers!(visit_i64(i64) visit_u64(u64) visit_i128(i128) visit_u128(u128) visit_f64(f64));

    fn visit_unit<E>(self) -> Result<Node, E> {
        Ok(Node::Null)
    }

    fn visit_bool<E>(self, truth: bool) -> Result<Node, E> {
        Ok(Node::Bool(truth))
    }

    fn visit_str<E>(self, text: &str) -> Result<Node, E> {
        Ok(Node::String(text.to_owned()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut sequence: A) -> Result<Node, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = sequence.next_element()? {
            items.push(item);
        }
        Ok(Node::Sequence(items))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut mapping: A) -> Result<Node, A::Error> {
        let mut members = Vec::new();
        while let Some(member) = mapping.next_entry()? {
            members.push(member);
        }
        Ok(Node::Mapping(members))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn yaml_of_any_style_keeps_its_order_and_json_literals() {
        let numbers = format!("[1.0,1e-07,-0,1E+2,18446744073709552000,-{}]", "9".repeat(50));
        for (source, json) in [
            (numbers.as_str(), numbers.as_str()),
            ("# é😀\r\nz: 1.50  # why\r\né:\r\n  - 2.0\r\n\r\n", r#"{"z":1.50,"é":[2.0]}"#),
            ("z: |\n  é😀\na: 1.50", r#"{"z":"é😀\n","a":1.50}"#),
            ("z: &n 1.50\na: *n", r#"{"z":1.50,"a":1.50}"#),
            ("z: &m {y: 1.50}\na: {<<: *m}", r#"{"z":{"y":1.50},"a":{"y":1.50}}"#),
            ("[0x1F, .5, +1, '1.0', ~, true, {}]", r#"[31,0.5,1,"1.0",null,true,{}]"#),
        ] {
            let yaml: Yaml = serde_saphyr::from_str(source).unwrap();
            assert_eq!(Definition::new(&yaml.to_json(source)).unwrap().to_string(), json);
        }
    }
}
