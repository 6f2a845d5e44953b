//! Tests the size limits on everything a command adds.

use crate::{
    codec, limits,
    policy::*,
    testing::{samples::*, world::*},
    token::*,
    *,
};

/// Builds a policy of about `bytes` bytes, most of which expand sixfold when JSON-escaped.
fn policy_of(bytes: usize) -> CreatePolicy {
    let full =
        Rule { condition: Some("\u{1}".repeat(limits::CONDITION_MAX_BYTES)), ..rule(Effect::Deny) };
    let number = bytes / codec::encoded_len(&full);
    new_policy(1, vec![full; number])
}

fn patch(description: &str) -> UpdatePolicy {
    UpdatePolicy { description: Some(Some(description.into())), ..update_policy(1) }
}

fn rejected_field(world: &World, action: Action) -> String {
    invalid_field(world.state.decide(T0, &command(ALICE, action)))
}

/// Returns the serialized length of `action`'s longest event.
fn longest_event(world: &World, action: Action) -> usize {
    let decision = world.state.decide(T0, &command(ALICE, action)).expect("accepted");
    let text = |event: &Event| event.fact.data().len();
    decision.events.iter().map(text).max().unwrap_or(0)
}

#[test]
fn the_size_of_a_policy_is_limited_however_it_grows() {
    let mut world = World::new();
    let large = Action::CreatePolicy(policy_of(limits::POLICY_MAX_BYTES + 4_096));
    assert_eq!(rejected_field(&world, large.clone()), "rules");
    let just_fits = policy_of(limits::POLICY_MAX_BYTES - 600);
    let text = longest_event(&world, Action::CreatePolicy(just_fits.clone()));
    assert!(text > 5 * limits::POLICY_MAX_BYTES && 2 * text < limits::EVENT_MAX_BYTES, "{text}");
    world.events(ALICE, Action::CreatePolicy(just_fits));
    let description = "é".repeat(limits::DESCRIPTION_MAX_CHARS);
    let longer_description = Action::UpdatePolicy(patch(&description));
    assert_eq!(rejected_field(&world, longer_description), "rules");
    let rules = Some(policy_of(limits::POLICY_MAX_BYTES + 4_096).rules);
    let more_rules = UpdatePolicy { rules, ..update_policy(1) };
    assert_eq!(rejected_field(&world, Action::UpdatePolicy(more_rules)), "rules");
    assert_eq!(world.events(ALICE, Action::UpdatePolicy(patch("d"))), ["policy.updated"]);
}

#[test]
fn the_largest_rules_can_replace_other_rules_of_that_size() {
    let mut world = World::new();
    let old = policy_of(limits::POLICY_MAX_BYTES - 600);
    let other = |rule: &Rule| Rule { signed: Some(true), ..rule.clone() };
    let rules = CheckedRules { rules: old.rules.rules.iter().map(other).collect(), ..old.rules };
    world.events(ALICE, Action::CreatePolicy(old));
    let text =
        longest_event(&world, UpdatePolicy { rules: Some(rules), ..update_policy(1) }.into());
    assert!(text > 10 * limits::POLICY_MAX_BYTES && text < limits::EVENT_MAX_BYTES, "{text}");
}

#[test]
fn every_rule_costs_a_minimum_of_steps() {
    let mut world = World::new();
    let create = |n: u128| {
        let rules = vec![rule(Effect::Deny); limits::RULES_MAX];
        let rules = CheckedRules { rules: rules.into(), steps: 0, version: crate::Version::FIRST };
        Action::CreatePolicy(CreatePolicy { id: pol(n), rules, ..policy_of(0) })
    };
    for n in 1..=3 {
        world.events(ALICE, create(n));
    }
    let steps = |world: &World| world.state.policies.steps.get(&ALICE_TENANT);
    let of_one_policy = limits::RULES_MAX as u64 * limits::RULE_STEPS;
    assert_eq!(steps(&world), 3 * of_one_policy);
    let deactivate = UpdatePolicy { is_active: Some(false), ..update_policy(1) };
    world.events(ALICE, Action::UpdatePolicy(deactivate));
    assert_eq!(steps(&world), 2 * of_one_policy);
    world.events(ALICE, DeletePolicy(pol(2)).into());
    assert_eq!(steps(&world), of_one_policy);
    world.events(ALICE, DeletePolicy(pol(3)).into());
    assert_eq!(steps(&world), 0);
    // Above the minimum, the stated number of steps counts.
    let rules = vec![rule(Effect::Deny)];
    let rules = CheckedRules {
        rules: rules.into(),
        steps: limits::POLICY_STEPS_PER_TENANT_MAX,
        version: crate::Version::FIRST,
    };
    let expensive = CreatePolicy { id: pol(4), rules, ..policy_of(0) };
    world.events(ALICE, Action::CreatePolicy(expensive));
    let rejection = Rejection::PoliciesTooExpensive(limits::POLICY_STEPS_PER_TENANT_MAX);
    let throttling = new_policy(5, vec![throttle(2, Per::Agent)]);
    world.rejects("more steps than the limit", ALICE, throttling.into(), rejection);
    // Unconditional denials have a reserve.
    world.events(ALICE, create(5));
}

#[test]
fn an_evaluation_has_a_limited_number_of_throttles() {
    let mut world = World::new();
    let throttle = |limit| throttle(limit, Per::Agent);
    let number = limits::THROTTLES_PER_EVALUATION_MAX as u64 + 1;
    let rules = CheckedRules {
        rules: (1..=number).map(throttle).collect(),
        steps: 1,
        version: crate::Version::FIRST,
    };
    world.events(ALICE, Action::CreatePolicy(CreatePolicy { rules, ..policy_of(0) }));
    let issue = |world: &World, number: u64| {
        let place = |rule: u64| RuleRef { policy: pol(1), rule: rule as u16 };
        let throttles = (0..number).map(place).collect();
        let evaluation = world.evaluate(1, throttles, PolicyDecision::Allow(None));
        Action::IssueToken(hashed(IssueToken { evaluation, ..new_token(9, 1, S0, 300) }))
    };
    assert_eq!(rejected_field(&world, issue(&world, number)), "evaluation");
    let most = issue(&world, number - 1);
    assert_eq!(world.events(ALICE, most).last(), Some(&"token.issued"));
    // The digests in window keys were computed when the policy was written.
    let windows: Vec<Hash> = world.state.policies.windows().map(|(key, _)| key.rule).collect();
    assert!(windows.contains(&throttle(1).digest()));
    assert_eq!(windows.len(), limits::THROTTLES_PER_EVALUATION_MAX);
}
