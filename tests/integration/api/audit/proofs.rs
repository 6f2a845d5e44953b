//! The audit log's proof endpoints. The proofs themselves are checked by third-party
//! implementations in `reference_verifiers`.

use authrai_core::audit::tree;
use authrai_tlog::{Checkpoint, Receipt, VerifierKey};
use base64::{Engine, engine::general_purpose::STANDARD};
use serde_json::{Value, json};

use crate::testkit::{
    cluster::{Script, caller},
    harness::{Caller, TestNode},
};

async fn text_at(caller: &Caller, path: &str) -> String {
    let response = caller.get(path).await;
    assert_eq!(response.status, 200, "{}", response.text);
    assert_eq!(response.header("content-type"), Some("text/plain; charset=utf-8"));
    response.text
}

async fn keys(caller: &Caller) -> Vec<VerifierKey> {
    let lines = text_at(&caller.with_key(None), "/.well-known/audit-keys").await;
    lines.lines().map(|line| line.parse().expect("a verifier key")).collect()
}

async fn checkpoint(caller: &Caller, keys: &[VerifierKey]) -> Checkpoint {
    Checkpoint::open(&text_at(caller, "/v1/audit/checkpoint").await, keys).expect("a checkpoint")
}

/// Returns the event of a valid receipt.
async fn proved_event(caller: &Caller, seq: u64) -> Value {
    let receipt = text_at(caller, &format!("/v1/audit/proof?seq={seq}")).await;
    let Receipt { extra, index, path, checkpoint } = receipt.parse().expect("a receipt");
    let Checkpoint { size, root, .. } =
        Checkpoint::open(&checkpoint, &keys(caller).await).expect("a checkpoint");
    let event: Value = serde_json::from_slice(&extra).expect("an event");
    let hash = hex::decode(event["hash"].as_str().expect("a hash")).expect("hex");
    let leaf = tree::leaf(&hash.try_into().expect("32 bytes"));
    assert!(index == seq - 1 && tree::proves_inclusion(leaf, index, size, &path, &root));
    event
}

#[tokio::test(flavor = "multi_thread")]
async fn each_chain_has_its_own_origin_and_proves_only_its_own_events() {
    let node = TestNode::start().await;
    let ((org, live), (other_org, test)) =
        (node.tenant("a", "live").await, node.tenant("b", "test").await);
    let agent = live.agent("crawler").await;
    let keys = keys(&live).await;
    let cluster = node.operator.get("/v1/cluster").await.expect(200)["cluster_id"].clone();
    let origin = |end: &str| format!("{}/{end}", cluster.as_str().expect("an id"));
    let own = checkpoint(&live, &keys).await;
    assert_eq!(own.origin, origin(&format!("{org}/live")));
    assert_eq!(checkpoint(&node.operator, &keys).await.origin, origin("org_system/live"));
    let empty = Checkpoint {
        origin: origin(&format!("{other_org}/test")),
        size: 0,
        root: tree::empty_root(),
    };
    assert_eq!(checkpoint(&test, &keys).await, empty);
    assert_eq!(proved_event(&live, own.size).await, live.newest("agent.created").await);
    assert_eq!(proved_event(&live, own.size).await["agent_id"], agent);

    test.get("/v1/audit/proof?seq=1").await.expect_problem(422, "validation_failed");
    let foreign = format!("/v1/audit/checkpoint?organization_id={org}");
    test.get(&foreign).await.expect_problem(403, "wrong_kind_of_key");
    assert_eq!(Checkpoint::open(&text_at(&node.operator, &foreign).await, &keys), Ok(own));
    for (query, field) in [
        ("proof", "seq"),
        ("proof?seq=0", "seq"),
        ("consistency?to=1", "from"),
        ("consistency?from=2&to=1", "to"),
        ("consistency?from=1&to=999", "to"),
    ] {
        let problem = live.get(&format!("/v1/audit/{query}")).await.expect(422);
        assert_eq!(problem["errors"][0]["field"], field, "{query}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_log_key_survives_a_restart_and_cosigns_with_its_successor() {
    let node = TestNode::start().await;
    let old = keys(&node.operator).await;
    let node = node.restart().await;
    let rotated = node.operator.post("/v1/cluster/log-key/rotate", &json!({})).await.expect(200);
    let both = keys(&node.operator).await;
    assert_eq!((old.len(), &both[1..]), (1, old.as_slice()));
    assert_eq!(rotated["keys"][0]["verifier_key"], both[0].to_string());
    assert_eq!(
        checkpoint(&node.operator, &old).await,
        checkpoint(&node.operator, &both[..1]).await
    );
    assert_eq!(node.operator.count("log_key.registered").await, 2);
    node.stop().await;
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn a_learner_serves_signed_proofs_without_the_key_file() {
    let dir = tempfile::tempdir().expect("a directory");
    let script = Script::new(dir.path());
    let info = script.start_with("--nodes 1 --learners 1");
    let (voter, learner) = (caller(&info, 0, "api_key"), caller(&info, 1, "api_key"));
    let (agent, keys) = (voter.agent("crawler").await, keys(&voter).await);
    let newest = checkpoint(&voter, &keys).await;
    // The learner catches up when asked for an event it has not applied yet.
    assert_eq!(proved_event(&learner, newest.size).await["agent_id"], agent);
    assert_eq!(checkpoint(&learner, &keys).await, newest);
    let export = learner.get("/v1/audit/export").await;
    let note = STANDARD.decode(export.header("authrai-checkpoint").expect("a header"));
    let note = String::from_utf8(note.expect("base64")).expect("text");
    assert_eq!(Checkpoint::open(&note, &keys), Ok(newest));
}
