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
        self.total = self.total.saturating_add(number);
        if let Some(count) = self.numbers.get_mut(&key) {
            *count = count.saturating_add(number);
        } else if number > 0 {
            self.numbers.insert(key, number);
        }
    }

    /// Subtracts `number` from the count of `key`.
    pub fn subtract(&mut self, key: &K, number: u64) {
        let Some(count) = self.numbers.get_mut(key) else { return };
        self.total = self.total.saturating_sub(number.min(*count));
        *count = count.saturating_sub(number);
        if *count == 0 {
            self.numbers.remove(key);
        }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_count_stops_at_zero_and_is_then_removed() {
        for (added, subtracted, rest) in [(0, 0, 0), (0, 1, 0), (3, 1, 2), (3, 3, 0), (3, 4, 0)] {
            let mut counts = Counts::default();
            counts.add("other", 10);
            counts.add("key", added);
            counts.subtract(&"key", subtracted);
            assert_eq!((counts.get(&"key"), counts.total()), (rest, 10 + rest));
            assert_eq!(counts.iter().count(), 1 + usize::from(rest > 0));
        }
    }
}
