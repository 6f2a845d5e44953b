//! Acknowledged writes survive a crash at any moment, and revoked tokens stay revoked.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use reqwest::Method;
use serde_json::{Value, json};
use tokio::task::JoinSet;

use crate::testkit::{
    harness::{Caller, until_true},
    process::Node,
};

const CLIENTS: usize = 8;

/// The acknowledged results of all clients.
#[derive(Default)]
struct Acknowledged {
    agents: Vec<String>,
    live: Vec<String>,
    revoked: Vec<String>,
}

/// The number of kills: few by default, more in manual runs.
fn cycles() -> usize {
    std::env::var("AUTHRAI_KILL_CYCLES").ok().and_then(|text| text.parse().ok()).unwrap_or(6)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn acknowledged_writes_survive_kills_and_revoked_tokens_stay_revoked() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut node = Node::dev(folder.path(), &[]).ready().await;
    let mut api = node.api();
    let acked = Arc::new(Mutex::new(Acknowledged::default()));
    for cycle in 0..cycles() {
        let mut clients = JoinSet::new();
        for _ in 0..CLIENTS {
            clients.spawn(work(api.clone(), Arc::clone(&acked)));
        }
        let has_revoked = async || !acked.lock().revoked.is_empty();
        until_true("the first revocation", has_revoked).await;
        // Vary the moment of the crash.
        let pause = 40 + (cycle as u64 * 37) % 360;
        tokio::time::sleep(Duration::from_millis(pause)).await;
        node.kill();
        clients.join_all().await;
        node = Node::dev(folder.path(), &[]).ready().await;
        api.url = node.url();
        check(&api, &acked).await;
    }
    let acked = acked.lock();
    println!(
        "{} kills: {} agents, {} live tokens and {} revocations acknowledged, none lost",
        cycles(),
        acked.agents.len(),
        acked.live.len(),
        acked.revoked.len()
    );
    assert!(!acked.agents.is_empty() && !acked.live.is_empty() && !acked.revoked.is_empty());
}

/// Registers an agent, issues tokens to it, and revokes every second one, until the node is killed.
async fn work(caller: Caller, acked: Arc<Mutex<Acknowledged>>) {
    while let Some(agent) = create(&caller).await {
        acked.lock().agents.push(agent.clone());
        for number in 0..6 {
            let Some((token, id)) = issue(&caller, &agent).await else { return };
            if number % 2 == 0 {
                acked.lock().live.push(token);
                continue;
            }
            let revoke = json!({"token_id": id});
            let Some(_) = post(&caller, "/v1/tokens/revoke", revoke).await else { return };
            acked.lock().revoked.push(token);
        }
    }
}

async fn post(caller: &Caller, path: &str, body: Value) -> Option<Value> {
    let response = caller.try_send(Method::POST, path, Some(&body), &[]).await.ok()?;
    response.status.is_success().then(|| response.json())
}

async fn create(caller: &Caller) -> Option<String> {
    let body = json!({"name": "crash", "owner": "tests"});
    Some(post(caller, "/v1/agents", body).await?["id"].as_str()?.to_owned())
}

async fn issue(caller: &Caller, agent: &str) -> Option<(String, String)> {
    let body = json!({"agent_id": agent, "scope": ["a.b"], "ttl": 86400});
    let response = post(caller, "/v1/tokens", body).await?;
    Some((response["token"].as_str()?.to_owned(), response["token_id"].as_str()?.to_owned()))
}

async fn check(caller: &Caller, acked: &Mutex<Acknowledged>) {
    let (agents, live, revoked) = {
        let acked = acked.lock();
        (acked.agents.clone(), acked.live.clone(), acked.revoked.clone())
    };
    for agent in &agents {
        let response = caller.get(&format!("/v1/agents/{agent}")).await;
        assert_eq!(response.status.as_u16(), 200, "agent {agent} is lost");
    }
    for (tokens, expected) in [(&live, "valid"), (&revoked, "revoked")] {
        for batch in tokens.chunks(100) {
            let verdicts = verdicts(caller, batch).await;
            assert!(verdicts.iter().all(|verdict| verdict == expected), "{expected}: {verdicts:?}");
        }
    }
    let chain = caller.get("/v1/audit/verify").await.expect(200);
    assert_eq!(chain["ok"], true, "{chain}");
}

async fn verdicts(caller: &Caller, tokens: &[String]) -> Vec<String> {
    let body = json!({"tokens": tokens});
    let response = caller.with_key(None).post("/v1/tokens/verify/batch", &body).await.expect(200);
    let results = response["results"].as_array().expect("results");
    let verdict = |result: &Value| match result["valid"].as_bool() {
        Some(true) => "valid".to_owned(),
        _ => result["reason"].as_str().unwrap_or("no reason").to_owned(),
    };
    results.iter().map(verdict).collect()
}
