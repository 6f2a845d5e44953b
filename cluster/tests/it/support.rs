//! Helpers for whole-node tests.

// Each test binary uses a different part of this module.
#![allow(dead_code)]

use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, Instant};

use authrai_cluster::backup::Backup;
use authrai_cluster::limits::STORE_SEGMENT_BYTES;
use authrai_cluster::{Admission, Config, Handle, Journal, Node, StartError, WaitingNode};

use crate::toy::{Counter, add};

/// The timeout for every wait in the tests.
pub const DEADLINE: Duration = Duration::from_secs(30);

/// Starts a node in `dir`, and waits until it serves.
pub async fn start(dir: &Path) -> Node<Counter> {
    let node = try_start(Config::new(dir), 0).await.expect("starts");
    tokio::time::timeout(DEADLINE, node.handle().ready()).await.expect("ready in time");
    node
}

/// Starts a node whose state machine writes `salt` into its records.
pub async fn try_start(config: Config, salt: u8) -> Result<Node<Counter>, StartError> {
    Node::start(config, Counter { salt, ..Counter::default() }, true).await
}

/// Proposes a command, and returns its reply.
pub async fn propose(handle: &Handle<Counter>, chain: u8, id: u64) -> u64 {
    handle.propose(add(chain, id), DEADLINE).await.expect("commits").reply
}

pub async fn read_all(mut backup: Backup) -> Vec<u8> {
    let mut bytes = Vec::new();
    while let Some(piece) = backup.next().await {
        bytes.extend(piece.expect("a complete backup"));
    }
    bytes
}

/// Returns the journal's segment files in the data directory `dir`, in creation order.
pub fn segments(dir: &Path) -> Vec<std::path::PathBuf> {
    let files = std::fs::read_dir(dir.join("journal")).expect("a directory");
    let mut paths: Vec<_> = files.map(|file| file.expect("reads").path()).collect();
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "seg"));
    paths.sort();
    paths
}

/// Returns every retained record in a chain, oldest first.
pub fn records(journal: &Journal, chain: &[u8]) -> Vec<Vec<u8>> {
    let (first, mut records) = (journal.first(chain), Vec::new());
    while first + records.len() as u64 <= journal.head(chain) {
        let from = first + records.len() as u64;
        let some = journal.read(chain, from, 1_000, 1 << 20).expect("reads");
        assert!(some.iter().map(|(seq, _)| *seq).eq(from..from + some.len() as u64), "a gap");
        records.extend(some.into_iter().map(|(_, bytes)| bytes));
    }
    records
}

/// Returns the ids of all records in the journal.
pub fn ids(journal: &Journal) -> BTreeSet<u64> {
    let records = journal.chains().into_iter().flat_map(|chain| records(journal, &chain));
    let id = |record: Vec<u8>| u64::from_le_bytes(*record.first_chunk().expect("an id"));
    let all: Vec<u64> = records.map(id).collect();
    let ids: BTreeSet<u64> = all.iter().copied().collect();
    assert_eq!(ids.len(), all.len(), "duplicate ids");
    ids
}

pub async fn until(what: &str, mut condition: impl FnMut() -> bool) {
    let end = Instant::now() + DEADLINE;
    while !condition() {
        assert!(Instant::now() < end, "timed out waiting for: {what}");
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

/// Admits `id` with the role that it requests, as an operator would.
pub async fn admit(through: Handle<Counter>, id: u64) {
    let end = Instant::now() + DEADLINE;
    while Instant::now() < end && !through.is_voter(id) {
        if let Some(waiting) = waiting(&through, id).await {
            let admitted = through.admit_member(admission(&waiting), "operator", DEADLINE).await;
            if admitted.is_ok() && !waiting.voter {
                return;
            }
        }
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

/// Returns the pending request of `id`.
pub async fn waiting(through: &Handle<Counter>, id: u64) -> Option<WaitingNode> {
    through.waiting().await.into_iter().find(|waiting| waiting.id == id)
}

/// Returns the admission that grants the request of `waiting`.
pub fn admission(waiting: &WaitingNode) -> Admission {
    let WaitingNode { id: node, fingerprint, directory, voter, .. } = *waiting;
    Admission { node, fingerprint, directory, voter }
}

pub fn snapshot_files(dir: &Path) -> Vec<std::path::PathBuf> {
    let files = std::fs::read_dir(dir.join("snapshots")).expect("a directory");
    files.map(|f| f.expect("reads").path()).collect()
}

/// Locks `gate` until the returned sender is dropped.
pub async fn hold(gate: std::sync::Arc<parking_lot::Mutex<()>>) -> std::sync::mpsc::Sender<()> {
    let (held, holding) = tokio::sync::oneshot::channel();
    let (release, released) = std::sync::mpsc::channel();
    std::thread::spawn(move || {
        let _held = gate.lock();
        held.send(()).expect("awaited");
        // `recv` fails when the sender is dropped.
        let _ = released.recv();
    });
    holding.await.expect("held");
    release
}

/// Modifies a tree in the store in `dir` while the node is stopped.
pub fn tamper(dir: &Path, tree: &str, change: impl FnOnce(&sled::Tree)) {
    let config = sled::Config::new().path(dir.join("store")).segment_size(STORE_SEGMENT_BYTES);
    let config = config.flush_every_ms(None);
    let db = config.open().expect("opens");
    change(&db.open_tree(tree).expect("opens"));
    db.flush().expect("flushes");
}

/// Returns the `nth` key of `tree` that begins with `prefix`, counted from the end if negative.
pub fn nth_key(tree: &sled::Tree, prefix: u8, nth: isize) -> sled::IVec {
    let keys = tree.scan_prefix([prefix]).keys().map(|k| k.expect("reads")).collect::<Vec<_>>();
    keys[nth.rem_euclid(keys.len() as isize) as usize].clone()
}

/// Flips a bit in byte `at` of a file, in place, so a running node never sees it truncated.
pub fn flip(path: &Path, at: usize) {
    let byte = std::fs::read(path).expect("reads")[at];
    let file = std::fs::OpenOptions::new().write(true).open(path).expect("opens");
    std::os::unix::fs::FileExt::write_all_at(&file, &[byte ^ 1], at as u64).expect("writes");
}

/// Flips a bit in the value of `key`.
pub fn flip_last_byte(tree: &sled::Tree, key: &[u8]) {
    let mut value = tree.get(key).expect("reads").expect("there").to_vec();
    *value.last_mut().expect("not empty") ^= 1;
    tree.insert(key, value).expect("writes");
}

pub fn copy_dir(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).expect("creates");
    for found in std::fs::read_dir(from).expect("reads") {
        let path = found.expect("reads").path();
        let to = to.join(path.file_name().expect("a name"));
        if path.is_dir() {
            copy_dir(&path, &to);
        } else {
            std::fs::copy(&path, &to).expect("copies");
        }
    }
}
