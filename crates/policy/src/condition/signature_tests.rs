//! Tests for what a tool's declaration adds to the arguments that conditions see.

use authrai_core::protected_resource::{Signature, Tool};
use serde_json::{Value, json};

use super::argument_tests::{compile, with_input};
use crate::fixtures::visible;

fn tool() -> Tool {
    let options = json!({"type": "object", "properties": {
        "depth": {"type": "integer", "default": 3}, "tag": {"type": "string"},
    }});
    let mut preset = options.clone();
    preset["default"] = json!({"tag": "a"});

    let schema = json!({"type": "object", "properties": {
        "force": {"type": "boolean", "default": true},
        "ratio": {"type": "number", "default": 2.0},
        "cc": {"type": ["array", "null"], "default": null},
        "to": {"type": "array", "items": {"type": "string"}, "default": ["all"]},
        "options": options,
        "preset": preset,
        "rows": {"type": "array", "items": options},
    }});
    let signature = Some(Signature::from_schema(&schema).expect("a valid schema"));
    Tool { signature, ..Tool::new("refund", "pay") }
}

#[track_caller]
fn assert_results(arguments: Value, cases: &[(&str, Option<bool>)]) {
    let tool = tool();
    let arguments = visible(arguments);

    for (text, expected) in cases {
        let condition = compile(text);
        let result = with_input(Some(&tool), &arguments, |input, session| {
            condition.evaluate(input, session)
        });
        assert_eq!(result.clone().ok(), *expected, "{text}: {result:?}");
    }
}

#[test]
fn an_omitted_argument_has_its_declared_default() {
    assert_results(
        json!({"options": {}, "rows": [{"depth": 9}, {}, {"depth": 3}]}),
        &[
            ("$.force && has($.force) && 'force' in $ && $.force != null", Some(true)),
            ("$.ratio * 2 == 4 && $.to == ['all']", Some(true)),
            ("$.options.depth == 3 && !has($.options.tag) && size($.options) == 1", Some(true)),
            ("$.preset.tag == 'a' && $.preset.depth == 3", Some(true)),
            ("$.rows.map(row, row.depth) == [9, 3, 3]", Some(true)),
            ("$.rows[1] == $.rows[2]", Some(true)),
            ("!has($.cc) && $.cc == null", Some(true)),
            ("size($.cc) > 0", None),
        ],
    );
}

#[test]
fn a_default_never_replaces_what_the_call_says() {
    assert_results(json!({"force": false}), &[("$.force", Some(false))]);
    assert_results(json!({"force": null}), &[("$.force", None), ("$.force == null", Some(true))]);
    assert_results(json!({"Force": false}), &[("$.force", None), ("has($.force)", None)]);
    // The tool may treat a missing object differently from an empty one.
    assert_results(json!({}), &[("$.options.depth == 3", None)]);
}

#[test]
fn a_null_does_not_evade_a_rule_that_matches_the_default() {
    assert_results(
        json!({"force": null, "ratio": null, "cc": null, "rows": [{"depth": null}]}),
        &[
            ("$.force != null && $.force", None),
            ("$.rows.exists(row, row.depth != null && row.depth > 2)", None),
            ("$.force != null && $.force && $.ratio == null", None),
            ("$.ratio != null && $.ratio > 5", Some(false)),
            ("$.cc != null && size($.cc) > 0", Some(false)),
        ],
    );
}

#[test]
fn a_value_of_another_type_than_declared_cannot_be_read() {
    assert_results(
        json!({
            "force": "false", "ratio": "100", "cc": {"0": "a"}, "to": [["a", "b"]],
            "options": {"tag": ["a long text"], "depth": 1.5}, "rows": [{"depth": "1"}, null],
        }),
        &[
            ("has($.force)", None),
            ("'force' in $", None),
            ("$.force == null", None),
            ("double($.ratio) > 500.0", None),
            ("size($.cc) > 1", None),
            ("size($.to) > 1", None),
            ("size($.options.tag) > 5", None),
            ("$.options.depth > 2", None),
            ("$.rows[0] == $.rows[0]", None),
            ("$.rows.exists(row, row != null && int(row.depth) > 1)", None),
            ("has($.options) && size($.rows) == 2", Some(true)),
        ],
    );
}

#[test]
fn a_declared_object_can_be_tested_for_a_name() {
    assert_results(
        json!({"options": {"tag": "a"}, "preset": {"Tag": "a"}, "rows": [{"tag": null}]}),
        &[
            ("'tag' in $.options && 'depth' in $.options && !('x' in $.options)", Some(true)),
            ("'tag' in $.preset", None),
            ("'tag' in $.rows[0]", None),
        ],
    );
}

#[test]
fn a_default_that_the_signature_cannot_keep_is_an_error_rather_than_absent() {
    let forced = json!({"properties": {"force": {"default": true}}});
    let plain = json!({"properties": {"force": {}}});
    let mut crowded = forced.clone();
    let mut wide = forced.clone();
    for number in 0..40 {
        crowded["properties"][format!("p{number}")] = json!({"default": "x".repeat(500)});
    }
    for number in 0..2_000 {
        wide["properties"][format!("p{number}")] = json!({});
    }

    for (options, expected) in [
        (json!({"properties": {"force": {"default": "x".repeat(600)}}}), None),
        (crowded, None),
        (json!({"allOf": [{"properties": {"force": {"default": false}}}, forced]}), None),
        (wide, None),
        (json!({"anyOf": [forced, plain]}), None),
        (json!({"anyOf": [forced, {"type": "string"}]}), None),
        (json!({"type": "object", "if": true, "then": forced}), None),
        (json!({"$ref": "#"}), None),
        (json!({"anyOf": [plain, {"type": "string"}]}), Some(false)),
        (json!({"type": "object"}), Some(false)),
    ] {
        let schema = json!({"properties": {"options": options, "force": {"default": true}}});
        // The gateway registers a schema that it has already reduced.
        let reduced = Signature::from_schema(&schema).expect("a schema").to_schema();
        let tool = Tool { signature: Signature::from_schema(&reduced).ok(), ..tool() };

        for (given, expected) in [(json!({}), expected), (json!({"force": false}), Some(false))] {
            let arguments = visible(json!({"options": given}));
            let result = with_input(Some(&tool), &arguments, |input, session| {
                compile("has($.options.force) && $.options.force").evaluate(input, session)
            });
            assert_eq!(result.ok(), expected, "{given} for {reduced}");
        }
    }
}
