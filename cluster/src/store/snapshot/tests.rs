//! Snapshot tests: durability, rejection, installation and crashes.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::sync::atomic::Ordering;

use openraft::EntryPayload;
use openraft::storage::RaftStateMachine;
use openraft::vote::RaftLeaderId;
use tempfile::TempDir;

use super::*;
use crate::base::environment::system_files;
use crate::base::types::{Command, Entry, LogId, Proposed};
use crate::store::apply::Apply;
use crate::store::data_dir::DataDir;
use crate::store::database::Store;
use crate::store::journal::record::{RecordRange, Slice};
use crate::store::log::Log;
use crate::store::suite;
use crate::toy::Counter;
use crate::toy::add;

fn entry(index: u64) -> Entry {
    let bytes = Counter::encode_command(&add(1, index)).into();
    let command = Command::new(index, false, bytes);
    let payload = EntryPayload::Normal(Proposed::Command(command));
    Entry { log_id: LogId::new(RaftLeaderId::new(1, 1), index), payload }
}

async fn apply(machine: &mut Apply<Counter>, indexes: std::ops::Range<u64>) {
    let entries = indexes.map(|index| Ok((entry(index), None)));
    machine.apply(futures_util::stream::iter(entries)).await.expect("applies");
}

async fn build(machine: &mut Apply<Counter>) -> io::Result<Snapshot> {
    machine.get_snapshot_builder().await.build_snapshot().await
}

/// Opens an empty log and a new state machine.
fn open() -> (TempDir, Log, Apply<Counter>, Arc<Store>) {
    let dir = tempfile::tempdir().expect("a directory");
    let (log, machine, store) = suite::open(dir.path());
    (dir, log, machine, store)
}

/// Writes a snapshot of the current state without reading it back.
fn write_unchecked(from: &Apply<Counter>, meta: &SnapshotMeta) -> PathBuf {
    let (frozen, state) = (from.machine.freeze(), ClusterState::default());
    let written = from.snapshots.write::<Counter>(&frozen, meta, &state, Digest::default());
    written.expect("writes")
}

fn snapshots_of(dir: &Path) -> PathBuf {
    dir.join("snapshots").join(&names(dir)[0])
}

fn names(dir: &Path) -> Vec<String> {
    let files = fs::read_dir(dir.join("snapshots")).expect("a directory");
    files.map(|f| f.expect("reads").file_name().to_string_lossy().into_owned()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn snapshot_is_renamed_only_after_the_journal_and_log_are_durable() {
    for journal_fails in [true, false] {
        let (dir, _log, mut machine, store) = open();
        apply(&mut machine, 1..5).await;
        match journal_fails {
            true => fs::remove_dir_all(dir.path().join("journal")).expect("removes"),
            false => store.fail_sync.store(true, Ordering::SeqCst),
        }
        assert!(build(&mut machine).await.is_err());
        assert!(names(dir.path()).iter().all(|name| !name.ends_with(".snap")));
        assert!(machine.get_current_snapshot().await.expect("reads").is_none());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_snapshot_replaces_the_previous_one() {
    let (dir, _log, mut machine, _) = open();
    for end in [5, 9] {
        apply(&mut machine, end - 4..end).await;
        build(&mut machine).await.expect("builds");
        assert_eq!(names(dir.path()), [format!("{:020}-1-1.snap", end - 1)]);
    }
}

/// Copies the journal, as a node does before it installs a snapshot.
fn fill(to: &Apply<Counter>, from: &Apply<Counter>) {
    to.journal.import(0, records(from, 1)).expect("imports");
}

fn records(from: &Apply<Counter>, first: u64) -> Slice {
    let range = RecordRange { chain: vec![1], first, last: u64::MAX - 1 };
    from.journal.slice(&range, usize::MAX).expect("reads")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_without_its_records_in_the_journal_is_an_error() {
    let (here, _log, mut from, _) = open();
    apply(&mut from, 1..5).await;
    let new = build(&mut from).await.expect("builds");
    for lacks in [true, false] {
        let (_dir, _log, mut to, store) = open();
        if !lacks {
            fill(&to, &from);
            // A state with a different history expects a different chain head.
            to.machine.salt = 1;
        }
        let file = system_files::system().open(&snapshots_of(here.path())).expect("opens");
        let installed = to.install_snapshot(&new.meta, file).await;
        assert!(installed.is_err(), "lacks: {lacks}");
        store.close();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_record_of_a_pruned_chain_must_be_the_one_that_the_snapshot_expects() {
    let (here, _log, mut from, _) = open();
    apply(&mut from, 1..5).await;
    from.machine.state.firsts.insert(1, 3);
    let new = build(&mut from).await.expect("builds");
    apply(&mut from, 5..12).await;
    // The start of the peer's chain, and the salt of its first record.
    for (first, salt, is_installed) in [(3, 0, true), (3, 1, false), (4, 0, true), (9, 0, true)] {
        let (_dir, _log, mut to, store) = open();
        let mut slice = records(&from, first);
        slice.records.iter_mut().take(1).for_each(|record| record.bytes[8] = salt);
        to.journal.import(0, slice).expect("imports");
        let file = system_files::system().open(&snapshots_of(here.path())).expect("opens");
        let installed = to.install_snapshot(&new.meta, file).await;
        assert_eq!(installed.is_ok(), is_installed, "from {first}: {installed:?}");
        store.close();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_received_snapshot_never_replaces_a_newer_state() {
    let (here, _log, mut from, _) = open();
    let (there, _log, mut to, store) = open();
    apply(&mut from, 1..5).await;
    let old = build(&mut from).await.expect("builds");
    apply(&mut from, 5..9).await;
    let new = build(&mut from).await.expect("builds");
    fill(&to, &from);
    to.install_snapshot(&new.meta, new.snapshot).await.expect("installs");
    assert_eq!(to.machine.state, from.machine.state);
    assert_eq!(to.machine.published.load(Ordering::SeqCst), 8);
    to.install_snapshot(&old.meta, old.snapshot).await.expect("is ignored");
    assert_eq!(to.machine.state, from.machine.state);
    assert_eq!(names(there.path()), [format!("{:020}-1-1.snap", 8)]);
    store.close();
    // Nor does a snapshot replace newer entries that no snapshot covers yet.
    let (_dir, _log, mut ahead, store) = open();
    apply(&mut ahead, 1..7).await;
    let file = system_files::system().open(&snapshots_of(here.path())).expect("opens");
    let meta = SnapshotMeta { last_log_id: Some(entry(6).log_id), ..new.meta };
    ahead.install_snapshot(&meta, file).await.expect("is ignored");
    assert_eq!(ahead.machine.state.ids.len(), 6);
    assert!(ahead.get_current_snapshot().await.expect("reads").is_none());
    store.close();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_or_foreign_snapshot_is_not_installed() {
    let there = tempfile::tempdir().expect("a directory");
    let (here, _log, mut from, _) = open();
    apply(&mut from, 1..5).await;
    let good = build(&mut from).await.expect("builds");
    let path = snapshots_of(here.path());
    let bytes = fs::read(&path).expect("reads");
    let mut damaged = bytes.clone();
    let middle = bytes.len() * 2 / 3;
    damaged[middle] ^= 1;
    let header = Header {
        cluster: [2; 16],
        last: good.meta.last_log_id.as_ref().map(Into::into),
        membership_at: None,
        membership: good.meta.last_membership.membership().into(),
        removed: BTreeSet::new(),
        version: 1,
        digest: Digest::default(),
        admitted: BTreeMap::new(),
    };
    let foreign = Writer::new(Vec::new(), &header).and_then(Writer::finish).expect("writes");
    for bad in [damaged, foreign] {
        let (_log, mut to, store) = suite::open(there.path());
        let temp = here.path().join("bad");
        fs::write(&temp, bad).expect("writes");
        let file = system_files::system().open(&temp).expect("opens");
        assert!(to.install_snapshot(&good.meta, file).await.is_err());
        assert_eq!(to.machine.state, Counter::default().state);
        assert!(names(there.path()).iter().all(|name| !name.ends_with(".snap")));
        store.close();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn older_and_incomplete_snapshots_are_deleted_at_startup() {
    let (dir, _log, mut machine, store) = open();
    apply(&mut machine, 1..5).await;
    build(&mut machine).await.expect("builds");
    store.close();
    let snapshots = dir.path().join("snapshots");
    for left in ["00000000000000000009-1-1.writing", "00000000000000000009-1-1.received"] {
        fs::write(snapshots.join(left), b"part").expect("writes");
    }
    let newest = format!("{:020}-1-1.snap", 4);
    fs::copy(snapshots.join(&newest), snapshots.join(format!("{:020}-1-1.snap", 3)))
        .expect("copies");
    Snapshots::open(&DataDir::system(dir.path()), [1; 16]).expect("opens");
    assert_eq!(names(dir.path()), [newest]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unreadable_snapshot_does_not_replace_the_previous_one() {
    let (dir, _log, mut machine, store) = open();
    apply(&mut machine, 1..5).await;
    build(&mut machine).await.expect("builds");
    let good = names(dir.path());
    machine.machine.state.ids.insert(crate::toy::UNREADABLE_ID);
    apply(&mut machine, 5..9).await;
    // The engine gets the previous snapshot, and does not treat it as a new one.
    let given = build(&mut machine).await.expect("does not fail");
    assert_eq!(given.meta.last_log_id, Some(entry(4).log_id));
    assert_eq!(names(dir.path()), good);
    let rejected = machine.snapshots.rejected().expect("the alarm is raised");
    assert!(rejected.contains("cannot be read back"), "{rejected}");
    assert_eq!(machine.fatal.get(), None);
    // The next attempt has to wait. It succeeds once the state can be read back.
    assert!(machine.try_create_snapshot_builder(false).await.is_none());
    machine.machine.state.ids.remove(&crate::toy::UNREADABLE_ID);
    build(&mut machine).await.expect("builds");
    assert_eq!(machine.snapshots.rejected(), None);
    assert_eq!(names(dir.path()), [format!("{:020}-1-1.snap", 8)]);
    store.close();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_that_cannot_be_written_does_not_stop_the_node() {
    let (dir, _log, mut machine, store) = open();
    apply(&mut machine, 1..5).await;
    let mut builder = machine.get_snapshot_builder().await;
    // More ids than fit in a header.
    Arc::make_mut(&mut builder.state).removed = (0..200_000).map(|id| u64::MAX - id).collect();
    builder.build_snapshot().await.expect("does not fail");
    let rejected = machine.snapshots.rejected().expect("the alarm is raised");
    assert!(rejected.contains("exceeds its limit"), "{rejected}");
    assert_eq!(machine.fatal.get(), None);
    assert!(names(dir.path()).is_empty());
    store.close();
}

#[tokio::test(flavor = "multi_thread")]
async fn first_snapshot_can_be_rejected_too() {
    let (dir, _log, mut machine, store) = open();
    machine.machine.state.ids.insert(crate::toy::UNREADABLE_ID);
    apply(&mut machine, 1..5).await;
    let given = build(&mut machine).await.expect("does not fail");
    assert_eq!(given.meta.last_log_id, None);
    assert!(names(dir.path()).is_empty());
    assert!(machine.get_current_snapshot().await.expect("reads").is_none());
    store.close();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_received_snapshot_that_cannot_be_restored_is_not_kept() {
    let (_here, _log, mut from, _) = open();
    let (there, _log, mut to, store) = open();
    apply(&mut from, 1..9).await;
    let new = build(&mut from).await.expect("builds");
    apply(&mut to, 1..5).await;
    build(&mut to).await.expect("builds");
    let before = names(there.path());
    // The same file with a different state and valid checksums.
    from.machine.state.ids.insert(crate::toy::UNREADABLE_ID);
    let temp = write_unchecked(&from, &new.meta);
    fill(&to, &from);
    let file = system_files::system().open(&temp).expect("opens");
    assert!(to.install_snapshot(&new.meta, file).await.is_err());
    let kept = names(there.path());
    assert!(before.iter().all(|name| kept.contains(name)), "{kept:?}");
    assert!(kept.iter().filter(|name| name.ends_with(".snap")).count() == 1, "{kept:?}");
    store.close();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_received_snapshot_is_checked_before_it_is_used() {
    let (dir, _log, mut machine, store) = open();
    apply(&mut machine, 1..9).await;
    let good = build(&mut machine).await.expect("builds");
    let bytes = fs::read(snapshots_of(dir.path())).expect("reads");
    let is_restorable = |machine: &Apply<Counter>, bytes: &[u8]| {
        let path = dir.path().join("sent");
        fs::write(&path, bytes).expect("writes");
        let mut file = system_files::system().open(&path).expect("opens");
        machine.snapshots.check_received::<Counter>(2, &mut file).is_some()
    };
    assert!(is_restorable(&machine, &bytes));
    for place in (0..bytes.len()).step_by(7) {
        let mut damaged = bytes.clone();
        damaged[place] ^= 1;
        assert!(!is_restorable(&machine, &damaged), "byte {place}");
    }
    // The checksums are valid, but the state is not.
    machine.machine.state.ids.insert(crate::toy::UNREADABLE_ID);
    let unreadable = fs::read(write_unchecked(&machine, &good.meta)).expect("reads");
    machine.snapshots.clear_received_rejection();
    assert!(!is_restorable(&machine, &unreadable));
    let rejected = machine.snapshots.rejected().expect("the alarm is raised");
    assert!(rejected.contains("node 2") && rejected.contains("cannot be read back"), "{rejected}");
    machine.snapshots.clear_received_rejection();
    assert_eq!(machine.snapshots.rejected(), None);
    store.close();
}
