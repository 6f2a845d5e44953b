//! Limits concurrent operations or the bytes they hold, rejecting any excess immediately.
//!
//! A key may not hold more units than are still free (the dynamic thresholds of Choudhury and
//! Hahne, 1998). As a result, `n` greedy keys each get 1/(n+1) of the total, which leaves one share
//! free for a new key.

use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};

use super::{
    capacity::Capacity,
    usage::{Full, Usage},
};

/// A concurrency limit that is shared fairly between keys. Clones share the count.
#[derive(Debug, Clone)]
pub struct Limiter<K: Ord + Clone>(Arc<Mutex<Usage<K>>>);

/// Units of a [`Limiter`]'s capacity, released on drop.
#[derive(Debug)]
pub struct Permit<K: Ord + Clone> {
    limiter: Limiter<K>,
    key: K,
    units: usize,
}

impl<K: Ord + Clone> Limiter<K> {
    /// Creates an idle limiter.
    pub fn new(capacity: Capacity) -> Self {
        Self(Arc::new(Mutex::new(Usage::none(capacity))))
    }

    /// Acquires a permit for one unit.
    ///
    /// # Errors
    ///
    /// [`Full::Share`] if `key` has reached its share, [`Full::Node`] if nothing is free.
    pub fn enter(&self, key: K) -> Result<Permit<K>, Full> {
        let mut usage = self.usage();
        usage.check(&key, 1)?;
        usage.add(&key, 1);
        drop(usage);
        Ok(Permit { limiter: self.clone(), key, units: 1 })
    }

    /// Returns a permit that holds nothing until it [grows](Permit::grow).
    pub fn empty_permit(&self, key: K) -> Permit<K> {
        Permit { limiter: self.clone(), key, units: 0 }
    }

    /// Checks whether [`Self::enter`] would admit an operation of `key`.
    ///
    /// # Errors
    ///
    /// See [`Self::enter`].
    pub fn check(&self, key: &K) -> Result<(), Full> {
        self.usage().check(key, 1)
    }

    /// Returns whether `key` holds some units and cannot take another.
    pub fn is_exhausted_by(&self, key: &K) -> bool {
        let usage = self.usage();
        usage.of(key) > 0 && usage.check(key, 1).is_err()
    }

    /// Returns how many units all keys hold together.
    pub fn used(&self) -> usize {
        self.usage().total
    }

    fn usage(&self) -> MutexGuard<'_, Usage<K>> {
        self.0.lock()
    }
}

impl<K: Ord + Clone> Permit<K> {
    /// Returns the key that holds the permit.
    pub const fn key(&self) -> &K {
        &self.key
    }

    /// Acquires `units` more.
    ///
    /// # Errors
    ///
    /// [`Full::Node`] if not enough units are free, or [`Full::Share`] if the key already holds
    /// some and would exceed its share.
    pub fn grow(&mut self, units: usize) -> Result<(), Full> {
        let mut usage = self.limiter.usage();
        usage.check(&self.key, units)?;
        usage.add(&self.key, units);
        self.units += units;
        Ok(())
    }

    /// Sets the permit's size, ignoring the limits. Use this for memory that is already allocated.
    pub fn force(&mut self, units: usize) {
        let mut usage = self.limiter.usage();
        usage.add(&self.key, units);
        usage.remove(&self.key, self.units);
        self.units = units;
    }
}

impl<K: Ord + Clone> Drop for Permit<K> {
    fn drop(&mut self) {
        self.limiter.usage().remove(&self.key, self.units);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neither_a_key_nor_the_total_exceeds_its_limit() {
        let limiter = Limiter::new(Capacity::new(3, 2));
        let held = [limiter.enter(1), limiter.enter(1), limiter.enter(2)];
        assert!(held.iter().all(Result::is_ok));
        assert_eq!(limiter.enter(3).err(), Some(Full::Node));
        let [first, second, third] = held;
        drop(third);
        assert_eq!(limiter.enter(1).err(), Some(Full::Share));
        drop((first, second));
        assert!(limiter.enter(3).is_ok());
        assert!(limiter.usage().by_key.is_empty());
    }

    #[test]
    fn a_permit_releases_all_of_its_units() {
        let limiter = Limiter::new(Capacity::new(100, 40));
        let (mut first, mut second) = (limiter.empty_permit(1), limiter.empty_permit(2));
        assert_eq!([30, 11, 10].map(|units| first.grow(units)), [Ok(()), Err(Full::Share), Ok(())]);
        assert_eq!([61, 60].map(|units| second.grow(units)), [Err(Full::Node), Ok(())]);
        assert_eq!([1, 3].map(|key| limiter.is_exhausted_by(&key)), [true, false]);
        second.force(500);
        assert_eq!(limiter.used(), 540);
        drop((first, second));
        assert_eq!((limiter.used(), limiter.usage().by_key.len()), (0, 0));
    }

    #[test]
    fn a_new_key_is_admitted_however_many_others_hold_their_share() {
        for attackers in [1, 2, 7, 31] {
            let limiter = Limiter::new(Capacity::new(64, 64));
            let mut held = Vec::new();
            loop {
                let before = held.len();
                held.extend((0..attackers).filter_map(|attacker| limiter.enter(attacker).ok()));
                if held.len() == before {
                    break;
                }
            }
            let share = 64 / (attackers + 1);
            for attacker in 0..attackers {
                let held = limiter.usage().of(&attacker);
                assert!((share..=share + 1).contains(&held), "{attackers} attackers: {held}");
            }
            assert!(limiter.enter(attackers).is_ok(), "{attackers} attackers block a new key");
        }
    }
}
