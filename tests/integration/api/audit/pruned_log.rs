//! How queries, exports, streams and webhooks behave on a pruned audit log, and the checkpoints
//! that webhooks receive.

use authrai_tlog::{Checkpoint, VerifierKey};
use base64::{Engine, engine::general_purpose::STANDARD};
use reqwest::Method;
use serde_json::{Value, json};

use crate::{
    api::audit::log::Stream,
    testkit::{
        clock::{Clock, HOUR, MINUTE},
        harness::{Caller, TestNode, TestResponse, assert_fields, text, until, until_true},
        receiver::{Arrived, Receiver, Reply, deliveries, register},
    },
};

/// A failing webhook holds its events back for far longer than this retention.
const RETENTION: [(&str, &str); 2] =
    [("audit.retention", "10m"), ("webhooks.retry_schedule", "86400")];

fn number(value: &Value, field: &str) -> u64 {
    value[field].as_u64().unwrap_or_else(|| panic!("no number {field} in {value}"))
}

async fn length(api: &Caller) -> u64 {
    number(&api.get("/v1/audit/verify").await.expect(200), "length")
}

async fn until_pruned(clock: Clock, api: &Caller, seq: u64) {
    clock
        .run_until(MINUTE, "pruned events", async || {
            number(&api.get("/v1/audit").await.expect(200), "first_seq") > seq
        })
        .await;
}

/// Verifies the signature of `note` against the node's keys.
async fn opened(api: &Caller, note: &str) -> Checkpoint {
    let keys = api.get("/.well-known/audit-keys").await.text;
    let keys: Vec<VerifierKey> = keys.lines().map(|key| key.parse().expect("a key")).collect();
    Checkpoint::open(note, &keys).expect("a signed checkpoint")
}

/// Returns the checkpoint from an export's header.
pub async fn checkpoint_of(api: &Caller, export: &TestResponse) -> Checkpoint {
    let note = STANDARD.decode(export.header("authrai-checkpoint").expect("a header"));
    opened(api, &String::from_utf8(note.expect("base64")).expect("text")).await
}

/// Makes a webhook fail on three new agents, and waits until all earlier events are pruned. Returns
/// the webhook id and the `seq` of the first failed event.
async fn held_by_a_webhook(clock: Clock, api: &Caller, receiver: &Receiver) -> (String, u64) {
    api.agent("pruned").await;
    receiver.answer_with(Reply::status(500));
    let (webhook, _) = register(api, &receiver.url(), &["agent.created"]).await;
    let first = api.agent("held").await;
    for name in ["second", "third"] {
        api.agent(name).await;
    }
    let page = api.get(&format!("/v1/audit?agent_id={first}")).await.expect(200);
    let held = number(&page["data"][0], "seq");
    until_pruned(clock, api, held - 1).await;
    until_true("three failures", async || deliveries(api, &webhook).await.len() == 3).await;
    (webhook, held)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_reader_begins_at_first_seq_and_rejects_an_earlier_position() {
    let Some(clock) = Clock::own() else { return };
    let archive = tempfile::tempdir().expect("a folder");
    let url = format!("file://{}", archive.path().display());
    let settings = [RETENTION.as_slice(), &[("audit.archive_url", url.as_str())]].concat();
    let (node, receiver) = (TestNode::start_with(&settings).await, Receiver::start().await);
    let api = &node.api;
    let (_, first_seq) = held_by_a_webhook(clock, api, &receiver).await;

    for (query, name) in [
        ("", "held"),
        ("offset=1", "second"),
        ("order=desc", "third"),
        ("order=desc&offset=2", "held"),
        ("from=2020-01-01T00:00:00Z", "held"),
        (&format!("after_seq={}", first_seq - 1), "held"),
        (&format!("starting_after={first_seq}"), "second"),
    ] {
        let page = api.get(&format!("/v1/audit?event=agent.created&{query}")).await.expect(200);
        assert_fields(&page, json!({"first_seq": first_seq, "total": 3}));
        assert_eq!(page["data"][0]["data"]["name"], name, "{query}");
    }
    let verified = api.get("/v1/audit/verify").await.expect(200);
    assert_fields(&verified, json!({"ok": true, "first_seq": first_seq}));
    let export = api.get("/v1/audit/export").await;
    let checkpoint = checkpoint_of(api, &export).await;
    assert_eq!(export.header("authrai-first-seq"), Some(first_seq.to_string().as_str()));
    let events = export.expect(200).as_array().cloned().expect("events");
    assert!(events.iter().map(|event| number(event, "seq")).eq(first_seq..=checkpoint.size));
    let mut stream = Stream::open(api, "", Some(first_seq - 1)).await;
    assert_eq!(stream.event().await.expect("an event").0, first_seq);

    let early = (first_seq - 2).to_string();
    let mut responses = Vec::new();
    for path in ["?after_seq", "?starting_after", "/export?after_seq", "/stream?after_seq"] {
        responses.push(api.get(&format!("/v1/audit{path}={early}")).await);
    }
    let resumed = api.request(Method::GET, "/v1/audit/stream").header("Last-Event-ID", early);
    responses.push(TestResponse::to(resumed).await.expect("a response"));
    for response in responses {
        let problem = response.expect_problem(410, "audit_pruned");
        assert_eq!(problem["first_seq"], first_seq);
        let detail = text(&problem, "detail");
        assert!(detail.contains(&url) && detail.contains(&checkpoint.origin), "{detail}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_webhook_enabled_after_pruning_reports_what_it_missed() {
    let Some(clock) = Clock::own() else { return };
    let node = TestNode::start_with(&RETENTION).await;
    let receiver = Receiver::start().await;
    let api = &node.api;
    // An endpoint that subscribes to none of the events must not hold them back.
    register(api, &receiver.url(), &["token.denied"]).await;
    let (webhook, held) = held_by_a_webhook(clock, api, &receiver).await;
    let last_held = number(&api.newest("agent.created").await, "seq");
    let path = format!("/v1/webhooks/{webhook}");
    api.patch(&path, &json!({"enabled": false})).await.expect(200);
    until_pruned(clock, api, last_held).await;
    let gone = api.get("/v1/audit?after_seq=0").await.expect_problem(410, "audit_pruned");
    assert!(text(&gone, "detail").contains("has no archive"), "{gone}");

    receiver.answer_with(Reply::status(204));
    let enabled = api.patch(&path, &json!({"enabled": true})).await.expect(200);
    let missed = &enabled["missed_events"];
    assert!(missed["from_seq"] == held && number(missed, "through_seq") >= last_held, "{missed}");
    for delivery in deliveries(api, &webhook).await {
        assert_fields(&delivery, json!({"status": "failed", "next_attempt_at": null}));
        let retry = format!("{path}/deliveries/{}/retry", text(&delivery, "id"));
        api.send(Method::POST, &retry, None).await.expect_problem(410, "audit_pruned");
    }
    let agent = api.agent("later").await;
    let arrived = receiver.until_arrived(4).await;
    assert!(arrived.iter().any(|one| one.body()["data"]["agent_id"] == agent));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_checkpoint_is_retried_across_a_restart_and_the_next_one_follows_new_events() {
    let Some(clock) = Clock::own() else { return };
    let node = TestNode::start_with(&[("webhooks.retry_schedule", "600")]).await;
    let (receiver, of_events) = (Receiver::start().await, Receiver::start().await);
    register(&node.api, &of_events.url(), &["*"]).await;
    receiver.answer_with(Reply::status(500));
    let (webhook, secret) = register(&node.api, &receiver.url(), &["audit.checkpoint"]).await;
    let first = receiver.until_arrived(1).await.remove(0);
    let note = text(&first.body()["data"], "checkpoint");
    assert_eq!(note, node.api.get("/v1/audit/checkpoint").await.text);
    assert!(first.kind() == "audit.checkpoint" && first.is_signed_with(&secret));
    node.api.agent("new").await;
    until_true("the failure", async || !deliveries(&node.api, &webhook).await.is_empty()).await;

    let node = node.restart().await;
    receiver.answer_with(Reply::status(204));
    clock.advance(10 * MINUTE);
    until("the delivery", || async {
        deliveries(&node.api, &webhook).await.into_iter().find(|it| it["status"] == "delivered")
    })
    .await;
    assert!(receiver.arrived().iter().all(|one| one.raw == first.raw), "the hour is not over");

    clock.advance(HOUR);
    receiver.until_arrived(2).await;
    node.api.agent("newer").await;
    clock.advance(HOUR);
    let last = receiver.until_arrived(3).await.pop().expect("a message").body();
    let size = opened(&node.api, &text(&last["data"], "checkpoint")).await.size;
    assert_eq!((number(&last["data"], "size"), length(&node.api).await), (size, size));
    let kinds: Vec<_> = of_events.until_arrived(3).await.iter().map(Arrived::kind).collect();
    assert!(kinds.iter().all(|kind| kind != "audit.checkpoint"), "{kinds:?}");
    node.stop().await;
}
