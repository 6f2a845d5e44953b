//! A node is killed during deliveries: every event arrives, and redeliveries keep their id.

use std::{collections::BTreeSet, time::Duration};

use futures_util::{StreamExt, stream};

use crate::testkit::{
    harness::{text, until_true},
    process::Node,
    receiver::{Receiver, Reply, register},
};

/// Returns the number of events: a few hundred by default, more in manual runs.
fn events() -> usize {
    std::env::var("AUTHRAI_DELIVERIES").ok().and_then(|text| text.parse().ok()).unwrap_or(300)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_kill_during_deliveries_loses_no_event_and_redeliveries_keep_their_id() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut node = Node::dev(folder.path(), &[]).ready().await;
    let receiver = Receiver::start().await;
    // Slow responses ensure that most deliveries are pending after the last event.
    let after = |ms| Reply { delay: Duration::from_millis(ms), ..Reply::status(204) };
    receiver.answer_with(after(1_000));
    let api = node.api();
    let (_, secret) = register(&api, &receiver.url(), &["agent.created"]).await;
    let calls = (0..events()).map(|_| {
        let api = api.clone();
        async move { api.agent("notified").await }
    });
    let made: BTreeSet<String> = stream::iter(calls).buffer_unordered(16).collect().await;
    assert_eq!(made.len(), events());
    receiver.answer_with(after(if events() > 1_000 { 40 } else { 120 }));
    for share in [4, 2] {
        until_true("some deliveries", async || receiver.ids().len() >= events() / share).await;
        node.kill();
        let before = receiver.ids().len();
        assert!(before < events(), "the kill was too late: {before} events had arrived");
        node = Node::dev(folder.path(), &[]).ready().await;
    }
    let arrived = receiver.until_arrived(events()).await;
    let received: BTreeSet<_> =
        arrived.iter().map(|one| text(&one.body()["data"], "agent_id")).collect();
    assert_eq!(received, made);
    let ids = receiver.ids();
    assert_eq!(ids.len(), events(), "each event must have one id");
    let mut bodies = std::collections::BTreeMap::new();
    for one in &arrived {
        assert!(one.is_signed_with(&secret));
        let known = bodies.entry(&one.id).or_insert(&one.raw);
        assert_eq!(*known, &one.raw, "the same id must have the same body");
    }
    let again = ids.values().filter(|times| **times > 1).count();
    println!("{} events, 2 kills: all arrived, {again} of them twice with the same id", events());
}
