//! Tests for the prediction of which tools may need approval.

use authrai_core::protected_resource::Tool;

use super::*;
use crate::ApprovalForecast;

fn may_wait(forecast: &mut ApprovalForecast, tool: &str) -> bool {
    with_input(None, |token| forecast.may_need_approval(&token, &Tool::new(tool, "pay")))
}

#[test]
fn a_tool_may_need_approval_if_any_arguments_or_time_could_make_a_rule_match() {
    let refunds = on_refunds("require_approval");
    let all = RuleDraft { tools: list(&["*"]), ..refunds.clone() };
    let conditional = when("request.ttl > 0", on_tokens("require_approval"));

    for (rule, expected) in [
        (when("call.arguments.cents > 10000", refunds.clone()), true),
        (RuleDraft { tools: list(&["REF*"]), ..refunds.clone() }, true),
        (RuleDraft { resources: Some(vec![pay().id]), ..all.clone() }, true),
        (RuleDraft { scopes: list(&["pay"]), ..conditional.clone() }, true),
        (RuleDraft { scopes: list(&["mail"]), ..conditional }, false),
        (RuleDraft { resources: Some(vec![res(2)]), ..all.clone() }, false),
        (RuleDraft { except_tools: list(&["refund"]), ..all.clone() }, false),
        (RuleDraft { except_scopes: list(&["pay"]), ..all.clone() }, false),
        (RuleDraft { owners: list(&["someone else"]), ..all }, false),
        (RuleDraft { tools: list(&["charge"]), ..refunds }, false),
        (budget(), false),
    ] {
        let policies = policies(std::slice::from_ref(&rule));
        let mut forecast = ApprovalForecast::new(policies.iter());
        assert_eq!(may_wait(&mut forecast, "refund"), expected, "{rule:?}");
    }
}

#[test]
fn a_forecast_that_runs_out_of_steps_says_that_approval_may_be_needed() {
    let owners = (0..20).map(|number| format!("owner-{number}")).collect();
    let policies =
        policies(&[RuleDraft { owners: Some(owners), ..on_refunds("require_approval") }]);
    let mut forecast = ApprovalForecast::new(policies.iter());

    assert!(!may_wait(&mut forecast, "refund"));
    assert!((0..ApprovalForecast::STEPS_MAX / 100).any(|_| may_wait(&mut forecast, "refund")));
}
