//! A write whose result has a broken rule is rejected, whichever side it changes.

use serde_json::{Value, json};

use crate::testkit::harness::{Caller, TestNode, TestResponse, text};

const URL: &str = "https://git.example";

fn commit_tool(argument: &str) -> Value {
    let schema = json!({"properties": {argument: {"type": "string"}}, "required": [argument]});
    json!({"name": "git_commit", "scope": "git.write", "input_schema": schema})
}

fn git() -> Value {
    let tools = [commit_tool("branch_name")];
    json!({"name": "Git", "identifier": URL, "scopes": [{"name": "git.write"}], "tools": tools})
}

fn policy(rule: &Value) -> Value {
    json!({"name": "Branches", "rules": [rule]})
}

fn stay_off_main(tool: &str, argument: &str) -> Value {
    let condition = format!("call.arguments.{argument} == 'main'");
    policy(
        &json!({"effect": "deny", "resources": ["Git"], "tools": [tool], "condition": condition}),
    )
}

/// Creates an object, and returns its path.
async fn create(api: &Caller, path: &str, body: &Value) -> String {
    format!("{path}/{}", text(&api.post(path, body).await.expect(201), "id"))
}

#[track_caller]
fn assert_rejected(response: &TestResponse, field: &str, fix: &str) {
    let problem = response.expect_problem(422, "validation_failed");
    let [error] = problem["errors"].as_array().expect("errors").as_slice() else {
        panic!("expected one error: {problem}");
    };
    assert!(text(error, "field").ends_with(field), "{problem}");
    assert!(text(error, "message").contains(fix), "{problem}");
}

#[tokio::test]
async fn a_misspelled_name_or_an_empty_key_is_rejected_by_every_way_to_write_a_policy() {
    let node = TestNode::start().await;
    let api = &node.api;
    create(api, "/v1/resources", &git()).await;
    let existing = create(api, "/v1/policies", &stay_off_main("git_commit", "branch_name")).await;

    let no_groups = json!({"effect": "require_approval", "approvers": {"groups": null}});
    let any_resource = policy(&json!({"effect": "deny", "tools": ["git_comit"]}));
    for (broken, field, fix) in [
        (policy(&json!({"effect": "allow", "scopes": null})), "rules[0].scopes", "has no value"),
        (policy(&no_groups), "rules[0].approvers.groups", "has no value"),
        (policy(&json!({"effect": "deny", "when": "true"})), "rules[0].when", "is not a field"),
        (any_resource, "rules[0].tools[0]", r#"Did you mean "git_commit"?"#),
        (stay_off_main("git_comit", "branch_name"), "rules[0].tools[0]", r#"mean "git_commit"?"#),
        (stay_off_main("git_commit", "branch"), "rules[0].condition", r#""branch_name""#),
        (stay_off_main("git_*", "branch"), "rules[0].condition", "line 1, column 1"),
    ] {
        let file = json!({"configuration": {"policies": [broken]}});
        assert_rejected(&api.post("/v1/policies", &broken).await, field, fix);
        assert_rejected(&api.patch(&existing, &broken).await, field, fix);
        assert_rejected(&api.post("/v1/configuration/plan", &file).await, field, fix);
    }

    assert_eq!(api.get(&existing).await.expect(200)["revision"], 1);
    node.stop().await;
}

#[tokio::test]
async fn a_resource_cannot_be_changed_under_a_rule_but_its_tool_can_be_hidden() {
    let node = TestNode::start().await;
    let api = &node.api;
    let resource = create(api, "/v1/resources", &git()).await;
    let rule = create(api, "/v1/policies", &stay_off_main("git_commit", "branch_name")).await;

    let names_policy = r#"of the policy "Branches""#;
    for tools in [json!([]), json!([commit_tool("branch")])] {
        assert_rejected(
            &api.patch(&resource, &json!({"tools": tools})).await,
            "tools",
            names_policy,
        );
    }
    assert_rejected(&api.delete(&resource).await, "id", names_policy);

    let mut changed = commit_tool("branch");
    changed["hidden"] = json!(true);
    api.patch(&resource, &json!({"tools": [changed]})).await.expect(200);
    let unhidden = json!({"tools": [commit_tool("branch")]});
    assert_rejected(&api.patch(&resource, &unhidden).await, "tools", r#"such as "branch""#);

    api.patch(&rule, &stay_off_main("git_commit", "branch")).await.expect(200);
    api.patch(&resource, &unhidden).await.expect(200);
    node.stop().await;
}

#[tokio::test]
async fn a_plan_that_changes_a_tool_together_with_its_rule_is_accepted() {
    let node = TestNode::start().await;
    let api = &node.api;
    create(api, "/v1/resources", &git()).await;
    create(api, "/v1/policies", &stay_off_main("git_commit", "branch_name")).await;

    let mut renamed = git();
    renamed["tools"] = json!([commit_tool("branch")]);
    let mut file = json!({"configuration": {"resources": [renamed]}});
    assert_rejected(
        &api.post("/v1/configuration/plan", &file).await,
        "resources[0].tools",
        "Branches",
    );

    file["configuration"]["policies"] = json!([stay_off_main("git_commit", "branch")]);
    let plan = api.post("/v1/configuration/plan", &file).await.expect(200);
    assert_eq!(plan["warnings"], json!([]));
    node.stop().await;
}

#[tokio::test]
async fn a_policy_that_broke_while_it_was_inactive_cannot_be_activated() {
    let node = TestNode::start().await;
    let api = &node.api;
    let resource = create(api, "/v1/resources", &git()).await;
    let rule = create(api, "/v1/policies", &stay_off_main("git_commit", "branch_name")).await;
    api.patch(&rule, &json!({"is_active": false})).await.expect(200);
    let activate = json!({"is_active": true});

    api.patch(&resource, &json!({"tools": [commit_tool("branch")]})).await.expect(200);
    let shown = api.get(&rule).await.expect(200);
    assert!(text(&shown["warnings"][0], "message").contains("cannot be activated"), "{shown}");
    assert_rejected(
        &api.patch(&rule, &activate).await,
        "rules[0].condition",
        r#"such as "branch""#,
    );

    api.delete(&resource).await.expect(200);
    assert_rejected(&api.patch(&rule, &activate).await, "rules[0].resources[0]", "does not exist");
    node.stop().await;
}

#[tokio::test]
async fn a_resource_cannot_move_out_of_a_rule_on_its_identifier() {
    let node = TestNode::start().await;
    let api = &node.api;
    let resource = create(api, "/v1/resources", &git()).await;
    let by_url = policy(&json!({"effect": "deny", "target_services": [URL]}));
    let rule = create(api, "/v1/policies", &by_url).await;

    let moved = json!({"identifier": "https://code.example"});
    assert_rejected(&api.patch(&resource, &moved).await, "identifier", r#"resources: ["Git"]"#);

    api.patch(&rule, &policy(&json!({"effect": "deny", "resources": ["Git"]}))).await.expect(200);
    api.patch(&resource, &moved).await.expect(200);
    node.stop().await;
}

#[tokio::test]
async fn an_agent_cannot_be_renamed_out_of_a_restricting_rule() {
    let node = TestNode::start().await;
    let api = &node.api;
    let id = api.agent("mailer").await;
    let agent = format!("/v1/agents/{id}");
    let rule =
        create(api, "/v1/policies", &policy(&json!({"effect": "deny", "agents": ["mail*"]}))).await;

    api.patch(&agent, &json!({"name": "mailer-2"})).await.expect(200);
    let rename = json!({"name": "sender"});
    assert_rejected(&api.patch(&agent, &rename).await, "name", "Branches");

    let registrar = node.key("live", &["agents:write"]).await;
    let response = registrar.patch(&agent, &rename).await;
    assert_rejected(&response, "name", "the agent's ID");
    assert!(!response.text.contains("Branches"), "{}", response.text);

    api.patch(&rule, &policy(&json!({"effect": "deny", "agents": [id]}))).await.expect(200);
    registrar.patch(&agent, &rename).await.expect(200);
    node.stop().await;
}

#[tokio::test]
async fn an_agent_renamed_without_its_id_is_rejected_with_prune_and_shown_without() {
    let node = TestNode::start().await;
    let api = &node.api;
    let files = |name: &str, denied: &str, prune: bool| {
        let agents = [json!({"name": name, "owner": "sales"})];
        let policies = [policy(&json!({"effect": "deny", "agents": [denied]}))];
        json!({"configuration": {"agents": agents, "policies": policies}, "prune": prune})
    };
    let plan = async |body: Value| api.post("/v1/configuration/plan", &body).await;
    api.post("/v1/configuration/apply", &files("mailer", "mail*", false)).await.expect(200);

    let pruned = plan(files("postman", "mail*", true)).await;
    assert_rejected(&pruned, "agents[0].name", r#"leaves the agent "postman" outside"#);

    let added = plan(files("postman", "mail*", false)).await.expect(200);
    assert_eq!(added["coverage"], json!([r#"The agent "postman" is restricted by no rule."#]));

    let followed = plan(files("postman", "post*", false)).await.expect(200);
    let expected = [
        r#"Rule 1 (deny) of the policy "Branches" loses the agent "mailer"."#,
        r#"The agent "postman" is restricted by rule 1 (deny) of the policy "Branches"."#,
    ];
    assert_eq!(followed["coverage"], json!(expected));

    let reader = node.key("live", &["agents:read"]).await;
    let body = json!({"configuration": {"agents": [{"name": "mailer-2", "owner": "sales"}]}});
    let hidden = reader.post("/v1/configuration/plan", &body).await.expect(200);
    assert_eq!(hidden["coverage"], json!(["Listing the affected rules requires policies:read."]));
    node.stop().await;
}

#[tokio::test]
async fn one_update_cannot_hide_a_covered_tool_and_add_an_uncovered_one() {
    let node = TestNode::start().await;
    let resource = create(&node.api, "/v1/resources", &git()).await;
    create(&node.api, "/v1/policies", &stay_off_main("git_commit", "branch_name")).await;

    let mut old = commit_tool("branch_name");
    old["hidden"] = true.into();
    let tools = json!({"tools": [old, {"name": "record", "scope": "git.write"}]});
    assert_rejected(&node.api.patch(&resource, &tools).await, "tools[1]", "Branches");

    node.api.patch(&resource, &json!({"tools": [old]})).await.expect(200);
    node.api.patch(&resource, &tools).await.expect(200);
    node.stop().await;
}
