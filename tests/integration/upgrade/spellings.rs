//! Targets and names match across the version that makes commands carry their keys.

use serde_json::{Value, json};

use super::{Expected, activate_newest_version, files, serve};
use crate::testkit::{
    fixtures,
    harness::{Caller, text},
};

/// Since Unicode 17, U+A7F1 stands for `s` in a host. Release 0.2.0 did not know that.
const NEWER_SPELLING: &str = "https://\u{a7f1}tore.example";

async fn token_for(api: &Caller, agent: &str, target: &str) -> String {
    let request = json!({"agent_id": agent, "scope": ["a"], "target_service": target});
    text(&api.post("/v1/tokens", &request).await.expect(201), "token")
}

fn resource(name: &str, identifier: &str) -> Value {
    json!({"name": name, "identifier": identifier, "scopes": [{"name": "a"}]})
}

#[tokio::test(flavor = "multi_thread")]
async fn spellings_match_alike_before_and_after_the_raise_and_a_restart() {
    let fixture = fixtures::directory(2);
    let folder = tempfile::tempdir().expect("a folder");
    let data = folder.path().join("data");
    let operator_key = Expected::read(&fixture).test_only_operator_key;
    files::unpack(&fixture.join("data"), &data);
    let mut node = serve(&data, &operator_key).await;
    let operator = node.caller(&operator_key);
    let api = operator.organization("spellings", "unlimited").await;
    let agent = api.agent("a").await;

    let mut tokens = Vec::new();
    for target in ["HTTPS://Store.example/?", NEWER_SPELLING] {
        tokens.push(token_for(&api, &agent, target).await);
    }
    api.post("/v1/resources", &resource("\u{277}", "https://old.example")).await.expect(201);

    activate_newest_version(&operator).await;
    for target in ["HTTPS://Store.example/?", NEWER_SPELLING] {
        tokens.push(token_for(&api, &agent, target).await);
    }
    api.post("/v1/resources", &resource("Store", "https://store.example")).await.expect(201);

    for _ in 0..2 {
        let api = node.caller(api.key.as_deref().expect("a key"));
        let mut verdicts = Vec::new();
        for token in &tokens {
            verdicts.push(api.verdict(token).await);
        }
        assert_eq!(verdicts, ["revoked", "valid", "revoked", "valid"]);

        for target in ["https://store.example", NEWER_SPELLING] {
            let path = format!("/v1/audit?event=token.issued&target_service={target}");
            assert_eq!(api.get(&path).await.expect(200)["total"], 2, "{target}");
        }
        for name in ["\u{a7dd}", " STORE"] {
            api.post("/v1/resources", &resource(name, "https://new.example")).await.expect(422);
        }

        node.stop();
        node = serve(&data, &operator_key).await;
    }
    node.stop();
}
