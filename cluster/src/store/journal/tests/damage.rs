//! Tests for corruption detection and repair.

use std::path::Path;

use super::super::salvage::{Salvage, salvage_offline};
use super::*;
use crate::base::limits::JOURNAL_DAMAGED_COPIES_MAX;

const OTHER: &[u8] = b"other";

fn flip(path: &Path, at: usize) {
    let mut bytes = std::fs::read(path).expect("reads");
    bytes[at] ^= 1 << (at % 8);
    std::fs::write(path, bytes).expect("writes");
}

/// Returns whether every segment passes the scrubber.
fn passes_scrub(open: &Fixture) -> bool {
    let is_intact = |segment: &Arc<Segment>| {
        (0..).map(|nth| segment.verify(nth)).find(|it| !matches!(it, Ok(Some(_)))) == Some(Ok(None))
    };
    open.shared.segments().iter().all(is_intact)
}

/// A record must be the one that `record` returns after its predecessor.
fn follows(previous: Option<&[u8]>, next: &[u8]) -> bool {
    let seq = |bytes: &[u8]| u64::from_le_bytes(*bytes.first_chunk().expect("a position"));
    seq(next) == previous.map_or(0, seq) + 1
}

/// Repairs the only segment with the records that `peer` returns for each lost range.
fn repair(open: &Fixture, peer: impl Fn(Slice) -> Slice) -> Result<u64, Fatal> {
    let segment = open.shared.segments().remove(0);
    if !passes_scrub(open) {
        segment.mark_damaged(&segment.file.damaged(0, "the scrub failed"));
    }

    let id = segment.file.id;
    let salvage = Salvage::begin(open.shared.clone(), id)?.expect("the segment is listed");
    let lost = salvage.lost.clone();
    let slices = lost.iter().map(|range| peer(slice(&range.chain, range.first..=range.last)));
    salvage.supply(slices.collect())?.finish(follows)?;
    Ok(lost.iter().map(RecordRange::len).sum())
}

#[test]
fn a_flipped_bit_in_any_byte_is_detected_and_never_changes_a_result() {
    let mut open = Fixture::new();
    open.append(OTHER, 1..=2);
    open.append_sealed(CHAIN, 1..=9);
    let segment = open.segment_files().remove(0);

    for path in [segment.with_extension("toc"), segment] {
        for at in 0..std::fs::read(&path).expect("reads").len() {
            flip(&path, at);
            open.restart().expect("opens");

            let read = open.read(CHAIN, 1);
            let count = open.journal.count(CHAIN, b"third", 1..u64::MAX);
            assert!(read.is_ok() || count.is_ok(), "byte {at}");
            assert!(read.is_ok() && count.is_ok() || open.journal.is_repairing(), "byte {at}");
            assert!(read.is_err() || read == all(1..=9), "byte {at}");
            assert!(count.is_err() || count == Ok(3), "byte {at}");
            assert!(!passes_scrub(&open), "byte {at}");
            flip(&path, at);
        }
    }

    open.restart().expect("no start has deleted anything");
    assert!(passes_scrub(&open));
}

fn gaps(open: &Fixture) -> Vec<(u64, u64)> {
    open.journal.gaps().iter().map(|gap| (gap.first, gap.last)).collect()
}

#[test]
fn damage_to_any_one_file_loses_at_most_its_own_records() {
    type Change = fn(&[PathBuf]) -> std::io::Result<()>;
    let changes: [(Change, bool); 8] = [
        (|files| std::fs::remove_file(&files[1]), true),
        (|files| std::fs::write(&files[1], b""), true),
        (|files| std::fs::copy(&files[0], &files[1]).map(drop), true),
        (|files| std::fs::write(&files[1], &std::fs::read(&files[1])?[..200]), false),
        (|files| std::fs::remove_file(files[1].with_extension("toc")), false),
        (|files| std::fs::remove_file(files[1].with_file_name("manifest")), false),
        (|files| std::fs::write(files[1].with_file_name("manifest"), b"damaged"), false),
        (|files| std::fs::write(files[1].with_file_name("manifest.spare"), b"damaged"), false),
    ];
    for (nth, (change, is_lost)) in changes.into_iter().enumerate() {
        let mut open = Fixture::new();
        open.append_sealed(CHAIN, 1..=9);
        open.append_sealed(CHAIN, 10..=19);
        change(&open.segment_files()).expect("changes");
        open.restart().expect("opens");
        salvage_offline(&open.shared, follows).expect("salvages");

        // A replay and a merge both cross the gap.
        for last in [29, 39, 49] {
            open.append_sealed(CHAIN, 1..=last);
        }
        open.compact();
        open.restart().expect("opens");
        assert!(passes_scrub(&open) && open.segment_files().len() == 1, "change {nth}");
        assert_eq!(gaps(&open), is_lost.then_some((10, 19)).as_slice(), "change {nth}");
        assert_eq!(open.read(CHAIN, 1), all(1..=if is_lost { 9 } else { 49 }));
        assert_eq!(open.read(CHAIN, 19).is_err(), is_lost);
        assert_eq!(open.read(CHAIN, 20), all(20..=49));

        open.retain(2, &[(CHAIN, 20)]);
        open.compact();
        assert_eq!(gaps(&open), []);
    }
}

#[test]
fn losing_a_file_and_its_copy_prevents_startup() {
    for names in [["manifest", "manifest.spare"], ["0000000000000000.seg", "0000000000000000.toc"]]
    {
        let mut open = Fixture::new();
        open.append_sealed(CHAIN, 1..=9);
        open.append_sealed(CHAIN, 10..=19);
        let intact = open.segment_files().remove(1);
        for name in names {
            std::fs::remove_file(intact.with_file_name(name)).expect("removes");
        }

        assert!(matches!(open.restart(), Err(Fatal::Damaged { .. })));
        assert!(intact.exists());
    }
}

#[test]
fn each_peer_fills_the_part_of_a_gap_that_it_has() {
    let open = Fixture::new();
    open.append_sealed(CHAIN, 1..=9);
    flip(&open.segment_files()[0], 20);
    let partial = |mut slice: Slice| {
        slice.records[3..6].fill(StoredRecord::lost(Vec::new()));
        slice
    };

    assert_eq!(repair(&open, partial), Ok(9));
    assert_eq!(gaps(&open), [(4, 6)]);

    assert_eq!(repair(&open, |slice| slice), Ok(3));
    assert_eq!(gaps(&open), []);
    assert_eq!(open.read(CHAIN, 1), all(1..=9));
}

#[test]
fn a_compaction_never_drops_a_damaged_block() {
    let open = Fixture::new();
    (0..4).for_each(|n| open.append_sealed(CHAIN, 10 * n + 1..=10 * n + 10));
    let files = open.segment_files();
    flip(&files[1], 20);
    assert!(matches!(open.shared.compact(true), Err(Fatal::Damaged { .. })));
    assert_eq!(open.shared.incomplete_segments(), [1]);
    assert_eq!(open.shared.compact(true), Ok(Compacted::Nothing));
    assert_eq!(open.segment_files(), files);
}

#[test]
fn a_repair_fetches_only_the_live_records_of_unreadable_blocks() {
    let mut open = Fixture::new();
    open.append(CHAIN, 1..=1_000);
    open.append(OTHER, 1..=1_000);
    open.retain(2, &[(CHAIN, 11), (OTHER, 1)]);
    assert_eq!(open.shared.compact(false), Ok(Compacted::Nothing));
    let in_first_block = u64::from(open.shared.segments()[0].block_of(0).1.end);
    type Harm = fn(&Path);
    let footer: Harm = |path| flip(path, std::fs::read(path).expect("reads").len() - 9);
    let missing: Harm = |path| std::fs::remove_file(path).expect("removes");
    let block: Harm = |path| flip(path, 20);
    for (harm, lost) in [(block, in_first_block - 10), (footer, 0), (missing, 1_990)] {
        harm(&open.segment_files()[0]);
        assert!(!passes_scrub(&open));
        assert_eq!(repair(&open, |slice| slice), Ok(lost));
        open.restart().expect("opens");
        assert!(passes_scrub(&open) && open.segment_files().len() == 1);
        assert_eq!((open.read(CHAIN, 11), open.read(OTHER, 1)), (all(11..=1_000), all(1..=1_000)));
        assert_eq!(open.journal.count(OTHER, b"third", 1..u64::MAX), Ok(333));
    }
}

#[test]
fn repair_rejects_records_that_differ_from_the_lost_ones() {
    type Forge = fn(&mut Slice);
    let forgeries: [Forge; 5] = [
        |slice| slice.records.swap(2, 3),
        |slice| slice.records[8].bytes.push(0),
        |slice| slice.records.truncate(8),
        |slice| slice.records.clear(),
        |slice| (slice.from, slice.records) = (2, slice.records.split_off(1)),
    ];
    let open = Fixture::new();
    open.append_sealed(CHAIN, 1..=9);
    let files = open.segment_files();
    flip(&files[0], 20);
    for (nth, forge) in forgeries.into_iter().enumerate() {
        let peer = |mut slice| {
            forge(&mut slice);
            slice
        };
        assert!(repair(&open, peer).is_err(), "forgery {nth}");
        assert_eq!(open.segment_files(), files);
    }
    assert_eq!(repair(&open, |slice| slice), Ok(9));
}

/// Returns the contents of the files that repairs have kept: three per segment.
fn evidence(open: &Fixture) -> Vec<Vec<u8>> {
    let files = std::fs::read_dir(open.dir.path().join("journal")).expect("a directory");
    files
        .map(|file| file.expect("an entry"))
        .filter(|file| file.file_name().to_string_lossy().starts_with("damaged-"))
        .map(|file| std::fs::read(file.path()).expect("reads"))
        .collect()
}

/// Damages the only segment's first block, and returns the file's contents.
fn damage_block(open: &Fixture) -> Vec<u8> {
    let path = open.segment_files().remove(0);
    flip(&path, 20);
    std::fs::read(path).expect("reads")
}

#[test]
fn a_damaged_file_is_kept_until_any_of_its_records_is_removed() {
    let pruned: &[(&[u8], u64)] = &[(CHAIN, 1), (OTHER, 2)];
    let deleted: &[(&[u8], u64)] = &[(CHAIN, 1)];
    for firsts in [pruned, deleted] {
        let mut open = Fixture::new();
        open.append(OTHER, 1..=2);
        open.append_sealed(CHAIN, 1..=9);
        let original = damage_block(&open);
        salvage_offline(&open.shared, follows).expect("salvages");

        open.restart().expect("opens");
        open.retain(2, &[(CHAIN, 1), (OTHER, 1)]);
        open.compact();
        assert!(evidence(&open).contains(&original));

        open.retain(3, firsts);
        open.compact();
        assert!(evidence(&open).is_empty());
    }
}

#[test]
fn a_damaged_file_with_pruned_records_is_not_kept() {
    let open = Fixture::new();
    open.append(CHAIN, 1..=9);
    open.retain(2, &[(CHAIN, 2)]);
    assert_eq!(open.shared.compact(false), Ok(Compacted::Nothing));

    damage_block(&open);
    assert_eq!(repair(&open, |slice| slice), Ok(8));
    assert!(evidence(&open).is_empty());
}

#[test]
fn kept_files_are_bounded_and_those_that_left_a_gap_go_last() {
    let open = Fixture::new();
    open.append_sealed(CHAIN, 1..=9);
    let left_gap = damage_block(&open);
    salvage_offline(&open.shared, follows).expect("salvages");

    for _ in 0..=JOURNAL_DAMAGED_COPIES_MAX {
        let newest = damage_block(&open);
        assert_eq!(repair(&open, |slice| slice), Ok(9));
        assert!(evidence(&open).contains(&newest));
    }

    assert_eq!(evidence(&open).len(), 3 * JOURNAL_DAMAGED_COPIES_MAX);
    assert!(evidence(&open).contains(&left_gap));
}

#[test]
fn a_kept_file_with_unknown_contents_is_deleted() {
    let mut open = Fixture::new();
    open.append_sealed(CHAIN, 1..=9);
    damage_block(&open);
    salvage_offline(&open.shared, follows).expect("salvages");

    flip(&open.dir.path().join("journal/damaged-0000000000000000.inventory"), 5);
    open.restart().expect("opens");
    open.compact();
    assert!(evidence(&open).is_empty());
}
