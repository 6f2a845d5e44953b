//! Tests for reading and writing policies.

use authrai_api_base::extract::fields;
use serde_json::json;

use super::*;

#[test]
fn an_invalid_field_of_a_policy_is_named() {
    for (body, expected) in [
        (json!({"rules": [{"effect": "deny"}]}), "name is required"),
        (json!({"name": "p"}), "rules is required"),
        (json!({"name": "p", "rules": []}), "rules must have between 1 and 100 items; got 0"),
        (json!({"name": "p", "rules": [{"effect": "deny"}, {}]}), "rules[1].effect is required"),
        (
            json!({"name": "p", "rules": [{"effect": "deny", "scope": ["a"]}]}),
            "rules[0].scope is not a field of this request; did you mean scopes?",
        ),
        (
            json!({"name": "p", "rules": [{"effect": "deny", "scopes": [1]}]}),
            "rules[0].scopes[0] must be a string; got a number",
        ),
        (
            json!({"name": "p", "rules": [{"effect": "allow", "max_ttl": 0}]}),
            "rules[0].max_ttl must be between 1 and 86400 seconds; got 0",
        ),
        (
            json!({"name": "p", "rules": [{"effect": "deny"}], "priority": 10_001}),
            "priority must be between 0 and 10000; got 10001",
        ),
    ] {
        let errors = fields::read::<CreatePolicy>(body).unwrap_err();
        let errors: Vec<_> =
            errors.iter().map(|error| format!("{} {}", error.field, error.message)).collect();
        assert_eq!(errors, [expected]);
    }
}

#[test]
fn a_rule_survives_conversion() {
    for rule in [
        json!({"effect": "allow", "scopes": ["db.*"], "max_ttl": 60}),
        json!({"effect": "deny", "owners": ["sales"], "condition": "request.ttl > 60"}),
        json!({"effect": "throttle", "limit": 5, "window_seconds": 60, "per": "owner"}),
        json!({"effect": "throttle", "limit": 5, "period": "week", "time_zone": "Asia/Tokyo", "per": "agent"}),
        json!({"effect": "require_approval", "signed": false, "approval_ttl": 60}),
        json!({"effect": "require_approval", "groups": ["eu-*"], "approval_ttl": 60,
            "approvers": {"groups": ["finance"], "count": 2, "allow_local": false}}),
    ] {
        let body = json!({"name": "p", "rules": [rule]});
        let new: CreatePolicy = fields::read(body).expect("well-formed");
        let state = State::default();
        let checked = check_rules(&state, Tenant::SYSTEM, &new.rules).expect("sound");
        let written = Rule::new(&checked.rules[0], &state, Tenant::SYSTEM);
        assert_eq!(serde_json::to_value(written).expect("writes"), rule);
    }
}
