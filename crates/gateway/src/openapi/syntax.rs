//! Parses JSON or YAML as leniently as the tools that vendors check their documents with.

use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Value};

/// Maximum number of YAML nodes. This is several times as many as GitHub's OpenAPI document has.
const YAML_NODES_MAX: usize = 4_000_000;

pub fn parse(text: &str) -> Result<Value, String> {
    if !text.trim_start().starts_with('{') {
        return parse_yaml(text).map_err(|error| format!("invalid YAML: {error}"));
    }

    // YAML can start with a brace too, and also reads JSON with a number such as 1e999.
    serde_json::from_str(text)
        .or_else(|error| parse_yaml(text).map_err(|_| format!("invalid JSON: {error}")))
}

fn parse_yaml(text: &str) -> Result<Value, serde_saphyr::Error> {
    let options = serde_saphyr::options! {
        budget: serde_saphyr::budget! {
            max_nodes: YAML_NODES_MAX,
            max_events: 2 * YAML_NODES_MAX,
            max_aliases: YAML_NODES_MAX,
            max_anchors: YAML_NODES_MAX,
            max_merge_keys: YAML_NODES_MAX,
            // The same as for JSON.
            max_depth: 128,
            enforce_alias_anchor_ratio: false,
        },
        // The last one wins, as in JSON.
        duplicate_keys: serde_saphyr::DuplicateKeyPolicy::PassThrough,
        emit_comments: false,
        ignore_binary_tag_for_string: true,
        // An example's commit hash can look like a huge number.
        non_finite_float_policy: serde_saphyr::NonFiniteFloatPolicy::AsString,
        strict_booleans: true,
        with_snippet: false,
    };

    // The parser rejects both, which occur in badly encoded descriptions and in examples.
    let is_unprintable = |c: char| c.is_control() && !c.is_whitespace();
    let text = text.replace(is_unprintable, "\u{fffd}").replace("!!timestamp ", "!!str ");
    serde_saphyr::with_deserializer_from_str_with_options(&text, options, |yaml| {
        AnyValue.deserialize(yaml)
    })
}

/// Builds a [`Value`]. Unlike its own visitor, this one accepts `null` as a key, and rounds
/// integers beyond 64 bits as a JSON parser does.
struct AnyValue;

impl<'de> DeserializeSeed<'de> for AnyValue {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        deserializer.deserialize_any(self)
    }
}

macro_rules! visit_scalars {
    ($($method:ident($from:ty) $(as $to:ty)?),*) => {$(
        fn $method<E>(self, scalar: $from) -> Result<Value, E> {
            Ok(Value::from(scalar $(as $to)?))
        }
    )*};
}

impl<'de> Visitor<'de> for AnyValue {
    type Value = Value;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a JSON value")
    }

    visit_scalars!(
        visit_bool(bool),
        visit_i64(i64),
        visit_u64(u64),
        visit_f64(f64),
        visit_str(&str),
        visit_i128(i128) as f64,
        visit_u128(u128) as f64
    );

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut sequence: A) -> Result<Value, A::Error> {
        std::iter::from_fn(|| sequence.next_element_seed(Self).transpose()).collect()
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Value, A::Error> {
        let mut members = Map::new();
        while let Some(key) = map.next_key::<Option<String>>()? {
            members.insert(key.unwrap_or_else(|| "null".to_owned()), map.next_value_seed(Self)?);
        }
        Ok(Value::Object(members))
    }
}
