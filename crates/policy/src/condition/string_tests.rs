//! Tests for the functions on strings, for comments, and for costs with a unit.

use authrai_core::{Version, protected_resource::Tool};
use serde_json::{Value, json};

use super::{
    Stage,
    argument_tests::{assert_results, compile, evaluate, try_compile, with_input},
};
use crate::fixtures::visible;

#[test]
fn string_functions_match_the_strings_extension() {
    assert_results(
        json!({"mixed": "TacoCÆt Xii", "padded": " \t\u{a0}a b\r\n", "csv": "a,,b", "number": 1}),
        &[
            ("$.mixed.lowerAscii() == 'tacocÆt xii'", Some(true)),
            ("$.padded.trim() == 'a b'", Some(true)),
            ("$.csv.split(',') == ['a', '', 'b']", Some(true)),
            ("$.csv.split(';') == ['a,,b']", Some(true)),
            ("'añb'.split('') == ['a', 'ñ', 'b']", Some(true)),
            ("''.split(',') == [''] && size(''.split('')) == 0", Some(true)),
            ("agent.name.split('-')[1] == 'processor'", Some(true)),
            ("$.number.trim() == '1'", None),
            ("$.number.split(',') == []", None),
        ],
    );
}

#[test]
fn an_unclear_value_fails_a_test_in_both_directions() {
    assert_results(
        json!({
            "inside": "/srv/data-processor/a", "escape": "/srv/public/../hr", "url": "https://A.example./x",
            "to": ["Bo <bo@a.example>", "e@b.example,bo@a.example"], "line": "bo@a.example, al@a.example",
        }),
        &[
            ("$.inside.isUnder('/srv/' + agent.name)", Some(true)),
            ("$.inside.isUnder('/srv/data')", Some(false)),
            ("$.escape.isUnder('/srv/hr')", None),
            ("!$.escape.isUnder('/srv/public')", None),
            ("$.url.hasHost('a.example')", Some(true)),
            ("$.to.all(a, a.hasDomain('a.example'))", None),
            ("$.to.hasDomain('a.example')", None),
            ("$.line.split(',').all(a, a.trim().hasDomain('a.example'))", Some(true)),
        ],
    );
}

#[test]
fn the_error_names_the_argument_and_what_to_send_but_not_the_value() {
    let arguments = visible(json!({"path": "/srv/public/../secret"}));
    let failure = evaluate(&compile("$.path.isUnder('/srv/public')"), &arguments).unwrap_err();

    assert_eq!(failure.argument.as_deref(), Some("path"));
    assert!(failure.detail.starts_with("call.arguments.path ") && failure.detail.contains("send"));
    assert!(!failure.detail.contains("secret"), "{}", failure.detail);
}

#[test]
fn the_new_functions_are_checked_and_need_version_2() {
    for call in ["isUnder('/a')", "hasHost('a.b')", "hasDomain('a.b')", "trim() == ''"] {
        assert_eq!(compile(&format!("$.x.{call}")).version, Version(2), "{call}");
    }
    for text in [
        "$.x.isUnder('/a/../b')",
        "$.x.hasHost('https://a.example')",
        "$.x.hasDomain('@a.example')",
        "$.x.isUnder(1)",
        "isUnder($.x, '/a')",
        "agent.name.split('-') == 1",
        "request.delegation.depth.trim() == ''",
    ] {
        assert!(try_compile(Stage::Call, text).is_err(), "{text}");
    }
}

#[test]
fn a_rule_on_every_recipient_fits_the_step_limit() {
    let list =
        |name| format!("$.{name}.all(a, a.hasDomain('a.example') || a.hasDomain('b.example'))");
    compile(&["to", "cc", "bcc"].map(list).join(" && "));

    let line = |name| format!("$.{name}.split(',').all(a, a.trim().hasDomain('a.example'))");
    compile(&["to", "cc", "bcc"].map(line).join(" && "));
}

#[test]
fn a_comment_cannot_swallow_a_part_of_the_expression() {
    for (text, is_accepted) in [
        ("$.a > 1 // large && $.b > 1", false),
        ("$.a > 1 // it's large || $.b == 'x'", false),
        ("$.a > 1 // euros * 100\n", false),
        ("$.a == 'x' // first ? true : false", false),
        ("$.a > 1 // net - size($.b)", false),
        ("$.a == $.b // any case .lowerAscii()", false),
        ("$.a == 1 // flag in [true]", false),
        ("$.a > 1 // in cents - see the docs.", true),
        ("$.a > 1 // large\n&& $.b > 1 // in EUR/100 - see https://a.example/?x=1", true),
        ("$.a > 1 // size > 5 MB\n&& $.b > 1 // read-only / HR\n", true),
        ("$.a > 1 // large && $.b > 1\n&& $.c > 1", false),
        ("$.a == 'https://a.example' || $.b == \"// &&\"", true),
        (r"$.a == 'it\'s // a' || $.b == r'\' || $.c == '''a ' // b''' && true", true),
    ] {
        assert_eq!(try_compile(Stage::Call, text).is_ok(), is_accepted, "{text}");
    }
}

#[test]
fn an_expression_that_a_comment_cuts_short_names_the_comment() {
    for (text, is_named) in [
        ("$.a > 1 || // large $.b\n", true),
        ("// large $.a > 1\n", true),
        ("$.a in [1, // small 2]", true),
        ("agent.owner // who in ['a']", true),
        ("$.a > 1 || // large\n$.b >", false),
        ("$.a == 'https://a.example' ||", false),
    ] {
        let error = try_compile(Stage::Call, text).expect_err(text);
        assert_eq!(error.message.contains("`//` comment"), is_named, "{text}");
    }
}

fn cost_in(unit: Option<&str>, cost: &str, amount: &Value) -> Option<String> {
    let cost = try_compile(Stage::Cost, cost).expect("a valid cost");
    let unit = unit.map(|unit| unit.parse().expect("a unit"));
    let tool = Tool::new("refund", "pay");

    with_input(Some(&tool), &visible(json!({"amount": amount})), |input, session| {
        Some(cost.evaluate_cost(input, unit.as_ref(), session).ok()?.to_string())
    })
}

#[test]
fn an_amount_counts_to_the_smallest_unit_of_its_currency() {
    for (unit, amount, expected) in [
        (Some("EUR"), json!(19.99), Some("19.99")),
        (Some("EUR"), json!(0.1 + 0.2), Some("0.3")),
        (Some("EUR"), json!(1.1), Some("1.1")),
        (Some("eur"), json!(0.001), Some("0.01")),
        (Some("EUR"), json!(99_999_999_999.99), Some("99999999999.99")),
        (Some("EUR/100"), json!(0.5), Some("1")),
        (Some("JPY"), json!(100.2), Some("101")),
        (Some("KWD"), json!(1.234), Some("1.234")),
        (Some("BTC"), json!(0.000_000_01), Some("0.00000001")),
        (Some("GB"), json!(1e-300), Some("0.000000001")),
        (Some("EUR"), json!(-0.001), None),
        (None, json!(19.99), None),
    ] {
        assert_eq!(cost_in(unit, "$.amount", &amount).as_deref(), expected, "{unit:?}");
    }

    for (amount, expected) in
        [("19.99", Some("19.99")), ("NaN", None), ("inf", None), ("1e30", None)]
    {
        assert_eq!(cost_in(Some("EUR"), "double($.amount)", &json!(amount)).as_deref(), expected);
    }
}
