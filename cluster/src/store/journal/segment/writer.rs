//! Writes a segment in one pass. Only the postings and the directory stay in memory until the end.

use std::collections::HashMap;
use std::io::{BufWriter, Write};
use std::sync::Arc;

use serde::Serialize;

use super::chunk::{SegmentFile, Span};
use super::index::{self, PAGE_POSTINGS, Page, Posting};
use super::toc::Toc;
use super::{Entry, Footer, Segment};
use crate::base::error::Fatal;
use crate::base::limits::{JOURNAL_BLOCK_BYTES, JOURNAL_DIRECTORY_CHUNK_ENTRIES};
use crate::store::journal::record::{Remnant, SharedRecord, StoredRecord};
use crate::store::synced::SyncedInSteps;

const BUFFER_BYTES: usize = 256 * 1024;

/// A synced segment that the manifest does not list yet, and its directory.
pub(crate) type Written = (Arc<Segment>, Vec<Entry>);

/// A segment being written. Dropping it deletes the file.
pub(crate) struct SegmentWriter {
    out: BufWriter<SyncedInSteps>,
    file: SegmentFile,
    offset: u64,
    footer: Footer,
    entries: Vec<Entry>,
    postings: Vec<Posting>,
    block: Vec<SharedRecord>,
    block_weight: usize,
    remnant: Remnant,
    remnants: Vec<(u32, Vec<u8>)>,
}

impl SegmentWriter {
    pub(crate) fn create(file: SegmentFile, remnant: Remnant) -> Result<SegmentWriter, Fatal> {
        let out = BufWriter::with_capacity(BUFFER_BYTES, SyncedInSteps::new(file.create()?));
        Ok(SegmentWriter {
            out,
            file,
            offset: 0,
            footer: Footer::default(),
            entries: Vec::new(),
            postings: Vec::new(),
            block: Vec::new(),
            block_weight: 0,
            remnant,
            remnants: Vec::new(),
        })
    }

    /// Adds consecutive `records` of `chain`, starting at position `first`. Calls must be sorted by
    /// chain and position.
    pub(crate) fn extend(
        &mut self,
        chain: &[u8],
        created_by: u64,
        first: u64,
        records: &[SharedRecord],
    ) -> Result<(), Fatal> {
        let Some(last) = records.last() else { return Ok(()) };

        let count = records.len() as u32;
        let fingerprint = last.fingerprint();
        match self.entries.last_mut() {
            Some(entry)
                if entry.chain == chain && entry.first + u64::from(entry.count) == first =>
            {
                entry.count += count;
                entry.fingerprint = fingerprint;
            }
            _ => {
                let is_last = true;
                self.keep_remnant(is_last);
                let chain = chain.to_vec();
                self.entries.push(Entry { chain, created_by, first, count, fingerprint });
            }
        }

        // Cache the index keys. Most tags recur, and a lookup is much faster than computing the
        // key.
        let mut keys = HashMap::with_hasher(foldhash::fast::RandomState::default());
        for record in records {
            let ordinal = self.footer.records;
            for tag in record.tags.iter() {
                let key = *keys.entry(tag).or_insert_with(|| index::key(chain, tag));
                self.postings.push(Posting { key, ordinal });
            }
            self.push(record)?;
        }
        Ok(())
    }

    fn push(&mut self, record: &SharedRecord) -> Result<(), Fatal> {
        let weight = record.weight();
        if self.block_weight + weight > JOURNAL_BLOCK_BYTES {
            self.write_block()?;
        }

        self.block.push(record.clone());
        self.block_weight += weight;
        if record.is_lost() {
            let ordinal = self.footer.records;
            match self.footer.lost.last_mut() {
                Some(lost) if lost.end == ordinal => lost.end += 1,
                _ => self.footer.lost.push(ordinal..ordinal + 1),
            }
        }

        self.footer.records += 1;
        self.footer.weight += weight as u64;
        let is_last = false;
        self.keep_remnant(is_last);
        Ok(())
    }

    /// Saves the newest record's remnant for the table of contents. If the record later turns out
    /// to be its chain's last in the block, a second call with `is_last` replaces the remnant.
    fn keep_remnant(&mut self, is_last: bool) {
        let Some(record) = self.block.last() else { return };
        let remnant = match record.contents() {
            Some(contents) => (self.remnant)(contents, is_last),
            None => &record.bytes,
        };

        if !remnant.is_empty() {
            let ordinal = self.footer.records - 1;
            self.remnants.pop_if(|(previous, _)| *previous == ordinal);
            self.remnants.push((ordinal, remnant.to_vec()));
        }
    }

    fn write_block(&mut self) -> Result<(), Fatal> {
        let is_last = true;
        self.keep_remnant(is_last);
        let block = std::mem::take(&mut self.block);
        if block.is_empty() {
            return Ok(());
        }

        let records: Vec<&StoredRecord> = block.iter().map(Arc::as_ref).collect();
        let span = self.write(&records)?;
        self.footer.blocks.push((self.footer.records - block.len() as u32, span));
        self.block_weight = 0;
        Ok(())
    }

    fn write_index(&mut self) -> Result<(), Fatal> {
        let mut postings = std::mem::take(&mut self.postings);
        // The ordinals already ascend, and the sort is stable.
        postings.sort_by_key(|posting| posting.key);
        // A record may have the same tag twice.
        postings.dedup();

        for page in postings.chunks(PAGE_POSTINGS) {
            let span = self.write(&Page::new(page))?;
            self.footer.pages.push((page[0], span));
        }
        Ok(())
    }

    fn write(&mut self, value: &impl Serialize) -> Result<Span, Fatal> {
        let chunk = self.file.encode(self.offset, value)?;
        // The codec limits a value to far less than 4 GiB.
        let span = Span { offset: self.offset, len: chunk.len() as u32 };
        self.write_bytes(&chunk)?;
        Ok(span)
    }

    fn write_bytes(&mut self, bytes: &[u8]) -> Result<(), Fatal> {
        self.offset += bytes.len() as u64;
        self.out.write_all(bytes).map_err(|e| self.file.write_error(&e))
    }

    /// Completes and syncs the file.
    pub(crate) fn finish(mut self, order: u64) -> Result<Written, Fatal> {
        self.write_block()?;
        self.write_index()?;

        let entries = std::mem::take(&mut self.entries);
        for chunk in entries.chunks(JOURNAL_DIRECTORY_CHUNK_ENTRIES) {
            let span = self.write(&chunk)?;
            self.footer.directory.push(span);
        }

        let footer = std::mem::take(&mut self.footer);
        let span = self.write(&footer)?;
        self.write_bytes(&span.len.to_le_bytes())?;

        let SegmentWriter { out, file, offset, remnants, .. } = self;
        out.into_inner()
            .map_err(std::io::IntoInnerError::into_error)
            .and_then(SyncedInSteps::finish)
            .map_err(|e| file.write_error(&e))?;

        let toc = Toc { footer, entries, remnants };
        let bytes = offset + toc.write(&file)?;
        Ok((Arc::new(Segment::new(file, order, toc.footer, bytes)), toc.entries))
    }
}
