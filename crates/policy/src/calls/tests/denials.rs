//! A token rule that denies a call's scope denies the call, unless the token may have been granted.

use authrai_core::{
    Version,
    token::{HeldToken, TokenAccess},
};
use proptest::{collection::vec, prelude::*, sample::select};

use super::*;

fn on(effect: &str, scope: &str) -> RuleDraft {
    RuleDraft { scopes: list(&[scope]), ..on_tokens(effect) }
}

fn of_agent(name: &str, rule: RuleDraft) -> RuleDraft {
    RuleDraft { agents: list(&[name]), ..rule }
}

fn access(target: &str, scope: &[&str]) -> TokenAccess {
    TokenAccess {
        target_service: target.into(),
        scope: list(scope).unwrap().into(),
        requesters: Default::default(),
        is_replayable: false,
        policy_epoch: 0,
    }
}

fn of_boss(target: &str, scope: &[&str]) -> HeldToken {
    let boss = Agent { id: AgentId::from_ulid(8), name: "boss".into(), ..agent() };
    HeldToken { agent: Arc::new(boss), access: Some(Arc::new(access(target, scope))) }
}

/// Decides a call for the scope `pay`, with a token that has `scope` and these `ancestors`.
fn decide_with(rules: &[RuleDraft], scope: &[&str], ancestors: &[HeldToken]) -> PolicyDecision {
    let arguments = cents(5);
    let access = access(PAY, scope);
    let call = CallInput { access: Some(&access), ancestors, ..call("refund", &arguments) };
    let origin = &RequestOrigin { depth: ancestors.len() as u8, ..RequestOrigin::default() };

    with_input(Some(call), |input| {
        set(rules).decide(&PolicyInput { origin, ..input }, DefaultEffect::Allow).decision
    })
}

fn decision(rules: &[RuleDraft]) -> PolicyDecision {
    decide_with(rules, &["pay", "read"], &[])
}

#[test]
fn a_denial_of_the_calls_scope_denies_the_call() {
    for rule in [
        on_tokens("deny"),
        on("deny", "pay"),
        on("deny", "p*"),
        RuleDraft { resources: Some(vec![pay().id]), ..on_tokens("deny") },
        when("now.getHours('Europe/Berlin') < 8", on("deny", "pay")),
        when("'pay' in request.scope", on_tokens("deny")),
        when("agent.metadata.tier == '1'", on_tokens("deny")),
    ] {
        assert_eq!(decision(std::slice::from_ref(&rule)), denied_by(0), "{rule:?}");
    }
}

#[test]
fn no_other_token_rule_affects_a_call() {
    let one_token = RuleDraft { limit: Some(1), window_seconds: Some(60), ..on("throttle", "pay") };
    for rule in [
        on("deny", "read"),
        of_agent("boss", on_tokens("deny")),
        when("now.getHours() > 8", on("deny", "pay")),
        when("size(request.scope) > 1", on_tokens("deny")),
        when("!('read' in request.scope)", on("deny", "pay")),
        when("request.target_service == 'any'", on_tokens("deny")),
        on("require_approval", "pay"),
        one_token,
    ] {
        assert_eq!(decision(std::slice::from_ref(&rule)), ALLOWED, "{rule:?}");
    }
}

#[test]
fn a_denial_that_reads_the_token_request_is_for_tokens_only() {
    assert_eq!(decision(&[RuleDraft { signed: Some(false), ..on_tokens("deny") }]), ALLOWED);
    for condition in [
        "request.ttl < 60",
        "request . ttl < 60",
        "!has(request.intent)",
        "!request.signed || true",
        "request.client_auth != 'key'",
        "request.grant_type != 'x'",
        "request.trusted_issuer == ''",
    ] {
        assert_eq!(decision(&[when(condition, on_tokens("deny"))]), ALLOWED, "{condition}");
    }
}

#[test]
fn a_higher_rule_outranks_a_denial_only_if_it_may_have_granted_the_token() {
    let by_person =
        RuleDraft { approvers: Some(Approvers::Subject), ..on_tokens("require_approval") };
    for (rule, expected) in [
        (on("allow", "pay"), ALLOWED),
        (RuleDraft { max_ttl: Some(1), signed: Some(true), ..on("allow", "pay") }, ALLOWED),
        (when("request.ttl > 60 && request.signed", on("allow", "pay")), ALLOWED),
        (when("'read' in request.scope", on_tokens("allow")), ALLOWED),
        (on("require_approval", "pay"), ALLOWED),
        (on("require_approval", "read"), ALLOWED),
        (on("require_approval", "other"), denied_by(1)),
        (on("allow", "read"), denied_by(1)),
        (of_agent("boss", on("allow", "pay")), denied_by(1)),
        (when("request.signed && now.getHours() > 8", on("allow", "pay")), denied_by(1)),
        (when("agent.metadata.tier == '1'", on("allow", "pay")), denied_by(1)),
        (by_person, denied_by(1)),
    ] {
        assert_eq!(decision(&[rule.clone(), on_tokens("deny")]), expected, "{rule:?}");
    }
    assert_eq!(decision(&[on_tokens("deny"), on("allow", "pay")]), denied_by(0));
}

#[test]
fn an_agent_cannot_evade_its_denial_by_delegating() {
    let denial = of_agent("boss", on("deny", "pay"));
    let grant = of_agent("data-processor", on("allow", "pay"));
    for boss in [of_boss(PAY, &["pay"]), of_boss("any", &["*"])] {
        let rules = [grant.clone(), denial.clone()];
        assert_eq!(decide_with(&rules, &["pay"], &[boss]), denied_by(1));
    }
}

#[test]
fn each_agent_is_rechecked_at_its_own_place_in_the_chain() {
    let chain = [of_boss(PAY, &["pay"])];
    for (depth, expected) in [("> 0", ALLOWED), ("== 0", denied_by(0))] {
        let rule = when(&format!("request.delegation.depth {depth}"), on_tokens("deny"));
        assert_eq!(decide_with(&[of_agent("boss", rule)], &["pay"], &chain), expected);
    }
}

#[test]
fn the_rule_that_allows_an_exchange_outranks_lower_denials_of_earlier_agents() {
    let chain = [of_boss("https://front.example", &["ask"])];
    let exchange = of_agent("data-processor", on("allow", "pay"));
    let denial = of_agent("boss", on("deny", "pay"));

    assert_eq!(decide_with(&[exchange.clone(), on_tokens("deny")], &["pay"], &chain), ALLOWED);
    assert_eq!(decide_with(&[denial, exchange], &["pay"], &chain), denied_by(0));
}

#[test]
fn denials_reach_calls_only_from_version_2() {
    let arguments = cents(5);
    let result = with_input(Some(call("refund", &arguments)), |input| {
        let input = PolicyInput { version: Version::FIRST, ..input };
        set(&[on_tokens("deny")]).decide(&input, DefaultEffect::Allow)
    });
    assert_eq!(result.decision, ALLOWED);
}

#[test]
fn a_call_rule_can_select_by_scopes_from_version_2() {
    let writes = |scope| RuleDraft { tools: list(&["*"]), ..on("require_approval", scope) };
    assert_eq!(decision(&[writes("pay")]), held_by(0));
    assert_eq!(decision(&[writes("read")]), ALLOWED);
    assert_eq!(check(&[writes("pay")]).unwrap().version, Version(2));
}

fn token_rule() -> impl Strategy<Value = RuleDraft> {
    let effect = select(&["allow", "deny", "require_approval"]);
    let scope = select(&["*", "pay", "read", "other"]);
    let condition = select(&[
        "true",
        "request.ttl > 60",
        "!request.signed",
        "'read' in request.scope",
        "!('read' in request.scope)",
        "size(request.scope) == 1",
        "request.scope.all(s, s == 'pay') || has(request.intent)",
        "agent.metadata.tier == '1'",
    ]);
    (effect, scope, condition).prop_map(|(effect, scope, text)| when(text, on(effect, scope)))
}

proptest! {
    #[test]
    fn a_token_that_the_rules_would_grant_keeps_working(
        rules in vec(token_rule(), 1..5),
        scope in select(vec![vec!["pay"], vec!["pay", "read"], vec!["*"]]),
        ttl_s in select(&[30, 300]),
        signed: bool,
    ) {
        let requested = list(&scope).unwrap();
        let token = with_input(None, |input| {
            let input = PolicyInput { scope: &requested, ttl_s, signed, ..input };
            set(&rules).decide(&input, DefaultEffect::Allow).decision
        });

        if !matches!(token, PolicyDecision::Deny(_)) {
            prop_assert_eq!(decide_with(&rules, &scope, &[]), ALLOWED);
        }
    }
}
