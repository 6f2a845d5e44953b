//! A segment's directory entries and footer.

use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::chunk::Span;
use super::index::Posting;
use crate::base::codec;

/// Describes one chain's consecutive records in a segment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Entry {
    #[serde(with = "codec::bytes")]
    pub chain: Vec<u8>,
    /// A log index at or after the chain's creation.
    pub created_by: u64,
    /// The first record's position in its chain.
    pub first: u64,
    pub count: u32,
    /// The fingerprint of the last record.
    pub fingerprint: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Footer {
    pub records: u32,
    /// The total weight of the records.
    pub weight: u64,
    /// The first ordinal of each block.
    pub(super) blocks: Vec<(u32, Span)>,
    /// The first posting of each index page.
    pub(super) pages: Vec<(Posting, Span)>,
    pub(super) directory: Vec<Span>,
    /// The ordinals of the placeholders for lost records.
    pub lost: Vec<Range<u32>>,
}
