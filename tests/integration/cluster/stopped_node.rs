//! Backups and audit exports from a stopped node's data directory. `guides` runs the runbook with a
//! whole cluster.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use futures_util::future::join_all;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{
    cluster::{
        backup::{ended, run},
        recovery::{Pair, admit},
    },
    testkit::{
        harness::{Caller, until_true},
        process::{Node, authrai, word_in},
    },
};

const DATA: i32 = 65;
const NO_INPUT: i32 = 66;
const TRY_AGAIN: i32 = 75;
const OFTEN_SNAPSHOTS: [&str; 2] = ["--set", "storage.snapshot_every_entries=100"];

/// A folder with the data directory `data`.
struct NodeDir(TempDir);

impl NodeDir {
    fn new() -> Self {
        Self(tempfile::tempdir().expect("a folder"))
    }

    fn path(&self, name: &str) -> String {
        self.0.path().join(name).to_str().expect("a name").to_owned()
    }

    async fn start(&self, more: &[&str]) -> Node {
        Node::dev(self.path("data").as_ref(), more).ready().await
    }

    /// Runs `backup create` or `audit export` on the data directory, and returns its output.
    #[track_caller]
    fn read(&self, command: [&str; 2], out: &str, more: &[&str], code: i32) -> String {
        let (out, data) = (self.path(out), self.path("data"));
        ended(&run(&[&command[..], &[&out, "--data-dir", &data], more].concat(), ""), code)
    }

    /// Restores the file `backup`. Returns the node, and a client with the same key as `api`.
    async fn restore(&self, api: &Caller) -> (Node, Caller) {
        let new = self.path("new");
        fs::create_dir(&new).expect("made");
        fs::copy(self.path("data/secrets.key"), self.path("new/secrets.key")).expect("copied");
        let restore = ["backup", "restore", &self.path("backup"), "--data-dir", &new];
        let operator_key = word_in(&ended(&run(&restore, ""), 0), "rai_op_");
        let serve = ["serve", "--data-dir", &new, "--set", "metrics.listen=127.0.0.1:0"];
        let node = Node::spawn(authrai(&serve)).ready().await;
        ended(&run(&["backup", "lift", "--all", "--url", &node.url()], &operator_key), 0);
        let api = Caller { url: node.url(), ..api.clone() };
        (node, api)
    }
}

const BACKUP: [&str; 2] = ["backup", "create"];
const EXPORT: [&str; 2] = ["audit", "export"];

fn files(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut found = BTreeMap::new();
    for path in fs::read_dir(dir).expect("a folder").map(|entry| entry.expect("read").path()) {
        match fs::read(&path) {
            Ok(bytes) => drop(found.insert(path, bytes)),
            Err(_) => found.extend(files(&path)),
        }
    }
    found
}

async fn events(api: &Caller) -> Vec<Value> {
    api.get("/v1/audit/export").await.expect(200).as_array().expect("events").clone()
}

async fn agents(api: &Caller) -> Value {
    api.get("/v1/agents").await.expect(200)["total"].clone()
}

async fn await_snapshot(data_dir: &Path) {
    let is_complete = |file: &PathBuf| file.extension().is_some_and(|end| end == "snap");
    let has_one = || {
        let all = fs::read_dir(data_dir.join("snapshots")).expect("a folder");
        all.flatten().any(|file| is_complete(&file.path()))
    };
    until_true("a snapshot", async || has_one()).await;
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn a_killed_node_yields_every_acknowledged_write_and_stays_unchanged() {
    let place = NodeDir::new();
    assert!(place.read(BACKUP, "backup", &[], NO_INPUT).contains("holds no node data"));
    let mut node = place.start(&OFTEN_SNAPSHOTS).await;
    let api = node.api();
    for (command, out) in [(BACKUP, "backup"), (EXPORT, "audit.json")] {
        assert!(place.read(command, out, &[], TRY_AGAIN).contains("a node is running"));
    }
    for _ in 0..110 {
        api.agent("before the snapshot").await;
    }
    await_snapshot(place.path("data").as_ref()).await;
    // The stored commit index lags behind these writes.
    for _ in 0..10 {
        api.agent("a;=1+2;b").await;
    }
    let session = api.get("/v1/session").await.expect(200);
    let [org, name] = ["organization_id", "organization_name"].map(|field| &session[field]);
    let (org, before) = (org.as_str().expect("an id"), events(&api).await);
    node.kill();

    let untouched = files(place.path("data").as_ref());
    let printed = place.read(BACKUP, "backup", &[], 0);
    assert!(printed.contains("goes up to log entry") && !printed.contains("lost"), "{printed}");
    place.read(EXPORT, "logs", &[], 0);
    let exported = fs::read(place.path(&format!("logs/{org}-live.json"))).expect("an export");
    assert_eq!(serde_json::from_slice::<Vec<Value>>(&exported).expect("JSON"), before);
    let json = place.path(&format!("logs/{org}-live.json"));
    let head = before.last().expect("an event")["hash"].as_str().expect("a hash");
    ended(&run(&["audit", "verify", &json, "--head", head], ""), 0);
    let by_name = ["--organization-id", name.as_str().expect("a name")];
    assert!(!place.read(EXPORT, "audit.csv", &by_name, 0).contains("To verify"));
    let csv = fs::read_to_string(place.path("audit.csv")).expect("text");
    assert_eq!(csv.lines().count(), before.len() + 1);
    assert!(csv.contains(head), "the last event is missing");
    assert!(!csv.contains(";="), "a formula");
    assert!(files(place.path("data").as_ref()) == untouched, "the data directory has changed");
    assert_eq!(fs::read_dir(place.0.path()).expect("read").count(), 4, "a working copy is left");

    let (_node, api) = place.restore(&api).await;
    assert!(events(&api).await.starts_with(&before));
    assert_eq!(agents(&api).await, 120);
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn lost_entries_need_consent_and_their_audit_events_are_kept() {
    let place = NodeDir::new();
    let mut node = place.start(&[]).await;
    let api = node.api();
    for name in ["kept", "destroyed", "later"] {
        api.agent(name).await;
    }
    let before = events(&api).await;
    node.stop();
    let log = place.path("data/store/db");
    let mut bytes = fs::read(&log).expect("read");
    // The entry precedes its audit event, and sled may have copied it to later offsets.
    let name = bytes.windows(9).position(|text| text == b"destroyed").expect("the entry");
    let entry = bytes[name - 32..name + 9].to_vec();
    while let Some(at) = bytes.windows(entry.len()).position(|text| text == entry) {
        bytes[at + 32..at + entry.len()].fill(b'x');
    }
    fs::write(log, bytes).expect("written");

    let rejection = place.read(BACKUP, "backup", &[], DATA);
    assert!(
        rejection.contains("damaged log") && rejection.contains("--allow-damage"),
        "{rejection}"
    );
    let printed = place.read(BACKUP, "backup", &["--allow-damage"], 0);
    assert!(printed.contains("audit events are kept"), "{printed}");
    let (_node, api) = place.restore(&api).await;
    assert!(events(&api).await.starts_with(&before));
    assert_eq!(api.get("/v1/audit/verify").await.expect(200)["ok"], true);
    assert_eq!(agents(&api).await, 1);
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_a_restart_would_repair_exits_so_that_systemd_restarts_it() {
    let place = NodeDir::new();
    let (pair, operator_key) = Pair::found(place.0.path());
    let serve = |config: &Path| {
        let mut serve = authrai(&["serve", "--config"]);
        serve.arg(config).args(OFTEN_SNAPSHOTS);
        Node::spawn(serve)
    };
    let first = serve(&pair.first).ready().await;
    let (operator, second) = (first.caller(&operator_key), pair.join(&[]));
    admit(&operator).await;
    second.ready().await.stop();
    let stored = || ["node-2/store", "node-2/journal"].map(|it| files(place.path(it).as_ref()));
    let mut old_store: BTreeMap<_, _> = stored().into_iter().flatten().collect();
    // With the newer mark, the same start would detect the loss early enough to repair it.
    let mark = place.path("node-2/mark");
    old_store.insert(mark.clone().into(), fs::read(mark).expect("read"));
    let mut second = serve(&pair.second).ready().await;
    let organization = json!({"name": "Acme"});
    for _ in 0..11 {
        for created in
            join_all((0..10).map(|_| operator.post("/v1/organizations", &organization))).await
        {
            created.expect(201);
        }
    }
    await_snapshot(place.path("node-2").as_ref()).await;
    second.stop();
    // The journal is now missing records that the snapshot needs.
    for (path, _) in stored().into_iter().flatten() {
        fs::remove_file(path).expect("removed");
    }
    for (path, bytes) in old_store {
        fs::write(path, bytes).expect("written");
    }
    let mut second = serve(&pair.second);
    assert_eq!(second.ended().code(), Some(TRY_AGAIN), "{}", second.log());
    assert!(second.log().contains("Start this node again"), "{}", second.log());
    let second = serve(&pair.second);
    until_true("the rebuild", async || second.log().contains("is being rebuilt")).await;
}
