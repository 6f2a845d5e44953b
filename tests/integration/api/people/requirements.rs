//! Approval requirements add up: "writes need my confirmation" and "a DELETE needs the group dba".

use serde_json::{Value, json};

use super::approvers::{assert_shows, page_of, press};
use crate::testkit::{
    browser::Browser,
    harness::{Caller, TestNode, TestResponse, assert_fields, text},
    identity_provider::Provider,
    mcp_host::{Host, RESOURCE, resource, shown},
};

const CONFIRMATION: &str = "confirmation by the person the agent acts for";

/// A database whose writes need the subject's confirmation. Everybody has only the `member` role.
struct Database {
    node: TestNode,
    provider: Provider,
    /// Dana, the subject, who is in `dba` herself.
    dana: Browser,
    /// Bob, who is in `dba`.
    bob: Browser,
    /// Dana's MCP host.
    host: Caller,
}

impl Database {
    async fn start() -> Self {
        let node = TestNode::start().await;
        let root = &node.api;
        let provider = Provider::new(root, provider_settings()).await;

        let path = format!("/v1/resources/{}", text(&resource(root).await, "id"));
        let schema = json!({"properties": {"sql": {"type": "string"}}, "required": ["sql"]});
        let tools = json!([{"name": "execute", "scope": "files.read", "input_schema": schema}]);
        root.patch(&path, &json!({"tools": tools})).await.expect(200);
        let confirms = json!({
            "effect": "require_approval", "tools": ["execute"], "approvers": {"subject": true},
        });
        root.post("/v1/policies", &json!({"name": "Writes", "rules": [confirms]}))
            .await
            .expect(201);

        let dana = sign_in(root, &provider, "Dana", &["dba"]).await;
        let bob = sign_in(root, &provider, "Bob", &["dba"]).await;
        let token = Host::register(root).await.connect(&dana, &[]).await;
        let host = root.with_key(Some(&text(&token, "access_token")));
        Self { node, provider, dana, bob, host }
    }

    /// Starts a database in which a DELETE also needs the group `dba`.
    async fn guarded() -> Self {
        let database = Self::start().await;
        database.require_dba().await;
        database
    }

    async fn require_dba(&self) {
        let rule = json!({
            "effect": "require_approval", "tools": ["execute"], "approvers": {"groups": ["dba"]},
            "condition": "call.arguments.sql.startsWith('DELETE')", "approval_ttl": 600,
        });
        let policy = json!({"name": "Deletes", "rules": [rule]});
        self.node.api.post("/v1/policies", &policy).await.expect(201);
    }

    async fn execute(&self, sql: &str) -> Value {
        call(&self.node.api, &self.host, sql, &Value::Null).await
    }

    async fn approval(&self, pending: &Value) -> Value {
        self.node.api.get(&format!("/v1{}", page_of(pending))).await.expect(200)
    }
}

fn provider_settings() -> Value {
    json!({"default_role": "member", "groups": ["dba"]})
}

async fn sign_in(root: &Caller, provider: &Provider, name: &str, groups: &[&str]) -> Browser {
    let browser = Browser::new(&root.url);
    provider.sign_in(&browser, &json!({"sub": name, "name": name, "groups": groups})).await;
    browser
}

async fn call(root: &Caller, holder: &Caller, sql: &str, approval_id: &Value) -> Value {
    let session = root.get("/v1/session").await.expect(200);
    let body = json!({
        "organization_id": session["organization_id"], "environment": "live",
        "tool": "execute", "arguments": {"sql": sql}, "target_service": RESOURCE,
        "required_scope": [], "approval_id": approval_id,
        "attempt_id": hex::encode(authrai_sys::mint::salt()),
    });
    holder.post("/v1/calls", &body).await.expect(200)
}

async fn decide(person: &Browser, pending: &Value, verb: &str) -> TestResponse {
    person.caller("live").post(&format!("/v1{}/{verb}", page_of(pending)), &json!({})).await
}

/// Asserts that `person` cannot tell the approval from one that does not exist.
async fn assert_hidden(person: &Browser, pending: &Value) {
    let path = page_of(pending);
    assert_eq!(person.get(&path).await.status, 404);

    for environment in ["live", "test"] {
        let caller = person.caller(environment);
        caller.get(&format!("/v1{path}")).await.expect_problem(403, "missing_permission");
        for verb in ["approve", "deny"] {
            let response = caller.post(&format!("/v1{path}/{verb}"), &json!({})).await;
            response.expect_problem(403, "missing_permission");
        }

        let id = text(pending, "approval_id");
        assert!(!caller.get("/v1/approvals").await.expect(200).to_string().contains(&id));
        let found = caller.get(&format!("/v1/search?q={id}")).await.expect(200);
        assert_eq!(found["data"], json!([]));
    }
}

#[tokio::test]
async fn a_delete_waits_for_both_the_subject_and_a_dba_in_either_order() {
    let database = Database::guarded().await;
    let Database { dana, bob, .. } = &database;

    // Dana is in `dba` too, but her confirmation counts only for `subject`.
    for (sql, first, second, still_missing) in [
        ("DELETE FROM a", dana, bob, "1 reviewer in dba"),
        ("DELETE FROM b", bob, dana, CONFIRMATION),
    ] {
        let pending = database.execute(sql).await;
        assert_eq!(pending["decision"], "pending");
        let both = format!("{CONFIRMATION}, and 1 reviewer in dba");
        assert_eq!(database.approval(&pending).await["waiting_for"], both);

        for _ in 0..2 {
            let reviewed = decide(first, &pending, "approve").await.expect(200);
            assert_fields(&reviewed, json!({"status": "pending", "waiting_for": still_missing}));
        }
        let event = database.node.api.newest("approval.reviewed").await;
        assert_eq!(event["data"]["waiting_for"], still_missing);
        assert_eq!(database.execute(sql).await["approval_id"], pending["approval_id"]);

        let approved = decide(second, &pending, "approve").await.expect(200);
        assert_fields(&approved, json!({"status": "approved", "waiting_for": null}));
        assert_eq!(database.execute(sql).await["decision"], "allowed");
    }

    let update = database.execute("UPDATE a SET b = 1").await;
    assert_eq!(decide(dana, &update, "approve").await.expect(200)["status"], "approved");
    database.node.stop().await;
}

#[tokio::test]
async fn the_page_shows_every_requirement_and_says_approved_only_at_the_end() {
    let database = Database::guarded().await;
    let path = page_of(&database.execute("DELETE FROM a").await);

    let halfway = press(&database.dana, &path, &[]).await;
    assert_shows(
        &halfway,
        &["Writes", "Deletes", "Given by Dana", "waiting for 1 reviewer in dba"],
    );
    assert!(!halfway.contains("Approved") && !halfway.contains("can now"), "{halfway}");

    let done = press(&database.bob, &path, &[]).await;
    assert_shows(&done, &["can now do this", "Approved by Dana", "Approved by Bob"]);
    database.node.stop().await;
}

#[tokio::test]
async fn the_inbox_holds_exactly_the_requests_for_which_a_review_would_count() {
    let database = Database::guarded().await;
    let delete = database.execute("DELETE FROM a").await;
    let update = database.execute("UPDATE a SET b = 1").await;
    let inbox = async |person: &Browser| {
        let page = person.caller("live").get("/v1/approvals?decidable=true").await.expect(200);
        let approvals = page["data"].as_array().expect("approvals");
        assert!(approvals.iter().all(|approval| approval["cannot_approve"].is_null()), "{page}");
        approvals.iter().map(|approval| text(approval, "id")).collect::<Vec<_>>()
    };
    let [delete_id, update_id] = [&delete, &update].map(|pending| text(pending, "approval_id"));
    assert_eq!(inbox(&database.dana).await, [&*update_id, &*delete_id]);
    assert_eq!(inbox(&database.bob).await, [&*delete_id]);

    let rejected =
        database.node.api.post(&format!("/v1{}/approve", page_of(&update)), &json!({})).await;
    assert_eq!(database.approval(&update).await["cannot_approve"], rejected.expect(403)["detail"]);

    // The page moves on, and tells the truth about the request that it left.
    let next = press(&database.dana, &page_of(&delete), &[]).await;
    assert_shows(&next, &["Reviewed: ", "still waiting for 1 reviewer in dba", "UPDATE a"]);
    assert_eq!(inbox(&database.dana).await, [&*update_id]);

    // `after` reveals no request that its reader cannot see.
    decide(&database.dana, &update, "deny").await.expect(200);
    let probe = format!("{}?after={update_id}", page_of(&delete));
    assert!(shown(&database.dana.get(&probe).await).contains("Denied: "));
    assert!(!shown(&database.bob.get(&probe).await).contains("Denied: "));

    let agent = text(&database.approval(&delete).await["request"], "agent_id");
    let renamed = json!({"description": "Another agent"});
    database.node.api.patch(&format!("/v1/agents/{agent}"), &renamed).await.expect(200);
    assert!(inbox(&database.bob).await.is_empty());
    database.node.stop().await;
}

#[tokio::test]
async fn a_subject_is_warned_of_a_shared_budget_but_sees_neither_it_nor_others_conditions() {
    let database = Database::guarded().await;
    let rules = [("own", "person", 9), ("shared", "organization", 1)].map(|(name, per, limit)| {
        json!({
            "effect": "throttle", "name": name, "per": per, "limit": limit,
            "resources": ["Files"], "tools": ["execute"], "window_seconds": 86_400,
        })
    });
    let policy = json!({"name": "Budgets", "rules": rules});
    database.node.api.post("/v1/policies", &policy).await.expect(201);

    // Dana is in `dba`, so here the subject is somebody who is not.
    let eve = sign_in(&database.node.api, &database.provider, "Eve", &[]).await;
    let token = Host::register(&database.node.api).await.connect(&eve, &[]).await;
    let host = database.node.api.with_key(Some(&text(&token, "access_token")));
    let delete = call(&database.node.api, &host, "DELETE FROM a", &Value::Null).await;
    let update = database.execute("UPDATE a SET b = 1").await;
    decide(&database.dana, &update, "approve").await.expect(200);
    assert_eq!(database.execute("UPDATE a SET b = 1").await["decision"], "allowed");

    let path = page_of(&delete);
    for (person, spent, sees_condition) in
        [(&database.bob, json!(1), true), (&eve, Value::Null, false)]
    {
        let approval = person.caller("live").get(&format!("/v1{path}")).await.expect(200);
        assert_fields(
            &approval["budgets"][0],
            json!({"name": "shared", "spent": spent, "exceeded": true}),
        );
        assert_fields(&approval["budgets"][1], json!({"name": "own", "spent": 0, "limit": 9}));
        assert_eq!(approval.to_string().contains("startsWith"), sees_condition);
        assert_eq!(person.get(&path).await.text.contains("startsWith"), sees_condition);
    }

    decide(&database.bob, &delete, "approve").await.expect(200);
    let approved = press(&eve, &path, &[]).await;
    assert_shows(&approved, &["exceeds the budget shared, so it would be throttled"]);
    assert!(!approved.contains("can now"), "{approved}");
    database.node.stop().await;
}

#[tokio::test]
async fn a_group_gives_access_to_the_approvals_that_name_it_and_to_nothing_else() {
    let database = Database::guarded().await;
    let delete = database.execute("DELETE FROM a").await;
    let update = database.execute("UPDATE a SET b = 1").await;
    let bob = database.bob.caller("live");

    let listed = bob.get("/v1/approvals").await.expect(200);
    assert_eq!(listed["total"], 1);
    assert_eq!(listed["data"][0]["id"], delete["approval_id"]);
    assert_eq!(database.dana.caller("live").get("/v1/approvals").await.expect(200)["total"], 2);

    assert_hidden(&database.bob, &update).await;
    let outsider = sign_in(&database.node.api, &database.provider, "Olga", &["sales"]).await;
    assert_hidden(&outsider, &delete).await;
    for path in ["/v1/agents", "/v1/people", "/v1/policies", "/v1/audit", "/v1/audit/stream"] {
        bob.get(path).await.expect_problem(403, "missing_permission");
    }
    let in_test = database.bob.caller("test").get(&format!("/v1{}", page_of(&delete))).await;
    in_test.expect_problem(403, "missing_permission");

    assert_eq!(decide(&database.bob, &delete, "deny").await.expect(200)["status"], "denied");
    database.node.stop().await;
}

#[tokio::test]
async fn a_second_providers_groups_approve_only_while_an_administrator_allows_it() {
    let database = Database::guarded().await;
    let root = &database.node.api;
    let partner = Provider::new(root, provider_settings()).await;
    for (provider, expected) in [(&database.provider, true), (&partner, false)] {
        assert_eq!(root.get(&provider.path()).await.expect(200)["groups_can_approve"], expected);
    }

    let mallory = sign_in(root, &partner, "Mallory", &["dba"]).await;
    let pending = database.execute("DELETE FROM a").await;
    assert_hidden(&mallory, &pending).await;

    root.patch(&partner.path(), &json!({"groups_can_approve": true})).await.expect(200);
    decide(&mallory, &pending, "approve").await.expect(200);
    assert_eq!(decide(&database.dana, &pending, "approve").await.expect(200)["status"], "approved");

    root.patch(&partner.path(), &json!({"groups_can_approve": false})).await.expect(200);
    let lost = json!({"status": "stale", "waiting_for": "1 reviewer in dba"});
    assert_fields(&database.approval(&pending).await, lost);
    assert_shows(&shown(&database.dana.get(&page_of(&pending)).await), &["no longer valid"]);
    assert_ne!(page_of(&database.execute("DELETE FROM a").await), page_of(&pending));
    database.node.stop().await;
}

#[tokio::test]
async fn a_rule_added_between_approval_and_use_needs_a_new_approval() {
    let database = Database::start().await;
    let first = database.execute("DELETE FROM a").await;
    assert_eq!(decide(&database.dana, &first, "approve").await.expect(200)["status"], "approved");

    database.require_dba().await;

    let root = &database.node.api;
    let insisting = call(root, &database.host, "DELETE FROM a", &first["approval_id"]).await;
    assert_eq!(insisting["decision"], "denied");
    let second = database.execute("DELETE FROM a").await;
    assert_ne!(page_of(&second), page_of(&first));
    let approval = database.approval(&second).await;
    assert_fields(&approval["requirements"][0], json!({"missing": 1, "approved_by": []}));
    assert_eq!(approval["requirements"][1]["approvers"]["groups"], json!(["dba"]));
    database.node.stop().await;
}

#[tokio::test]
async fn a_call_that_nobody_could_approve_is_denied_with_the_cause() {
    let database = Database::guarded().await;
    let root = &database.node.api;

    let request = json!({
        "agent_id": root.agent("nightly").await, "scope": ["files.read"], "target_service": RESOURCE,
    });
    let token = text(&root.post("/v1/tokens", &request).await.expect(201), "token");
    let alone = call(root, &root.with_key(Some(&token)), "DELETE FROM a", &Value::Null).await;
    assert_eq!(alone["decision"], "denied");
    assert_shows(&text(&alone, "message"), &["not acting for a person"]);

    let most = authrai_core::limits::APPROVAL_RULES_MAX;
    let rules = vec![json!({"effect": "require_approval", "tools": ["execute"]}); most - 1];
    root.post("/v1/policies", &json!({"name": "Many", "rules": rules})).await.expect(201);
    assert_eq!(database.execute("UPDATE a SET b = 1").await["decision"], "pending");
    let crowded = database.execute("DELETE FROM a").await;
    assert_eq!(crowded["decision"], "denied");
    assert_shows(&text(&crowded, "message"), &["More than 10 rules require approval"]);
    database.node.stop().await;
}
