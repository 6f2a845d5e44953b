//! Log tests covering truncation, purging, restarts and corruption.

use std::path::Path;
use std::sync::atomic::Ordering;

use openraft::EntryPayload;
use openraft::storage::RaftLogStorageExt;
use openraft::vote::RaftLeaderId;

use super::sync_mark::SyncMark;
use super::tree::HEAD;
use super::*;
use crate::base::error::{DamagedPart, Fatal};
use crate::base::fatal::FatalCell;
use crate::base::limits::{
    COMMAND_MAX_BYTES, LOG_PURGE_STEP_PARTS, LOG_ROW_MAX_ENTRIES, ROW_PART_MAX_BYTES,
    STORE_SEGMENT_BYTES,
};
use crate::base::start_error::StartError;
use crate::base::types::{Command, Proposed};
use crate::store::data_dir::DataDir;
use crate::store::database::Store;
use crate::store::frame::RowBuilder;
use crate::store::sled_damage::CorruptionScan;
use crate::store::{keys, suite};

fn id(term: u64, index: u64) -> LogId {
    LogId::new(RaftLeaderId::new(term, 1), index)
}

/// Returns an entry with an incompressible command of the given size.
fn entry(term: u64, index: u64, bytes: usize) -> Entry {
    let next = |it: &u64| Some(it.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1));
    let numbers = std::iter::successors(next(&index), next).take(bytes);
    let bytes = numbers.map(|it| (it >> 56) as u8).collect::<Vec<_>>().into();
    let command = Proposed::Command(Command::new(index, false, bytes));
    Entry { log_id: id(term, index), payload: EntryPayload::Normal(command) }
}

/// An open log in `dir`, closed when dropped.
struct Open {
    log: Log,
    store: Arc<Store>,
}

impl Drop for Open {
    fn drop(&mut self) {
        self.log.writer.send(Job::Stop);
        self.store.close();
    }
}

fn open(dir: &Path) -> Open {
    let (log, _, store) = suite::open(dir);
    Open { log, store }
}

impl Open {
    async fn append(&mut self, term: u64, indexes: std::ops::Range<u64>, bytes: usize) {
        let entries = indexes.map(|index| entry(term, index, bytes)).collect::<Vec<_>>();
        self.log.blocking_append(entries).await.expect("appends");
    }

    /// Returns the index of the first entry, and the terms of all entries.
    async fn terms(&mut self) -> (u64, Vec<u64>) {
        let entries = self.log.try_get_log_entries(0..).await.expect("reads");
        let first = entries.first().map_or(0, |e| e.log_id.index());
        for (entry, index) in entries.iter().zip(first..) {
            assert_eq!(entry.log_id.index(), index);
        }
        (first, entries.iter().map(|e| e.log_id.committed_leader_id().term).collect())
    }

    fn forget_cache(&self) {
        self.log.shared.state().purge(u64::MAX);
    }

    fn tree<R>(&self, work: impl FnOnce(&sled::Tree) -> R) -> R {
        self.store.with(|trees| Ok(work(suite::sled(&trees.log)))).expect("is open")
    }

    /// Returns the keys and values of all row parts.
    fn parts(&self) -> Vec<(sled::IVec, sled::IVec)> {
        self.tree(|tree| tree.scan_prefix(b"e").collect::<Result<_, _>>().expect("reads"))
    }

    /// Returns the first index of each row.
    fn firsts(&self) -> Vec<u64> {
        let parts = self.parts().into_iter().filter_map(|(key, _)| keys::parse_log_part(&key));
        parts.filter(|(_, part)| *part == HEAD).map(|(first, _)| first).collect()
    }

    /// Waits until the writer has made another pass, after which it removes purged rows.
    async fn pass(&self) {
        self.log.writer.execute(Job::Barrier).await.expect("syncs");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn truncation_inside_a_row_keeps_the_entries_before_it() {
    let dir = tempfile::tempdir().expect("a directory");
    {
        let mut open = open(dir.path());
        open.append(1, 0..10, 5).await;
        open.append(1, 10..20, 5).await;
        open.log.truncate_after(Some(id(1, 6))).await.expect("truncates");
        assert_eq!(open.firsts(), [0]);
        assert_eq!(open.terms().await, (0, vec![1; 7]));
        open.append(2, 7..9, 5).await;
    }
    let mut open = open(dir.path());
    let terms = (0, vec![1, 1, 1, 1, 1, 1, 1, 2, 2]);
    assert_eq!(open.terms().await, terms);
    open.forget_cache();
    assert_eq!(open.terms().await, terms);
}

#[tokio::test(flavor = "multi_thread")]
async fn truncation_removes_later_rows() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut open = open(dir.path());
    open.append(1, 0..10, 5).await;
    for from in [8, 6, 6] {
        open.log.truncate_after(Some(id(1, from - 1))).await.expect("truncates");
        assert_eq!(open.firsts(), [0]);
        open.append(1, from..12, 5).await;
    }
    open.log.truncate_after(None).await.expect("truncates");
    assert_eq!(open.firsts(), [0; 0]);
    assert_eq!(open.log.shared.last_index(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_purge_removes_the_rows_that_contain_only_purged_entries_in_steps() {
    let dir = tempfile::tempdir().expect("a directory");
    let rows = 3 * LOG_PURGE_STEP_PARTS as u64;
    {
        let mut open = open(dir.path());
        for row in 0..rows {
            open.append(1, 2 * row..2 * row + 2, 5).await;
        }
        open.log.purge(id(1, 2 * rows - 2)).await.expect("purges");
        for _ in 0..3 {
            open.pass().await;
        }
        assert_eq!(open.firsts(), [2 * rows - 2]);
        open.log.purge(id(1, 2 * rows + 5)).await.expect("purges");
        open.pass().await;
        assert_eq!(open.firsts(), [0; 0]);
    }
    let mut open = open(dir.path());
    open.append(1, 2 * rows + 6..2 * rows + 8, 5).await;
    open.forget_cache();
    assert_eq!(open.terms().await, (2 * rows + 6, vec![1; 2]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_large_entry_is_stored_in_small_parts_and_reads_are_limited() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut open = open(dir.path());
    open.append(1, 0..4, COMMAND_MAX_BYTES).await;
    assert!(open.parts().iter().all(|(_, value)| value.len() <= ROW_PART_MAX_BYTES));
    open.forget_cache();
    let read = open.log.limited_get_log_entries(1, 4).await.expect("reads");
    assert_eq!(read.iter().map(|entry| entry.log_id).collect::<Vec<_>>(), [id(1, 1)]);
    open.log.truncate_after(Some(id(1, 0))).await.expect("truncates");
    assert_eq!(open.parts().len(), COMMAND_MAX_BYTES.div_ceil(ROW_PART_MAX_BYTES));
    assert_eq!(open.terms().await, (0, vec![1]));
}

#[tokio::test(flavor = "multi_thread")]
async fn compressible_entry_is_stored_compactly_and_round_trips() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut open = open(dir.path());
    let bytes = b"db.read ".repeat(ROW_PART_MAX_BYTES);
    let command = Proposed::Command(Command::new(0, false, bytes.clone().into()));
    let entry = Entry { log_id: id(1, 0), payload: EntryPayload::Normal(command) };
    open.log.blocking_append([entry]).await.expect("appends");
    assert_eq!(open.parts().len(), 1);
    open.forget_cache();
    let read = open.log.try_get_log_entries(0..).await.expect("reads").remove(0).payload;
    assert!(matches!(read, EntryPayload::Normal(Proposed::Command(it)) if it.bytes[..] == bytes));
}

#[tokio::test(flavor = "multi_thread")]
async fn purged_entries_in_a_remaining_row_stay_hidden() {
    let dir = tempfile::tempdir().expect("a directory");
    {
        let mut open = open(dir.path());
        open.append(1, 0..10, 5).await;
        open.append(1, 10..20, 5).await;
        open.log.purge(id(1, 13)).await.expect("purges");
        assert_eq!(open.terms().await, (14, vec![1; 6]));
    }
    let mut open = open(dir.path());
    assert_eq!(open.terms().await, (14, vec![1; 6]));
    open.forget_cache();
    assert_eq!(open.terms().await, (14, vec![1; 6]));
    let state = open.log.get_log_state().await.expect("reads");
    assert_eq!(state.last_purged_log_id, Some(id(1, 13)));
    assert_eq!(state.last_log_id, Some(id(1, 19)));
}

#[tokio::test(flavor = "multi_thread")]
async fn truncation_works_in_a_partly_purged_row() {
    let dir = tempfile::tempdir().expect("a directory");
    {
        let mut open = open(dir.path());
        open.append(1, 0..10, 5).await;
        open.log.purge(id(1, 3)).await.expect("purges");
        open.log.truncate_after(Some(id(1, 5))).await.expect("truncates");
        open.append(2, 6..8, 5).await;
    }
    let mut open = open(dir.path());
    assert_eq!(open.terms().await, (4, vec![1, 1, 2, 2]));
}

#[tokio::test(flavor = "multi_thread")]
async fn entries_outside_the_cache_are_read_from_the_store() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut open = open(dir.path());
    open.append(1, 0..1000, 50).await;
    assert!(open.firsts().len() > 1000 / LOG_ROW_MAX_ENTRIES);
    open.forget_cache();
    open.append(2, 1000..1010, 5).await;
    assert_eq!(open.log.shared.state().cache_first(), 1000);
    let entries = open.log.try_get_log_entries(300..1005).await.expect("reads");
    let indexes = entries.iter().map(|e| e.log_id.index()).collect::<Vec<_>>();
    assert_eq!(indexes, (300..1005).collect::<Vec<_>>());
}

#[tokio::test(flavor = "multi_thread")]
async fn the_vote_and_the_committed_log_id_survive_a_restart() {
    let dir = tempfile::tempdir().expect("a directory");
    {
        let mut open = open(dir.path());
        open.append(3, 0..5, 5).await;
        open.log.save_vote(&Vote::new_committed(3, 1)).await.expect("saves");
        open.log.save_committed(Some(id(3, 2))).await.expect("saves");
        open.log.save_committed(Some(id(3, 4))).await.expect("saves");
        open.append(3, 5..6, 5).await;
        // A stopping node does the same.
        open.log.writer.execute(Job::Barrier).await.expect("syncs");
    }
    let mut open = open(dir.path());
    assert_eq!(open.log.read_vote().await.expect("reads"), Some(Vote::new_committed(3, 1)));
    assert_eq!(open.log.read_committed().await.expect("reads"), Some(id(3, 4)));
}

#[tokio::test(flavor = "multi_thread")]
async fn no_write_is_acknowledged_after_a_failed_sync() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut open = open(dir.path());
    open.append(1, 0..1, 5).await;
    open.store.fail_sync.store(true, Ordering::SeqCst);
    assert!(open.log.blocking_append([entry(1, 1, 5)]).await.is_err());
    assert!(matches!(open.log.shared.fatal.get(), Some(Fatal::Disk { .. })));
    open.store.fail_sync.store(false, Ordering::SeqCst);
    assert!(open.log.blocking_append([entry(1, 2, 5)]).await.is_err());
    assert!(open.log.save_vote(&Vote::new(9, 1)).await.is_err());
    assert!(open.log.writer.execute(Job::Barrier).await.is_err());
    assert_eq!(SyncMark::open(&DataDir::system(dir.path())).expect("opens").position().next, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn entry_after_a_gap_is_rejected() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut open = open(dir.path());
    open.append(1, 0..3, 5).await;
    assert!(open.log.blocking_append([entry(1, 4, 5)]).await.is_err());
}

/// Returns the result of opening the log in `dir`.
fn reopen(dir: &Path) -> Result<(), StartError> {
    let dir = &DataDir::system(dir);
    let store = Arc::new(Store::open(dir, 64 << 20).expect("opens"));
    let read = LogShared::open(dir, store.clone(), FatalCell::default()).map(|_| ());
    store.close();
    read
}

/// Modifies the head of the row that starts at entry `first`.
fn change(tree: &sled::Tree, first: u64, change: impl FnOnce(&mut Vec<u8>)) {
    let key = keys::log_part(first, HEAD);
    let mut value = tree.get(&key).expect("reads").expect("a row").to_vec();
    change(&mut value);
    tree.insert(key, value).expect("writes");
}

fn remove(tree: &sled::Tree, first: u64, part: u16) {
    tree.remove(keys::log_part(first, part)).expect("writes").expect("a part");
}

fn assert_damaged_at(dir: &Path, want: &str) {
    let got = reopen(dir);
    let Err(StartError::Damaged { what: DamagedPart::Log, place, .. }) = &got else {
        panic!("{want}: {got:?}")
    };
    assert_eq!(place, want, "{got:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn damage_in_the_log_is_reported_with_its_index() {
    type Corrupt = fn(&sled::Tree);
    let cases: [(&str, Corrupt); 9] = [
        ("index 10", |tree| change(tree, 10, |row| row[0] ^= 1)),
        ("index 10", |tree| change(tree, 10, |row| row[2] ^= 1)),
        ("index 10", |tree| change(tree, 10, |row| row[6 + 20] ^= 1)),
        ("index 13", |tree| change(tree, 10, |row| row[6 + 5 + 3 * (8 + 12) + 15] ^= 1)),
        // The row header claims 266 records.
        ("index 20", |tree| change(tree, 10, |row| row[6 + 2] ^= 1)),
        ("index 0", |tree| remove(tree, 0, HEAD)),
        ("index 10", |tree| remove(tree, 10, HEAD)),
        ("index 30", |tree| remove(tree, 30, HEAD)),
        ("index 30", |tree| remove(tree, 30, 1)),
    ];
    for (want, corrupt) in cases {
        let dir = tempfile::tempdir().expect("a directory");
        {
            let mut open = open(dir.path());
            for first in [0, 10, 20] {
                open.append(1, first..first + 10, 5).await;
            }
            open.append(1, 30..31, 3 * ROW_PART_MAX_BYTES).await;
            open.tree(corrupt);
        }
        assert_damaged_at(dir.path(), want);
    }
}

/// sled loses a truncation and the next write, and either keeps the later writes or loses them too.
#[tokio::test(flavor = "multi_thread")]
async fn truncated_entries_reappearing_over_acknowledged_ones_are_corruption() {
    for has_later_row in [false, true] {
        let dir = tempfile::tempdir().expect("a directory");
        {
            let mut open = open(dir.path());
            open.append(1, 0..5, 5).await;
            open.append(1, 5..10, 5).await;
            let (key, truncated) = open.parts().remove(1);
            open.log.truncate_after(Some(id(1, 4))).await.expect("truncates");
            open.append(2, 5..10, 5).await;
            if has_later_row {
                open.append(2, 10..15, 5).await;
            }
            open.tree(|tree| tree.insert(key, truncated).expect("writes"));
        }
        assert_damaged_at(dir.path(), "index 9");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn intact_entry_from_a_newer_release_is_not_damage() {
    let dir = tempfile::tempdir().expect("a directory");
    {
        let mut open = open(dir.path());
        open.append(1, 0..1, 5).await;
        open.tree(|tree| {
            change(tree, 0, |row| {
                let mut newer = RowBuilder::new(&row[2..6], 0);
                newer.push(b"\x01an unknown layout");
                row.truncate(6);
                row.extend(newer.finish());
            });
        });
    }

    let error = reopen(dir.path()).expect_err("rejected").to_string();
    assert!(error.starts_with("log entry 0 is intact"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn row_with_an_unknown_version_is_rejected() {
    let dir = tempfile::tempdir().expect("a directory");
    {
        let mut open = open(dir.path());
        open.append(1, 0..3, 5).await;
        open.tree(|tree| change(tree, 0, |row| row[6] = 9));
    }
    let got = reopen(dir.path());
    assert!(matches!(got, Err(StartError::Version { found: 9, .. })), "{got:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn partially_written_entry_is_ignored_and_never_read_later() {
    let other = tempfile::tempdir().expect("a directory");
    let mut other = open(other.path());
    other.append(1, 3..4, 3 * ROW_PART_MAX_BYTES).await;
    // The writer inserts the parts in key order.
    let parts = other.parts();
    for written in 1..parts.len() {
        let dir = tempfile::tempdir().expect("a directory");
        {
            let mut open = open(dir.path());
            open.append(1, 0..3, 5).await;
            for (key, value) in &parts[..written] {
                open.tree(|tree| tree.insert(key, value).expect("writes"));
            }
        }
        {
            let mut open = open(dir.path());
            assert_eq!(open.terms().await, (0, vec![1; 3]));
            open.append(2, 3..5, ROW_PART_MAX_BYTES).await;
        }
        assert_eq!(open(dir.path()).terms().await, (0, vec![1, 1, 1, 2, 2]));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn multi_segment_log_has_no_corruption_and_no_unsynced_files() {
    let dir = tempfile::tempdir().expect("a directory");
    let rounds = 12;
    {
        let mut open = open(dir.path());
        for round in 1..=rounds {
            open.append(1, 20 * (round - 1)..20 * round, ROW_PART_MAX_BYTES - 100).await;
            open.log.purge(id(1, 20 * round - 10)).await.expect("purges");
        }
        assert!(open.store.size_bytes() > STORE_SEGMENT_BYTES as u64);
    }
    let flaws = CorruptionScan::find(&DataDir::system(dir.path())).expect("reads");
    assert_eq!((flaws.flipped_bits(), flaws.has_gaps()), (0, false));
    assert_eq!(std::fs::read_dir(dir.path().join("store/blobs")).expect("reads").count(), 0);
    assert_eq!(open(dir.path()).terms().await, (20 * rounds - 9, vec![1; 9]));
}
