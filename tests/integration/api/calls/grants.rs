//! Calls by an MCP host, on behalf of the people who consented to it.

use serde_json::{Value, json};

use super::shop::assert_mentions;
use crate::{
    api::people::{
        actions::{Bot, with},
        grants::{Fixture, Tokens},
    },
    testkit::{
        browser::Person,
        harness::{assert_fields, text},
        mcp_host::{RESOURCE, open_resource},
        tool_caller::{ToolCaller, approve, budget, decided},
    },
};

fn caller(files: &Fixture, token: &str, scope: &'static str) -> ToolCaller {
    ToolCaller { target: RESOURCE, scope, ..ToolCaller::new(&files.node.api, token) }
}

/// Creates a policy, and returns its path. Files stays the only resource, so hosts need not name it.
async fn policy(files: &Fixture, rules: &[Value]) -> String {
    let body = json!({"name": "files", "rules": rules});
    let created = files.node.api.post("/v1/policies", &body).await.expect(201);
    format!("/v1/policies/{}", text(&created, "id"))
}

/// Starts a node on which people confirm each use of `files.delete`. Also returns the policy's path.
async fn asking_each_time(more: &[Value]) -> (Fixture, String) {
    let files = Fixture::start().await;
    let rule = json!({"effect": "require_approval", "scopes": ["files.delete"], "approvers": {"subject": true}});
    let path = policy(&files, &[&[rule], more].concat()).await;
    (files, path)
}

/// Has another person grant all scopes to the same host.
async fn colleague(files: &Fixture) -> Tokens {
    let bob = Person::new(&files.node.api, "Bob", &["member"]).await;
    Tokens::of(&files.host.connect(&bob.browser, &[("scope", "files.*")]).await)
}

#[tokio::test]
async fn a_scope_that_asks_each_time_creates_an_approval_that_survives_a_refresh() {
    let (files, _) = asking_each_time(&[]).await;
    let (api, tokens, file) = (&files.node.api, files.connect().await, json!({"path": "a.txt"}));
    let question = json!({"token": tokens.access, "target_service": RESOURCE});
    let verdict = api.post("/v1/tokens/verify", &question).await.expect(200);
    assert_eq!(verdict["on_approval"], json!(["files.delete"]));
    decided("allowed", caller(&files, &tokens.access, "files.read").call("read", &file).await);

    let pending = caller(&files, &tokens.access, "files.delete").call("delete", &file).await;
    approve(&files.person.browser.caller("live"), &pending).await.expect(200);
    let other_grant = files.connect().await;
    for other in [colleague(&files).await, other_grant] {
        let other = caller(&files, &other.access, "files.delete");
        other.held(&pending).await.expect_problem(404, "not_found");
        decided("pending", other.call("delete", &file).await);
    }

    let refreshed = Tokens::of(&files.host.refresh(&tokens.refresh).await.expect(200));
    let host = caller(&files, &refreshed.access, "files.delete");
    assert_eq!(decided("allowed", host.call("delete", &file).await)["subject"], files.person.id);
    let recorded = json!({
        "subject": files.person.id, "client_name": "Test Host", "tool": "delete",
        "approved_by": [files.person.id], "grant_id": tokens.claims["grant_id"],
    });
    assert_fields(&api.newest("call.allowed").await["data"], recorded);
    decided("pending", host.call("delete", &file).await);

    api.delete(&tokens.grant_path()).await.expect(200);
    host.send(&host.body("delete", &file)).await.expect_problem(401, "invalid_token");
    files.node.stop().await;
}

#[tokio::test]
async fn such_a_scope_is_never_admitted_without_an_approval_or_against_a_denial() {
    let (files, path) = asking_each_time(&[json!({"effect": "deny", "tools": ["purge"]})]).await;
    let (api, none) = (&files.node.api, json!({}));
    let host = caller(&files, &files.connect().await.access, "files.delete");
    decided("denied", host.call("purge", &none).await);

    let rules = json!([{"effect": "deny", "scopes": ["files.delete"]}, {"effect": "require_approval", "tools": ["*"]}]);
    api.patch(&path, &json!({"rules": rules})).await.expect(200);
    decided("denied", host.call("delete", &none).await);

    api.delete(&path).await.expect(200);
    assert_mentions(&decided("denied", host.call("delete", &none).await), "message", "reconnect");
    assert_eq!((api.count("call.allowed").await, api.count("approval.requested").await), (0, 0));
    files.node.stop().await;
}

#[tokio::test]
async fn such_a_scope_does_not_count_for_a_delegated_token_or_without_consent() {
    const NEXT: &str = "https://next.example";
    let onward = json!({"effect": "allow", "agents": ["server"], "target_services": [NEXT]});
    let (files, _) = asking_each_time(&[onward]).await;
    let (api, server) = (&files.node.api, Bot::new(&files.node.api, "server").await);
    api.patch(&files.resource, &json!({"agent_id": server.id})).await.expect(200);
    let (access, narrow) =
        (files.connect().await.access, files.host.connect(&files.person.browser, &[]).await);
    let scopes = json!([{"name": "files.read"}, {"name": "files.delete"}]);
    let next =
        json!({"identifier": NEXT, "name": "Next", "scopes": scopes, "allowed_people": "everyone"});
    api.post("/v1/resources", &next).await.expect(201);
    let onward = [("resource", NEXT), ("scope", "files.read")];
    let delegated = server.exchange(&access, &onward).await;
    for (response, target) in [(delegated, NEXT), (narrow, RESOURCE)] {
        let host = caller(&files, &text(&response, "access_token"), "files.delete");
        let host = ToolCaller { target, ..host };
        host.send(&host.body("delete", &json!({}))).await.expect_problem(403, "insufficient_scope");
    }
    files.node.stop().await;
}

#[tokio::test]
async fn no_exchange_or_refresh_yields_such_a_scope() {
    const NEXT: &str = "https://next.example";
    let onward = json!({"effect": "allow", "agents": ["server"], "target_services": [NEXT]});
    let (files, _) = asking_each_time(&[onward]).await;
    let api = &files.node.api;
    let server = Bot::new(api, "server").await;
    api.patch(&files.resource, &json!({"agent_id": server.id})).await.expect(200);
    let tokens = files.connect().await;
    open_resource(api, NEXT, &["files.read", "files.delete"]).await;

    for resource in [RESOURCE, NEXT] {
        for scope in ["files.delete", "files.read files.delete"] {
            let rejected =
                server.exchange(&tokens.access, &[("resource", resource), ("scope", scope)]).await;
            assert_eq!(rejected["error"], "invalid_scope", "{rejected}");
            assert_mentions(&rejected, "error_description", "POST /v1/calls");
        }
    }
    assert_eq!(api.count("approval.requested").await, 0);

    let by_default = server.exchange(&tokens.access, &[("resource", NEXT)]).await;
    let refreshed = files.host.refresh(&tokens.refresh).await.expect(200);
    for issued in [by_default, refreshed] {
        assert!(!text(&issued, "scope").contains("files.delete"), "{issued}");
    }
    files.node.stop().await;
}

#[tokio::test]
async fn a_call_that_needs_approval_for_its_scope_and_its_tool_gets_one() {
    let of_calls =
        json!({"effect": "require_approval", "tools": ["delete"], "approvers": {"subject": true}});
    let (files, _) = asking_each_time(&[of_calls]).await;
    let host = caller(&files, &files.connect().await.access, "files.delete");

    let pending = host.call("delete", &json!({})).await;
    approve(&files.person.browser.caller("live"), &pending).await.expect(200);

    decided("allowed", host.call("delete", &json!({})).await);
    assert_eq!(files.node.api.count("approval.requested").await, 1);
    files.node.stop().await;
}

#[tokio::test]
async fn rules_and_budgets_refer_to_the_person_behind_the_token() {
    let files = Fixture::start().await;
    let per_person = with(&budget(100), &json!({"per": "person", "resources": ["Files"]}));
    let condition = format!("person.id != '{}'", files.person.id);
    let only_ada = json!({"effect": "deny", "tools": ["export"], "condition": condition});
    policy(&files, &[per_person, only_ada]).await;
    let [ada, ada_again, bob] =
        [files.connect().await, files.connect().await, colleague(&files).await]
            .map(|tokens| caller(&files, &tokens.access, "files.write"));
    decided("allowed", ada.refund(100).await);
    decided("throttled", ada_again.refund(1).await);
    decided("allowed", bob.refund(100).await);
    decided("allowed", ada.call("export", &json!({})).await);
    decided("denied", bob.call("export", &json!({})).await);
    files.node.stop().await;
}
