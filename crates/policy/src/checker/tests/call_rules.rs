//! A new token rule comes with the call rule that acts on existing tokens.

use super::*;

fn offered(tenant: &Tenant, rule: &Value) -> Option<Value> {
    let findings = tenant.check_rule(rule);
    let note = findings.iter().find(|finding| finding.message.contains("only to new tokens"))?;
    assert_eq!(note.level, Level::Note);

    let (_, json) = note.message.split_once("add: ").expect("a rule");
    Some(serde_json::from_str(json).expect("JSON"))
}

#[test]
fn the_offered_call_rule_selects_what_the_token_rule_selects() {
    let tenant = Tenant::new().with([resource(3, "Wiki", None).into()]);
    let writes = json!({"resources": ["Git"], "except_scopes": ["git.admin", "git.read"]});
    let deep = "request.delegation.depth > 1";

    for (rule, mut expected) in [
        (json!({"resources": [GIT], "scopes": ["git.write"]}), writes.clone()),
        (json!({"scopes": ["*.write"]}), writes),
        (json!({"scopes": ["wiki.admin"]}), json!({"resources": ["Wiki"]})),
        (json!({"target_services": ["https://r2.example"]}), json!({"resources": ["Store"]})),
        (json!({"owners": ["sales"]}), json!({"owners": ["sales"]})),
        (json!({"condition": deep}), json!({"condition": deep})),
    ] {
        expected["effect"] = "deny".into();
        expected["tools"] = json!(["*"]);
        assert_eq!(offered(&tenant, &rule), Some(expected), "{rule}");
    }
}

#[test]
fn no_call_rule_is_offered_unless_one_corresponds() {
    for rule in [
        json!({"effect": "allow", "scopes": ["git.write"]}),
        json!({"effect": "throttle", "scopes": ["git.write"]}),
        json!({"condition": "request.ttl > 60"}),
        json!({"target_services": ["any"]}),
        json!({"tools": ["*"]}),
    ] {
        assert_eq!(offered(&Tenant::new(), &rule), None, "{rule}");
    }
    assert_eq!(offered(&Tenant::empty(), &json!({})), None);
}

#[test]
fn the_offer_ends_once_it_is_taken_or_the_rule_is_stored() {
    let both = policy(1, &[json!({}), json!({"tools": ["*"]})]);
    assert_eq!(Tenant::new().check([both.into()]), []);

    let stored = Tenant::new().with_rules(&[json!({})]);
    assert_eq!(stored.check_stored(), []);
}
