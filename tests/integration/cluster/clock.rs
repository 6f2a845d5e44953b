//! The clock that tests advance moves a whole cluster at once, and is invisible to its consensus.

use serde_json::json;

use crate::testkit::{
    clock::{Clock, DAY},
    cluster::{Script, caller},
};

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn an_advance_expires_tokens_at_every_node_and_trips_no_clock_guard() {
    let Some(clock) = Clock::own() else { return };
    let dir = tempfile::tempdir().expect("a directory");
    let script = Script::new(dir.path());
    let info = script.start();
    let nodes = [0, 1, 2].map(|node| caller(&info, node, "api_key"));
    let agent = nodes[0].agent("a").await;

    for issuer in &nodes {
        let (token, _) = issuer.token(&agent, &["db.read"]).await;
        for node in &nodes {
            assert_eq!(node.verdict(&token).await, "valid");
        }

        clock.advance(30 * DAY);
        for node in &nodes {
            assert_eq!(node.verdict(&token).await, "expired");
            node.get("/readyz").await.expect(200);
        }
    }

    // A restart compares the clock with the node's record of it.
    script.run("--stop");
    script.start();
    let request = json!({"agent_id": agent, "scope": ["db.read"]});
    nodes[0].post("/v1/tokens", &request).await.expect(201);
}
