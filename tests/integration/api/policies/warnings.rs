//! A rule that can never match is rejected, or comes with a warning.

use serde_json::{Value, json};

use crate::testkit::{
    browser::Browser,
    harness::{Caller, TestNode, text},
    identity_provider::{Provider, changed},
    mcp_host::{self, RESOURCE},
};

fn denying(selectors: &Value) -> Value {
    json!({"name": "p", "rules": [changed(json!({"effect": "deny"}), selectors)]})
}

fn file_with(policy: &Value) -> Value {
    json!({"configuration": {"policies": [policy]}})
}

/// Returns the fields that a plan for one policy warns about.
async fn planned_fields(api: &Caller, policy: &Value) -> Vec<String> {
    let plan = api.post("/v1/configuration/plan", &file_with(policy)).await.expect(200);
    let warnings = plan["warnings"].as_array().expect("warnings");
    warnings.iter().map(|warning| text(warning, "path").replace("policies[0].", "")).collect()
}

fn warned_fields(response: &Value) -> Vec<String> {
    response["warnings"].as_array().expect("warnings").iter().map(|it| text(it, "field")).collect()
}

async fn create(api: &Caller, path: &str, body: Value) -> String {
    format!("{path}/{}", text(&api.post(path, &body).await.expect(201), "id"))
}

#[tokio::test]
async fn a_display_name_in_place_of_an_identifier_is_rejected() {
    let node = TestNode::start().await;
    let (api, resource) = (&node.api, mcp_host::resource(&node.api).await);
    let existing = create(api, "/v1/policies", denying(&json!({}))).await;
    for selectors in [
        json!({"target_services": ["Files"]}),
        json!({"target_services": ["any", "files"]}),
        json!({"target_services": [resource["id"]]}),
        json!({"condition": "request.ttl > 1 && request.target_service in ['Files']"}),
    ] {
        let policy = denying(&selectors);
        for response in [
            api.post("/v1/policies", &policy).await,
            api.patch(&existing, &policy).await,
            api.post("/v1/configuration/plan", &file_with(&policy)).await,
        ] {
            assert!(
                response.status == 422 && response.text.contains(RESOURCE),
                "{}",
                response.text
            );
        }
    }
    node.stop().await;
}

#[tokio::test]
async fn only_selectors_that_match_nothing_get_a_warning() {
    let node = TestNode::start().await;
    let api = &node.api;
    mcp_host::resource(api).await;
    let mailer =
        json!({"name": "mailer", "owner": "sales", "allowed_scope": ["mail.*", "files.*"]});
    create(api, "/v1/agents", mailer).await;
    create(api, "/v1/agents", json!({"name": "other", "owner": "ops"})).await;
    let provider =
        Provider::new(api, json!({"default_role": "member", "groups": ["declared"]})).await;
    provider.sign_in(&Browser::new(&api.url), &json!({"groups": ["eu-staff"]})).await;
    for (selectors, field) in [
        (json!({"effect": "allow", "max_ttl": 60}), ".max_ttl"),
        (json!({"agents": ["mailer", "mail*", "Mailer"]}), ".agents[2]"),
        (json!({"owners": ["sales", "sale"]}), ".owners[1]"),
        (json!({"condition": "agent.framework == 'crewai'"}), ".condition"),
        (json!({"scopes": ["files.*", "files.read", "mail.send", "files.wirte"]}), ".scopes[3]"),
        (
            json!({"target_services": ["any", "HTTPS://*.example.com/*", RESOURCE, "https://mcp.example.com"]}),
            ".target_services[3]",
        ),
        (json!({"groups": ["declared", "eu-*", "us-*"]}), ".groups[2]"),
        (
            json!({"effect": "require_approval", "approvers": {"groups": ["eu-staff", "eu-*"]}}),
            ".approvers.groups",
        ),
        (json!({"condition": "agent.name == 'mailer' || agent.id == 'mailer'"}), ".condition"),
        (json!({"condition": "person.groups.exists(g, g in ['eu-staff', 'staff'])"}), ".condition"),
        (
            json!({"condition": "agent.name.endsWith('ler') || agent.name.startsWith('ler')"}),
            ".condition",
        ),
        (
            json!({"effect": "require_approval", "approvers": {"groups": ["declared"]}}),
            ".approvers",
        ),
        (json!({"agents": ["mailer"], "owners": ["ops"]}), ""),
    ] {
        let policy = denying(&selectors);
        let expected = [format!("rules[0]{field}")];
        assert_eq!(planned_fields(api, &policy).await, expected, "{selectors}");

        let created = api.post("/v1/policies", &policy).await.expect(201);
        assert_eq!(warned_fields(&created), expected, "{selectors}");
        api.delete(&format!("/v1/policies/{}", text(&created, "id"))).await.expect(200);
    }
    node.stop().await;
}

#[tokio::test]
async fn a_tool_is_unchecked_if_its_resource_has_no_tool_list() {
    let node = TestNode::start().await;
    let api = &node.api;
    let rule = denying(&json!({"tools": ["anything"]}));
    assert_eq!(planned_fields(api, &rule).await, ["rules[0].tools[0]"]);

    mcp_host::resource(api).await;
    let created = api.post("/v1/policies", &rule).await.expect(201);
    let message = text(&created["warnings"][0], "message");
    assert!(message.contains("unchecked") && message.contains("\"Files\""), "{message}");
    node.stop().await;
}

#[tokio::test]
async fn a_call_rule_does_not_silence_the_warning_about_max_ttl() {
    let node = TestNode::start().await;
    let rules = json!([{"effect": "allow", "max_ttl": 60}, {"effect": "deny", "tools": ["*"]}]);
    let created = node.api.post("/v1/policies", &json!({"name": "p", "rules": rules})).await;
    assert_eq!(warned_fields(&created.expect(201)), ["rules[0].max_ttl"]);
    node.stop().await;
}

#[tokio::test]
async fn an_agent_can_be_updated_out_of_an_allow_rule_but_not_out_of_a_denial() {
    let node = TestNode::start().await;
    let api = &node.api;
    let agent = create(api, "/v1/agents", json!({"name": "mailer", "owner": "sales"})).await;
    let rules = json!([
        {"effect": "allow", "agents": ["mail*"]},
        {"effect": "deny", "condition": "agent.owner.startsWith('sales')"},
    ]);
    let policy = create(api, "/v1/policies", json!({"name": "p", "rules": rules})).await;
    let update = async |body: Value| api.patch(&agent, &body).await.expect(200);
    update(json!({"name": "mailer-2"})).await;
    assert_eq!(api.get(&policy).await.expect(200)["warnings"], json!([]));
    update(json!({"name": "sender"})).await;
    api.patch(&agent, &json!({"owner": "ops"})).await.expect_problem(422, "validation_failed");
    assert_eq!(
        warned_fields(&api.get("/v1/policies").await.expect(200)["data"][0]),
        ["rules[0].agents[0]"]
    );
    node.stop().await;
}
