//! Compares the rule fields in docs/rules.md with the API's. A test in `authrai-policy` does the
//! same for conditions.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::read;
use crate::{api::people::actions::with, testkit::harness::TestNode};

const EFFECTS: [&str; 4] = ["allow", "deny", "require_approval", "throttle"];

/// A table row: the effects that support the field, its type and limits, and an example.
struct Row {
    effects: Vec<&'static str>,
    kind: String,
    example: Value,
}

/// Returns the rows of the fields section, by field name.
fn rows() -> BTreeMap<String, Row> {
    let page = read("docs/rules.md");
    let (_, section) = page.split_once("\n## Fields").expect("a section");
    let (section, _) = section.split_once("\n## ").expect("a further section");
    let row = |line: &str| {
        let cells: Vec<_> = line.split('|').map(|cell| cell.trim().trim_matches('`')).collect();
        let [_, name, of, kind, _default, _meaning, example, _] = cells[..] else {
            panic!("{line} must have six cells")
        };
        let supports = |effect: &&str| match of.strip_prefix("all but `") {
            Some(exception) => exception != *effect,
            None => of == "all" || of == *effect,
        };
        let effects = EFFECTS.into_iter().filter(supports).collect();
        let example = serde_json::from_str(example).expect("an example in JSON");
        (name.to_owned(), Row { effects, kind: kind.replace(',', ""), example })
    };
    section.lines().filter(|line| line.starts_with("| `")).map(row).collect()
}

/// Resolves the schema's `$ref` and strips its `null` alternative.
fn resolved<'a>(document: &'a Value, schema: &'a Value) -> &'a Value {
    let schema = schema.pointer("/oneOf/0").unwrap_or(schema);
    let reference = schema["$ref"].as_str().and_then(|it| document.pointer(&it[1..]));
    reference.unwrap_or(schema)
}

/// Returns the fields of a rule with this effect. Nested fields are named `object.field`.
fn fields<'a>(document: &'a Value, rule: &'a Value) -> BTreeMap<String, &'a Value> {
    let mut all = BTreeMap::new();
    for (name, schema) in rule["properties"].as_object().into_iter().flatten() {
        let schema = resolved(document, schema);
        all.insert(name.clone(), schema);
        all.extend(
            fields(document, schema).into_iter().map(|(it, of)| (format!("{name}.{it}"), of)),
        );
    }
    all
}

#[test]
fn the_reference_has_every_field_of_a_rule_with_its_effects_and_limits() {
    let document: Value = serde_json::from_str(&read("docs/reference/openapi.json")).expect("JSON");
    let mapping = &document["components"]["schemas"]["Rule"]["discriminator"]["mapping"];
    let mapping = mapping.as_object().expect("a schema for each effect");
    assert_eq!(mapping.len(), EFFECTS.len());
    let rows = rows();
    for effect in EFFECTS {
        let reference = mapping[effect].as_str().expect("a reference");
        let fields = fields(&document, document.pointer(&reference[1..]).expect("a schema"));
        let documented = rows.iter().filter(|(_, row)| row.effects.contains(&effect));
        let documented: Vec<_> = documented.map(|(name, _)| name).collect();
        assert_eq!(documented, fields.keys().collect::<Vec<_>>(), "{effect}");
        for (name, schema) in fields {
            let bounds = ["/minimum", "/maximum", "/maxItems", "/maxLength", "/items/maxLength"];
            for bound in bounds.iter().filter_map(|bound| schema.pointer(bound)) {
                let mut numbers = rows[&name].kind.split(|c: char| !c.is_ascii_digit());
                let bound = bound.to_string();
                assert!(numbers.any(|it| it == bound), "{name} lacks the limit {bound}");
            }
        }
    }
}

#[tokio::test]
async fn a_node_accepts_the_example_of_every_field() {
    let node = TestNode::start().await;
    let scopes = json!([{"name": "files.read"}]);
    let store = json!({"name": "Store", "identifier": "https://store.example", "scopes": scopes});
    node.api.post("/v1/resources", &store).await.expect(201);

    let rules = rows().into_iter().map(|(name, Row { effects, example, .. })| {
        let mut rule = match effects[0] {
            "throttle" if name == "window_seconds" => json!({"effect": "throttle", "limit": 1}),
            "throttle" => json!({"effect": "throttle", "limit": 1, "period": "day"}),
            effect => json!({"effect": effect}),
        };
        // These fields exist only in call rules, where a throttle needs more.
        match name.as_str() {
            "except_tools" | "except_scopes" => rule["tools"] = json!(["*"]),
            "cost" => {
                let budget =
                    json!({"tools": ["*"], "name": "a", "per": "agent", "resources": ["Store"]});
                rule = with(&rule, &budget);
            }
            _ => {}
        }
        *name.split('.').fold(&mut rule, |object, field| &mut object[field]) = example;
        rule
    });
    let policy = json!({"name": "examples", "rules": rules.collect::<Vec<_>>()});
    node.api.post("/v1/policies", &policy).await.expect(201);
    node.stop().await;
}
