//! Tests that an evaluation error names its argument and its cause, and never repeats the call.

use authrai_core::{limits, policy::EvaluationErrorKind as Kind};
use serde_json::json;

use super::{
    Stage,
    argument_tests::{compile, cost_of, evaluate, try_compile},
};
use crate::fixtures::visible;

#[test]
fn an_error_names_the_argument_and_the_cause_but_nothing_that_the_caller_sent() {
    let arguments = visible(json!({
        "text": "secret", "n": 4711, "none": null, "Force": true, "key": "secret",
        "files": [{"path": 4711}], "map": {"secret": 4711},
    }));

    for (text, kind, argument, detail) in [
        ("$.branch == 'main'", Kind::Missing, "branch", "call.arguments.branch is missing"),
        ("$.a.b == 1", Kind::Missing, "a", "call.arguments.a is missing"),
        ("$['a b'] == 1", Kind::Missing, r#"["a b"]"#, r#"call.arguments["a b"] is missing"#),
        ("$[$.key] == 1", Kind::Missing, "[…]", "call.arguments[…] is missing"),
        ("$.files[3].path == ''", Kind::Missing, "files[3]", "call.arguments.files[3] is missing"),
        ("has($.none)", Kind::Null, "none", "call.arguments.none is null, which only `== null`"),
        ("$.force", Kind::Spelling, "force", "call.arguments.force is ambiguous"),
        ("$.text", Kind::WrongType, "text", "call.arguments.text is a string, not a bool"),
        ("$.n.x == 1", Kind::WrongType, "n", "call.arguments.n is an integer, not an object"),
        ("$.map.all(k, true)", Kind::WrongType, "map", "map is an object, not a list"),
        ("$.map[$.key] == ''", Kind::WrongType, "map[…]", "to an integer and a string"),
        (
            "100 < $.text",
            Kind::WrongType,
            "text",
            "call.arguments.text has the wrong type: `<` cannot be applied to an integer and a string",
        ),
        (
            "$.files.exists(f, f.path.startsWith('.'))",
            Kind::WrongType,
            "files[].path",
            "call.arguments.files[].path has the wrong type: `startsWith`",
        ),
        ("$.n == $.text", Kind::WrongType, "n", "call.arguments.n or call.arguments.text has"),
        ("int($.text) > 1", Kind::InvalidValue, "text", "for which `int` has no result"),
        ("timestamp($.text) < now", Kind::InvalidValue, "text", "`timestamp` has no result"),
        ("1 / ($.n - 4711) > 1", Kind::InvalidValue, "n", "a value computed from call.arguments.n"),
    ] {
        let failure = evaluate(&compile(text), &arguments).expect_err(text);

        assert_eq!((failure.kind, failure.argument.as_deref()), (kind, Some(argument)), "{text}");
        assert!(failure.detail.contains(detail), "{text}: {}", failure.detail);
        for sent in ["secret", "4711", "Force"] {
            assert!(!failure.detail.contains(sent), "{text}: {}", failure.detail);
        }
    }
}

#[test]
fn a_failed_cost_says_why_without_the_amount() {
    let cost = try_compile(Stage::Cost, "$.cents").expect("a cost");

    for (cents, detail) in [
        (json!(-4711), "call.arguments.cents is negative or too large for a cost"),
        (json!(47.11), "call.arguments.cents is a fraction, not an integer"),
        (json!("4711"), "call.arguments.cents is a string, not an integer"),
    ] {
        assert_eq!(cost_of(&cost, json!({"cents": cents})).expect_err(detail).detail, detail);
    }
}

#[test]
fn the_longest_paths_leave_room_for_the_cause() {
    let one = "ä".repeat(200);
    let other = "ö".repeat(200);
    let condition = compile(&format!("$['{one}'] <= $['{other}']"));

    let failure =
        evaluate(&condition, &visible(json!({one: 1, other: ""}))).expect_err("two types");

    assert!(failure.detail.len() <= limits::EVALUATION_ERROR_MAX_BYTES, "{}", failure.detail);
    assert!(failure.detail.ends_with("to an integer and a string"), "{}", failure.detail);
}

#[test]
fn only_the_presence_of_a_number_beyond_2_to_the_53_can_be_tested() {
    let cost = try_compile(Stage::Cost, "$.n / 1000000").expect("a cost");
    let presence = compile("has($.n) && 'n' in $ && $.n != null && size($.l) == 2 && $.l[0] == 1");

    for number in [json!(1_u64 << 53), json!(-(1_i64 << 53)), json!(u64::MAX), json!(1e300)] {
        let arguments = json!({"n": number, "l": [1, number], "o": {"n": number}});
        assert_eq!(cost_of(&cost, arguments.clone()).expect_err("large").kind, Kind::InvalidValue);

        let arguments = visible(arguments);
        assert_eq!(evaluate(&presence, &arguments), Ok(true));
        for text in [
            "$.n > 5",
            "string($.n) == ''",
            "double($.l[1]) < 0.0",
            "2 in $.l",
            "2 in $.l + [3]",
            "$.l == [1, 2]",
            "$.o == $.o",
            "$.l.exists(n, n == 2)",
        ] {
            let failure = evaluate(&compile(text), &arguments).expect_err(text);
            assert!(failure.detail.contains("beyond 2^53 - 1"), "{text}: {}", failure.detail);
        }
    }

    let largest = visible(json!({"n": (1_u64 << 53) - 1}));
    assert_eq!(evaluate(&compile("$.n == 9007199254740991"), &largest), Ok(true));
}
