//! Per-thread counters that are summed at scrape time.
//!
//! Every request is counted, and a shared counter's cache line would bounce between CPUs.

use std::{
    array,
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use parking_lot::{Mutex, MutexGuard};

/// `N` counters per key.
pub struct Counters<K, const N: usize>(Mutex<BTreeMap<K, Vec<Arc<Cells<N>>>>>);

/// One cache-aligned copy of a key's counters.
#[repr(align(128))]
struct Cells<const N: usize> {
    counts: [AtomicU64; N],
}

/// One thread's copy of a key's counters. Its counts remain in the totals after it is dropped.
pub struct LocalCounters<const N: usize>(Arc<Cells<N>>);

impl<K: Ord + Clone, const N: usize> Counters<K, N> {
    /// Creates an empty set of counters.
    pub const fn new() -> Self {
        Self(Mutex::new(BTreeMap::new()))
    }

    /// Returns a copy of the counters for `key`, reusing a dropped one if possible. Takes a lock,
    /// so cache the result per thread.
    pub fn own(&self, key: K) -> LocalCounters<N> {
        let mut all = self.all();
        let copies = all.entry(key).or_default();
        for copy in copies.iter_mut() {
            if Arc::get_mut(copy).is_some() {
                return LocalCounters(Arc::clone(copy));
            }
        }

        let copy = Arc::new(Cells { counts: array::from_fn(|_| AtomicU64::new(0)) });
        copies.push(Arc::clone(&copy));
        LocalCounters(copy)
    }

    /// Returns the sums over all copies, ordered by key.
    pub fn sums(&self) -> Vec<(K, [u64; N])> {
        self.all().iter().map(|(key, copies)| (key.clone(), sum(copies))).collect()
    }

    fn all(&self) -> MutexGuard<'_, BTreeMap<K, Vec<Arc<Cells<N>>>>> {
        self.0.lock()
    }
}

fn sum<const N: usize>(copies: &[Arc<Cells<N>>]) -> [u64; N] {
    array::from_fn(|index| {
        copies.iter().map(|copy| copy.counts[index].load(Ordering::Relaxed)).sum()
    })
}

impl<const N: usize> LocalCounters<N> {
    /// Adds `number` to the counter at `index`, if there is one.
    pub fn add(&mut self, index: usize, number: u64) {
        if let Some(cell) = self.0.counts.get(index) {
            // Only this thread writes to the cell, so it needs no atomic read-modify-write.
            cell.store(cell.load(Ordering::Relaxed) + number, Ordering::Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_counts_are_lost_and_copies_of_exited_threads_are_reused() {
        let counters = Counters::<&str, 2>::new();
        for _ in 0..10 {
            std::thread::scope(|scope| {
                for _ in 0..4 {
                    scope.spawn(|| {
                        let mut own = counters.own("key");
                        (0..1_000).for_each(|_| own.add(1, 2));
                    });
                }
            });
        }
        assert_eq!(counters.sums(), [("key", [0, 80_000])]);
        assert!(counters.all()["key"].len() <= 4);
    }
}
