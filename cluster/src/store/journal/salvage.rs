//! Rebuilds a corrupt segment from its readable blocks and from records supplied by a peer.
//!
//! Nodes seal and compact independently, so no peer has the same file. The peer's copies of the
//! lost records are collected in a temporary segment. That segment is then merged with the readable
//! blocks as in a compaction, which also rebuilds the index. If the peer also lacks a record, it
//! becomes a placeholder, which a later repair from another peer may fill.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::JournalShared;
use super::chain::Run;
use super::compaction::Source;
use super::record::{RecordRange, Slice, StoredRecord, check_limits, damaged};
use super::segment::Segment;
use super::segment::writer::{SegmentWriter, Written};
use crate::base::error::Fatal;
use crate::base::limits::JOURNAL_FETCH_MAX_BYTES;

/// See [`Machine::follows`](crate::Machine::follows).
type Follows = fn(Option<&[u8]>, &[u8]) -> bool;

/// A repair in progress.
pub(crate) struct Salvage {
    journal: Arc<JournalShared>,
    segment: Arc<Segment>,
    intact: Vec<Source>,
    /// The live records that cannot be read, sorted by chain and position.
    pub lost: Vec<RecordRange>,
    /// The original run of each chain with lost records.
    affected: BTreeMap<Vec<u8>, Source>,
    patch: Option<SegmentWriter>,
    /// Whether reading a block failed with an I/O error. Such errors can be transient.
    pub has_read_errors: bool,
}

impl Salvage {
    /// Starts a repair by finding out which live records of segment `id` are readable. Returns
    /// `None` if a compaction has replaced the segment. All methods of this type do blocking I/O.
    pub(crate) fn begin(journal: Arc<JournalShared>, id: u64) -> Result<Option<Salvage>, Fatal> {
        let compacting = journal.compacting.lock();
        let segment = journal.segments().into_iter().find(|segment| segment.file.id == id);
        let Some(segment) = segment else {
            journal.repairs.request();
            return Ok(None);
        };
        let sources = journal.live_runs(std::slice::from_ref(&segment));
        drop(compacting);

        let mut salvage = Salvage {
            journal,
            segment,
            intact: Vec::new(),
            lost: Vec::new(),
            affected: BTreeMap::new(),
            patch: None,
            has_read_errors: false,
        };

        let mut readable = BTreeMap::new();
        for source in sources {
            let mut run = source.run.clone();
            while let Some(mut part) = run.split_block() {
                let (block, _) = part.segment.block_of(part.ordinals.start);
                let is_readable = match readable.get(&block) {
                    Some(is_readable) => *is_readable,
                    None => salvage.is_readable(&part)?,
                };
                readable.insert(block, is_readable);

                for gap in part.clone().gaps() {
                    salvage.add(&source, part.split_before(gap.start), is_readable);
                    salvage.add(&source, part.split_before(gap.end), false);
                }
                salvage.add(&source, part, is_readable);
            }
        }
        Ok(Some(salvage))
    }

    /// Returns `Ok(false)` for corruption, and an error for any other failure.
    fn is_readable(&mut self, part: &Run) -> Result<bool, Fatal> {
        if !self.segment.is_damaged() {
            return Ok(true);
        }

        match part.segment.read_block(part.ordinals.start) {
            Ok(_) => Ok(true),
            Err(Fatal::Damaged { lasting, .. }) => {
                self.has_read_errors |= !lasting;
                Ok(false)
            }
            Err(other) => Err(other),
        }
    }

    fn add(&mut self, source: &Source, part: Run, is_intact: bool) {
        if part.ordinals.is_empty() {
            return;
        }

        if is_intact {
            self.intact.push(Source { run: part, ..source.clone() });
        } else {
            source.range(part.first..part.end()).append_to(&mut self.lost);
            self.affected.insert(source.chain.clone(), source.clone());
        }
    }

    /// Adds the next batch of lost records.
    pub(crate) fn supply(mut self, slices: Vec<Slice>) -> Result<Salvage, Fatal> {
        let compacting = self.journal.compacting.lock();
        self.journal.check_open()?;
        let mut patch = match self.patch.take() {
            Some(patch) => patch,
            None => self.journal.create_segment()?,
        };

        for mut slice in slices {
            self.keep_own_remnant(&mut slice);
            for record in slice.into_records() {
                let source = self.affected.get(&record.chain);
                let created_by = source.map_or(0, |source| source.created_by);
                let stored = Arc::new(StoredRecord::new(&record.tags, record.bytes));
                check_limits(&record.chain, record.seq, &stored)?;
                patch.extend(&record.chain, created_by, record.seq, &[stored])?;
            }
        }

        drop(compacting);
        Ok(Salvage { patch: Some(patch), ..self })
    }

    /// If `slice` ends with an empty placeholder, substitutes this node's remnant. A peer has
    /// different block boundaries, so it may lack the remnant that verifies this node's next block.
    fn keep_own_remnant(&self, slice: &mut Slice) {
        let seq = slice.end().saturating_sub(1);
        let range = RecordRange { chain: slice.chain.clone(), first: seq, last: seq };
        if let Some(last) = slice.records.last_mut()
            && last.is_lost()
            && last.bytes.is_empty()
            && let Ok(mut local) = self.journal.slice(&range, 0)
            && let Some(remnant) = local.records.pop()
        {
            *last = remnant;
        }
    }

    /// Supplies placeholders for all lost records.
    pub(crate) fn give_up(mut self) -> Result<Salvage, Fatal> {
        for mut range in self.lost.clone() {
            while range.len() > 0 {
                let slice = self
                    .journal
                    .slice(&range, JOURNAL_FETCH_MAX_BYTES)
                    .map_err(|e| damaged(&range.chain, range.first, &e.to_string()))?;
                if slice.records.is_empty() {
                    return Err(damaged(&range.chain, range.first, "the chain was deleted"));
                }

                range.first = slice.end();
                self = self.supply(vec![slice])?;
            }
        }
        Ok(self)
    }

    /// Replaces the corrupt segment, if the supplied records restore every chain exactly.
    pub(crate) fn finish(self, follows: Follows) -> Result<(), Fatal> {
        let Salvage { journal, segment, intact: mut sources, affected, patch, .. } = self;
        let _compacting = journal.compacting.lock();
        journal.check_open()?;
        if !journal.segments().iter().any(|listed| Arc::ptr_eq(listed, &segment)) {
            journal.repairs.request();
            return Ok(());
        }

        let mut recovered = 0;
        if let Some(writer) = patch {
            let (patch, entries) = writer.finish(segment.order)?;
            let still_lost: u32 = patch.footer.lost.iter().map(|lost| lost.end - lost.start).sum();
            recovered = patch.footer.records - still_lost;
            sources.extend(Run::all(&patch, entries).map(|(entry, run)| Source {
                chain: entry.chain,
                created_by: entry.created_by,
                run,
            }));
        }
        if recovered == 0 && !segment.is_damaged() {
            return Ok(());
        }

        sources.sort_by(|a, b| (&a.chain, a.run.first).cmp(&(&b.chain, b.run.first)));
        let copy = journal.copy(sources, segment.order)?;
        verify(&journal, copy.as_ref(), affected, follows)?;

        if segment.is_damaged() {
            let left_gap = copy.as_ref().is_some_and(|(repaired, _)| repaired.is_incomplete());
            journal.keep_evidence(&segment, left_gap);
        }

        let id = segment.file.id;
        journal.replace(&[segment], copy)?;

        tracing::warn!(segment = id, recovered, "rewrote a damaged segment of the journal");
        Ok(())
    }
}

/// Verifies every segment, and turns whatever is unreadable into gaps. This function blocks.
pub(crate) fn salvage_offline(journal: &Arc<JournalShared>, follows: Follows) -> Result<(), Fatal> {
    for segment in journal.segments() {
        let mut chunks = (0..usize::MAX).map_while(|nth| segment.verify(nth).transpose());
        if let Some(error) = chunks.find_map(Result::err) {
            journal.report(&segment, &error);
        }

        if segment.is_damaged()
            && let Some(salvage) = Salvage::begin(journal.clone(), segment.file.id)?
        {
            salvage.give_up()?.finish(follows)?;
        }
    }

    journal.repairs.finish(journal.repairs.begin());
    Ok(())
}

/// Checks that `copy` matches the `affected` runs: same positions, valid links, and the same last
/// record.
fn verify(
    journal: &JournalShared,
    copy: Option<&Written>,
    mut affected: BTreeMap<Vec<u8>, Source>,
    follows: Follows,
) -> Result<(), Fatal> {
    let runs = copy.into_iter().flat_map(|(segment, entries)| Run::all(segment, entries.clone()));
    for (entry, mut run) in runs {
        let Some(Source { chain, run: original, .. }) = affected.remove(&entry.chain) else {
            continue;
        };

        let has_last = !run.ends_in_gap() && !original.ends_in_gap();
        if run.first != original.first
            || run.end() != original.end()
            || (has_last && run.fingerprint != original.fingerprint)
        {
            return Err(mismatch(&chain, run.first));
        }

        // If the preceding record is pruned or also corrupt, the first link is not checked.
        let mut previous = journal.record(&chain, run.first - 1).ok().flatten();
        while let Some(part) = run.split_block() {
            let block = part.segment.read_block(part.ordinals.start)?;
            for (seq, record) in (part.first..).zip(part.slice(&block)) {
                if (seq == 1 || previous.is_some())
                    && !record.is_lost()
                    && !follows(previous.as_deref(), &record.bytes)
                {
                    return Err(mismatch(&chain, seq));
                }
                previous = record.contents().map(<[u8]>::to_vec);
            }
        }
    }

    match affected.pop_first() {
        Some((chain, source)) => Err(mismatch(&chain, source.run.first)),
        None => Ok(()),
    }
}

fn mismatch(chain: &[u8], seq: u64) -> Fatal {
    damaged(chain, seq, "the peer's records differ from the lost ones")
}
