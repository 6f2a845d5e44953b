//! Gaps: events that were lost to disk damage.

use std::{fmt, ops::RangeInclusive};

use authrai_cluster::RecordRange;
use authrai_core::{audit::chain::STORED_LEVEL, id::Tenant};

/// The lost events `first..=last` of a chain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Gap {
    pub chain: Tenant,
    pub first: u64,
    pub last: u64,
}

impl Gap {
    /// Converts the gaps of a journal or a backup.
    pub fn all(ranges: &[RecordRange]) -> impl Iterator<Item = Self> {
        ranges.iter().filter_map(|range| {
            let chain = Tenant::of_chain_key(&range.chain)?;
            Some(Self { chain, first: range.first, last: range.last })
        })
    }

    /// Returns the number of lost events.
    pub const fn events(&self) -> u64 {
        self.last - self.first + 1
    }

    pub(crate) const fn contains(&self, seq: u64) -> bool {
        self.first <= seq && seq <= self.last
    }

    /// Returns whether any event in `after + 1..=last` is lost.
    pub(super) fn overlaps(&self, after: u64, last: u64) -> bool {
        after.max(self.first - 1) < last.min(self.last)
    }

    /// Widens the gap to include neighboring events that cannot be proven without a lost hash. This
    /// adds up to 15 events on each side.
    pub(super) const fn unprovable(self) -> Self {
        let subtree = 1 << STORED_LEVEL;
        let first = (self.first - 1) / subtree * subtree + 1;
        Self { first, last: self.last.next_multiple_of(subtree), ..self }
    }

    /// Returns the parts of `seqs` not covered by `gaps`. The gaps must be sorted and belong to one
    /// chain, but may overlap.
    pub fn around(gaps: &[Self], seqs: RangeInclusive<u64>) -> Vec<RangeInclusive<u64>> {
        let (mut next, end) = seqs.into_inner();
        let mut parts = Vec::new();
        for gap in gaps {
            parts.push(next..=end.min(gap.first - 1));
            next = next.max(gap.last + 1);
        }
        parts.push(next..=end);

        parts.retain(|part| !part.is_empty());
        parts
    }
}

impl fmt::Display for Gap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { chain: Tenant { org, environment }, first, last } = self;
        write!(f, "events {first} to {last} of {org} ({environment}) were lost to disk damage")
    }
}
