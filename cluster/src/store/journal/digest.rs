//! A running digest of every record that a state machine has written. Nodes compare digests to
//! detect divergence.
//!
//! Every change writes a record, so once two state machines have made different decisions, their
//! digests differ at every later log index. Snapshots include the digest, so a restored node
//! continues the sender's history.

use std::collections::VecDeque;

use parking_lot::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize};

use super::record::hash;
use crate::base::limits::DIGESTS_KEPT;
use crate::base::machine::Record;

/// An eight-byte digest of all records up to a log index.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Digest(pub u64);

impl Digest {
    /// Returns the digest after adding `records`. An empty list changes nothing, so it does not
    /// matter how records are spread across entries.
    pub(crate) fn after(self, records: &[Record]) -> Digest {
        let Digest(mut digest) = self;
        for record in records {
            // Divergence is accidental rather than malicious, so a fast checksum is enough for the
            // payload.
            let checksum = crc32fast::hash(&record.bytes);
            digest = hash(&[
                &digest.to_le_bytes(),
                &record.seq.to_le_bytes(),
                &checksum.to_le_bytes(),
                &record.chain,
            ]);
        }
        Digest(digest)
    }
}

/// The digests at this node's most recently applied log indexes, one per index.
#[derive(Default)]
pub(crate) struct RecentDigests(Mutex<VecDeque<(u64, Digest)>>);

impl RecentDigests {
    fn lock(&self) -> MutexGuard<'_, VecDeque<(u64, Digest)>> {
        self.0.lock()
    }

    /// Adds the digests of applied entries, evicting the oldest beyond the limit.
    pub(crate) fn extend(&self, applied: Vec<(u64, Digest)>) {
        let mut recent = self.lock();
        recent.extend(applied);
        let excess = recent.len().saturating_sub(DIGESTS_KEPT);
        recent.drain(..excess);
    }

    /// Resets to a restored state at `index`. Earlier digests are unknown.
    pub(crate) fn restart(&self, index: u64, digest: Digest) {
        *self.lock() = VecDeque::from([(index, digest)]);
    }

    /// Returns the digest at `index`, if it is still known.
    pub(crate) fn at(&self, index: u64) -> Option<Digest> {
        let recent = self.lock();
        let (first, _) = recent.front()?;
        let offset = usize::try_from(index.checked_sub(*first)?).ok()?;
        let &(stored_index, digest) = recent.get(offset)?;
        (stored_index == index).then_some(digest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(chain: &[u8], seq: u64, bytes: &[u8]) -> Record {
        Record { chain: chain.into(), seq, tags: Vec::new(), bytes: bytes.into() }
    }

    #[test]
    fn digests_of_different_records_differ_from_then_on() {
        let records = [record(b"a", 1, b"xy"), record(b"b", 1, b"z")];
        let whole = Digest::default().after(&records);
        assert_eq!(Digest::default().after(&records[..1]).after(&records[1..]), whole);
        assert_eq!(whole.after(&[]), whole);
        for other in [
            vec![records[1].clone(), records[0].clone()],
            vec![records[0].clone()],
            vec![record(b"ax", 1, b"y"), records[1].clone()],
            vec![record(b"a", 2, b"xy"), records[1].clone()],
            vec![record(b"a", 1, b"xz"), records[1].clone()],
        ] {
            let diverged = Digest::default().after(&other);
            assert_ne!(diverged, whole, "{other:?}");
            let more = [record(b"a", 9, b"the same")];
            assert_ne!(diverged.after(&more), whole.after(&more), "{other:?}");
        }
    }

    #[test]
    fn only_the_newest_digests_are_kept() {
        let recent = RecentDigests::default();
        assert_eq!(recent.at(1), None);
        let kept = DIGESTS_KEPT as u64;
        recent.restart(4, Digest(4));
        recent.extend((5..kept + 10).map(|index| (index, Digest(index))).collect());
        for (index, known) in
            [(0, false), (9, false), (10, true), (kept + 9, true), (kept + 10, false)]
        {
            assert_eq!(recent.at(index), known.then_some(Digest(index)), "{index}");
        }
        recent.restart(3, Digest(7));
        assert_eq!((recent.at(3), recent.at(10)), (Some(Digest(7)), None));
    }
}
