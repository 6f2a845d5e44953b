//! What a reviewer sees of a call, on the page and in the API, and how calls are counted.

use serde_json::{Value, json};

use super::approvers::{assert_shows, page_of, press};
use crate::testkit::{
    browser::Person,
    harness::{Caller, TestNode, assert_fields, text},
    mcp_host::{Host, RESOURCE, resource, shown},
};

/// Lists the tools `share` and `list`, and adds `rules`. Returns the resource's path.
async fn set_up(admin: &Caller, rules: &Value) -> String {
    let path = format!("/v1/resources/{}", text(&resource(admin).await, "id"));
    let tools = json!([
        {"name": "share", "scope": "files.read", "summary": "Share {file} with {to}"},
        {"name": "list", "scope": "files.read"},
    ]);
    admin.patch(&path, &json!({"tools": tools})).await.expect(200);
    admin.post("/v1/policies", &json!({"name": "Sharing", "rules": rules})).await.expect(201);
    path
}

async fn call(holder: &Caller, tool: &str, arguments: &Value) -> Value {
    let body = json!({
        "tool": tool, "arguments": arguments, "target_service": RESOURCE, "required_scope": [],
        "attempt_id": hex::encode(authrai_sys::mint::salt()),
    });
    let body =
        crate::testkit::tool_caller::in_tenant_of(holder.key.as_deref().expect("a token"), body);
    holder.post("/v1/calls", &body).await.expect(200)
}

async fn token_holder(admin: &Caller) -> Caller {
    let request = json!({
        "agent_id": admin.agent("bot").await, "scope": ["files.read"], "target_service": RESOURCE,
    });
    let token = text(&admin.post("/v1/tokens", &request).await.expect(201), "token");
    admin.with_key(Some(&token))
}

#[tokio::test]
async fn a_reviewer_sees_the_action_its_caller_and_all_arguments() {
    let node = TestNode::start().await;
    let root = &node.api;
    let rules =
        json!([{"effect": "require_approval", "tools": ["*"], "approvers": {"subject": true}}]);
    let resource = set_up(root, &rules).await;
    let malformed = json!({"tools": [{"name": "a", "scope": "files.read", "summary": "{file"}]});
    let rejected = root.patch(&resource, &malformed).await.expect(422);
    assert_eq!(rejected["errors"][0]["field"], "tools[0].summary");

    let dana = Person::new(root, "Dana", &["member"]).await;
    let token = Host::register(root).await.connect(&dana.browser, &[]).await;
    let host = root.with_key(Some(&text(&token, "access_token")));
    let note = "A line.\n".repeat(7_000);
    let arguments = json!({"file": "<b>\u{202e}", "note": note});
    let path = page_of(&call(&host, "share", &arguments).await);

    let summary = [
        ("text", "Share "),
        ("value", r#""<b>\u202e""#),
        ("text", " with "),
        ("missing", "(no to)"),
        ("text", " at "),
        ("resource", "Files"),
        ("omitted", ", with 1 more argument"),
    ]
    .map(|(kind, text)| json!({"kind": kind, "text": text}));
    let client = json!({"name": "Test Host", "verified": false, "host": null});
    let approval = root.get(&format!("/v1{path}")).await.expect(200);
    assert_fields(&approval, json!({"tool": "share", "summary": summary, "client": client}));

    let sam = Person::new(root, "Sam", &["member"]).await;
    for (person, total) in [(&dana.id, 1), (&sam.id, 0)] {
        let list = root.get(&format!("/v1/approvals?person_id={person}")).await.expect(200);
        assert_eq!(list["total"], total);
    }

    let page = shown(&dana.browser.get(&path).await);
    let headline = r#"Share "&lt;b&gt;\u202e" with (no to) at Files with 1 more argument"#;
    assert_shows(&page, &[headline, "Test Host unverified, for Dana", note.trim_end()]);
    assert!(!page.contains("Get access") && !page.contains("Valid for"));

    let deny = format!("{path}/deny");
    assert_shows(&shown(&dana.browser.get(&deny).await), &[headline, "The agent will see"]);
    press(&dana.browser, &deny, &[("reason", "Name a recipient")]).await;
    assert_shows(&text(&call(&host, "share", &arguments).await, "message"), &["Name a recipient"]);

    // An agent's clients share its history, so the page must not present that as this client's.
    let auditor = Person::new(root, "Aud", &["auditor"]).await.browser;
    let page = shown(&auditor.get(&page_of(&call(&host, "share", &json!({})).await)).await);
    assert!(!page.contains("This agent had"), "{page}");
    node.stop().await;
}

#[tokio::test]
async fn a_page_of_large_approvals_is_bounded_in_bytes() {
    let node = TestNode::start().await;
    set_up(&node.api, &json!([{"effect": "require_approval", "tools": ["*"]}])).await;
    let holder = token_holder(&node.api).await;
    for file in 0..18 {
        let arguments = json!({"file": file, "to": "x".repeat(60_000)});
        assert_eq!(call(&holder, "share", &arguments).await["decision"], "pending");
    }
    let page = node.api.get("/v1/approvals?limit=100").await;
    assert!(page.text.len() < authrai_node::limits::PAGE_MAX_BYTES + 4_096);
    assert_fields(&page.expect(200), json!({"total": 18, "has_more": true}));
    node.stop().await;
}

#[tokio::test]
async fn calls_are_filtered_and_counted_by_tool() {
    let node = TestNode::start().await;
    let api = &node.api;
    let rules = json!([
        {"effect": "deny", "tools": ["share"], "condition": "call.arguments.file == 'secret'"},
        {"effect": "require_approval", "tools": ["share"]},
        {"effect": "throttle", "tools": ["list"], "name": "lists", "per": "agent",
         "resources": ["Files"], "limit": 2, "window_seconds": 86_400},
    ]);
    set_up(api, &rules).await;
    let holder = token_holder(api).await;
    let stats = async |query: &str| api.get(&format!("/v1/stats?{query}")).await.expect(200);
    let counts = |of: &Value| {
        let names = ["issued", "calls_allowed", "calls_denied", "calls_throttled", "calls_held"];
        names.map(|name| of[name].as_u64().expect("a count"))
    };
    assert_eq!(counts(&stats("group_by=resource").await["groups"][0]), [1, 0, 0, 0, 0]);

    let lists = ["allowed", "allowed", "throttled", "throttled"].map(|it| ("list", "", it));
    let shares = [("share", "secret", "denied"); 3].into_iter().chain([("share", "a", "pending")]);
    for (tool, file, decision) in shares.chain(lists) {
        assert_eq!(call(&holder, tool, &json!({"file": file})).await["decision"], decision);
    }

    let by_tool = stats(&format!("target_service={RESOURCE}&group_by=tool&order_by=calls")).await;
    let groups = by_tool["groups"].as_array().expect("groups").iter();
    let groups: Vec<_> = groups.map(|it| (text(it, "key"), counts(it))).collect();
    assert_eq!(groups, [("list".into(), [0, 2, 0, 2, 0]), ("share".into(), [0, 0, 3, 0, 1])]);
    let totals = &stats("tool=share").await["totals"];
    assert_eq!((counts(totals), &totals["denied"]), ([0, 0, 3, 0, 1], &json!(0)));

    let events = async |query: &str| {
        let page = api.get(&format!("/v1/audit?{query}")).await.expect(200);
        let all = page["data"].as_array().expect("events").iter();
        let first = all.filter(|it| it["data"]["repeat_of"].is_null());
        first.map(|it| text(it, "event")).collect::<Vec<_>>()
    };
    assert_eq!(events("tool=share").await, ["call.denied", "approval.requested"]);
    assert_eq!(events("tool=list").await, ["call.allowed", "call.allowed", "call.denied"]);
    let token = text(&api.newest("call.allowed").await, "token_id");
    assert_eq!(
        events(&format!("token_id={token}")).await,
        ["token.issued", "call.denied", "call.allowed", "call.allowed", "call.denied"]
    );
    for format in ["csv", "ocsf"] {
        let export = api.get(&format!("/v1/audit/export?tool=list&format={format}")).await;
        assert!(export.text.contains("call.allowed") && !export.text.contains("share"), "{format}");
    }
    node.stop().await;
}
