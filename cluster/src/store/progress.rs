//! This node's progress in applying the log.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use tokio::sync::watch;

use super::journal::digest::{Digest, RecentDigests};
use super::snapshot::tail::Tail;
use crate::base::cluster_state::ClusterState;
use crate::base::ids::Boot;

/// Holds this node's applied cluster state. Implemented by the node's membership.
pub(crate) trait AppliedCluster: Send + Sync {
    fn state(&self) -> Arc<ClusterState>;
    fn replace(&self, next: ClusterState);
}

/// This node's progress in applying and publishing entries, with channels to wait on.
#[derive(Default)]
pub(crate) struct Progress {
    published: AtomicU64,
    watch: watch::Sender<u64>,
    positions: watch::Sender<PublishedPositions>,
    /// The newest timestamp of an applied command.
    pub(super) newest_ms: AtomicU64,
    /// Recent digests, to compare with peers'.
    pub recent: RecentDigests,
    pub tail: Tail,
}

impl Progress {
    pub(crate) fn new(tail: Tail) -> Progress {
        Progress { tail, ..Progress::default() }
    }

    pub(crate) fn published(&self) -> u64 {
        self.published.load(Ordering::Acquire)
    }

    /// Returns the newest timestamp of any command applied since startup. Snapshots do not count.
    pub(crate) fn newest_ms(&self) -> u64 {
        self.newest_ms.load(Ordering::Acquire)
    }

    pub(crate) fn subscribe(&self) -> watch::Receiver<u64> {
        self.watch.subscribe()
    }

    /// The value is always current, but only a barrier or an `everywhere` entry wakes the receiver.
    pub(crate) fn positions(&self) -> watch::Receiver<PublishedPositions> {
        self.positions.subscribe()
    }

    pub(super) fn publish(&self, positions: PublishedPositions) {
        self.published.store(positions.published, Ordering::Release);
        self.positions.send_if_modified(|current| {
            let before = std::mem::replace(current, positions);
            before.everywhere != positions.everywhere || before.barrier != positions.barrier
        });
        // Last, because the lease task reads the positions when this wakes it.
        self.watch.send_replace(positions.published);
    }
}

/// The published positions that the read leases need.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct PublishedPositions {
    /// The last published index.
    pub published: u64,
    /// The index of the last published entry that must be visible everywhere, such as a revocation.
    /// Its proposer waits until no node can serve an older state.
    pub everywhere: u64,
    /// The newest barrier.
    pub barrier: Option<Barrier>,
    /// The digest of all records up to the published index.
    pub digest: Digest,
}

/// The entry that starts a leader epoch. Its index uniquely identifies it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Barrier {
    /// The term of the leader epoch.
    pub term: u64,
    /// The leader's boot id.
    pub boot: Boot,
    /// The entry's log index.
    pub index: u64,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn positions_stay_current_but_ordinary_entries_do_not_wake_the_receiver() {
        let progress = Progress::default();
        let mut receiver = progress.positions();
        let first = Some(Barrier { term: 1, boot: Boot(7), index: 2 });

        for (published, everywhere, barrier, wakes) in [
            (1, 0, None, false),
            (2, 0, first, true),
            (3, 0, first, false),
            (5, 4, first, true),
            (6, 4, first, false),
        ] {
            let positions =
                PublishedPositions { published, everywhere, barrier, digest: Digest(published) };
            progress.publish(positions);

            let seen = receiver.borrow_and_update();
            assert_eq!((*seen, seen.has_changed()), (positions, wakes));
        }
    }
}
