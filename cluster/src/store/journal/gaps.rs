//! Tracks damaged segments and the gaps that they leave.
//!
//! The state never depends on the journal, so damage here fails only the reads that it affects. A
//! repair replaces each record that no peer can supply with a placeholder. Placeholders are sealed,
//! compacted, transferred, backed up and pruned like any record, so a gap blocks none of that.

use std::sync::Arc;

use super::JournalShared;
use super::record::RecordRange;
use super::segment::Segment;
use crate::base::error::Fatal;

impl JournalShared {
    /// Requests a repair of `segment` if `error` reports corruption.
    pub(super) fn report(&self, segment: &Segment, error: &Fatal) {
        if matches!(error, Fatal::Damaged { .. }) && segment.mark_damaged(error) {
            self.repairs.request();
        }
    }

    /// Returns the ids of the segments that are damaged or have placeholders.
    pub(crate) fn incomplete_segments(&self) -> Vec<u64> {
        self.segments()
            .into_iter()
            .filter(|segment| segment.is_incomplete())
            .map(|segment| segment.file.id)
            .collect()
    }

    pub(crate) fn gaps(&self) -> Arc<[RecordRange]> {
        Arc::unwrap_or_clone(self.gaps.load_full())
    }

    /// Recomputes the gaps. The caller must hold the lock on `segments`.
    pub(super) fn update_gaps(&self, segments: &[Arc<Segment>]) {
        let mut parts = Vec::new();
        for segment in segments.iter().filter(|segment| !segment.footer.lost.is_empty()) {
            for source in self.live_runs(std::slice::from_ref(segment)) {
                parts.extend(source.run.gaps().map(|gap| source.range(gap)));
            }
        }
        // Sorting by chain is enough: the segments are in order and the sort is stable, so each
        // chain's gaps stay sorted by position.
        parts.sort_by(|left, right| left.chain.cmp(&right.chain));

        let mut gaps = Vec::new();
        for part in parts {
            part.append_to(&mut gaps);
        }
        self.gaps.store(Arc::new(gaps.into()));
    }
}
