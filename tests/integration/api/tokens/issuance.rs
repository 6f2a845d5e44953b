//! What a node guarantees when it signs a token: random bits, and an expiry in the future.

use std::collections::BTreeSet;

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use futures_util::future::join_all;
use serde_json::{Value, json};

use crate::testkit::harness::{TestNode, text};

fn random_bits(token: &str) -> Vec<u8> {
    let decode = |part: &str| URL_SAFE_NO_PAD.decode(part).expect("Base64");
    let payload = token.split('.').nth(1).expect("a JWT");
    let claims: Value = serde_json::from_slice(&decode(payload)).expect("JSON");
    decode(&text(&claims, "rnd"))
}

#[tokio::test]
async fn every_token_has_128_random_bits_that_no_record_reveals() {
    let node = TestNode::start().await;
    let (api, agent) = (&node.api, &node.api.agent("mailer").await);
    let requests = (0..16).map(|_| async move {
        let body = json!({"agent_id": agent, "scope": ["a"]});
        random_bits(&text(&api.post("/v1/tokens", &body).await.expect(201), "token"))
    });
    let all = BTreeSet::from_iter(join_all(requests).await);
    assert_eq!(all.iter().map(Vec::len).collect::<Vec<_>>(), [16; 16]);
    for path in ["/v1/audit/export", "/v1/tokens"] {
        let shown = api.get(path).await.expect(200).to_string();
        assert!(all.iter().all(|bits| !shown.contains(&URL_SAFE_NO_PAD.encode(bits))));
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_one_second_token_is_issued_across_a_second_boundary() {
    let node = TestNode::start().await;
    let api = &node.api;
    let body = &json!({"agent_id": api.agent("brief").await, "scope": ["a"], "ttl": 1});
    let clients = (0..8).map(|_| async move {
        let mut expiries = BTreeSet::new();
        while expiries.len() < 4 {
            expiries.insert(text(&api.post("/v1/tokens", body).await.expect(201), "expires_at"));
        }
    });
    join_all(clients).await;
    node.stop().await;
}
