//! Per-key counters. A key is removed when its count reaches zero, so two sets of counters with the
//! same values always compare equal.

use imbl::OrdMap;

/// A counter per key, plus their total.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Counts<K: Ord> {
    numbers: OrdMap<K, u64>,
    total: u64,
}

impl<K: Ord> Default for Counts<K> {
    fn default() -> Self {
        Self { numbers: OrdMap::new(), total: 0 }
    }
}

impl<K: Ord + Clone> Counts<K> {
    /// Returns the count of `key`.
    pub fn get(&self, key: &K) -> u64 {
        self.numbers.get(key).copied().unwrap_or(0)
    }

    /// Returns the sum of all counts.
    pub fn total(&self) -> u64 {
        self.total
    }

    /// Iterates over keys and counts in key order.
    pub fn iter(&self) -> impl Iterator<Item = (&K, u64)> {
        self.numbers.iter().map(|(key, number)| (key, *number))
    }

    /// Adds `number` to the count of `key`.
    pub fn add(&mut self, key: K, number: u64) {
        match self.numbers.get_mut(&key) {
            Some(count) => {
                *count = count.saturating_add(number);
                self.total = self.total.saturating_add(number);
            }
            None => self.set(key, number),
        }
    }

    /// Subtracts `number` from the count of `key`.
    pub fn subtract(&mut self, key: K, number: u64) {
        let rest = self.get(&key).saturating_sub(number);
        self.set(key, rest);
    }

    fn set(&mut self, key: K, number: u64) {
        let old = match number {
            0 => self.numbers.remove(&key),
            _ => self.numbers.insert(key, number),
        };
        self.total = self.total.saturating_sub(old.unwrap_or(0)).saturating_add(number);
    }
}

/// The result of a count that may have stopped early.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Estimate {
    Exact(u64),
    AtMost(u64),
}

impl Estimate {
    /// Returns the count if it is exact.
    pub const fn exact(self) -> Option<u64> {
        if let Self::Exact(count) = self { Some(count) } else { None }
    }
}
