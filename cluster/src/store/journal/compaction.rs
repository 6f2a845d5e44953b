//! Compaction merges adjacent segments into one and drops their dead records, which are those that
//! no chain references anymore.
//!
//! It has three triggers, in priority order:
//!
//! 1. A large part of a segment is dead. The rewrite frees at least a fixed fraction of what it
//!    reads.
//! 2. Adjacent segments have similar sizes. Each merge multiplies the size of every input, so a
//!    record is copied a logarithmic number of times.
//! 3. A segment has any dead record. Retention promises erasure, but the rewrite frees little, so
//!    the caller rate-limits it.

use std::ops::{Range, RangeInclusive};
use std::sync::Arc;

use super::JournalShared;
use super::cache::BlockCache;
use super::chain::Run;
use super::record::RecordRange;
use super::segment::Segment;
use super::segment::writer::Written;
use crate::base::error::Fatal;
use crate::base::limits::{JOURNAL_DEAD_PART, JOURNAL_MERGE_FACTOR, JOURNAL_SEGMENT_MAX_TAILS};

/// The outcome of [`JournalShared::compact`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Compacted {
    /// Nothing is due.
    Nothing,
    /// Segments were merged, or many dead records were dropped.
    Segments,
    /// A segment of this size was rewritten only to erase a few records.
    Erased { bytes: u64 },
}

/// A chain's records to copy.
#[derive(Clone)]
pub(super) struct Source {
    pub chain: Vec<u8>,
    pub created_by: u64,
    pub run: Run,
}

impl Source {
    /// Returns the non-empty range `seqs` of this chain.
    pub(super) fn range(&self, seqs: Range<u64>) -> RecordRange {
        RecordRange { chain: self.chain.clone(), first: seqs.start, last: seqs.end - 1 }
    }
}

/// A segment's statistics, for compaction planning.
#[derive(Debug, Clone, Copy)]
struct Usage {
    records: u64,
    live: u64,
    weight: u64,
}

impl Usage {
    fn of(segment: &Arc<Segment>) -> Usage {
        Usage {
            records: segment.footer.records.into(),
            live: segment.live_records(),
            weight: segment.footer.weight,
        }
    }

    fn is_wasteful(self) -> bool {
        (self.records - self.live) * JOURNAL_DEAD_PART >= self.records
    }

    fn live_weight(self) -> u64 {
        self.weight * self.live / self.records.max(1)
    }
}

/// Selects the segments to compact next: first those with many dead records (trigger 1), and
/// otherwise neighbors that are worth merging (trigger 2).
fn plan(segments: &[Usage], max_weight: u64) -> Option<Range<usize>> {
    if let Some(start) = segments.iter().position(|segment| segment.is_wasteful()) {
        let dead = segments[start..].iter().take_while(|segment| segment.live == 0).count();
        return Some(start..start + dead.max(1));
    }

    (0..segments.len()).find_map(|start| {
        let count = mergeable_prefix(&segments[start..], max_weight)?;
        Some(start..start + count)
    })
}

/// Returns the length of the longest prefix of `segments` that is worth merging, if any.
fn mergeable_prefix(segments: &[Usage], max_weight: u64) -> Option<usize> {
    let mut total = 0;
    let mut largest = 0;
    let mut longest = None;

    for (nth, segment) in segments.iter().enumerate() {
        total += segment.live_weight();
        largest = largest.max(segment.live_weight());
        if total > max_weight {
            break;
        }
        if total > JOURNAL_MERGE_FACTOR * largest {
            longest = Some(nth + 1);
        }
    }
    longest
}

impl JournalShared {
    /// Releases the records that are no longer needed, and performs the most urgent compaction.
    /// A segment with only a few dead records (trigger 3) is rewritten only if `may_erase` is set.
    /// This function blocks.
    pub(crate) fn compact(&self, may_erase: bool) -> Result<Compacted, Fatal> {
        let _compacting = self.compacting.lock();
        self.check_open()?;
        self.remove_unneeded();
        // Defer any error, so that it does not block erasing records from segments.
        let pruned = self.prune_evidence();

        // Read the usage under the lock. A seal holds the same lock while it counts the new
        // segment's live records, so a partial count is never seen.
        let (segments, usage): (Vec<_>, Vec<_>) = self
            .segments
            .lock()
            .iter()
            .map(|segment| (segment.clone(), Usage::of(segment)))
            .unzip();
        let max_weight = (self.tail_max_bytes as u64).saturating_mul(JOURNAL_SEGMENT_MAX_TAILS);

        // Damaged segments cannot be compacted until they are repaired, so plan around them.
        let mut start = 0;
        for intact in segments.split(|segment| segment.is_damaged()) {
            if let Some(window) = plan(&usage[start..][..intact.len()], max_weight) {
                self.rewrite(&intact[window])?;
                return Ok(Compacted::Segments);
            }
            start += intact.len() + 1;
        }

        // The segment with the lowest id has waited longest.
        let oldest_dirty = segments
            .iter()
            .zip(usage)
            .filter(|(segment, usage)| !segment.is_damaged() && usage.live < usage.records)
            .map(|(segment, _)| segment)
            .min_by_key(|segment| segment.file.id);
        match oldest_dirty {
            Some(segment) if may_erase => {
                self.rewrite(std::slice::from_ref(segment))?;
                Ok(Compacted::Erased { bytes: segment.bytes })
            }
            _ => pruned.map(|()| Compacted::Nothing),
        }
    }

    fn remove_unneeded(&self) {
        let Some(retained) = self.needs.take_change() else { return };

        let snapshot = self.chains.load();
        for (name, chain) in snapshot.iter() {
            match retained.first_of(name, chain.created_by) {
                Some(first) if chain.starts_before(first) => {
                    self.chains.update_chain(name, |chain| {
                        let first = first.min(chain.head);
                        chain.remove_before(first);
                        chain.first = chain.first.max(first);
                    });
                }
                Some(_) => {}
                None => self.chains.update(|chains| {
                    if let Some(chain) = chains.get_mut(name) {
                        chain.remove_before(u64::MAX);
                    }
                    chains.remove(name);
                }),
            }
        }

        self.update_gaps(&self.segments.lock());
    }

    fn rewrite(&self, inputs: &[Arc<Segment>]) -> Result<(), Fatal> {
        let written = self.copy(self.live_runs(inputs), *orders(inputs).start())?;
        self.replace(inputs, written)
    }

    /// Returns the live records of adjacent `segments`, sorted by chain and position.
    pub(super) fn live_runs(&self, segments: &[Arc<Segment>]) -> Vec<Source> {
        let chains = self.chains.load();
        let orders = orders(segments);

        let mut sources = Vec::new();
        for (name, chain) in chains.iter() {
            for run in chain.runs_in(&orders) {
                sources.push(Source {
                    chain: name.to_vec(),
                    created_by: chain.created_by,
                    run: run.clone(),
                });
            }
        }
        sources
    }

    /// Copies sorted `sources` into a new segment. Returns `None` if there are none.
    pub(super) fn copy(&self, sources: Vec<Source>, order: u64) -> Result<Option<Written>, Fatal> {
        if sources.is_empty() {
            return Ok(None);
        }

        let mut writer = self.create_segment()?;
        // Use a separate cache to avoid evicting readers' blocks.
        let cache = BlockCache::default();
        for Source { chain, created_by, mut run } in sources {
            while let Some(part) = run.split_block() {
                self.check_open()?;
                let block = self.read_block(&cache, &part)?;
                writer.extend(&chain, created_by, part.first, part.slice(&block))?;
            }
        }
        writer.finish(order).map(Some)
    }

    /// Replaces the adjacent segments `inputs` with a copy of their live records. The caller must
    /// hold the `compacting` lock.
    pub(super) fn replace(
        &self,
        inputs: &[Arc<Segment>],
        copy: Option<Written>,
    ) -> Result<(), Fatal> {
        let mut segments = self.segments.lock();
        let orders = orders(inputs);

        let mut next = segments.clone();
        next.retain(|segment| !orders.contains(&segment.order));
        if let Some((segment, _)) = &copy {
            next.push(segment.clone());
        }
        next.sort_by_key(|segment| segment.order);
        self.commit(&mut segments, next)?;

        if let Some((segment, entries)) = copy {
            for (entry, run) in Run::all(&segment, entries) {
                self.chains.update_chain(&entry.chain, |chain| chain.replace_runs(&orders, run));
            }
        }
        self.update_gaps(&segments);

        for segment in inputs {
            segment.file.set_listed(false);
        }
        Ok(())
    }
}

fn orders(segments: &[Arc<Segment>]) -> RangeInclusive<u64> {
    let first = segments.first().map_or(1, |segment| segment.order);
    let last = segments.last().map_or(0, |segment| segment.order);
    first..=last
}

#[cfg(test)]
mod tests {
    use super::*;

    fn full(weight: u64) -> Usage {
        Usage { records: 100, live: 100, weight }
    }

    #[test]
    fn wasteful_segments_go_first_and_merges_respect_the_size_limit() {
        let live = |live| Usage { live, ..full(100) };
        for (segments, expected) in [
            (vec![], None),
            (vec![full(100); 3], None),
            (vec![full(100); 4], Some(0..4)),
            (vec![full(100); 12], Some(0..10)),
            (vec![full(900), full(100), full(90), full(100), full(110)], Some(1..5)),
            (vec![full(400); 9], None),
            (vec![live(76)], None),
            (vec![full(100), full(100), full(100), live(75)], Some(3..4)),
            (vec![full(100), live(0), live(0), live(1)], Some(1..3)),
        ] {
            assert_eq!(plan(&segments, 1_000), expected, "{segments:?}");
        }
    }

    #[test]
    fn file_count_and_write_amplification_stay_low_for_any_seal_size() {
        const MAX: u64 = 24_000;
        let irregular = |n: u64| 1 + n * n % 997;
        let sizes: [&dyn Fn(u64) -> u64; 3] = [&|_| 1, &|n| 1_000 + n % 50, &irregular];
        for size in sizes {
            let (mut segments, mut sealed, mut copied) = (Vec::new(), 0, 0);
            for n in 0..3_000 {
                segments.push(full(size(n)));
                sealed += size(n);
                while let Some(window) = plan(&segments, MAX) {
                    let merged = segments[window.clone()].iter().map(|it| it.weight).sum();
                    segments.splice(window, [full(merged)]);
                    copied += merged;
                }
            }
            assert!(segments.len() as u64 <= 20 + 4 * sealed / MAX, "{} files", segments.len());
            assert!(copied <= 6 * sealed, "{copied} of {sealed}");
        }
    }
}
