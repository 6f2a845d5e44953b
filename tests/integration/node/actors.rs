//! Actors may crash at any time. The node keeps running and loses no acknowledged write.

use crate::testkit::harness::{TestNode, assert_fields, until, until_true};

#[tokio::test]
async fn killed_agents_and_keys_actors_are_restarted_without_data_loss() {
    let node = TestNode::start().await;
    let agent = node.api.agent("before").await;
    let (token, _) = node.api.token(&agent, &["db.read"]).await;
    let idle = node.api.agent("idle").await;
    for _ in 0..5 {
        node.server().supervisor().kill_agents();
        // After three failures, the restart takes half a second.
        node.api
            .post(&format!("/v1/agents/{idle}/revoke-tokens"), &serde_json::json!({}))
            .await
            .expect(200);
        until_true("the agents actor", async || {
            let body = serde_json::json!({"agent_id": agent, "scope": ["db.read"]});
            let response = node.api.post("/v1/tokens", &body).await;
            assert!(matches!(response.status.as_u16(), 201 | 503), "{}", response.text);
            response.status == 201
        })
        .await;
    }
    assert_eq!(node.api.verdict(&token).await, "valid");
    assert_ne!(agent, node.api.agent("after").await);

    // A restarted keys actor uses the same signing key.
    node.server().supervisor().kill_keys();
    let rotated = until("the keys actor", || async {
        let response = node.operator.post("/v1/cluster/keys/rotate", &serde_json::json!({})).await;
        response.status.is_success().then(|| response.json())
    })
    .await;
    let (after, _) = node.api.token(&agent, &["db.read"]).await;
    let jwks = node.api.with_key(None).get("/.well-known/jwks.json").await.expect(200);
    assert_eq!(jwks["keys"].as_array().map(Vec::len), Some(2), "{rotated} {jwks}");
    for token in [token, after] {
        assert_eq!(node.api.verdict(&token).await, "valid");
    }
    node.stop().await;
}

#[tokio::test]
async fn a_signing_key_is_revoked_even_if_it_cannot_be_replaced_yet() {
    let node = TestNode::start().await;
    let agent = node.api.agent("worker").await;
    let (token, _) = node.api.token(&agent, &["db.read"]).await;
    let jwks = node.api.get("/.well-known/jwks.json").await.expect(200);
    let kid = jwks["keys"][0]["kid"].as_str().expect("a key ID");
    let key_store = node.folder().join("data/signing-keys");
    std::fs::remove_dir_all(&key_store).expect("the key store");

    let path = format!("/v1/cluster/keys/{kid}/revoke");
    node.operator.post(&path, &serde_json::json!({})).await.expect(200);
    assert_eq!(node.api.verdict(&token).await, "revoked");
    assert!(!node.server().app().keys.can_sign());

    std::fs::create_dir(&key_store).expect("the key store");
    until_true("a new signing key", async || node.server().app().keys.can_sign()).await;
    node.stop().await;
}

#[tokio::test]
async fn a_restart_keeps_all_data_and_the_signing_key() {
    let node = TestNode::start().await;
    let agent = node.api.agent("kept").await;
    let (live, _) = node.api.token(&agent, &["db.read"]).await;
    let (dead, dead_id) = node.api.token(&agent, &["db.read"]).await;
    let revoke = serde_json::json!({"token_id": dead_id});
    node.api.post("/v1/tokens/revoke", &revoke).await.expect(200);
    let jwks = node.api.get("/.well-known/jwks.json").await.expect(200);
    let keys = std::fs::read_dir(node.folder().join("data/signing-keys")).expect("a folder");
    let keys = keys.map(|file| file.expect("a file").path());
    let private = keys.filter(|path| path.extension().is_some_and(|end| end == "key"));
    assert_eq!(private.count(), 1, "exactly one private key is stored");
    let node = node.restart().await;
    assert_eq!(node.api.verdict(&live).await, "valid");
    assert_eq!(node.api.verdict(&dead).await, "revoked");
    assert_eq!(node.api.get("/.well-known/jwks.json").await.expect(200), jwks);
    let chain = node.api.get("/v1/audit/verify").await.expect(200);
    assert_fields(&chain, serde_json::json!({"ok": true, "length": 5}));
    node.stop().await;
}
