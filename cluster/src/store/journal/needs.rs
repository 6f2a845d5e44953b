//! Tracks which records the journal must retain.
//!
//! Startup replays the log from the newest snapshot, so the journal retains the records that this
//! snapshot's state needs, even if a later command has pruned them. A [`Hold`] pins the records
//! that were needed when the hold was taken.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;

use crate::base::machine::RetainedRange;

/// The records that the state at one log index needs.
#[derive(Default)]
pub(crate) struct Retained {
    index: u64,
    firsts: BTreeMap<Vec<u8>, u64>,
}

impl Retained {
    pub(crate) fn new(index: u64, retained_ranges: Vec<RetainedRange>) -> Retained {
        let firsts = retained_ranges.into_iter().map(|(chain, seqs)| (chain, *seqs.start()));
        Retained { index, firsts: firsts.collect() }
    }

    /// Returns the first position to retain in a chain that existed at log index `created_by`, or
    /// `None` if the state has deleted the chain.
    pub(super) fn first_of(&self, chain: &[u8], created_by: u64) -> Option<u64> {
        // The state does not list chains that were created after it. Retain those in full.
        let is_newer = self.index == 0 || created_by > self.index;
        match self.firsts.get(chain) {
            Some(first) => Some(*first),
            None if is_newer => Some(1),
            None => None,
        }
    }
}

/// The records needed by the newest snapshot, and by older ones that are still pinned.
pub(crate) struct Needs {
    /// One generation per snapshot, oldest first. Never empty.
    generations: Mutex<Vec<Arc<Retained>>>,
    /// The last generation that the journal has processed.
    applied: Mutex<Weak<Retained>>,
    changed: Arc<Notify>,
}

/// Pins the newest snapshot's records until dropped. The pin is ignored only if this node lags so
/// far that its peers have already pruned the records it needs next.
pub(crate) struct Hold {
    retained: Option<Arc<Retained>>,
    changed: Arc<Notify>,
}

impl Drop for Hold {
    fn drop(&mut self) {
        // Release the pin before waking the compactor, or it could still see the records as pinned.
        self.retained.take();
        self.changed.notify_one();
    }
}

impl Needs {
    pub(super) fn new(changed: Arc<Notify>) -> Needs {
        Needs { generations: Mutex::new(vec![Arc::default()]), applied: Mutex::default(), changed }
    }

    /// Returns the pinned generations and the newest one.
    fn generations(&self) -> MutexGuard<'_, Vec<Arc<Retained>>> {
        let mut generations = self.generations.lock();
        let newest = generations.pop();
        generations.retain(|retained| Arc::strong_count(retained) > 1);
        generations.extend(newest);
        generations
    }

    /// Lets the journal remove whatever a durable snapshot does not need.
    pub(crate) fn reduce_to(&self, retained: Retained) {
        let mut generations = self.generations();
        // Ignore an outdated snapshot. A newer one from the leader may have been installed while
        // this node was writing its own.
        if generations.last().is_none_or(|newest| newest.index <= retained.index) {
            generations.push(Arc::new(retained));
            self.changed.notify_one();
        }
    }

    pub(crate) fn hold(&self) -> Hold {
        Hold { retained: self.generations().last().cloned(), changed: self.changed.clone() }
    }

    /// Returns whether `retained` needs fewer records from these chains than the newest snapshot
    /// does. Each chain is paired with a log index at or after its creation.
    pub(super) fn would_release<'a>(
        &self,
        retained: &Retained,
        mut chains: impl Iterator<Item = (&'a [u8], u64)>,
    ) -> bool {
        let generations = self.generations();
        let Some(newest) = generations.last() else { return false };
        chains.any(|(name, created_by)| {
            let proposed_first = retained.first_of(name, created_by).unwrap_or(u64::MAX);
            let current_first = newest.first_of(name, created_by).unwrap_or(u64::MAX);
            proposed_first > current_first
        })
    }

    /// Returns the oldest generation, if it has changed since the last call.
    pub(super) fn take_change(&self) -> Option<Arc<Retained>> {
        let oldest = self.generations().first().cloned()?;
        let mut applied = self.applied.lock();
        let before = std::mem::replace(&mut *applied, Arc::downgrade(&oldest));
        (before.as_ptr() != Arc::as_ptr(&oldest)).then_some(oldest)
    }
}
