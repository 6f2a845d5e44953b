//! Parses JSON or YAML as leniently as the tools that vendors check their documents with.

use std::error::Error;

use authrai_yaml::Yaml;
use serde_json::Value;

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

fn parse_yaml(text: &str) -> Result<Value, Box<dyn Error>> {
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
    let yaml: Yaml = serde_saphyr::from_str_with_options(&text, options)?;
    Ok(serde_json::to_value(yaml.to_json(&text))?)
}
