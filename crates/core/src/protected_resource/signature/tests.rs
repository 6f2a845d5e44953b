//! Tests of the reduction of JSON Schemas to signatures.

use proptest::{collection, prelude::*, sample::select};
use serde_json::json;

use super::*;
use crate::codec;

fn signature(schema: &Value) -> Signature {
    let signature = Signature::from_schema(schema).unwrap();
    assert!(signature.is_well_formed(), "{schema}");
    signature
}

/// Returns what is kept of the schema of one argument.
fn reduced(argument: &Value) -> Value {
    let definitions = json!({
        "an id": {"type": "integer"},
        "tree": {"properties": {"children": {"items": {"$ref": "#/$defs/tree"}}}},
        "loop": {"$ref": "#/$defs/loop"},
    });
    let schema = json!({"properties": {"a": argument}, "$defs": definitions});
    signature(&schema).to_schema()["properties"]["a"].take()
}

#[test]
fn a_schema_is_reduced_to_its_types_enums_and_defaults() {
    let integer = json!({"type": "integer"});
    let any = json!({});
    let many: Vec<_> = (0..=limits::ENUM_VALUES_MAX).collect();
    for (schema, expected) in [
        (json!({"type": "integer", "minimum": 1, "description": "x"}), &integer),
        (json!({"anyOf": [integer, {"type": "null"}], "default": null}), &integer),
        (json!({"type": ["null", "integer"]}), &integer),
        (json!({"allOf": [{"$ref": "#/$defs/an%20id"}, {"type": "number"}]}), &integer),
        (json!({"type": "integer", "enum": many}), &integer),
        (
            json!({"type": "integer", "default": u64::MAX}),
            &json!({"type": "integer", "x-unknown-default": true}),
        ),
        (json!({"oneOf": [{"const": 1}, integer]}), &integer),
        (
            json!({"type": ["integer", "number"], "default": 5.0}),
            &json!({"type": "number", "default": 5}),
        ),
        (
            json!({"oneOf": [{"const": "a"}, {"enum": ["b", "a", null]}], "default": "b"}),
            &json!({"type": "string", "enum": ["a", "b"], "default": "b"}),
        ),
        (json!({"items": integer}), &json!({"type": "array", "items": integer})),
        (json!({"items": [integer]}), &json!({"type": "array", "items": {}})),
        (json!({"type": "object", "properties": {}}), &json!({"type": "object"})),
        (
            json!({"$ref": "#/$defs/tree"}),
            &json!({"type": "object", "properties": {"children": {"type": "array", "items": {}}}}),
        ),
        (json!({"type": ["string", "integer"]}), &any),
        (json!({"type": "decimal"}), &any),
        (
            json!({"default": "x".repeat(limits::ARGUMENT_DEFAULT_MAX_BYTES)}),
            &json!({"x-unknown-default": true}),
        ),
        (json!({"$ref": "#/$defs/loop"}), &any),
        (json!({"$ref": "https://example.com/schema.json"}), &any),
        (json!(true), &any),
        (json!(false), &any),
        (json!("string"), &any),
    ] {
        assert_eq!(&reduced(&schema), expected, "{schema}");
    }
}

#[test]
fn a_union_of_objects_requires_and_assumes_only_what_all_alternatives_do() {
    let page = json!({
        "properties": {"kind": {"const": "page"}, "limit": {"type": "integer", "default": 10}},
        "required": ["kind", "limit"],
    });
    let workspace = json!({"properties": {"kind": {"const": "workspace"}}, "required": ["kind"]});
    let expected = json!({
        "type": "object",
        "properties": {
            "kind": {"type": "string", "enum": ["page", "workspace"]},
            "limit": {"type": "integer", "x-unknown-default": true},
        },
        "required": ["kind"],
    });
    assert_eq!(reduced(&json!({"oneOf": [page, workspace]})), expected);
}

#[test]
fn only_a_closed_object_rejects_an_unlisted_name() {
    let listed = json!({"a": {}});
    let long = "x".repeat(limits::PROPERTY_NAME_MAX_BYTES + 1);
    for (schema, admits_b) in [
        (json!({"properties": listed}), false),
        (json!({"properties": {}}), false),
        (json!({"additionalProperties": false}), false),
        (json!({"properties": listed, "required": null, "additionalProperties": null}), false),
        (
            json!({"properties": listed, "anyOf": [{"required": ["a"]}, {"minProperties": 1}]}),
            false,
        ),
        (json!({"anyOf": [{"properties": listed}, {"properties": {"c": {}}}]}), false),
        (json!({}), true),
        (json!({"type": "object", "properties": null}), true),
        (json!({"properties": listed, "required": ["b"]}), true),
        (json!({"properties": listed, "additionalProperties": {"type": "integer"}}), true),
        (json!({"properties": listed, "unevaluatedProperties": true}), true),
        (json!({"patternProperties": {"^b": {}}, "additionalProperties": false}), true),
        (json!({"properties": listed, "allOf": [{"properties": {"b": {}}}]}), true),
        (json!({"properties": listed, "if": true, "else": {"properties": {"b": {}}}}), true),
        (json!({"properties": listed, "dependentSchemas": {"a": {"required": ["b"]}}}), true),
        (json!({"anyOf": [{"properties": listed}, {"type": "object"}]}), true),
        (json!({"properties": listed, "$ref": "other.json"}), true),
        (json!({"properties": {long: {}}}), true),
    ] {
        assert_eq!(signature(&schema).check_names(&json!({"b": 1})).is_ok(), admits_b, "{schema}");
    }
}

#[test]
fn an_unlisted_name_is_reported_with_its_path_and_the_nearest_name() {
    let item = json!({"properties": {"cents": {"type": "integer"}}});
    let signature = signature(&json!({"properties": {"items": {"items": item}, "free": {}}}));
    assert_eq!(signature.check_names(&json!({"items": [null, 5], "free": {"x": 1}})), Ok(()));

    let long = format!("\n{}", "x".repeat(1_000));
    for (arguments, path, nearest) in [
        (json!({"ITEMS": []}), "ITEMS".to_owned(), Some("items")),
        (
            json!({"items": [{"cents": 1}, {"cnets": 1}]}),
            "items[1].cnets".to_owned(),
            Some("cents"),
        ),
        (json!({long: 1}), format!("\\n{}…", "x".repeat(39)), None),
    ] {
        let expected = UnlistedName { path, nearest: nearest.map(String::from) };
        assert_eq!(signature.check_names(&arguments), Err(expected));
    }
}

#[test]
fn a_default_is_assumed_wherever_its_object_omits_it() {
    let line = json!({"properties": {"count": {"default": 1}}});
    let schema = json!({"properties": {"lines": {"items": line}, "notify": {"default": true}}});
    let signature = signature(&schema);
    for (arguments, expected) in [
        (json!({}), vec![("notify", "true")]),
        (json!({"notify": null, "lines": [{"count": 2}]}), vec![]),
        (json!({"notify": false, "lines": [{}, {"count": 2}, {}]}), vec![("lines[].count", "1")]),
    ] {
        let assumed = signature.assumed_defaults(&arguments);
        let assumed: Vec<_> =
            assumed.iter().map(|default| (&*default.path, default.value)).collect();
        assert_eq!(assumed, expected, "{arguments}");
    }
}

/// Returns definitions in which each level refers to the next one 16 times.
fn bomb(level: impl Fn(Vec<Value>) -> Value) -> Value {
    let mut definitions = json!({"12": {"type": "string"}});
    for index in 0..12 {
        let next = json!({"$ref": format!("#/$defs/{}", index + 1)});
        definitions[index.to_string()] = level(vec![next; 16]);
    }
    definitions
}

#[test]
fn a_schema_that_expands_exponentially_keeps_its_other_arguments() {
    let unions = bomb(|next| json!({"anyOf": next}));
    let objects =
        bomb(|next| json!({"properties": ('a'..).map(String::from).zip(next).collect::<Value>()}));
    for definitions in [unions, objects] {
        let properties = json!({"a": {"$ref": "#/$defs/0"}, "b": {"type": "integer"}});
        let signature = signature(&json!({"properties": properties, "$defs": definitions}));
        assert_eq!(signature.to_schema()["properties"]["b"], json!({"type": "integer"}));
        assert!(signature.check_names(&json!({"c": 1})).is_err());
        assert_eq!(signature.check_names(&json!({"a": {"p": {"p": {"p": {"p": {}}}}}})), Ok(()));
    }
}

#[test]
fn a_small_schema_is_not_expanded_beyond_what_it_pays_for() {
    let mut schema = json!({"$ref": "#/0", "6": {}});
    for level in 0..6 {
        let next = json!({"$ref": format!("#/{}", level + 1)});
        schema[level.to_string()] = json!({"properties": {"a": next, "b": next, "c": next}});
    }

    let signature = signature(&schema);
    let last = (0..6).fold(signature.arguments(), |parent, _| parent.member("c"));
    assert_eq!(last.default(), Some(&DeclaredDefault::Unknown));
}

#[test]
fn many_arguments_can_share_one_model() {
    let optional = json!({"anyOf": [{"type": "string"}, {"type": "null"}], "default": null});
    for (arguments, fields) in [(12, 20), (30, 12)] {
        let model: Value =
            (0..fields).map(|field| (format!("f{field}"), optional.clone())).collect();
        let properties: Value = (0..arguments)
            .map(|index| (format!("a{index}"), json!({"$ref": "#/$defs/Model"})))
            .collect();

        let signature = signature(
            &json!({"properties": properties, "$defs": {"Model": {"properties": model}}}),
        );
        let strings = signature.nodes.iter().filter(|node| node.kind == Kind::String);
        assert_eq!(strings.count(), arguments * fields);
    }
}

#[test]
fn levels_beyond_the_depth_limit_become_open() {
    let schema = (0..20).fold(json!({}), |inner, _| json!({"properties": {"a": inner}}));
    let signature = signature(&schema);
    for depth in 0..20 {
        let arguments = (0..depth).fold(json!({"b": 1}), |inner, _| json!({"a": inner}));
        assert_eq!(signature.check_names(&arguments).is_ok(), depth >= limits::SIGNATURE_DEPTH_MAX);
    }
}

#[test]
fn nodes_that_are_not_a_tree_are_not_well_formed() {
    let root = Node { first_child: 1, child_count: 1, ..Node::new(Kind::ClosedObject) };
    let cycle = Node { first_child: 1, child_count: 1, ..Node::new(Kind::Array) };
    let leaf = Node::new(Kind::Dyn);
    for nodes in [
        vec![],
        vec![leaf.clone()],
        vec![root.clone()],
        vec![root.clone(), cycle],
        vec![root.clone(), leaf.clone(), leaf.clone()],
        vec![Node { child_count: 2, ..root }, leaf.clone(), leaf],
    ] {
        let signature = Signature { nodes: nodes.into() };
        assert!(!signature.is_well_formed(), "{signature:?}");
    }
}

fn schemas() -> impl Strategy<Value = Value> {
    let leaves = select(vec![
        json!(true),
        json!(false),
        json!({"type": "null"}),
        json!({"type": ["string", "null"], "default": "x"}),
        json!({"type": "number", "enum": [1, 0.1, 2.0], "default": 0.1}),
        json!({"enum": [1, "a"], "default": {"a": [1e-7]}}),
        json!({"const": true}),
        json!({"type": "object", "required": ["a"]}),
        json!({"properties": {}, "additionalProperties": false}),
        json!({"additionalProperties": true}),
        json!({"$ref": "#"}),
        json!({"$ref": "#/properties/a"}),
    ]);
    let nested = leaves.prop_recursive(12, 96, 4, |inner| {
        let keywords = select(vec!["anyOf", "allOf", "items", "prefixItems"]);
        let lists = (keywords, collection::vec(inner.clone(), 0..4));
        let properties = collection::btree_map("[a-d]", inner.clone(), 0..4);
        prop_oneof![
            2 => properties.prop_map(|properties| json!({"properties": properties})),
            1 => lists.prop_map(|(keyword, list)| json!({keyword: list})),
            1 => inner.prop_map(|item| json!({"items": item, "then": item})),
        ]
    });
    (nested.clone(), nested).prop_map(|(a, b)| json!({"properties": {"a": a, "b": b}}))
}

/// Whether `truncated` has a default, known or not, wherever `whole` has one.
fn keeps_defaults(whole: Property<'_>, truncated: Property<'_>) -> bool {
    match whole.ty() {
        Type::Array(array) => keeps_defaults(array.item(), truncated.item()),
        Type::Object(object) => object.properties().all(|(name, property)| {
            let kept = truncated.member(name);
            (property.default().is_none() || kept.default().is_some())
                && keeps_defaults(property, kept)
        }),
        _ => !whole.has_unlisted_defaults() || truncated.has_unlisted_defaults(),
    }
}

proptest! {
    #[test]
    fn truncation_never_forgets_that_there_is_a_default(schema in schemas(), max_bytes in 12..400usize) {
        let whole = signature(&schema);
        prop_assert!(keeps_defaults(whole.arguments(), whole.truncated(max_bytes).arguments()));
    }

    #[test]
    fn an_exported_schema_reduces_to_the_same_signature(schema in schemas(), max_bytes in 12..400usize) {
        let whole = signature(&schema);
        let truncated = whole.truncated(max_bytes);
        prop_assert!(codec::encoded_len(&truncated) <= max_bytes);
        for reduced in [whole, truncated] {
            prop_assert_eq!(signature(&reduced.to_schema()), reduced);
        }
    }
}

/// Signatures store this text, and events hash it. JavaScript's `JSON.stringify` computed it.
#[test]
fn the_text_of_a_default_never_changes() {
    for (json, expected) in [
        ("1.0", "1"),
        ("-0.0", "0"),
        ("0.0000010", "0.000001"),
        ("1e-7", "1e-7"),
        ("0.10000000000000001", "0.1"),
        (r#""\u001F\/\u00e9""#, r#""\u001f/é""#),
        (r#"{"ﬁ": 1, "😀": [2.50]}"#, r#"{"😀":[2.5],"ﬁ":1}"#),
    ] {
        let value: Value = serde_json::from_str(json).unwrap();
        assert_eq!(literal::text(&value, 100).as_deref(), Some(expected), "{json}");
    }
}
