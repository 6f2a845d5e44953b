//! What tests decide, and how their failures read.

use super::{STORE, check, tests};

const REFUND: &str = "resource: Store, tool: refund";

/// Asserts that each request has its outcome, with `STORE` and these further files.
#[track_caller]
fn assert_outcomes(more: &[&str], cases: &[(&str, &str)]) {
    let entries: Vec<_> =
        cases.iter().map(|(request, outcome)| format!("{request}, expect: {outcome}")).collect();
    let section = tests(&entries.iter().map(String::as_str).collect::<Vec<_>>());

    let checked = check(&[&[STORE, &section], more].concat(), &[]).expect(0);
    assert!(checked.stdout.ends_with(&format!("✓ {} tests passed.\n", cases.len())));
}

fn refund(cents: u64, more: &str) -> String {
    format!("{REFUND}, arguments: {{cents: {cents}}}{more}")
}

#[test]
fn a_call_is_subject_to_its_agent_its_person_and_its_resource() {
    assert_outcomes(
        &[],
        &[
            (&refund(10_000, ""), "allowed"),
            (&refund(10_001, ""), "pending"),
            (&refund(50_001, ""), "throttled"),
            (&refund(1, ", agent: refund-bot"), "allowed"),
            (&refund(1, ", agent: reader"), "denied"),
            (&refund(1, ", agent: sleeper"), "denied"),
            (&refund(1, ", agent: {name: temp, owner: interns}"), "denied"),
            (&refund(1, ", agent: refund-bot, delegated_by: [{name: boss, owner: a}]"), "allowed"),
            (&refund(1, ", agent: refund-bot, delegated_by: [intern]"), "denied"),
            (&refund(1, ", person: {groups: [staff]}"), "allowed"),
            (&refund(1, ", person: {groups: [guests]}"), "denied"),
            (&refund(1, ", person: {groups_unknown: true}"), "denied"),
            ("resource: Store, tool: list, arguments: {limit: 5}", "allowed"),
            ("resource: Store, tool: list", "denied"),
            ("resource: Store, tool: purge", "denied"),
            ("resource: Store, tool: export, unlisted: true", "denied"),
            ("resource: Store, tool: list, arguments: {limit: 5, a: 1}, unlisted: true", "denied"),
        ],
    );
}

#[test]
fn earlier_requests_spend_the_budgets_of_their_own_test_only() {
    let sam = ", person: {name: sam, groups: [staff]}";
    assert_outcomes(
        &[],
        &[
            (&refund(10_000, ", before: [{repeat: 5}]"), "throttled"),
            (&refund(10_000, ", before: [{repeat: 4}]"), "allowed"),
            (&refund(10_000, ", before: [{repeat: 5, agent: refund-bot}]"), "allowed"),
            (&refund(10_000, ", before: [{repeat: 5, time: 2026-06-30T12:00:00Z}]"), "allowed"),
            (&refund(10_000, ", before: [{repeat: 5, time: 2026-06-30T12:00:01Z}]"), "throttled"),
            (&refund(1, ", before: [{arguments: {cents: 50000}, expect: pending}]"), "allowed"),
            (
                &refund(10_000, &format!("{sam}, before: [{{repeat: 5, agent: refund-bot}}]")),
                "throttled",
            ),
            (
                &refund(
                    10_000,
                    &format!("{sam}, before: [{{repeat: 5, person: {{groups: [staff]}}}}]"),
                ),
                "allowed",
            ),
        ],
    );
}

#[test]
fn a_calendar_budget_resets_at_local_midnight_however_late_it_was_spent() {
    let rules = "
policies:
  - name: Calendar
    rules:
      - {effect: throttle, scopes: [daily], limit: 1, period: day, time_zone: Europe/Berlin}
      - {effect: throttle, scopes: [weekly], limit: 1, period: week}
      - {effect: throttle, scopes: [monthly], limit: 1, period: month, time_zone: America/New_York}
";
    let cases = [
        // Clocks go back on this day, so it has 25 hours.
        ("daily", "10-24T22:00:00", "10-25T22:59:59", "throttled"),
        ("daily", "10-25T22:59:59", "10-25T23:00:00", "allowed"),
        ("weekly", "06-29T00:00:00", "07-05T23:59:59", "throttled"),
        ("weekly", "07-05T23:59:59", "07-06T00:00:00", "allowed"),
        ("monthly", "07-01T04:00:00", "08-01T03:59:59", "throttled"),
        ("monthly", "08-01T03:59:59", "08-01T04:00:00", "allowed"),
    ]
    .map(|(scope, first, second, outcome)| {
        let times = format!("before: [{{time: 2026-{first}Z}}], time: 2026-{second}Z");
        (format!("scope: [{scope}], {times}"), outcome)
    });

    let cases: Vec<_> = cases.iter().map(|(request, outcome)| (&**request, *outcome)).collect();
    assert_outcomes(&[rules], &cases);
}

#[test]
fn token_rules_decide_token_requests_and_the_tokens_of_calls() {
    let rules = "
settings: {default_effect: deny}
policies:
  - name: Tokens
    rules:
      - {effect: allow, owners: [support], max_ttl: 600}
      - {effect: allow, condition: \"'auditor' in person.roles && !('member' in person.roles)\"}
      - {effect: deny, condition: 'now.getDayOfWeek() == 0'}
      - {effect: require_approval, agents: [reader], resources: [Store]}
      - {effect: throttle, scopes: [mail], limit: 2, window_seconds: 60}
      - {effect: deny, signed: true, condition: \"request.client_auth == 'key'\"}
";
    let mailer = "agent: {name: mailer, owner: support}, scope: [mail]";
    let person =
        "agent: intern, scope: [orders], resource: Store, person: {groups: [staff], roles:";
    assert_outcomes(
        &[rules],
        &[
            ("agent: refund-bot, scope: [orders]", "allowed"),
            ("agent: refund-bot, scope: [orders], ttl: 601", "denied"),
            ("agent: refund-bot, scope: [mail]", "denied"),
            ("agent: refund-bot, scope: [orders], time: 2026-07-05T12:00:00Z", "denied"),
            ("agent: refund-bot, scope: [orders], source: agent", "allowed"),
            ("agent: refund-bot, scope: [orders], source: agent, signed: true", "denied"),
            ("agent: reader, scope: [orders], resource: Store", "pending"),
            ("agent: reader, scope: [orders], target_service: https://other.example", "allowed"),
            ("scope: [orders]", "denied"),
            (&format!("{mailer}, before: [{{repeat: 2}}]"), "throttled"),
            (&format!("{person} [auditor, approver]}}"), "allowed"),
            (&format!("{person} [auditor, member]}}"), "denied"),
            (&refund(1, ""), "allowed"),
            (&refund(1, ", agent: {name: a, owner: b}"), "denied"),
            (&refund(1, ", time: 2026-07-05T12:00:00Z"), "denied"),
            ("agent: reader, resource: Store, tool: list, arguments: {limit: 5}", "pending"),
            ("agent: reader, resource: Store, tool: list, arguments: {limit: 101}", "denied"),
        ],
    );
}

#[test]
fn a_failure_shows_both_outcomes_and_the_deciding_rule() {
    let section = tests(&[
        &refund(10_001, ", expect: allowed"),
        &refund(1, ", expect: denied"),
        &refund(10_000, ", before: [{repeat: 9}], expect: throttled"),
        &refund(1, ", expect: allowed"),
    ]);

    let checked = check(&[STORE, &section], &[]).expect(1);
    let expected = "\
✗ b.yaml:2: test 0
    Expected allowed, but the call is pending.
    Decided by Refunds, rule 1, at a.yaml:22.
✗ b.yaml:3: test 1
    Expected denied, but the call is allowed.
    No rule restricts it. The test names no agent.
✗ b.yaml:4: test 2
    Earlier request 6 of 9 went wrong. Expected allowed, but the call is throttled.
    Decided by Refunds, rule 2, at a.yaml:23.

No test triggers these rules:
  a.yaml:25: Refunds, rule 3
  a.yaml:26: Refunds, rule 4

";
    assert_eq!(checked.stdout, expected);
    assert_eq!(checked.stderr, "authrai: 3 of 4 tests failed\n");

    let report = check(&[STORE, &section], &["--output", "json"]).expect(1).json();
    assert_eq!(report["tests"][0]["actual"], "pending");
    assert_eq!(report["tests"][0]["rule"]["location"], "a.yaml:22");
    assert_eq!(report["tests"][2]["path"], "tests[2].before[0]");
    assert_eq!(report["untested_rules"][1]["index"], 3);
}

#[test]
fn a_test_passes_through_an_evaluation_error_only_if_it_says_so() {
    let rules = "
policies:
  - name: Tiers
    rules: [{effect: allow, scopes: [vip], condition: \"agent.metadata.tier == '1'\"}]
  - name: Orders
    rules: [{effect: throttle, name: once, resources: [Store], tools: [list], per: agent, limit: 1,
             window_seconds: 60, condition: 1 / call.arguments.limit == 1}]
";
    let after_error = "resource: Store, tool: list, arguments: {limit: 1}, \
                       before: [{arguments: {limit: 0}}], expect: throttled";
    let malformed = "resource: Store, tool: list, arguments: {limit: many}, expect: denied";
    let too_many = "resource: Store, tool: list, arguments: {limit: 101}, expect: denied";
    let also_intern =
        format!("{REFUND}, arguments: {{cents: many}}, agent: intern, expect: denied");
    let failed_allow = "agent: intern, source: agent, scope: [vip], expect: denied";

    for (fields, passes_without_flag) in [
        (malformed, false),
        (too_many, true),
        (&also_intern, true),
        (failed_allow, false),
        (after_error, false),
    ] {
        let section = tests(&[fields, &format!("{fields}, error: true")]);
        let report = check(&[STORE, rules, &section], &["--output", "json"]).expect(1).json();
        assert_eq!(report["tests"][0]["passed"], passes_without_flag, "{fields}: {report:#}");
        assert_eq!(report["tests"][1]["passed"], !passes_without_flag, "{fields}: {report:#}");
    }

    let shown = check(&[STORE, &tests(&[malformed])], &[]).expect(1).stdout;
    assert!(shown.contains("rule 4, at a.yaml:26, cannot be evaluated: "), "{shown}");
    assert!(shown.contains("  a.yaml:26: Refunds, rule 4\n"), "an error triggers no rule: {shown}");
}

#[test]
fn a_mistake_in_a_test_is_an_error_and_never_a_denial() {
    for (fields, message) in [
        ("resource: Stroe, tool: refund", "did you mean \"Store\"?"),
        ("resource: https://store.example, tool: refund", "did you mean \"Store\"?"),
        ("resource: Store, tool: refnud", "did you mean \"refund\"?"),
        ("resource: Store, tool: refund, arguments: {cnets: 1}", "did you mean \"cents\"?"),
        ("resource: Store, tool: refund, agent: refund-bto", "did you mean \"refund-bot\"?"),
        ("resource: Store, tool: refund, delegated_by: [intren]", "did you mean \"intern\"?"),
        ("resource: Store, tool: refund, agent: {name: intern, owner: a}", "just name it"),
        ("resource: Store, tool: refund, argumnets: {}", "did you mean arguments?"),
        ("resource: Store, scope: [refund]", "did you mean \"refunds\"?"),
        ("resource: Store, tool: list, unlisted: true", "unlisted is true, but"),
        ("resource: Store, tool: list, before: [{tool: lsit}]", "before[0].tool \"lsit\""),
        ("resource: Store, tool: list, before: [{time: 2030-01-01T00:00:00Z}]", "in order"),
        ("resource: Store, tool: list, before: [{repeat: 10000}, {}]", "at most 10000 requests"),
        ("target_service: Store, scope: [orders]", "put it in resource"),
        ("tool: refund", "resource is required for a call"),
        ("resource: Store", "scope is required"),
    ] {
        let section = tests(&[&format!("{fields}, expect: denied")]);
        let error = check(&[STORE, &section], &[]).expect(65).stderr;
        assert!(error.contains("  b.yaml:2: ") && error.contains(message), "{fields}: {error}");
    }
}
