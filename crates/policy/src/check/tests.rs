//! Tests for the validation of rules.

use super::*;

fn draft(effect: &str) -> RuleDraft {
    RuleDraft { effect: effect.into(), ..RuleDraft::default() }
}

fn fields(drafts: &[RuleDraft]) -> Vec<String> {
    let errors = check(drafts).err().unwrap_or_default();
    errors.into_iter().map(|error| error.field).collect()
}

#[test]
fn every_error_names_its_field() {
    let throttle = RuleDraft { limit: Some(1), window_seconds: Some(60), ..draft("throttle") };
    let list = |n: usize| Some(vec!["x".to_owned(); n]);
    for (rule, expected) in [
        (draft("allow"), vec![]),
        (draft("deny"), vec![]),
        (draft("require_approval"), vec![]),
        (throttle.clone(), vec![]),
        (draft("permit"), vec!["effect"]),
        (draft("throttle"), vec!["limit", "period"]),
        (RuleDraft { period: Some(Period::Day), ..throttle.clone() }, vec!["window_seconds"]),
        (RuleDraft { time_zone: Some("UTC".into()), ..throttle.clone() }, vec!["time_zone"]),
        (RuleDraft { period: Some(Period::Day), ..draft("deny") }, vec!["period"]),
        (RuleDraft { limit: Some(0), ..throttle.clone() }, vec!["limit"]),
        (RuleDraft { window_seconds: Some(u64::MAX), ..throttle.clone() }, vec!["window_seconds"]),
        (RuleDraft { per: Some("team".into()), ..throttle.clone() }, vec!["per"]),
        (RuleDraft { per: Some("owner".into()), ..draft("deny") }, vec!["per"]),
        (RuleDraft { limit: Some(1), ..draft("allow") }, vec!["limit"]),
        (RuleDraft { max_ttl: Some(60), ..draft("allow") }, vec![]),
        (RuleDraft { max_ttl: Some(0), ..draft("allow") }, vec!["max_ttl"]),
        (RuleDraft { max_ttl: Some(86_401), ..draft("allow") }, vec!["max_ttl"]),
        (RuleDraft { max_ttl: Some(60), ..draft("deny") }, vec!["max_ttl"]),
        (RuleDraft { approval_ttl: Some(60), ..draft("require_approval") }, vec![]),
        (RuleDraft { approval_ttl: Some(60), ..draft("deny") }, vec!["approval_ttl"]),
        (RuleDraft { scopes: list(0), ..draft("deny") }, vec!["scopes"]),
        (RuleDraft { owners: list(65), ..draft("deny") }, vec!["owners"]),
        (
            RuleDraft { scopes: Some(vec!["db.*".into(), "a b".into()]), ..draft("deny") },
            vec!["scopes[1]"],
        ),
        (RuleDraft { agents: Some(vec!["a\u{0}".into()]), ..draft("deny") }, vec!["agents[0]"]),
        (RuleDraft { owners: Some(vec!["x".repeat(201)]), ..draft("deny") }, vec!["owners[0]"]),
        (
            RuleDraft { condition: Some("agent.nmae == 'x'".into()), ..draft("deny") },
            vec!["condition"],
        ),
    ] {
        let expected: Vec<String> =
            expected.iter().map(|field| format!("rules[1].{field}")).collect();
        assert_eq!(fields(&[draft("deny"), rule.clone()]), expected, "{rule:?}");
    }
}

#[test]
fn a_field_or_variable_of_the_other_stage_is_rejected() {
    let list = |text: &str| Some(vec![text.to_owned()]);
    let on_tools = |effect| RuleDraft { tools: list("refund"), ..draft(effect) };
    let when = |text: &str, rule| RuleDraft { condition: Some(text.into()), ..rule };
    let limited = |rule| RuleDraft { limit: Some(1), window_seconds: Some(60), ..rule };
    let costing = |text: &str, rule| RuleDraft { cost: Some(text.into()), ..rule };
    let budget = RuleDraft {
        name: Some("daily".into()),
        per: Some("agent".into()),
        resources: Some(vec![ResourceId::from_ulid(1)]),
        ..limited(on_tools("throttle"))
    };
    let seen = "request.delegation.depth > 0 && has(person.id)";
    for (rule, expected) in [
        (when(seen, on_tools("deny")), vec![]),
        (when("request.signed", draft("deny")), vec![]),
        (costing("call.arguments.cents", budget.clone()), vec![]),
        (on_tools("allow"), vec!["effect"]),
        (when("call.tool == 'a'", draft("deny")), vec!["condition"]),
        (when("has(request.details)", draft("deny")), vec!["condition"]),
        (when("request.ttl > 1", on_tools("deny")), vec!["condition"]),
        (when("request.signed", on_tools("deny")), vec!["condition"]),
        (costing("request.ttl", budget.clone()), vec!["cost"]),
        (costing("1", on_tools("deny")), vec!["cost"]),
        (costing("1", limited(draft("throttle"))), vec!["cost"]),
        (limited(on_tools("throttle")), vec!["name", "per", "resources"]),
        (when("'a' in request.scope", on_tools("deny")), vec!["condition"]),
        (RuleDraft { target_services: list("a"), ..on_tools("deny") }, vec!["target_services"]),
        (RuleDraft { except_tools: list("a"), ..draft("deny") }, vec!["except_tools"]),
        (RuleDraft { signed: Some(true), ..on_tools("deny") }, vec!["signed"]),
        (RuleDraft { tools: list("a b"), ..draft("deny") }, vec!["tools[0]"]),
        (RuleDraft { tools: Some(Vec::new()), ..draft("deny") }, vec!["tools"]),
        (RuleDraft { message: Some("a\nb".into()), ..draft("deny") }, vec!["message"]),
    ] {
        let expected: Vec<_> = expected.iter().map(|it| format!("rules[0].{it}")).collect();
        assert_eq!(fields(std::slice::from_ref(&rule)), expected, "{rule:?}");
    }
    assert_eq!(fields(&[budget.clone(), budget]), ["rules[1].name"]);
}

#[test]
fn a_policy_has_1_to_100_rules() {
    assert_eq!(fields(&[]), ["rules"]);
    assert_eq!(fields(&vec![draft("deny"); 100]), Vec::<String>::new());
    assert_eq!(fields(&vec![draft("deny"); 101]), ["rules"]);
}

#[test]
fn the_cost_of_a_pattern_grows_with_its_searches() {
    let of = |rule| check(&[rule]).expect("a rule").steps - limits::RULE_STEPS;
    for (pattern, stars) in [("a", 0), ("a*", 0), ("*a*", 1), ("a*a*a*b", 2)] {
        let list = Some(vec![pattern.to_owned()]);
        let owners = of(RuleDraft { owners: list.clone(), ..draft("deny") });
        assert_eq!(owners, (1 + stars) * limits::PATTERN_STEPS, "{pattern}");
        let scopes = of(RuleDraft { scopes: list, ..draft("deny") });
        let searches = 1 + stars * limits::SCOPE_SEARCHES;
        assert_eq!(scopes, searches * limits::PATTERN_STEPS, "{pattern}");
    }
}

#[test]
fn each_rule_costs_a_step_and_the_encoded_size_of_a_policy_is_limited() {
    let bare = check(&vec![draft("deny"); 100]).expect("bare rules");
    assert_eq!(bare.steps, 100 * limits::RULE_STEPS);
    let list = |number: usize| Some(vec!["x".repeat(limits::PATTERN_MAX_BYTES); number]);
    let rule = RuleDraft { owners: list(64), ..draft("deny") };
    let fit = limits::POLICY_MAX_BYTES / (64 * (limits::PATTERN_MAX_BYTES + 2));
    assert_eq!(fields(&vec![rule.clone(); fit]), Vec::<String>::new());
    assert_eq!(fields(&vec![rule.clone(); fit + 1]), ["rules"]);
    let errors = check(&vec![rule; fit + 1]).expect_err("too large");
    assert!(errors[0].message.contains("the limit per policy is 65536"), "{errors:?}");
}

#[test]
fn an_error_in_a_condition_has_a_position() {
    let rule = RuleDraft { condition: Some("agent.nmae == 'x'".into()), ..draft("deny") };
    let errors = check(&[rule]).expect_err("no such field");
    assert!(errors[0].message.starts_with("line 1, column 6: `agent` has no field `nmae`"));
}

#[test]
fn the_total_cost_of_all_conditions_is_limited() {
    let expensive = "request.scope.all(s, s.contains('a') || s.contains('b') || s.contains('c') \
                    || s.contains('d') || s.contains('e') || s.contains('f') || s.contains('g') \
                    || s.contains('h') || s.contains('i') || s.contains('j') || s.contains('k') \
                    || s.contains('l') || s.contains('m') || s.contains('n') || s.contains('o') \
                    || s.contains('p') || s.contains('q') || s.contains('r') || s.contains('s'))";
    let rule = RuleDraft { condition: Some(expensive.into()), ..draft("deny") };
    assert_eq!(fields(std::slice::from_ref(&rule)), Vec::<String>::new());
    assert_eq!(fields(&vec![rule; 100]), ["rules"]);
}

#[test]
fn a_word_boundary_that_cel_reads_as_a_backspace_is_rejected() {
    let matching = |pattern: &str| RuleDraft {
        condition: Some(format!("agent.name.matches({pattern})")),
        ..draft("deny")
    };

    assert_eq!(fields(&[matching(r"'\bbot\b'")]), ["rules[0].condition"]);
    assert_eq!(fields(&[matching(r"r'\bbot\b'")]), [""; 0]);
}
