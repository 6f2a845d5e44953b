//! Tests for appending, sealing, reading and searching. The submodules cover removal, corruption
//! and random histories.

use std::ops::RangeInclusive;
use std::path::PathBuf;

use tempfile::TempDir;

use super::compaction::Compacted;
use super::needs::Retained;
use super::reader::{Direction, Journal};
use super::segment::Entry;
use super::*;
use crate::base::codec;
use crate::base::error::JournalError;
use crate::base::limits::{CHAIN_KEY_MAX_BYTES, RECORD_MAX_BYTES, RECORD_TAGS_MAX, TAG_MAX_BYTES};

mod damage;
mod model;
mod removal;

const CHAIN: &[u8] = b"c";
const TAIL_BYTES: usize = 1 << 20;

/// Returns a record that encodes its chain and position. Every third one has the tag `third`.
fn record(chain: &[u8], seq: u64) -> Record {
    let common = if seq.is_multiple_of(3) { b"third" } else { b"other" };
    let tags = vec![common.to_vec(), format!("#{seq}").into_bytes()];
    Record { chain: chain.to_vec(), seq, tags, bytes: [&seq.to_le_bytes(), chain].concat() }
}

fn slice(chain: &[u8], seqs: RangeInclusive<u64>) -> Slice {
    let stored = |Record { tags, bytes, .. }| StoredRecord::new(&tags, bytes);
    let from = *seqs.start();
    let records = seqs.map(|seq| stored(record(chain, seq))).collect();
    Slice { chain: chain.to_vec(), from, records }
}

struct Fixture {
    dir: TempDir,
    journal: Journal,
    shared: Arc<JournalShared>,
}

impl Fixture {
    fn new() -> Fixture {
        let dir = tempfile::tempdir().expect("a directory");
        let shared = JournalShared::open(&DataDir::system(dir.path()), TAIL_BYTES).expect("opens");
        let shared = Arc::new(shared);
        Fixture { dir, journal: Journal { shared: shared.clone() }, shared }
    }

    /// Reopens the journal as if after a crash, losing the tail.
    fn restart(&mut self) -> Result<(), Fatal> {
        self.shared = Arc::new(JournalShared::open(&DataDir::system(self.dir.path()), TAIL_BYTES)?);
        self.journal = Journal { shared: self.shared.clone() };
        Ok(())
    }

    fn append(&self, chain: &[u8], seqs: RangeInclusive<u64>) {
        self.shared.append(1, seqs.map(|seq| record(chain, seq)).collect()).expect("appends");
    }

    fn append_sealed(&self, chain: &[u8], seqs: RangeInclusive<u64>) {
        self.append(chain, seqs);
        self.shared.seal().expect("seals");
    }

    /// Acts like a durable snapshot at `index` whose chains begin at these positions.
    fn retain(&self, index: u64, firsts: &[(&[u8], u64)]) {
        self.shared.seal().expect("seals");
        let extent = |(chain, first): &(&[u8], u64)| (chain.to_vec(), *first..=u64::MAX);
        self.shared.needs.reduce_to(Retained::new(index, firsts.iter().map(extent).collect()));
    }

    fn compact(&self) {
        while self.shared.compact(true).expect("compacts") != Compacted::Nothing {}
    }

    /// Reads `chain` starting at position `from`, and checks the contents.
    fn read(&self, chain: &[u8], from: u64) -> Result<Vec<u64>, JournalError> {
        let read = self.journal.read(chain, from, usize::MAX, usize::MAX)?;
        assert!(read.iter().all(|(seq, bytes)| *bytes == record(chain, *seq).bytes));
        Ok(read.into_iter().map(|(seq, _)| seq).collect())
    }

    fn segment_files(&self) -> Vec<PathBuf> {
        let files = std::fs::read_dir(self.dir.path().join("journal")).expect("a directory");
        let mut paths: Vec<_> = files.map(|file| file.expect("reads").path()).collect();
        paths.retain(|path| SegmentFile::is_segment(path));
        paths.sort();
        paths
    }
}

fn all(seqs: RangeInclusive<u64>) -> Result<Vec<u64>, JournalError> {
    Ok(seqs.collect())
}

#[test]
fn reads_span_segments_and_the_tail_within_their_limits() {
    let open = Fixture::new();
    open.append_sealed(CHAIN, 1..=6);
    open.append_sealed(CHAIN, 7..=9);
    open.append(CHAIN, 10..=100);
    let read = |from, records, bytes| {
        let read = open.journal.read(CHAIN, from, records, bytes).expect("reads");
        read.iter().map(|(seq, _)| *seq).collect::<Vec<_>>()
    };
    assert_eq!(open.read(CHAIN, 1), all(1..=100));
    assert_eq!(read(5, 10, 1000), (5..15).collect::<Vec<_>>());
    assert_eq!(read(0, 2, 1000), [1, 2]);
    assert_eq!(read(99, 10, 1000), [99, 100]);
    assert_eq!(read(101, 10, 1000), [0; 0]);
    assert_eq!(read(5, 10, 27), [5, 6, 7]);
    assert_eq!(read(5, 10, 1), [5], "always at least one");
    assert_eq!(read(5, 0, 1000), [0; 0]);
    assert_eq!(open.read(b"none", 1), Ok(vec![]));
}

#[test]
fn a_stalled_reader_delays_no_write_and_keeps_its_snapshot() {
    let open = Fixture::new();
    open.append_sealed(CHAIN, 1..=5);
    open.append(CHAIN, 6..=200);
    let stalled = open.shared.chains.load();

    open.append_sealed(CHAIN, 201..=300);
    open.retain(2, &[(CHAIN, 250)]);
    open.compact();
    assert_eq!(open.read(CHAIN, 250), all(250..=300));

    let chain = stalled.get(CHAIN).expect("a chain");
    assert_eq!(chain.tail_from(0).1.count(), 195);
    assert!(chain.run_from(1).expect("a run").segment.read_block(0).is_ok());

    drop(stalled);
    assert_eq!(open.segment_files().len(), 1);
}

#[test]
fn readers_take_no_lock_that_writers_need() {
    let open = Fixture::new();
    open.append_sealed(CHAIN, 1..=5);
    open.append(CHAIN, 6..=9);

    let _compacting = open.shared.compacting.lock();
    let _sealing = open.shared.sealing.lock();
    let _segments = open.shared.segments.lock();
    open.shared.chains.update(|_| {
        assert_eq!(open.read(CHAIN, 1), all(1..=9));
        assert_eq!(open.journal.count(CHAIN, b"third", 1..10), Ok(3));
        assert_eq!((open.journal.first(CHAIN), open.journal.head(CHAIN)), (1, 9));
        assert_eq!(open.journal.chains().len(), 1);
        assert!(matches!(open.journal.disk_usage(), (5, _)));
        assert!(open.journal.gaps().is_empty());
    });
}

#[test]
fn ten_thousand_chains_share_one_file_and_a_bounded_tail() {
    let mut open = Fixture::new();
    let chains = || (0..10_000_u16).map(u16::to_be_bytes);
    for chain in chains() {
        open.append(&chain, 1..=3);
        assert!(open.shared.tail_bytes.load(Ordering::Relaxed) < 2 * TAIL_BYTES);
    }
    open.shared.seal().expect("seals");
    open.compact();
    open.restart().expect("opens");
    assert_eq!(open.segment_files().len(), 1);
    for chain in chains().step_by(97) {
        assert_eq!(open.read(&chain, 1), all(1..=3));
        assert_eq!(
            open.journal.seqs(&chain, b"third", 1..u64::MAX, Direction::Forward, 0, 9),
            Ok(vec![3])
        );
    }
    let file = std::fs::metadata(&open.segment_files()[0]).expect("exists");
    let toc = std::fs::metadata(open.segment_files()[0].with_extension("toc")).expect("exists");
    assert_eq!(open.journal.disk_usage(), (30_000, file.len() + toc.len()));
}

#[test]
fn a_tag_is_found_across_index_pages_at_any_offset() {
    let open = Fixture::new();
    open.append_sealed(CHAIN, 1..=7_000);
    open.append_sealed(CHAIN, 7_001..=8_000);
    open.append(CHAIN, 8_001..=8_020);
    let thirds: Vec<u64> = (3..=8_020).step_by(3).collect();
    let bounds = [0, 2, 4, 3_072, 7_000, 7_001, 8_001, 8_019, 8_021, u64::MAX];
    for seqs in bounds.into_iter().flat_map(|start| bounds.map(|end| start..end)) {
        let mut expected = Vec::from_iter(thirds.iter().copied().filter(|seq| seqs.contains(seq)));
        assert_eq!(open.journal.count(CHAIN, b"third", seqs.clone()), Ok(expected.len() as u64));
        for direction in [Direction::Forward, Direction::Backward] {
            for (skip, limit) in
                [(0, usize::MAX), (1, 0), (3, 9), (1_023, 3), (2_332, 400), (1 << 40, 1)]
            {
                let found =
                    open.journal.seqs(CHAIN, b"third", seqs.clone(), direction, skip as u64, limit);
                let page = expected.iter().copied().skip(skip).take(limit).collect();
                assert_eq!(found, Ok(page), "{seqs:?}, {direction:?}, skipping {skip}");
            }
            expected.reverse();
        }
    }
}

#[test]
fn duplicate_tag_counts_once() {
    let open = Fixture::new();
    let tags = vec![b"twice".to_vec(); 2];
    open.shared.append(1, vec![Record { tags, ..record(CHAIN, 1) }]).expect("appends");
    assert_eq!(open.journal.count(CHAIN, b"twice", 1..u64::MAX), Ok(1));
    open.shared.seal().expect("seals");
    assert_eq!(open.journal.count(CHAIN, b"twice", 1..u64::MAX), Ok(1));
}

#[test]
fn a_replay_that_differs_from_the_journal_is_fatal() {
    let open = Fixture::new();
    open.append_sealed(CHAIN, 1..=7);
    open.append(CHAIN, 8..=10);
    for seq in [7, 9] {
        let other = Record { bytes: vec![1], ..record(CHAIN, seq) };
        let rewritten = Fatal::JournalRewritten { chain: "c".into(), seq };
        assert_eq!(open.shared.append(1, vec![other]), Err(rewritten));
    }
    open.append(CHAIN, 1..=11);
    assert_eq!(open.read(CHAIN, 1), all(1..=11));
}

#[test]
fn positions_start_at_one_and_have_no_gaps() {
    let gap = |expected, found| Err(Fatal::JournalGap { chain: "c".into(), expected, found });
    let open = Fixture::new();
    let append = |seq| open.shared.append(1, vec![record(CHAIN, seq)]);
    assert_eq!(append(2), gap(1, 2));
    assert_eq!(append(0), gap(1, 0));
    open.append(CHAIN, 1..=3);
    assert_eq!(append(5), gap(4, 5));
    for from in [0, u64::MAX] {
        assert!(open.shared.import(1, Slice { from, ..slice(CHAIN, 4..=4) }).is_err());
    }
    assert_eq!(open.journal.head(CHAIN), 3);
}

#[test]
fn records_up_to_the_limits_are_stored_and_larger_ones_rejected() {
    let mut open = Fixture::new();
    let first = || record(CHAIN, 1);
    for record in [
        Record { chain: vec![0; CHAIN_KEY_MAX_BYTES + 1], ..first() },
        Record { bytes: vec![0; RECORD_MAX_BYTES + 1], ..first() },
        Record { tags: vec![vec![]; RECORD_TAGS_MAX + 1], ..first() },
        Record { tags: vec![vec![0; TAG_MAX_BYTES + 1]], ..first() },
    ] {
        let appended = open.shared.append(1, vec![record]);
        assert!(matches!(appended, Err(Fatal::RecordTooLarge { .. })), "{appended:?}");
    }
    let tags = vec![vec![7; TAG_MAX_BYTES]; RECORD_TAGS_MAX];
    let largest = Record { bytes: vec![0; RECORD_MAX_BYTES], tags, ..first() };
    open.shared.append(1, vec![largest.clone()]).expect("appends");
    open.restart().expect("opens");
    assert!(open.journal.read(CHAIN, 1, 1, 1) == Ok(vec![(1, largest.bytes)]));
}

#[test]
fn closing_seals_the_tail_and_fails_later_reads() {
    let mut open = Fixture::new();
    open.append(CHAIN, 1..=3);
    open.shared.seal_and_close().expect("seals");
    assert_eq!(open.read(CHAIN, 1), Err(JournalError::Closed));
    assert_eq!(open.journal.count(CHAIN, b"third", 1..u64::MAX), Err(JournalError::Closed));
    open.restart().expect("opens");
    assert_eq!(open.read(CHAIN, 1), all(1..=3));
}

#[test]
fn stored_formats_are_stable() {
    let record = StoredRecord::new(&[b"t".to_vec(), vec![]], vec![7, 8]);
    assert_eq!(codec::encode(&record), Ok(vec![1, 2, 1, b't', 0, 2, 7, 8]));
    // SHA-256 of the bytes 07 08, and of 01 63 74.
    assert_eq!(record.fingerprint(), 0x9fe9_c666_0525_7cbd);
    assert_eq!(segment::index::key(CHAIN, b"t"), 0xadd7_fe52_c3d9_3740);
    let entry = Entry { chain: vec![9], created_by: 2, first: 3, count: 4, fingerprint: 5 };
    assert_eq!(codec::encode(&entry), Ok(vec![1, 1, 9, 2, 3, 4, 5]));
    assert_eq!(codec::encode(&Manifest { next_id: 7, segments: vec![6] }), Ok(vec![1, 7, 1, 6]));
}

/// Another zstd release may compress differently, so this test reads a fixture instead of comparing
/// bytes.
#[test]
fn a_stored_segment_stays_readable() {
    let mut open = Fixture::new();
    open.append(b"a", 1..=1);
    open.append_sealed(CHAIN, 1..=3);
    let golden = hex::decode(include_str!("tests/segment.hex").trim()).expect("hex");
    std::fs::write(&open.segment_files()[0], golden).expect("writes");
    std::fs::remove_file(open.segment_files()[0].with_extension("toc")).expect("removes");
    open.restart().expect("opens");
    assert_eq!((open.read(b"a", 1), open.read(CHAIN, 1)), (all(1..=1), all(1..=3)));
    assert_eq!(
        open.journal.seqs(CHAIN, b"other", 1..u64::MAX, Direction::Forward, 0, 9),
        Ok(vec![1, 2])
    );
}
