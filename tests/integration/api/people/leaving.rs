//! What stops working when a person is suspended or erased, and what the organization keeps.

use reqwest::Method;
use serde_json::{Value, json};

use crate::testkit::{
    browser::{Browser, Person},
    harness::{Caller, TestNode, assert_fields, text},
};

/// Creates a live key as `maker`. Returns its description and a client with the key.
async fn key_of(
    maker: &Caller,
    node: &TestNode,
    name: &str,
    permissions: Value,
) -> (Value, Caller) {
    let body = json!({"name": name, "environment": "live", "permissions": permissions});
    let made = maker.post("/v1/api-keys", &body).await.expect(201);
    let caller = node.api.with_key(made["key"].as_str());
    (made, caller)
}

#[tokio::test]
async fn a_key_stops_with_its_person_unless_it_is_adopted() {
    let node = TestNode::start().await;
    let ada = Person::new(&node.api, "Ada", &["admin"]).await;
    let (live, writes) = (ada.browser.caller("live"), json!(["agents:read", "api_keys:write"]));
    let (made, parent) = key_of(&live, &node, "parent", writes.clone()).await;
    assert_fields(&made, json!({"created_by": ada.id, "adopted": false}));
    let (_, child) = key_of(&parent, &node, "child", json!(["agents:read"])).await;
    let (_, reader) = key_of(&live, &node, "reader", json!(["agents:read"])).await;
    let (made, production) = key_of(&live, &node, "production", writes).await;
    let path = format!("/v1/api-keys/{}", text(&made, "id"));
    let adopted = live.send(Method::POST, &format!("{path}/adopt"), None).await.expect(200);
    assert_fields(&adopted, json!({"created_by": ada.id, "adopted": true}));
    let agent = live.agent("crawler").await;

    let works = async || {
        let mut works = Vec::new();
        for key in [&parent, &child, &reader, &production] {
            works.push(key.get("/v1/agents").await.status == 200);
        }
        works
    };
    let change = async |patch: Value| node.api.patch(&ada.path(), &patch).await.expect(200);
    change(json!({"roles": ["auditor"]})).await;
    assert_eq!(works().await, [false, false, true, true], "with fewer permissions");
    change(json!({"roles": ["admin"]})).await;
    let seen = change(json!({"status": "suspended"})).await["secrets_seen"].clone();
    assert_eq!(works().await, [false, false, false, true], "suspended");
    for (list, id, name) in
        [("api_keys", &made["id"], "production"), ("agents", &json!(agent), "crawler")]
    {
        assert_eq!(seen[list].as_array().map(Vec::len), Some(1), "{seen}");
        assert_fields(&seen[list][0], json!({"id": id, "name": name, "environment": "live"}));
    }

    change(json!({"status": "active"})).await;
    assert_eq!(works().await, [true; 4], "reactivated");
    live.get("/v1/me").await.expect_problem(401, "invalid_session");
    node.api.delete(&ada.path()).await.expect(200);
    assert_eq!(works().await, [false, false, false, true], "erased");
    node.api.send(Method::POST, &format!("{path}/rotate"), None).await.expect(200);
    assert_eq!(works().await, [false; 4], "rotated");
    node.stop().await;
}

#[tokio::test]
async fn revoking_a_persons_tokens_revokes_sessions_and_links_but_not_later_ones() {
    let node = TestNode::start().await;
    let ada = Person::new(&node.api, "Ada", &["member"]).await;
    let (path, once) = (format!("{}/sign-in-link", ada.path()), [("idempotency-key", "1")]);
    let link = node.api.send_with(Method::POST, &path, None, &once).await.expect(201);
    assert_eq!(node.api.send_with(Method::POST, &path, None, &once).await.expect(201), link);
    let backup = node.operator.request(Method::GET, "/v1/cluster/backup").send().await;
    let backup = backup.and_then(reqwest::Response::error_for_status).expect("a backup");
    let backup = String::from_utf8_lossy(&backup.bytes().await.expect("its bytes")).into_owned();
    assert!(!backup.contains("rai_link_") && !backup.contains("rai_ses_"), "a secret is stored");

    let revoker = node.key("live", &["tokens:revoke"]).await;
    let revoked = revoker.send(Method::POST, &format!("{}/revoke-tokens", ada.path()), None).await;
    assert!(
        revoked.expect(200)["id"] == ada.id && !revoked.text.contains("Ada"),
        "{}",
        revoked.text
    );
    ada.browser.get("/v1/me").await.expect_problem(401, "invalid_session");
    let unused = Browser::new(&node.api.url).open_link(&text(&link, "sign_in_url")).await;
    assert_eq!(unused.status, 403);
    ada.another_browser(&node.api).await.get("/v1/me").await.expect(200);
    node.stop().await;
}

#[tokio::test]
async fn no_export_contains_an_erased_persons_data_and_the_chain_verifies() {
    let node = TestNode::start().await;
    let person = Person::new(&node.api, "Zelda Quux", &["admin"]).await;
    person.browser.caller("live").agent("a").await;
    node.api.patch(&person.path(), &json!({"roles": ["auditor"]})).await.expect(200);
    node.api.delete(&person.path()).await.expect(200);

    node.api.get(&person.path()).await.expect(404);
    node.api.delete(&person.path()).await.expect(404);
    person.browser.get("/v1/me").await.expect_problem(401, "invalid_session");
    for path in ["/v1/audit/export", "/v1/audit/export?format=csv", "/v1/people?status=erased"] {
        let shown = node.api.get(path).await.text.to_lowercase();
        assert!(!shown.contains("zelda") && !shown.contains("quux"), "{path}: {shown}");
    }
    assert_eq!(node.api.newest("person.erased").await["data"], json!({"person_id": person.id}));
    assert_eq!(node.api.get("/v1/audit/verify").await.expect(200)["ok"], true);
    node.stop().await;
}
