//! Sealing moves the tails of all chains into one new segment.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::chain::Run;
use super::manifest::Manifest;
use super::segment::Segment;
use super::segment::chunk::SegmentFile;
use super::segment::writer::SegmentWriter;
use super::{JournalShared, disk_usage};
use crate::base::error::Fatal;

impl JournalShared {
    /// Makes every record appended before the call durable. This function blocks.
    pub(crate) fn seal(&self) -> Result<(), Fatal> {
        let _sealing = self.sealing.lock();
        self.check_open()?;

        // Block appends, so that each record is either sealed now or counted toward the next seal.
        let chains = self.chains.update(|chains| {
            self.tail_bytes.store(0, Ordering::Relaxed);
            chains.clone()
        });
        let mut tails = Vec::new();
        for (name, chain) in chains.iter() {
            let (first, tail) = chain.tail_from(0);
            let records: Vec<_> = tail.cloned().collect();
            if !records.is_empty() {
                tails.push((name.to_vec(), chain.created_by, first, records));
            }
        }
        drop(chains);

        if tails.is_empty() {
            return Ok(());
        }

        let mut writer = self.create_segment()?;
        for (name, created_by, first, records) in &tails {
            writer.extend(name, *created_by, *first, records)?;
        }
        // Use the next id as the segment's `order`. It sorts last, because ids only increase and
        // are never below the `order` values assigned at startup.
        let (segment, entries) = writer.finish(self.next_id.load(Ordering::Relaxed))?;

        let mut segments = self.segments.lock();
        let next = segments.iter().chain([&segment]).cloned().collect();
        self.commit(&mut segments, next)?;
        for (entry, run) in Run::all(&segment, entries) {
            self.chains.update_chain(&entry.chain, |chain| chain.add_run(run));
        }

        // Imported records may include placeholders, which another peer might be able to fill.
        if segment.is_incomplete() {
            self.repairs.request();
            self.update_gaps(&segments);
        }
        Ok(())
    }

    pub(super) fn create_segment(&self) -> Result<SegmentWriter, Fatal> {
        let id = self.next_id.fetch_add(1, Ordering::Relaxed);
        let is_listed = false;
        SegmentWriter::create(SegmentFile::new(&self.dir, id, is_listed), self.remnant)
    }

    /// Durably replaces the `segments` list with `next`.
    pub(super) fn commit(
        &self,
        segments: &mut Vec<Arc<Segment>>,
        next: Vec<Arc<Segment>>,
    ) -> Result<(), Fatal> {
        let ids = next.iter().map(|segment| segment.file.id).collect();
        let manifest = Manifest { next_id: self.next_id.load(Ordering::Relaxed), segments: ids };
        let written = manifest.write(&self.dir);

        // If the write fails after the rename, a restart may find either list, so keep the files of
        // both.
        if written.is_ok() || manifest.may_be_stored(&self.dir) {
            for segment in &next {
                segment.file.set_listed(true);
            }
        }
        written?;

        self.cache.resize(next.len());
        self.disk_usage.store(disk_usage(&next));
        *segments = next;
        self.compaction_due.notify_one();
        Ok(())
    }
}
