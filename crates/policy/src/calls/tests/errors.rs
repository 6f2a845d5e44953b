//! Tests for which decisions rest on an evaluation error, and for the limits of an attempt.

use authrai_call::ToolCall;

use super::*;

const FAILS: &str = "call.arguments.branch == 'main'";
const HOLDS: &str = "call.arguments.cents > 0";

/// Returns the decision, the rule whose error it rests on, and the rules with other errors.
fn attributed(result: &PolicyResult) -> (PolicyDecision, Option<RuleRef>, Vec<RuleRef>) {
    let others = result.other_errors.iter().map(|error| error.rule).collect();
    (result.decision, result.error.as_ref().map(|error| error.rule), others)
}

#[test]
fn a_decision_rests_on_an_error_only_if_no_other_rule_gives_it() {
    let failing_denial = when(FAILS, on_refunds("deny"));
    let true_denial = when(HOLDS, on_refunds("deny"));
    let failing_hold = when(FAILS, on_refunds("require_approval"));
    let true_hold = when(HOLDS, on_refunds("require_approval"));
    let failing_cost = RuleDraft { cost: Some("call.arguments.euros".into()), ..budget() };

    for (rules, decision, error, others) in [
        (vec![failing_denial.clone()], denied_by(0), Some(0), vec![]),
        (vec![failing_denial.clone(), true_denial.clone()], denied_by(1), None, vec![]),
        (vec![true_hold.clone(), failing_denial], denied_by(1), Some(1), vec![]),
        (vec![failing_cost.clone()], denied_by(0), Some(0), vec![]),
        (vec![failing_cost, true_denial.clone()], denied_by(1), None, vec![]),
        (vec![failing_hold.clone()], held_by(0), Some(0), vec![]),
        (vec![failing_hold, true_denial], denied_by(1), None, vec![]),
        (vec![true_hold, when(FAILS, budget())], held_by(0), None, vec![1]),
        (vec![when(FAILS, budget())], ALLOWED, None, vec![0]),
    ] {
        let result = decide(&set(&rules), call("refund", &cents(5)));

        let expected = (decision, error.map(at), others.into_iter().map(at).collect());
        assert_eq!(attributed(&result), expected, "{rules:?}");
    }
}

#[test]
fn a_failed_token_rule_is_the_reason_unless_the_request_is_denied_anyway() {
    let failing = when("agent.metadata.team == 'x'", on_tokens("deny"));

    for (later, decision, error) in [
        (vec![], denied_by(0), Some(at(0))),
        (vec![on_tokens("deny")], denied_by(1), None),
        (vec![on_tokens("allow"), on_tokens("deny")], denied_by(0), Some(at(0))),
    ] {
        let set = set(&[vec![failing.clone()], later].concat());
        let result = with_input(None, |input| set.decide(&input, DefaultEffect::Allow));

        assert_eq!(attributed(&result), (decision, error, Vec::new()));
    }
}

#[test]
fn an_attempt_either_gives_up_or_agrees_with_the_full_evaluation() {
    let set = set(&[when("call.arguments.query.matches('drop')", on_refunds("deny"))]);

    for (query, decision) in [("x".repeat(30_000), ALLOWED), ("drop".repeat(9_000), denied_by(0))] {
        let json = json!({"query": query}).to_string();
        let large = ToolCall::new("refund".into(), &json, None).expect("a call");
        let attempts = with_input(Some(call("refund", &large.visible)), |input| {
            [0, 100, 10_000, 100_000]
                .map(|steps| set.decide_within(&input, DefaultEffect::Allow, steps))
        });

        assert_eq!(attempts, [None, None, None, Some(PolicyResult::new(Vec::new(), decision))]);
    }
}

#[test]
fn rules_for_other_resources_cost_nothing_and_those_for_other_tools_one_step() {
    let elsewhere = Some(vec![authrai_core::id::ResourceId::from_ulid(999)]);
    let mut rules = vec![RuleDraft { resources: elsewhere, ..on_refunds("deny") }; 500];
    rules.extend(vec![RuleDraft { tools: list(&["mail"]), ..on_refunds("deny") }; 100]);
    let set = set(&rules);

    let result = with_input(Some(call("refund", &cents(5))), |input| {
        set.decide_within(&input, DefaultEffect::Allow, 100)
    });

    assert_eq!(result.map(|result| result.decision), Some(ALLOWED));
}
