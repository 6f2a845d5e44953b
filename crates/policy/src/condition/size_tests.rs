//! Tests for conditions on large arguments, and for the limits that bound their work.

use authrai_core::{limits, policy::EvaluationErrorKind as Kind};
use serde_json::{Value, json};

use super::{
    Session,
    argument_tests::{assert_results, compile, evaluate, with_input},
};
use crate::fixtures::visible;

const KIB: usize = 1024;

fn text(bytes: usize) -> String {
    "x".repeat(bytes)
}

#[test]
fn what_a_condition_does_not_read_costs_it_nothing() {
    let files = json!([{"path": "a", "content": text(500 * KIB)}, {"path": ".github/ci.yml"}]);
    let arguments = visible(json!({"files": files, "message": text(400 * KIB)}));

    for condition in [
        "$.files.exists(f, f.path.startsWith('.github/'))",
        "size($.files.filter(f, has(f.content))) == 1",
        "$.message.startsWith('x') && $.message != 'y' && size($) == 2",
    ] {
        let result = with_input(None, &arguments, |input, _| {
            compile(condition).evaluate(input, &mut Session::within(100))
        });
        assert_eq!(result, Ok(true), "{condition}");
    }
}

#[test]
fn padding_with_names_does_not_fail_a_condition() {
    let mut arguments: Value = (0..50_000).map(|number| (format!("name{number}"), 0)).collect();
    arguments[format!("a{}a", "_".repeat(200 * KIB))] = json!(0);
    arguments["n"] = json!(1);
    let arguments = visible(arguments);
    let condition = compile("$.n == 1 && !has($.force)");

    with_input(None, &arguments, |input, session| {
        for _ in 0..1_000 {
            assert_eq!(condition.evaluate(input, session), Ok(true));
        }
    });
}

#[test]
fn strings_of_64_kib_can_be_searched_and_lists_of_1000_items_looped_over() {
    let query = format!("{} drop table t", text(64 * KIB - 13));
    let mut files = vec![json!({"path": text(100), "content": text(400)}); 999];
    files.push(json!({"path": "deploy/key.pem"}));

    assert_results(
        json!({"query": query, "files": files}),
        &[
            ("$.query.contains('drop') && size($.query) == 65536", Some(true)),
            ("$.query.contains('truncate')", Some(false)),
            (r"$.query.matches(r'(?i)\b(drop|truncate|alter)\s+table\b')", Some(true)),
            // No accepted expression takes more steps per byte.
            ("$.query.matches('y{135}')", Some(false)),
            ("$.files.exists(f, f.path.matches(r'\\.(pem|key)\\z'))", Some(true)),
            ("$.files.all(f, !f.path.contains('..'))", Some(true)),
            ("size($.files.map(f, f.path)) == 1000", Some(true)),
        ],
    );
}

#[test]
fn padding_can_only_turn_a_true_condition_into_an_error_that_names_the_limit() {
    let mut items = vec![json!(0); 200_000];
    items.push(json!(1));
    let arguments = visible(json!({"query": format!("{} drop", text(900 * KIB)), "items": items}));

    for (condition, argument) in [
        ("$.query.matches('drop')", "query"),
        ("$.items.exists(n, n * 2 + 1 > 2)", "items"),
        ("!$.items.all(n, n * 2 + 1 < 2)", "items"),
        ("size($.items.filter(n, n * 2 + 1 > 2)) > 0", "items"),
        ("size($.items + $.items) > 0", "items"),
    ] {
        let failure = evaluate(&compile(condition), &arguments).expect_err(condition);

        assert_eq!((failure.kind, failure.argument.as_deref()), (Kind::Limit, Some(argument)));
        assert!(failure.detail.contains("1000000 steps per condition"), "{}", failure.detail);
    }
}

#[test]
fn the_conditions_of_one_call_share_a_total() {
    let arguments = visible(json!({"query": text(450_000), "n": 1}));
    let search = compile("$.query.matches('drop')");

    with_input(None, &arguments, |input, session| {
        for _ in 0..limits::CALL_RUN_STEPS_MAX / 900_000 {
            assert_eq!(search.evaluate(input, session), Ok(false));
        }

        let failure = search.evaluate(input, session).expect_err("no steps are left");
        assert!(failure.detail.contains("4000000 steps for all rules"), "{}", failure.detail);
        // The search did not run, so it took nothing from the others.
        assert_eq!(compile("$.n == 1").evaluate(input, session), Ok(true));
    });
}

#[test]
fn nested_loops_keep_their_own_items_and_share_the_limit() {
    assert_results(
        json!({"to": ["a@x", "b@y"], "rows": [[1, 2], [3]], "many": vec![vec![0; 1_000]; 300]}),
        &[
            ("$.to.all(to, ['@x', '@y'].exists(domain, to.endsWith(domain)))", Some(true)),
            ("$.to.all(to, ['@x', '@z'].exists(domain, to.endsWith(domain)))", Some(false)),
            ("$.rows.exists(row, row.exists(n, n == 3) && size(row) == 1)", Some(true)),
            ("$.to.exists(to, [1, 2].map(n, to) == ['b@y', 'b@y'])", Some(true)),
            (
                "$.rows.filter(r, size(r) > 1).exists(r, [1, 5].exists(n, r.exists(m, m == n)))",
                Some(true),
            ),
            ("$.many.exists(row, row.exists(n, n > 0))", None),
        ],
    );
}
