//! Every node catches up before it reads the audit log. The nodes are real processes.

use futures_util::future::join_all;

use crate::testkit::{
    cluster::{Script, caller, has_ended, leader, signal},
    harness::{TestResponse, until_true},
};

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn evidence_includes_every_acknowledged_write_or_is_unavailable() {
    let dir = tempfile::tempdir().expect("a directory");
    let script = Script::new(dir.path());
    let info = script.start_with("--nodes 1 --learners 1");
    let voter = caller(&info, 0, "api_key");
    let learner = caller(&info, 1, "api_key");
    let agent = voter.agent("bot").await;
    let paths = [
        "/v1/audit/export",
        "/v1/audit?order=desc",
        "/v1/audit/checkpoint",
        "/v1/audit/verify",
        "/v1/stats",
    ];
    let read_all =
        async || -> Vec<TestResponse> { join_all(paths.map(|path| learner.get(path))).await };

    for issued in 1..=10 {
        signal(&info, 1, "-STOP");
        let (_, id) = voter.token(&agent, &["a"]).await;
        signal(&info, 1, "-CONT");

        let responses = read_all().await;
        // On a slow machine, the pause can cost the learner its lease.
        if responses.iter().any(|response| response.status == 503) {
            continue;
        }
        assert!(responses[..2].iter().all(|response| response.text.contains(&id)));
        for (path, response) in paths.iter().zip(&responses).skip(2).take(2) {
            assert_eq!(response.text, voter.get(path).await.text, "{path}");
        }
        assert_eq!(responses[4].expect(200)["live_tokens"], issued);
    }

    // The learner's lease outlasts the voter, but says nothing about new events.
    until_true("a lease", async || learner.get(paths[1]).await.status == 200).await;
    signal(&info, 0, "-KILL");
    until_true("the voter's exit", async || has_ended(&info, 0)).await;
    let (responses, keys) = tokio::join!(read_all(), learner.get("/.well-known/audit-keys"));
    for response in responses {
        response.expect(503);
    }
    assert_eq!(keys.header("authrai-stale"), Some("true"));
    signal(&info, 1, "-KILL");
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn a_followers_evidence_includes_a_write_that_was_committed_without_it() {
    let dir = tempfile::tempdir().expect("a directory");
    let script = Script::new(dir.path());
    let info = script.start();
    let leading = leader(&caller(&info, 0, "operator_key")).await.expect("a leader");
    let lagging = (leading + 1) % 3;
    let writer = caller(&info, leading, "api_key");
    let follower = caller(&info, lagging, "api_key");
    let agent = writer.agent("bot").await;
    let paths = ["/v1/audit/export", "/v1/audit?order=desc", "/v1/audit/checkpoint"];

    for _ in 0..10 {
        until_true("evidence from the follower", async || {
            signal(&info, lagging, "-STOP");
            let (_, id) = writer.token(&agent, &["a"]).await;
            signal(&info, lagging, "-CONT");

            let responses = join_all(paths.map(|path| follower.get(path))).await;
            // On a slow machine, the pause can cost the follower its lease.
            if responses.iter().any(|response| response.status == 503) {
                return false;
            }

            assert!(responses[..2].iter().all(|response| response.text.contains(&id)));
            assert_eq!(responses[2].text, writer.get(paths[2]).await.text);
            true
        })
        .await;
    }
}
