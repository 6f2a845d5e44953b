//! A segment's inverted index: one sorted posting list, split into equal-length pages.
//!
//! Because pages have equal length, a lookup yields a posting's rank in the whole list. Counting
//! matches then means subtracting two ranks, and skipping matches means adding to a rank.

use serde::{Deserialize, Serialize};

use crate::store::journal::record::hash;

/// Postings per page, except the last. Part of the storage format.
pub(super) const PAGE_POSTINGS: usize = 1_024;

/// An index entry: the record with this ordinal has a tag that hashes to this key.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Posting {
    pub key: u64,
    pub ordinal: u32,
}

/// Returns the index key for `tag`, a 64-bit hash. Lookups are confined to one chain's records, so
/// a false match would require another tag in the same chain with the same hash.
pub(crate) fn key(chain: &[u8], tag: &[u8]) -> u64 {
    hash(&[&[chain.len() as u8], chain, tag])
}

/// Delta-encoded postings. An ordinal is relative to the previous one if both have the same key.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Page {
    keys: Vec<u64>,
    ordinals: Vec<u32>,
}

impl Page {
    /// Encodes sorted `postings`.
    pub(super) fn new(postings: &[Posting]) -> Page {
        let mut page = Page::default();
        let mut previous = Posting::default();
        for &posting in postings {
            let base = if posting.key == previous.key { previous.ordinal } else { 0 };
            page.keys.push(posting.key - previous.key);
            page.ordinals.push(posting.ordinal - base);
            previous = posting;
        }
        page
    }

    pub(crate) fn postings(self) -> Vec<Posting> {
        let mut postings = Vec::with_capacity(self.keys.len());
        let mut current = Posting::default();
        for (key_delta, ordinal_delta) in self.keys.into_iter().zip(self.ordinals) {
            let base = if key_delta == 0 { current.ordinal } else { 0 };
            current.key = current.key.wrapping_add(key_delta);
            current.ordinal = base.wrapping_add(ordinal_delta);
            postings.push(current);
        }
        postings
    }
}
