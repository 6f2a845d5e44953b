//! Single commits that would weaken a rule, and similar ones that must pass `--strict`.

use authrai_core::{
    agent::RevokeAgent, policy::DeletePolicy, protected_resource::DeleteResource,
    testing::samples::pol,
};
use serde_json::from_value;

use super::*;

/// A commit's changes to [`FILES`], each of which replaces the first occurrence of a string.
type Edits = &'static [(&'static str, &'static str)];

const FILES: &str = r#"{
  "agent": {"id": 9, "name": "mailer", "owner": "sales", "description": "Sends",
    "framework": "crewai", "metadata": {"tier": "low", "zone": "eu", "desk": "1"}},
  "resource": 2,
  "tools": [
    {"name": "refund", "scope": "pay", "units": {"amount": "EUR/100", "fee": "USD/100"}, "arguments": {
      "amount": {"type": "integer"}, "fee": {"type": "integer"}, "note": {"type": "string"}}},
    {"name": "payout", "scope": "pay", "units": {"body.sum": "GBP/100"}, "arguments": {
      "body": {"properties": {"sum": {"type": "integer"}}, "required": ["sum"]}}},
    {"name": "deploy", "scope": "write", "arguments": {
      "stage": {"enum": ["test", "live"]}, "force": {"type": "boolean", "default": false},
      "files": {"type": "array", "items": {"properties": {"size": {"type": "number"}}, "required": ["size"]}}}},
    {"name": "delete_user", "scope": "write"},
    {"name": "delete_team", "scope": "write"},
    {"name": "search", "scope": "read"}
  ],
  "rules": [
    {"tools": ["refund*"], "condition": "call.arguments.amount > 10000", "message": "No."},
    {"tools": ["payout"], "resources": [2], "cost": "call.arguments.body.sum", "limit": 5000},
    {"tools": ["deploy"], "condition": "call.arguments.stage == 'live' || call.arguments.force"},
    {"tools": ["deploy"], "condition": "call.arguments.files.exists(f, f.size > 9)"},
    {"tools": ["delete_*"]},
    {"effect": "require_approval", "scopes": ["pay"]},
    {"agents": ["mail*"]},
    {"owners": ["sales"]},
    {"condition": "has(agent.metadata.tier) && agent.metadata.tier in ['low', 'none']"},
    {"condition": "agent.metadata.zone == 'quarantine' || request.ttl > 600"},
    {"condition": "agent.framework == 'crewai' && !request.signed"}
  ]
}"#;

const NEW_AGENT: (&str, &str) = (r#""id": 9"#, r#""id": 10"#);
const HIDE: (&str, &str) = (r#""delete_user""#, r#""delete_user", "hidden": true"#);
const ADD: (&str, &str) = (r#""read"}"#, r#""read"}, {"name": "erase", "scope": "write"}"#);
const REMOVE: (&str, &str) = (r#"{"name": "delete_user", "scope": "write"},"#, "");
const ADD_REFUND: (&str, &str) = (
    r#""read"}"#,
    r#""read"}, {"name": "refund_fee", "scope": "pay", "units": {"amount": "EUR/100"},
       "arguments": {"amount": {"type": "integer"}}}"#,
);

const HARMFUL: &[Edits] = &[
    &[("delete_user", "erase")],
    &[HIDE, ADD],
    &[REMOVE, (r#""read""#, r#""read", "arguments": {"delete": {}}"#)],
    &[(r#""resource": 2"#, r#""resource": 3"#), ("[2]", "[3]")],
    &[(r#""pay""#, r#""payments""#)],
    &[(r#""pay""#, r#""read""#)],
    &[("force", "overwrite")],
    &[("EUR/100", "EUR")],
    &[("EUR/100", "EUR"), ("amount > 10000", "amount>10000")],
    &[("delete_user", "erase"), (r#""delete_*""#, r#""delete_*", "delete_*""#)],
    &[("EUR/100", "EUR"), ("No.", "Too much.")],
    &[("EUR/100", "EUR"), ("refund", "refund_v2")],
    &[("EUR/100", "EUR"), ("refund", "refund_v2"), ADD_REFUND],
    &[(r#""amount": "EUR/100", "#, "")],
    &[("GBP/100", "GBP")],
    &[("integer", "number")],
    &[("number", "integer")],
    &[(r#""live""#, r#""live", "live-eu""#)],
    &[("false", "true")],
    &[(r#", "default": false"#, "")],
    &[("mailer", "sender")],
    &[("mailer", "sender"), NEW_AGENT],
    &[("sales", "revenue")],
    &[("crewai", "crew")],
    &[("low", "high")],
    &[("tier", "level")],
    &[("low", "high"), ("mailer", "mailer-2"), NEW_AGENT],
];

const HARMLESS: &[Edits] = &[
    &[ADD],
    &[REMOVE],
    &[HIDE],
    &[("search", "find")],
    &[("delete_user", "delete_person")],
    &[("refund", "refund_v2")],
    &[("refund", "refund_v2"), ADD_REFUND],
    &[("delete_user", "erase"), (r#""delete_*""#, r#""delete_*", "erase""#)],
    &[("note", "comment")],
    &[("USD/100", "USD")],
    &[(r#""test", "live""#, r#""live", "test""#)],
    &[("force", "overwrite"), ("force", "overwrite")],
    &[("EUR/100", "EUR"), ("10000", "100")],
    &[("GBP/100", "GBP"), ("5000", "50")],
    &[("Sends", "Sends mail")],
    &[("desk", "room")],
    &[("low", "none")],
    &[(r#""eu""#, r#""us""#)],
    &[(r#""eu""#, r#""quarantine""#)],
    &[("mailer", "mailer-2"), NEW_AGENT, REMOVE],
    &[("mailer", "sender"), ("mail*", "send*"), NEW_AGENT],
];

fn text_of(value: &Value) -> &str {
    value.as_str().expect("a string")
}

fn parse_tool(entry: &Value) -> Tool {
    let arguments = entry["arguments"].as_object().cloned().unwrap_or_default();
    let required: Vec<_> = arguments.keys().collect();
    let schema = json!({"properties": arguments, "required": required});
    let units = entry["units"].as_object().into_iter().flatten();

    Tool {
        units: units.map(|(path, unit)| (path.clone(), text_of(unit).parse().unwrap())).collect(),
        hidden: entry["hidden"] == true,
        ..tool(text_of(&entry["name"]), text_of(&entry["scope"]), &schema)
    }
}

fn tenant_with(edits: Edits) -> Tenant {
    let mut text = FILES.to_owned();
    for (old, new) in edits {
        assert!(text.contains(old), "{old}");
        text = text.replacen(old, new, 1);
    }
    let files: Value = serde_json::from_str(&text).expect("JSON");

    let entry = &files["agent"];
    let agent = CreateAgent {
        name: from_value(entry["name"].clone()).unwrap(),
        owner: from_value(entry["owner"].clone()).unwrap(),
        description: from_value(entry["description"].clone()).unwrap(),
        framework: from_value(entry["framework"].clone()).unwrap(),
        metadata: from_value(entry["metadata"].clone()).unwrap(),
        ..new_agent(from_value(entry["id"].clone()).unwrap())
    };
    let tools = files["tools"].as_array().unwrap().iter().map(parse_tool).collect();
    let store = resource(from_value(files["resource"].clone()).unwrap(), "Store", Some(tools));
    Tenant(World::new())
        .with([agent.into(), store.into()])
        .with_rules(files["rules"].as_array().unwrap())
}

fn check_commit(edits: Edits) -> Vec<Finding> {
    check_change(tenant_with(&[]).state(), tenant_with(edits).state(), ALICE_TENANT, &agents())
}

#[test]
fn a_commit_that_takes_something_out_of_a_rule_is_an_error() {
    for edits in HARMFUL {
        assert!(levels(&check_commit(edits)).contains(&Level::Error), "{edits:?}");
    }
}

#[test]
fn a_commit_that_keeps_the_coverage_or_edits_the_rule_gets_no_warning() {
    for edits in HARMLESS {
        let findings = check_commit(edits);
        assert!(
            findings.iter().all(|finding| finding.level == Level::Note),
            "{edits:?}: {findings:#?}"
        );
    }
}

#[test]
fn revoking_and_deleting_pass_together() {
    let tenant = Tenant::new().with_rules(&[json!({"agents": ["mailer"], "scopes": ["refunds"]})]);
    let revoke = RevokeAgent(agent(MAILER.into()));
    assert_eq!(tenant.check([revoke.into(), DeleteResource(res(STORE.into())).into()]), []);
}

#[test]
fn moving_a_rule_to_another_policy_does_not_edit_it() {
    let rules = [json!({"agents": ["mailer"]})];
    let commit = [DeletePolicy(pol(1)).into(), policy(2, &rules).into(), rename_mailer("sender")];
    assert_first(&Tenant::new().with_rules(&rules).check(commit), Level::Error, "takes the agent");
}

#[test]
fn dropping_the_tool_list_drops_the_declarations_that_a_rule_reads() {
    let unlist = UpdateResource { tools: Some(None), ..update_resource(STORE.into()) };
    for condition in ["call.arguments.cents > 5", "call.arguments[agent.owner] == 5"] {
        let findings =
            Tenant::new().with_rules(&[on("refund", condition)]).check([unlist.clone().into()]);
        assert_first(&findings, Level::Error, "reads the argument");
    }
}
