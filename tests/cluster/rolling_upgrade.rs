//! A rolling upgrade while clients continuously write and verify. A test build can enable a second
//! version; any other binary is only restarted.

use std::sync::{
    Arc,
    atomic::{AtomicBool, AtomicU64, Ordering},
};

use authrai_core::Version;
use reqwest::Method;
use serde_json::json;

use crate::testkit::{
    cluster::{Script, caller, has_ended, retry_after, signal},
    harness::{Caller, text, until_true},
};

/// Writes and verifies in a tight loop. A failed request is retried once on another node, after the
/// delay given in the response. Counts its rounds, and returns the number of retries.
async fn run_client(
    nodes: Vec<Caller>,
    first: usize,
    token: String,
    rounds: Arc<AtomicU64>,
    stop: Arc<AtomicBool>,
) -> u64 {
    let mut retried = 0;
    while !stop.load(Ordering::Relaxed) {
        let idempotency_key = format!("restless-{first}-{}", rounds.load(Ordering::Relaxed));
        let write = json!({"name": "restless", "owner": "o"});
        let verify = json!({"token": token});
        for (path, body, expected) in
            [("/v1/agents", &write, 201), ("/v1/tokens/verify", &verify, 200)]
        {
            let mut tries = Vec::new();
            for node in [&nodes[first], &nodes[(first + 1) % nodes.len()]] {
                let named = [("Idempotency-Key", idempotency_key.as_str())];
                match node.try_send(Method::POST, path, Some(body), &named).await {
                    Ok(response) if response.status == expected => break,
                    Ok(response) => {
                        tokio::time::sleep(retry_after(&response.headers)).await;
                        tries.push(format!("{}: {}", node.url, response.text));
                    }
                    Err(error) => tries.push(format!("{}: {error}", node.url)),
                }
                retried += 1;
            }
            assert!(tries.len() < 2, "{path} is lost: {tries:?}");
        }
        rounds.fetch_add(1, Ordering::Relaxed);
    }
    retried
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn a_rolling_upgrade_loses_no_request_that_is_retried_once() {
    let dir = tempfile::tempdir().expect("a directory");
    let script = Script::new(dir.path());
    let mut info = script.start();
    let api: Vec<_> = (0..3).map(|node| caller(&info, node, "api_key")).collect();
    let operator = caller(&info, 0, "operator_key");
    let (token, _) = api[0].token(&api[0].agent("restless").await, &["db.read"]).await;
    let stop = Arc::new(AtomicBool::new(false));
    let rounds: [Arc<AtomicU64>; 3] = Default::default();
    let start_client = |first: usize| {
        let (rounds, stop) = (Arc::clone(&rounds[first]), Arc::clone(&stop));
        tokio::spawn(run_client(api.clone(), first, token.clone(), rounds, stop))
    };
    let clients = [0, 1, 2].map(start_client);
    let script = script.with(&[("AUTHRAI_TEST_NEXT_VERSION", "1")]);
    let raise = async || operator.post("/v1/cluster/version", &json!({})).await.expect(200);
    for node in 0..3 {
        assert_eq!(raise().await, json!({"version": Version::NEWEST.0}), "a member is old");
        // The leader is restarted, too.
        signal(&info, node, "-TERM");
        until_true("the end of the node", async || has_ended(&info, node)).await;
        let script = &script;
        info = tokio::task::block_in_place(|| script.start());
        // A client still waiting to retry would run into the next restart too.
        for (client, rounds) in clients.iter().zip(&rounds) {
            let goal = rounds.load(Ordering::Relaxed) + 4;
            let has_moved_on =
                async || rounds.load(Ordering::Relaxed) >= goal || client.is_finished();
            until_true("further requests", has_moved_on).await;
        }
    }
    let has_next = cfg!(feature = "skewed-clock");
    let version = raise().await;
    assert_eq!(version, json!({"version": Version::NEWEST.0 + u32::from(has_next)}));
    let ordered = operator.newest("cluster.version_raise_ordered").await;
    assert_eq!(ordered["actor"]["type"], "operator_key", "{ordered}");
    if has_next {
        assert_eq!(operator.newest("cluster.version_raised").await["data"], version);
        api[0].agent("upgraded").await;
        let created = api[0].newest("agent.created").await;
        assert!(text(&created, "request_id").ends_with("+next"), "{created}");
    }
    stop.store(true, Ordering::Relaxed);
    for client in clients {
        println!("{} retries", client.await.expect("no lost request"));
    }
}
