//! On-disk corruption is reported at startup, by a reader, or by the scrubber.

use std::path::Path;

use crate::support::{
    DEADLINE, copy_dir, flip, flip_last_byte, nth_key, propose, segments, snapshot_files, start,
    tamper, try_start, until,
};
use authrai_cluster::{Config, DamagedPart, Fatal, JournalError, Remedy, StartError};
use futures_util::future::join_all;

use crate::toy::add;

/// Corrupts a file and returns its original contents.
fn flip_middle_byte(path: &Path) -> Vec<u8> {
    let good = std::fs::read(path).expect("reads");
    flip(path, (good.len() - 1) / 2);
    good
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_snapshot_is_reported_with_a_remedy_and_a_damaged_identity_is_restored() {
    let dir = tempfile::tempdir().expect("a directory");
    let config = Config { log_keep_entries: 0, ..Config::new(dir.path()) };
    let node = try_start(config.clone(), 0).await.expect("starts");
    let handle = node.handle();
    for id in 0..20 {
        propose(&handle, 1, id).await;
    }
    handle.snapshot_now().await.expect("a snapshot");
    until("the log is purged", || handle.status().purged_index.is_some()).await;
    node.shutdown().await.expect("stops");
    let snapshot = snapshot_files(dir.path()).remove(0);
    let is_damaged = |got: &Result<(), StartError>| {
        matches!(got, Err(StartError::Damaged { what: DamagedPart::Snapshot, .. }))
    };
    // The store contains a copy of the identity.
    let identity = dir.path().join("identity");
    let good = flip_middle_byte(&identity);
    try_start(config.clone(), 0).await.expect("starts").shutdown().await.expect("stops");
    assert_eq!(std::fs::read(&identity).expect("reads"), good);

    let good = flip_middle_byte(&snapshot);
    let got = try_start(config.clone(), 0).await.map(|_| ());
    assert!(is_damaged(&got), "{got:?}");
    let message = got.expect_err("damaged").to_string();
    for part in
        [&*snapshot.to_string_lossy(), "`authrai cluster replace ", "`authrai backup restore "]
    {
        assert!(message.contains(part), "{message}");
    }
    std::fs::write(&snapshot, good).expect("writes");
    try_start(config.clone(), 0).await.expect("starts").shutdown().await.expect("stops");
    std::fs::remove_file(&snapshot).expect("removes");
    let got = try_start(config, 0).await.map(|_| ());
    assert!(is_damaged(&got), "{got:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_journal_that_ends_before_the_snapshot_is_reported() {
    let (dir, other) =
        (tempfile::tempdir().expect("a directory"), tempfile::tempdir().expect("a directory"));
    let id = Some([3; 16]);
    for (dir, ids) in [(&dir, 0..20), (&other, 0..10)] {
        let config = Config { cluster_id: id, ..Config::new(dir.path()) };
        let node = try_start(config, 0).await.expect("starts");
        for id in ids {
            propose(&node.handle(), 1, id).await;
        }
        node.handle().snapshot_now().await.expect("a snapshot");
        node.shutdown().await.expect("stops");
    }
    // Combine the snapshot of the longer history with the store of the shorter one.
    let snapshots = other.path().join("snapshots");
    std::fs::remove_dir_all(&snapshots).expect("removes");
    std::fs::rename(dir.path().join("snapshots"), snapshots).expect("moves");
    let got = try_start(Config::new(other.path()), 0).await.map(|_| ());
    let Err(StartError::Damaged { what: DamagedPart::Journal, place, .. }) = got else {
        panic!("{got:?}")
    };
    assert_eq!(place, "chain \\x01, record 11");
}

/// With any single byte of the store corrupted, the node either starts with all its data or reports
/// the corruption. It never silently loses an acknowledged write.
#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_byte_never_loses_an_acknowledged_write_silently() {
    let dir = tempfile::tempdir().expect("a directory");
    let node = start(dir.path()).await;
    for id in 0..40 {
        propose(&node.handle(), 1, id).await;
    }
    node.shutdown().await.expect("stops");
    let pristine = tempfile::tempdir().expect("a directory");
    copy_dir(dir.path(), pristine.path());
    let mut rejected = 0;
    let (file, strikes) = (dir.path().join("store/db"), 32);
    let bytes = std::fs::read(&file).expect("reads");
    // The store's file is mostly empty, so corrupt only the part in use.
    let used = bytes.iter().rposition(|b| *b != 0).expect("not empty");
    for strike in 0..strikes {
        let at = used * strike / strikes + 11;
        std::fs::remove_dir_all(dir.path()).expect("removes");
        copy_dir(pristine.path(), dir.path());
        let mut bad = bytes.clone();
        bad[at] ^= 0x55;
        std::fs::write(&file, &bad).expect("writes");
        match try_start(Config::new(dir.path()), 0).await {
            Err(error) => {
                println!("{} at {at}: {error}", file.display());
                rejected += 1;
            }
            Ok(node) => {
                let handle = node.handle();
                handle.ready().await;
                assert_eq!(handle.journal().head(b"\x01"), 40, "byte {at}");
                assert_eq!(propose(&handle, 1, 100).await, 41, "byte {at}");
                node.shutdown().await.expect("stops");
            }
        }
    }
    assert!(rejected > 0, "no damage was reported");
}

#[tokio::test(flavor = "multi_thread")]
async fn corrupt_log_is_reported_at_startup() {
    type Change = fn(&sled::Tree, &[u8]);
    let remove: Change = |tree, key| drop(tree.remove(key).expect("writes"));
    let cases: [(isize, Change); 3] = [(5, flip_last_byte), (0, remove), (5, remove)];
    for (nth, change) in cases {
        let dir = tempfile::tempdir().expect("a directory");
        let node = start(dir.path()).await;
        for id in 0..10 {
            propose(&node.handle(), 1, id).await;
        }
        node.shutdown().await.expect("stops");
        let mut first = 0;
        tamper(dir.path(), "log", |tree| {
            let key = nth_key(tree, b'e', nth);
            first = u64::from_be_bytes(*key[1..].first_chunk().expect("an index"));
            change(tree, &key);
        });
        let got = try_start(Config::new(dir.path()), 0).await.map(|_| ());
        let Err(StartError::Damaged { what: DamagedPart::Log, place, .. }) = &got else {
            panic!("{got:?}")
        };
        assert_eq!(*place, format!("index {first}"), "{got:?}");
        // Starting again neither repairs nor hides the corruption.
        assert_eq!(try_start(Config::new(dir.path()), 0).await.map(|_| ()), got);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn corrupt_manifest_or_identity_is_reported_at_startup() {
    type Change = fn(&Path);
    let manifest: Change = |dir| {
        flip_middle_byte(&dir.join("journal/manifest"));
        flip_middle_byte(&dir.join("journal/manifest.spare"));
    };
    let identity: Change = |dir| tamper(dir, "meta", |tree| flip_last_byte(tree, b"identity"));
    for (change, expected, file) in [
        (manifest, DamagedPart::Journal, "journal/manifest"),
        (identity, DamagedPart::Identity, "store"),
    ] {
        let dir = tempfile::tempdir().expect("a directory");
        let node = start(dir.path()).await;
        for id in 0..10 {
            propose(&node.handle(), 1, id).await;
        }
        node.shutdown().await.expect("stops");
        change(dir.path());
        let got = try_start(Config::new(dir.path()), 0).await.map(|_| ());
        let Err(StartError::Damaged { what, place, .. }) = &got else { panic!("{file}: {got:?}") };
        assert_eq!((*what, Path::new(place)), (expected, dir.path().join(file).as_path()));
        // Starting again neither repairs nor hides the corruption.
        assert_eq!(try_start(Config::new(dir.path()), 0).await.map(|_| ()), got);
    }
}

/// Creates a stopped node with `total` journal records and an empty log.
async fn stopped_with(config: &Config, total: u64) {
    let node = try_start(config.clone(), 0).await.expect("starts");
    let handle = node.handle();
    for first in (0..total).step_by(50) {
        join_all((first..first + 50).map(|id| propose(&handle, 1, id))).await;
    }
    handle.snapshot_now().await.expect("a snapshot");
    until("the log is purged", || handle.status().purged_index >= Some(total)).await;
    node.shutdown().await.expect("stops");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_corrupt_block_without_a_copy_becomes_a_gap_and_writes_continue() {
    let dir = tempfile::tempdir().expect("a directory");
    let config = Config { log_keep_entries: 0, ..Config::new(dir.path()) };
    stopped_with(&config, 1_000).await;
    flip(&segments(dir.path())[0], 20);

    for id in 1_000..1_002 {
        let node = try_start(config.clone(), 0).await.expect("starts");
        let handle = node.handle();
        let journal = handle.journal();
        until("the scrubber finds the gap", || !journal.gaps().is_empty()).await;

        let last = journal.gaps()[0].last;
        let read = |seq| journal.read(b"\x01", seq, 1, 0);
        assert_eq!(read(1), Err(JournalError::Damaged { chain: vec![1], seq: 1 }));
        assert!(last < 1_000 && read(last).is_err() && read(last + 1).is_ok());

        assert_eq!(propose(&handle, 1, id).await, id + 1);
        handle.snapshot_now().await.expect("a snapshot");
        until("the log is purged", || handle.status().purged_index > Some(id)).await;
        node.shutdown().await.expect("stops");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_without_peers_rebuilds_a_damaged_index() {
    let dir = tempfile::tempdir().expect("a directory");
    let config = Config { log_keep_entries: 0, ..Config::new(dir.path()) };
    stopped_with(&config, 1_000).await;
    let damaged = segments(dir.path()).remove(0);
    // The last index page ends shortly before the directory and the footer.
    flip(&damaged, std::fs::read(&damaged).expect("reads").len() - 300);
    let node = try_start(config, 0).await.expect("starts");
    let handle = node.handle();
    until("the segment is replaced", || !damaged.exists() && !handle.journal().is_repairing())
        .await;
    assert_eq!(handle.journal().count(b"\x01", b"even", 1..u64::MAX), Ok(500));
    assert_eq!(propose(&handle, 1, 1_000).await, 1_001);
    node.shutdown().await.expect("stops");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_diverged_state_machine_does_not_start() {
    let dir = tempfile::tempdir().expect("a directory");
    let node = start(dir.path()).await;
    propose(&node.handle(), 1, 1).await;
    node.shutdown().await.expect("stops");
    let got = try_start(Config::new(dir.path()), 1).await.map(|_| ());
    let rewritten = Fatal::JournalRewritten { chain: "\\x01".into(), seq: 1 };
    assert_eq!(got, Err(StartError::Fatal(rewritten)));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_or_outdated_mark_is_reported() {
    for (runs, is_outdated) in [(1, false), (3, false), (3, true)] {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("mark");
        let mut older = None;
        for run in 0..runs {
            let node = start(dir.path()).await;
            for id in 0..10 {
                propose(&node.handle(), 1, 10 * run + id).await;
            }
            assert_eq!(node.handle().status().damage, None);
            node.shutdown().await.expect("stops");
            older.get_or_insert_with(|| std::fs::read(&path).expect("reads"));
        }
        match older.filter(|_| is_outdated) {
            Some(bytes) => std::fs::write(&path, bytes).expect("writes"),
            None => std::fs::remove_file(&path).expect("removes"),
        }
        for _ in 0..2 {
            let node = start(dir.path()).await;
            let handle = node.handle();
            let damage = handle.status().damage.expect("found");
            let expected = (DamagedPart::Mark, Remedy::Backup);
            assert_eq!((damage.what, damage.remedy), expected, "after {runs} runs: {damage}");
            assert!(handle.propose(add(1, 1_000), DEADLINE).await.is_err());
            assert_eq!(handle.journal().head(b"\x01"), 10 * runs);
            node.shutdown().await.expect("stops");
        }
    }
}
