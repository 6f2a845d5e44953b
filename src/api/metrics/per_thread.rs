//! Counters of which each thread has its own copy, and which a scrape adds up.
//!
//! Every request is counted. With one counter for all threads, their processors would take its cache line from each
//! other. This module must not know what is counted.

use std::{
    array,
    collections::BTreeMap,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
};

/// `N` counters for each key.
pub struct Counters<K, const N: usize>(Mutex<BTreeMap<K, Vec<Arc<Cells<N>>>>>);

/// One copy of the counters of a key, in cache lines of its own.
#[repr(align(128))]
struct Cells<const N: usize>([AtomicU64; N]);

/// The copy that only one thread changes. Its counts remain when it is dropped.
pub struct Own<const N: usize>(Arc<Cells<N>>);

impl<K: Ord + Clone, const N: usize> Counters<K, N> {
    /// Creates counters without a key.
    pub const fn new() -> Self {
        Self(Mutex::new(BTreeMap::new()))
    }

    /// Returns a copy of the counters of `key`: one that was dropped, or else a new one. Takes a lock, so a thread
    /// must keep the result.
    pub fn own(&self, key: K) -> Own<N> {
        let mut all = self.all();
        let copies = all.entry(key).or_default();
        let unused = copies.iter_mut().position(|copy| Arc::get_mut(copy).is_some());
        let place = unused.unwrap_or_else(|| {
            copies.push(Arc::new(Cells(array::from_fn(|_| AtomicU64::new(0)))));
            copies.len() - 1
        });
        Own(Arc::clone(&copies[place]))
    }

    /// Returns the sums of all copies, in the order of the keys.
    pub fn sums(&self) -> Vec<(K, [u64; N])> {
        let sum = |copies: &[Arc<Cells<N>>]| {
            array::from_fn(|place| {
                copies.iter().map(|it| it.0[place].load(Ordering::Relaxed)).sum()
            })
        };
        self.all().iter().map(|(key, copies)| (key.clone(), sum(copies))).collect()
    }

    fn all(&self) -> MutexGuard<'_, BTreeMap<K, Vec<Arc<Cells<N>>>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<const N: usize> Own<N> {
    /// Adds `number` to the counter at `place`, if there is one.
    pub fn add(&mut self, place: usize, number: u64) {
        if let Some(cell) = self.0.0.get(place) {
            cell.store(cell.load(Ordering::Relaxed) + number, Ordering::Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_count_is_lost_and_threads_that_have_ended_leave_their_copies_to_others() {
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
