//! A small cache of decoded blocks. Neighboring chains share blocks, so a scan of all chains would
//! otherwise decode each block many times.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicUsize, Ordering};

use parking_lot::Mutex;

use super::segment::{Block, Segment};
use crate::base::error::Fatal;
use crate::base::limits::{JOURNAL_BLOCK_BYTES, JOURNAL_CACHE_BLOCKS};

/// A segment id and a block number.
type Key = (u64, usize);

/// An LRU cache. If the lock is taken, callers bypass the cache instead of waiting, because the
/// lock may be held by a low-priority thread.
#[derive(Default)]
pub(super) struct BlockCache {
    blocks: Mutex<VecDeque<(Key, Block)>>,
    segments: AtomicUsize,
}

impl BlockCache {
    /// Returns a cache for this many segments.
    pub(super) fn new(segments: usize) -> BlockCache {
        BlockCache { blocks: Mutex::default(), segments: segments.into() }
    }

    /// Adjusts the capacity to the number of segments. A scan of all chains reads from every
    /// segment in turn, so it needs room for one block from each.
    pub(super) fn resize(&self, segments: usize) {
        self.segments.store(segments, Ordering::Relaxed);
    }

    /// Returns the block of `segment` that contains `ordinal`.
    pub(super) fn get(&self, segment: &Segment, ordinal: u32) -> Result<Block, Fatal> {
        let (block_number, _) = segment.block_of(ordinal);
        let key = (segment.file.id, block_number);
        let block = match self.take(key) {
            Some(block) => block,
            None => segment.read_block(ordinal)?,
        };

        // An oversized record has a block to itself, which is too large to cache.
        if block.first().is_some_and(|record| record.weight() <= JOURNAL_BLOCK_BYTES)
            && let Some(mut blocks) = self.blocks.try_lock()
        {
            blocks.push_front((key, block.clone()));
            blocks.truncate(JOURNAL_CACHE_BLOCKS + self.segments.load(Ordering::Relaxed));
        }
        Ok(block)
    }

    fn take(&self, key: Key) -> Option<Block> {
        let mut blocks = self.blocks.try_lock()?;
        let nth = blocks.iter().position(|(cached, _)| *cached == key)?;
        blocks.remove(nth).map(|(_, block)| block)
    }
}
