//! Archiving to a directory, and retention. tests/e2e/audit/test_archive.py covers S3.

use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{
    docs::pages::{follow, read, steps},
    testkit::{
        clock::{Clock, DAY, HOUR},
        cluster::{Script, caller, leader},
        harness::{Caller, TestNode, text, until, until_true},
        process::operate,
        receiver::{Receiver, Reply, register},
    },
};

/// An archive directory that does not exist yet.
struct ArchiveDir {
    parent: TempDir,
    url: String,
}

impl ArchiveDir {
    fn missing() -> Self {
        let parent = tempfile::tempdir().expect("a folder");
        Self { url: format!("file://{}/archive", parent.path().display()), parent }
    }

    fn created() -> Self {
        let place = Self::missing();
        std::fs::create_dir(place.path()).expect("created");
        place
    }

    fn path(&self) -> PathBuf {
        self.parent.path().join("archive")
    }

    /// Returns the folder of the chain that `api` reads.
    async fn folder_of(&self, api: &Caller) -> PathBuf {
        let checkpoint = api.get("/v1/audit/checkpoint").await.text;
        self.path().join(checkpoint.lines().next().expect("an origin"))
    }
}

/// Returns the lines of all objects in a folder, in name order.
fn lines_in(folder: &Path) -> String {
    let files = std::fs::read_dir(folder).expect("a folder").map(|it| it.expect("a file").path());
    let mut files: Vec<_> =
        files.filter(|it| it.extension().is_some_and(|it| it == "zst")).collect();
    files.sort();
    let unpack = |file| zstd::decode_all(std::fs::File::open(file).expect("a file")).expect("zstd");
    String::from_utf8(files.iter().flat_map(unpack).collect()).expect("UTF-8")
}

async fn status(operator: &Caller) -> Value {
    operator.get("/v1/cluster").await.expect(200)["audit"].take()
}

async fn until_archived(clock: Clock, operator: &Caller) {
    clock
        .run_until(HOUR, "an archive with all events", async || {
            let status = status(operator).await;
            !status["archive_url"].is_null()
                && status["backlog_events"] == 0
                && status["failure"].is_null()
        })
        .await;
}

async fn until_failure(clock: Clock, operator: &Caller, cause: &str) {
    let has_failed = async || status(operator).await["failure"].to_string().contains(cause);
    clock.run_until(HOUR, cause, has_failed).await;
}

async fn first_seq(api: &Caller) -> u64 {
    api.get("/v1/audit?limit=1").await.expect(200)["first_seq"].as_u64().expect("a number")
}

/// Registers an agent, and returns the position of that event or a later one.
async fn new_event(api: &Caller) -> u64 {
    api.agent("crawler").await;
    let checkpoint = api.get("/v1/audit/checkpoint").await.text;
    checkpoint.lines().nth(1).and_then(|size| size.parse().ok()).expect("a size")
}

/// Waits until the nodes retain only `audit.pruned` events for the chain of `api`.
async fn until_pruned(clock: Clock, api: &Caller) {
    clock
        .run_until(DAY, "the pruning", async || {
            let page = api.get("/v1/audit?limit=100").await.expect(200);
            page["data"]
                .as_array()
                .expect("a list")
                .iter()
                .all(|row| row["event"] == "audit.pruned")
        })
        .await;
}

async fn doctor(operator: &Caller) -> String {
    String::from_utf8(operate(operator, &["cluster", "doctor"]).await.stdout).expect("UTF-8")
}

#[tokio::test(flavor = "multi_thread")]
async fn events_are_pruned_only_after_archiving_and_an_idle_chain_settles() {
    let Some(clock) = Clock::own() else { return };
    let place = ArchiveDir::missing();
    let settings = [("audit.archive_url", place.url.as_str()), ("audit.retention", "1d")];
    let node = TestNode::start_with(&settings).await;
    let TestNode { api, operator, .. } = &node;
    let seq = new_event(api).await;
    until_failure(clock, operator, "the directory does not exist").await;
    let shown = doctor(operator).await;
    assert!(shown.contains("FAULT  archive") && shown.contains("Create or mount it"), "{shown}");

    clock.advance(2 * DAY);
    let failures = async || api.metric("authrai_archive_failures_total").await.expect("a count");
    let before = failures().await;
    clock.run_until(HOUR, "ten more failures", async || failures().await >= before + 10.0).await;
    assert_eq!(first_seq(api).await, 1);
    let exported = api.get("/v1/audit/export?format=jsonl").await.text;

    std::fs::create_dir(place.path()).expect("created");
    until_pruned(clock, api).await;
    assert!(first_seq(api).await > seq);
    let gone = api.get("/v1/audit/proof?seq=1").await.expect_problem(410, "audit_pruned");
    assert!(gone.to_string().contains(&place.url), "{gone}");
    until_archived(clock, operator).await;
    let folder = place.folder_of(api).await;
    let at_rest = lines_in(&folder);
    assert!(at_rest.starts_with(&exported) && at_rest.contains("audit.pruned"), "{at_rest}");

    // Another chain is pruned twice in the meantime.
    let (_, other) = node.tenant("Other", "live").await;
    until_pruned(clock, &other).await;
    new_event(&other).await;
    until_pruned(clock, &other).await;
    until_archived(clock, operator).await;
    assert_eq!(lines_in(&folder), at_rest);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_organization_is_purged_once_all_its_events_are_archived() {
    let Some(clock) = Clock::own() else { return };
    let place = ArchiveDir::created();
    let node = TestNode::start_with(&[("audit.archive_url", place.url.as_str())]).await;
    let (org, api) = node.tenant("Gone", "live").await;
    until_true("a log key", async || api.get("/v1/audit/checkpoint").await.status == 200).await;
    new_event(&api).await;
    let (folder, path) = (place.folder_of(&api).await, format!("/v1/organizations/{org}"));
    node.operator.delete(&path).await.expect(200);
    let shorter = json!({"audit_retention": "1d", "confirm": true});
    node.operator.patch(&path, &shorter).await.expect(200);

    clock
        .run_until(HOUR, "the removal", async || node.operator.get(&path).await.status == 404)
        .await;
    let removed = node.operator.newest("organization.removed").await;
    assert_eq!(removed["data"]["live"]["size"], lines_in(&folder).lines().count());
    let node = node.restart().await;
    node.operator.get(&format!("/v1/audit?organization_id={org}")).await.expect(404);
    node.api.with_key(api.key.as_deref()).get("/v1/agents").await.expect(401);
    assert!(status(&node.operator).await["failure"].is_null());
    node.tenant("New", "live").await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_object_stops_only_its_chain_until_it_is_deleted() {
    let Some(clock) = Clock::own() else { return };
    let (place, node) = (ArchiveDir::created(), TestNode::start().await);
    let (_, other) = node.tenant("Other", "live").await;
    until_true("a log key", async || other.get("/v1/audit/checkpoint").await.status == 200).await;
    let last = new_event(&node.api).await;
    let (folder, other_folder) = (place.folder_of(&node.api).await, place.folder_of(&other).await);
    let file = folder.join(format!("{:020}-{last:020}.jsonl.zst", 1));
    std::fs::create_dir_all(&folder).expect("created");
    std::fs::write(&file, "damaged").expect("written");

    let node = node.restart().await;
    node.update_settings(json!({"archive_url": place.url})).await;
    until_failure(clock, &node.operator, ".jsonl.zst in the archive is damaged").await;
    new_event(&node.api).await;
    clock.run_until(HOUR, "the other chain", async || other_folder.exists()).await;
    assert_eq!(std::fs::read(&file).expect("the file"), b"damaged");

    // A node without the setting keeps the archive, and uploads the committed range again.
    let node = node.restart().await;
    std::fs::remove_file(&file).expect("removed");
    until_archived(clock, &node.operator).await;
    assert!(file.exists());
    assert_eq!(lines_in(&folder), node.api.get("/v1/audit/export?format=jsonl").await.text);

    node.update_settings(json!({"archive_url": "none"})).await;
    until_true("no archive", async || status(&node.operator).await["archive_url"].is_null()).await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_organization_has_its_own_retention_which_a_webhook_visibly_holds_back() {
    let Some(clock) = Clock::own() else { return };
    let node = TestNode::start_with(&[("webhooks.retry_schedule", "86400")]).await;
    let ((org, api), receiver) = (node.tenant("Short", "live").await, Receiver::start().await);
    receiver.answer_with(Reply::status(500));
    let (webhook, _) = register(&api, &receiver.url(), &["agent.created"]).await;
    let seq = new_event(&api).await;
    let path = format!("/v1/organizations/{org}");
    let set = async |to: Value| {
        node.operator.patch(&path, &json!({"audit_retention": to, "confirm": true})).await
    };
    set(json!("1 week")).await.expect(422);
    assert_eq!(set(json!("1h")).await.expect(200)["audit_retention"], "1h");
    assert_eq!(api.get("/v1/settings").await.expect(200)["audit_retention"], "1h");

    clock.advance(2 * HOUR);
    let held = || async { status(&node.operator).await["held_by"].get(0).cloned() };
    assert_eq!(text(&until("a hold", held).await, "webhook_id"), webhook);
    assert!(
        doctor(&node.operator).await.contains(&format!("FAULT  retention: the webhook {webhook}"))
    );
    assert!(first_seq(&api).await <= seq);

    api.delete(&format!("/v1/webhooks/{webhook}")).await.expect(200);
    until_pruned(clock, &api).await;
    assert_eq!(first_seq(&node.api).await, 1, "another organization");
    node.operator.delete(&path).await.expect(200);
    assert_eq!(set(Value::Null).await.expect(200)["audit_retention"], "forever");
    node.stop().await;
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn every_node_tells_the_failure_of_the_leader_and_the_next_leader_continues() {
    let Some(clock) = Clock::own() else { return };
    let (place, dir) = (ArchiveDir::created(), tempfile::tempdir().expect("a directory"));
    let script = Script::new(dir.path()).with(&[("AUTHRAI_AUDIT__ARCHIVE_URL", &place.url)]);
    let info = script.start_with("--nodes 2");
    let first = caller(&info, 0, "operator_key");
    let next = 1 - until("a leader", || leader(&first)).await;
    let (operator, api) = (caller(&info, next, "operator_key"), caller(&info, next, "api_key"));
    until_archived(clock, &operator).await;

    let (folder, aside) = (place.folder_of(&api).await, place.parent.path().join("aside"));
    std::fs::rename(&folder, &aside).expect("moved");
    std::fs::write(&folder, "").expect("written");
    new_event(&api).await;
    until_failure(clock, &operator, "a file exists where a directory is expected").await;

    let body = json!({"node_id": next + 1});
    until_true("a new leader", async || {
        operator.post("/v1/cluster/leader", &body).await.status == 200
    })
    .await;
    new_event(&api).await;
    std::fs::remove_file(&folder).expect("removed");
    until_archived(clock, &operator).await;
    let exported = api.get("/v1/audit/export?format=jsonl").await.text;
    assert_eq!(lines_in(&aside) + &lines_in(&folder), exported);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_commands_on_retention_print_the_documented_output() {
    let Some(clock) = Clock::own() else { return };
    let place = ArchiveDir::created();
    let settings = [("audit.archive_url", place.url.as_str()), ("audit.retention", "30d")];
    let node = TestNode::start_with(&settings).await;
    until_archived(clock, &node.operator).await;
    let key = |caller: &Caller| caller.key.clone().expect("a key");
    let environment = [
        ("AUTHRAI_URL", node.api.url.clone()),
        ("AUTHRAI_KEY", key(&node.api)),
        ("AUTHRAI_OPERATOR_KEY", key(&node.operator)),
    ];
    // docs/pages.rs runs the first three blocks, which export the log.
    let page = read("docs/audit-siem.md");
    follow(&steps(&page, "sh")[3..], place.parent.path(), &environment);
    node.stop().await;
}
