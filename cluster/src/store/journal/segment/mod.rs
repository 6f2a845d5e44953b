//! Segments: immutable files that hold records from many chains, and an index of their tags.
//!
//! ```text
//! segment = block*, index page*, directory chunk*, footer, footer length u32 little-endian
//! ```
//!
//! Everything but the length is a [`chunk`]. Records are sorted by chain and position, and a
//! record's *ordinal* is its number in that order. Blocks span chains, so small chains compress as
//! well as large ones. The directory has one [`Entry`] per chain, and the footer locates all
//! chunks. A [`toc`] file repeats both.

pub(crate) mod chunk;
pub(crate) mod index;
mod layout;
mod toc;
pub(crate) mod writer;

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use super::record::{SharedRecord, StoredRecord};
use crate::base::environment::files::File;
use crate::base::error::Fatal;
use chunk::SegmentFile;
use index::{PAGE_POSTINGS, Page, Posting};
pub(crate) use layout::{Entry, Footer};
use toc::Toc;

/// The decoded records of one block.
pub(crate) type Block = Arc<[SharedRecord]>;

/// An open segment. It holds no file descriptor between reads.
pub(crate) struct Segment {
    pub file: SegmentFile,
    /// Sorts the segments by age. A compacted segment inherits the value of its oldest input.
    pub order: u64,
    pub footer: Footer,
    /// The size of the file and its table of contents.
    pub bytes: u64,
    /// The number of records still referenced by a chain.
    pub live: AtomicU64,
    is_damaged: AtomicBool,
    /// The records' remnants, by ordinal. Loaded from the table of contents when a block first
    /// turns out to be unreadable.
    remnants: OnceLock<BTreeMap<u32, Vec<u8>>>,
}

impl Segment {
    fn new(file: SegmentFile, order: u64, footer: Footer, bytes: u64) -> Segment {
        Segment {
            file,
            order,
            footer,
            bytes,
            live: AtomicU64::new(0),
            is_damaged: AtomicBool::new(false),
            remnants: OnceLock::new(),
        }
    }

    /// Reads the segment's footer and directory. If they are damaged, falls back to their copies in
    /// the table of contents.
    pub(crate) fn open(file: SegmentFile, order: u64) -> Result<(Segment, Vec<Entry>), Fatal> {
        let toc_bytes = file.toc().open().ok().and_then(|toc| toc.size().ok()).unwrap_or(0);

        match read_directory(&file) {
            Ok((footer, entries, bytes)) => {
                Ok((Segment::new(file, order, footer, bytes + toc_bytes), entries))
            }
            Err(damage @ Fatal::Damaged { .. }) => {
                let toc = Toc::read(&file).map_err(|_| damage.clone())?;
                let segment = Segment::new(file, order, toc.footer, toc_bytes);
                segment.mark_damaged(&damage);
                Ok((segment, toc.entries))
            }
            Err(other) => Err(other),
        }
    }

    /// Marks the segment for repair. Returns false if it was already marked.
    pub(crate) fn mark_damaged(&self, damage: &Fatal) -> bool {
        let is_new = !self.is_damaged.swap(true, Ordering::SeqCst);
        if is_new {
            tracing::error!(%damage, "a journal segment is damaged; check this node's disk");
        }
        is_new
    }

    pub(crate) fn is_damaged(&self) -> bool {
        self.is_damaged.load(Ordering::SeqCst)
    }

    /// Returns whether the segment is damaged or has placeholders.
    pub(crate) fn is_incomplete(&self) -> bool {
        self.is_damaged() || !self.footer.lost.is_empty()
    }

    /// Builds placeholders for the unreadable block that contains `ordinal`.
    pub(crate) fn placeholders(&self, ordinal: u32) -> Result<Block, Fatal> {
        let remnants = match self.remnants.get() {
            Some(remnants) => remnants,
            None => {
                let remnants = match Toc::read(&self.file) {
                    Ok(toc) => toc.remnants,
                    Err(Fatal::Damaged { .. }) => Vec::new(),
                    Err(other) => return Err(other),
                };
                self.remnants.get_or_init(|| remnants.into_iter().collect())
            }
        };

        let (_, ordinals) = self.block_of(ordinal);
        let remnants = ordinals.map(|ordinal| remnants.get(&ordinal).cloned().unwrap_or_default());
        Ok(remnants.map(StoredRecord::lost).map(Arc::new).collect())
    }

    pub(crate) fn live_records(&self) -> u64 {
        self.live.load(Ordering::Relaxed)
    }

    /// Returns the number of the block that contains `ordinal`, and the ordinals in that block.
    pub(crate) fn block_of(&self, ordinal: u32) -> (usize, Range<u32>) {
        let blocks = &self.footer.blocks;
        let nth = blocks.partition_point(|(first, _)| *first <= ordinal).saturating_sub(1);
        (nth, self.block_start(nth)..self.block_start(nth + 1))
    }

    /// Returns the first ordinal in block `nth`, or the record count if there is no such block.
    fn block_start(&self, nth: usize) -> u32 {
        self.footer.blocks.get(nth).map_or(self.footer.records, |(first, _)| *first)
    }

    /// Reads the block that contains `ordinal`.
    pub(crate) fn read_block(&self, ordinal: u32) -> Result<Block, Fatal> {
        let (nth, ordinals) = self.block_of(ordinal);
        let span = match self.footer.blocks.get(nth) {
            Some((_, span)) if ordinals.contains(&ordinal) => span,
            _ => return Err(self.file.damaged(0, "a block is missing")),
        };

        let records: Vec<StoredRecord> = self.file.decode(&self.file.open()?, *span)?;
        if records.len() != ordinals.len() {
            return Err(self.file.damaged(span.offset, "the block has the wrong length"));
        }
        Ok(records.into_iter().map(Arc::new).collect())
    }

    /// Finds the records among `ordinals` that have the tag with `key`.
    pub(crate) fn search(&self, key: u64, ordinals: Range<u32>) -> Result<Matches<'_>, Fatal> {
        let file = self.file.open()?;
        let mut matches = Matches { segment: self, file, page: None, ranks: 0..0 };

        // Look up the start last, so that its index page is still cached when the matches are
        // listed.
        let end = matches.rank(Posting { key, ordinal: ordinals.end })?;
        let start = matches.rank(Posting { key, ordinal: ordinals.start })?;
        matches.ranks = start..end;
        Ok(matches)
    }

    /// Verifies the checksum of chunk `nth`, and returns its size. After the last chunk, verifies
    /// the footer and the table of contents, and returns `None`.
    pub(crate) fn verify(&self, nth: usize) -> Result<Option<u32>, Fatal> {
        let Footer { blocks, pages, directory, .. } = &self.footer;
        let spans = blocks.iter().map(|(_, span)| span).chain(pages.iter().map(|(_, span)| span));
        let file = self.file.open()?;

        if let Some(span) = spans.chain(directory).nth(nth) {
            self.file.verify(&file, *span)?;
            return Ok(Some(span.len));
        }

        self.file.decode_last::<Footer>(&file)?;
        Toc::read(&self.file)?;
        Ok(None)
    }
}

/// Returns the footer, the directory and the file's size.
fn read_directory(file: &SegmentFile) -> Result<(Footer, Vec<Entry>, u64), Fatal> {
    let open = file.open()?;
    let (footer, bytes) = file.decode_last::<Footer>(&open)?;
    let entries = file.decode_list(&open, &footer.directory)?;
    Ok((footer, entries, bytes))
}

/// The result of [`Segment::search`].
pub(crate) struct Matches<'a> {
    segment: &'a Segment,
    file: File,
    /// The most recently read page and its number.
    page: Option<(usize, Vec<Posting>)>,
    ranks: Range<usize>,
}

impl Matches<'_> {
    pub(crate) fn count(&self) -> usize {
        self.ranks.len()
    }

    /// Returns the ordinals of the matches with these `indexes`, in ascending order.
    pub(crate) fn ordinals(mut self, indexes: Range<usize>) -> Result<Vec<u32>, Fatal> {
        let mut ordinals = Vec::new();
        for rank in self.ranks.clone().skip(indexes.start).take(indexes.len()) {
            let Some(posting) = self.page(rank / PAGE_POSTINGS)?.get(rank % PAGE_POSTINGS) else {
                return Err(self.segment.file.damaged(0, "a page is too short"));
            };
            ordinals.push(posting.ordinal);
        }
        Ok(ordinals)
    }

    /// Returns the number of postings in the index that sort before `posting`.
    fn rank(&mut self, posting: Posting) -> Result<usize, Fatal> {
        let later = self.segment.footer.pages.partition_point(|(first, _)| *first < posting);
        let Some(nth) = later.checked_sub(1) else { return Ok(0) };
        Ok(nth * PAGE_POSTINGS + self.page(nth)?.partition_point(|other| *other < posting))
    }

    fn page(&mut self, nth: usize) -> Result<&[Posting], Fatal> {
        let postings = match self.page.take() {
            Some((cached, postings)) if cached == nth => postings,
            _ => {
                let (_, span) = self.segment.footer.pages[nth];
                self.segment.file.decode::<Page>(&self.file, span)?.postings()
            }
        };

        let (_, postings) = self.page.insert((nth, postings));
        Ok(postings)
    }
}
