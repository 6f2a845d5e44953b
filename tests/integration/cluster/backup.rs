//! The backup and restore commands, from a running node to a restored two-node cluster.

use std::{
    fs::{self, File},
    os::unix::fs::PermissionsExt,
    path::Path,
    process::Output,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
};

use authrai_core::cluster::CredentialKind;
use base64::{Engine, engine::general_purpose::STANDARD};
use futures_util::{StreamExt, stream};
use serde_json::{Value, json};

use crate::{
    cluster::recovery::{Pair, admit},
    docs::pages::{blocks, read},
    testkit::{
        browser::Person,
        harness::{Caller, TestNode, assert_fields, free_address, text, until, until_true},
        process::{Node, authrai, bash, run_to_end, word_in},
    },
};

const NEGATIVE: i32 = 1;
const DATA: i32 = 65;
const CANNOT_CREATE: i32 = 73;
const CONFIG: i32 = 78;

pub fn run(arguments: &[&str], operator_key: &str) -> Output {
    run_to_end(authrai(arguments).env("AUTHRAI_OPERATOR_KEY", operator_key))
}

/// Asserts the exit code and returns all of the command's output.
#[track_caller]
pub fn ended(output: &Output, code: i32) -> String {
    let message = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(code), "{message}");
    format!("{}{message}", String::from_utf8_lossy(&output.stdout))
}

fn backup_of(node: &TestNode, file: &Path) {
    let file = file.to_str().expect("a name");
    let key = node.operator.key.as_deref().expect("a key");
    ended(&run(&["backup", "create", file, "--url", &node.api.url], key), 0);
}

/// Returns the configurations of two restore targets that have the key file.
fn pair_to_restore(folder: &Path, key_file: &Path) -> Pair {
    for node in 1..=2 {
        let data = folder.join(format!("node-{node}"));
        fs::create_dir(&data).expect("made");
        fs::copy(key_file, data.join("secrets.key")).expect("copied");
    }
    Pair::configure(folder, &format!("[tokens]\nissuer = {ISSUER:?}\n"))
}

fn restore(file: &Path, config: &str) -> Output {
    run(&["backup", "restore", file.to_str().expect("a name"), "--config", config], "")
}

const ISSUER: &str = "https://auth.example";

async fn assert_export_is_intact(caller: &Caller, folder: &Path) {
    let verified = caller.get("/v1/audit/verify").await.expect(200);
    assert_eq!(verified["ok"], true, "{verified}");
    let file = folder.join("audit.json");
    fs::write(&file, caller.get("/v1/audit/export").await.text).expect("written");
    let head = text(&verified, "head_hash");
    let checked = run(&["audit", "verify", file.to_str().expect("a name"), "--head", &head], "");
    ended(&checked, 0);
}

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn a_restored_cluster_revives_no_token_and_accepts_new_nodes() {
    let node = TestNode::start_with(&[("tokens.issuer", ISSUER)]).await;
    let operator_key = node.operator.key.clone().expect("a key");
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("a.backup");
    let agent = node.api.agent("a").await;
    let (revoked_after, _) = node.api.token(&agent, &["a"]).await;
    let (revoked_before, _) = node.api.token(&agent, &["a"]).await;
    let (never_revoked, _) = node.api.token(&agent, &["a"]).await;
    node.api.post("/v1/tokens/revoke", &json!({"token": revoked_before})).await.expect(200);
    let gone = node.key("live", &["agents:read"]).await;
    let gone_agent = node.api.agent("gone").await;
    let ada = Person::new(&node.api, "Ada", &["admin"]).await;

    // Writes continue during the backup.
    let (stop, written) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicUsize::new(0)));
    let writing = tokio::spawn({
        let (api, stop, written) = (node.api.clone(), stop.clone(), written.clone());
        async move {
            while !stop.load(Ordering::SeqCst) {
                api.agent("meanwhile").await;
                written.fetch_add(1, Ordering::SeqCst);
            }
        }
    });
    until_true("a write", async || written.load(Ordering::SeqCst) > 0).await;
    let acknowledged = written.load(Ordering::SeqCst) + 2;
    tokio::task::block_in_place(|| backup_of(&node, &file));
    stop.store(true, Ordering::SeqCst);
    writing.await.expect("ended");

    let mode = fs::metadata(&file).expect("there").permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
    let name = file.to_str().expect("a name");
    let again = ["backup", "create", name, "--url", &node.api.url];
    ended(&run(&again, &operator_key), CANNOT_CREATE);
    let other = folder.path().join("b.backup");
    backup_of(&node, &other);
    let over = other.to_str().expect("a name");
    let over = ["backup", "create", over, "--force", "--url", &node.api.url];
    ended(&run(&over, &operator_key), 0);
    let files = fs::read_dir(folder.path()).expect("read").count();
    assert_eq!(files, 2, "unfinished backups are removed");

    // The following changes are not in the backup.
    let (issued_after, _) = node.api.token(&agent, &["a"]).await;
    node.operator.post("/v1/cluster/keys/rotate", &json!({})).await.expect(200);
    let (by_a_later_key, _) = node.api.token(&agent, &["a"]).await;
    node.api.post("/v1/tokens/revoke", &json!({"token": revoked_after})).await.expect(200);
    let gone_id = text(&node.api.get("/v1/api-keys?limit=1").await.expect(200)["data"][0], "id");
    node.api.delete(&format!("/v1/api-keys/{gone_id}")).await.expect(200);
    node.api.delete(&format!("/v1/agents/{gone_agent}")).await.expect(200);
    let old_cluster = text(&node.operator.get("/v1/cluster").await.expect(200), "cluster_id");

    let printed = ended(&run(&["backup", "verify", name], ""), 0);
    for row in ["intact", &old_cluster, "organizations  1\n", "API keys       2\n"] {
        assert!(printed.contains(row), "no {row:?} in {printed}");
    }
    let agents = printed.lines().find_map(|line| line.trim().strip_prefix("agents"));
    let agents: usize = agents.and_then(|n| n.trim().parse().ok()).expect("a number");
    assert!(agents >= acknowledged, "{agents} of {acknowledged}");

    // The file contains no API key, operator key, token or private key.
    let bytes = fs::read(&file).expect("read");
    let plain = expanded(&bytes);
    let contains = |text: &str| plain.windows(text.len()).any(|window| window == text.as_bytes());
    assert!(contains(&agent));
    for key in [&operator_key, node.api.key.as_ref().expect("a key"), &never_revoked] {
        assert!(!contains(key), "the backup contains a secret");
    }

    let place = tempfile::tempdir().expect("a folder");
    let pair = pair_to_restore(place.path(), &node.folder().join("data/secrets.key"));
    let config = pair.first.to_str().expect("a name");
    let node_api = node.api.clone();
    node.stop().await;
    assert_damaged_files_are_rejected(config, &bytes, folder.path());
    let (key_file, aside) = (place.path().join("node-1/secrets.key"), place.path().join("aside"));
    fs::rename(&key_file, &aside).expect("moved");
    assert!(ended(&restore(&file, config), CONFIG).contains("secrets.key"));
    fs::rename(&aside, &key_file).expect("moved");

    // If the new operator key cannot be printed, the restore fails.
    let full = File::options().write(true).open("/dev/full").expect("the device");
    let mut unprinted = authrai(&["backup", "restore", name, "--config", config]);
    let unprinted = unprinted.stdout(full).output().expect("the binary");
    assert!(ended(&unprinted, CONFIG).contains("cannot write the new operator key"));

    let printed = ended(&restore(&file, config), 0);
    let new_operator_key = word_in(&printed, "rai_op_");
    assert!(printed.contains(&format!("serve --config {config}")), "{printed}");
    ended(&restore(&file, config), CONFIG);

    let first = Node::spawn(authrai(&["serve", "--config", config])).ready().await;
    let api = Caller { url: first.url(), ..node_api };
    let gone = Caller { url: first.url(), ..gone };
    let operator = api.with_key(Some(&new_operator_key));
    let old_operator = api.with_key(Some(&operator_key));
    old_operator.get("/v1/cluster").await.expect_problem(401, "invalid_api_key");
    let cluster = operator.get("/v1/cluster").await.expect(200);
    assert_ne!(text(&cluster, "cluster_id"), old_cluster);
    let restored = json!({"backup_cluster_id": old_cluster, "suspended_api_keys": 2});
    assert_fields(&cluster["restored"], restored);
    assert_eq!(cluster["restored"]["suspended_agents"], agents);
    let ask = |arguments: &[&str]| {
        ended(&run(&[arguments, &["--url", &first.url()]].concat(), &new_operator_key), 0)
    };
    assert!(ask(&["cluster", "status"]).contains("suspended: 2 API keys"));
    assert!(ask(&["backup", "suspended"]).contains(&gone_id));

    // Lifting one key's suspension leaves the others suspended.
    for key in [&api, &gone] {
        key.get("/v1/agents").await.expect_problem(403, "api_key_suspended");
    }
    let listed = operator.get("/v1/cluster/suspensions").await.expect(200)["data"].clone();
    let ids: Vec<_> = listed.as_array().expect("a list").iter().map(|it| text(it, "id")).collect();
    let walked =
        crate::api::contract::pagination::walk(&operator, "/v1/cluster/suspensions?", async |_| ())
            .await;
    assert!(walked.starts_with(&ids) && walked.len() == agents + 3, "{walked:?}");
    let is_kept = |one: &&Value| one["kind"] == "api_key" && one["id"] != gone_id.as_str();
    let kept =
        text(listed.as_array().expect("a list").iter().find(is_kept).expect("the key"), "id");
    assert!(ask(&["backup", "lift", "--api-key", &kept]).contains("Still suspended: 1 API key,"));
    gone.get("/v1/agents").await.expect_problem(403, "api_key_suspended");
    let request = json!({"agent_id": agent, "scope": ["a"]});
    api.post("/v1/tokens", &request).await.expect_problem(409, "agent_suspended");
    ask(&["backup", "lift", "--agent", "a"]);
    let (new_token, _) = api.token(&agent, &["a"]).await;
    let request = json!({"agent_id": gone_agent, "scope": ["a"]});
    api.post("/v1/tokens", &request).await.expect_problem(409, "agent_suspended");

    // A local person gets no sign-in link until the suspension is lifted, and no session is
    // revived.
    let link = format!("{}/sign-in-link", ada.path());
    api.post(&link, &json!({})).await.expect_problem(403, "person_suspended");
    ask(&["backup", "lift", "--trust-anchor", &ada.id]);
    ada.browser.at(&api.url).get("/v1/me").await.expect_problem(401, "invalid_session");
    ada.another_browser(&api).await.get("/v1/me").await.expect(200);

    // A second node can join the restored cluster, and rejects the same tokens and keys.
    let second = pair.join(&[]);
    admit(&operator).await;
    let mut second = second.ready().await;
    let elsewhere = Caller { url: second.url(), ..api.clone() };
    for node in [&api, &elsewhere] {
        for token in [&revoked_after, &revoked_before, &never_revoked, &issued_after] {
            assert_eq!(node.verdict(token).await, "revoked", "at {}", node.url);
        }
        assert_eq!(node.verdict(&by_a_later_key).await, "unknown_key", "at {}", node.url);
        assert_eq!(node.verdict(&new_token).await, "valid", "at {}", node.url);
        let gone = Caller { url: node.url.clone(), ..gone.clone() };
        gone.get("/v1/agents").await.expect_problem(403, "api_key_suspended");
        // The chains continue the old cluster's, from their first event.
        assert_eq!(node.count("cluster.restored").await, 1);
        assert_export_is_intact(node, folder.path()).await;
        let operator = node.with_key(Some(&new_operator_key));
        assert_export_is_intact(&operator, folder.path()).await;
    }
    // The cluster's audit chain records who admitted the node, and each step of the join.
    for (event, actor, node) in [
        ("cluster.backup_ordered", "operator_key", 1),
        ("cluster.node_admitted", "operator_key", 2),
        ("cluster.node_joined", "node", 2),
        ("cluster.node_promoted", "node", 2),
    ] {
        let newest = operator.newest(event).await;
        assert_eq!(newest["data"]["node_id"], node, "{event}: {newest}");
        assert_eq!(newest["actor"]["type"], actor, "{event}");
    }
    ask(&["backup", "lift", "--all"]);
    gone.get("/v1/agents").await.expect(200);
    second.stop();
}

/// Returns the decompressed data of all frames in a backup.
fn expanded(backup: &[u8]) -> Vec<u8> {
    let (mut rest, mut all) = (&backup[9..], Vec::new());
    while let [_kind, a, b, c, d, _, _, _, _, after @ ..] = rest {
        let (data, after) = after.split_at(u32::from_le_bytes([*a, *b, *c, *d]) as usize);
        all.extend(zstd::decode_all(data).unwrap_or_else(|_| data.to_vec()));
        rest = after;
    }
    all
}

/// Corrupt files are reported and leave no data behind.
fn assert_damaged_files_are_rejected(config: &str, good: &[u8], folder: &Path) {
    let bad = folder.join("bad.backup");
    let name = bad.to_str().expect("a name");
    let mut flipped = good.to_vec();
    flipped[good.len() / 2] ^= 1;
    for bytes in [&good[..good.len() - 1], &good[..good.len() / 2], &flipped] {
        fs::write(&bad, bytes).expect("written");
        for (output, code) in
            [(run(&["backup", "verify", name], ""), NEGATIVE), (restore(&bad, config), DATA)]
        {
            assert!(ended(&output, code).contains("damaged in frame"));
        }
    }
    fs::write(&bad, b"no backup at all").expect("written");
    assert!(
        ended(&run(&["backup", "verify", name], ""), NEGATIVE).contains("not an AuthRAI backup")
    );
    let serve = run(&["serve", "--config", config, "--listen", "127.0.0.1:0"], "");
    assert!(ended(&serve, CONFIG).contains("holds no node"));
}

/// Runs the documented commands in a folder with the cluster's key file and configuration,
/// substituting the running nodes' addresses.
#[tokio::test(flavor = "multi_thread")]
async fn the_documented_commands_back_up_and_restore_a_cluster() {
    let page = read("docs/runbooks/restore.md");
    let [(create, _), (restore, _), (lift, _)] = blocks(&page, "sh")[..] else {
        panic!("the page must have three blocks")
    };
    let folder = tempfile::tempdir().expect("a folder");
    let run = |block: &str, url: &str, key: &str| {
        let mut script =
            bash(&block.replace("http://127.0.0.1:8080", url).replace("rai_op_…", key));
        ended(&script.current_dir(folder.path()).output().expect("bash"), 0)
    };
    let node = TestNode::start().await;
    node.api.agent("a").await;
    let issuer = json!({"name": "CI", "kind": "workload", "issuer": "https://ci.example"});
    let issuer = text(&node.api.post("/v1/trusted-issuers", &issuer).await.expect(201), "id");
    let operator_key = node.operator.key.as_deref().expect("a key");
    let key_file = node.folder().join("data").join("secrets.key");
    fs::copy(key_file, folder.path().join("secrets.key")).expect("copied");
    assert!(run(create, &node.api.url, operator_key).contains("intact"));
    node.stop().await;
    let address = free_address();
    let config = format!(
        "data_dir = \"restored\"\nlisten = \"{address}\"\n[metrics]\nlisten = \"{address}\"\n"
    );
    fs::write(folder.path().join("restored.toml"), config).expect("written");
    let created = run(restore, "", "");
    assert!(created.contains("A new cluster was created"));
    let mut serve = authrai(&["serve", "--config", "restored.toml"]);
    serve.current_dir(folder.path());
    let mut restored = Node::spawn_as_configured(serve, &address.to_string()).ready().await;
    let printed = run(lift, "", &word_in(&created, "rai_op_"));
    assert!(printed.contains("3 suspended") && printed.contains(&issuer), "{printed}");
    for (_, name, effect) in CredentialKind::TABLE {
        assert!(page.contains(&format!("| {name} | {effect} |")), "the page lacks {name}");
        assert!(printed.contains(name) && printed.contains(effect), "{name}: {printed}");
    }
    assert!(printed.contains("Lifted: 1 API key, 1 agent, 1 trust anchor."), "{printed}");
    restored.stop();
}

/// How much a backup may grow the node's memory: less than half of the backup's size.
const GROWTH_MAX_KIB: u64 = 16 * 1024;
const BACKUP_MIN_BYTES: u64 = 32 << 20;
/// The number of attempts. At least one must stay below the limit.
const BACKUPS: usize = 3;

#[tier::nightly]
#[tier::alone]
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_memory_for_a_backup_does_not_depend_on_its_size() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut node = Node::dev(&folder.path().join("data"), &[]).ready().await;
    let api = node.api();
    let agent = format!("/v1/agents/{}", api.agent("a").await);
    // About 10 KB of nearly incompressible data per event.
    let noise = || STANDARD.encode(*authrai_secrets::random::<375>());
    stream::iter(0..4_500)
        .for_each_concurrent(32, |_| {
            let metadata = (0..20).map(|key| (format!("k{key}"), noise().into()));
            let body = json!({"metadata": metadata.collect::<serde_json::Map<_, _>>()});
            let (api, agent) = (&api, &agent);
            async move {
                api.patch(agent, &body).await.expect(200);
            }
        })
        .await;
    let create = |file: &Path| {
        authrai(&["backup", "create"])
            .arg(file)
            .args(["--url", &node.url()])
            .env("AUTHRAI_OPERATOR_KEY", node.shown_key("rai_op_"))
            .stdout(std::process::Stdio::null())
            .spawn()
            .expect("the binary")
    };
    // The first backup allocates buffers, connections and threads that the node keeps, regardless
    // of backup size.
    assert!(create(&folder.path().join("first")).wait().expect("a child").success());
    let file = folder.path().join("a.backup");
    let mut grown = Vec::new();
    // Background work occasionally allocates too, but a backup buffered in memory would exceed the
    // limit on every attempt.
    while grown.len() < BACKUPS && grown.last().is_none_or(|kib| *kib >= GROWTH_MAX_KIB) {
        let before = node.resident_kib();
        let mut creating = create(&file);
        let mut peak = before;
        let ended = until("a backup", || {
            peak = peak.max(node.resident_kib());
            let ended = creating.try_wait().expect("a child");
            async move { ended }
        })
        .await;
        assert!(ended.success());
        let bytes = fs::metadata(&file).expect("there").len();
        println!("{bytes} bytes, from {before} KiB to at most {peak} KiB");
        assert!(bytes > BACKUP_MIN_BYTES, "{bytes}");
        fs::remove_file(&file).expect("removed");
        grown.push(peak - before);
    }
    let is_bounded = grown.last().is_some_and(|kib| *kib < GROWTH_MAX_KIB);
    assert!(is_bounded, "the node grew by {grown:?} KiB");
    node.stop();
}
