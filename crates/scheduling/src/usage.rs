//! Tracks how many units of a resource each key holds, and keeps a share free for the next key.

use std::collections::BTreeMap;

use super::capacity::Capacity;

/// Why an operation was rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Full {
    /// The node's total limit has been reached.
    #[error("this node has reached its limit for such requests")]
    Node,
    /// The key has used its share. The rest is reserved for other keys.
    #[error("the caller has reached its share of this node's limit for such requests")]
    Share,
}

/// The units held, in total and by key.
#[derive(Debug)]
pub(super) struct Usage<K> {
    pub(super) capacity: Capacity,
    pub(super) total: usize,
    pub(super) by_key: BTreeMap<K, usize>,
}

impl<K: Ord + Clone> Usage<K> {
    pub(super) const fn none(capacity: Capacity) -> Self {
        Self { capacity, total: 0, by_key: BTreeMap::new() }
    }

    pub(super) fn of(&self, key: &K) -> usize {
        self.by_key.get(key).copied().unwrap_or_default()
    }

    pub(super) fn free(&self) -> usize {
        self.capacity.total.saturating_sub(self.total)
    }

    /// Checks whether `key` may take `units` more. Its new total must not exceed the per-key limit
    /// or the number of units currently free. A key that holds nothing may take everything that is
    /// free.
    pub(super) fn check(&self, key: &K, units: usize) -> Result<(), Full> {
        let held = self.of(key);
        let free = self.free();

        if units > free {
            return Err(Full::Node);
        }
        if held > 0 && held + units > self.capacity.per_key.min(free) {
            return Err(Full::Share);
        }
        Ok(())
    }

    /// Returns whether `key` may take another queue slot. The last free slot is reserved for keys
    /// that hold no slot yet. Reserving one is enough, because slots are only held briefly.
    pub(super) fn can_have_slot(&self, key: &K) -> bool {
        let held = self.of(key);
        let free = self.free();
        free > 0 && held < self.capacity.per_key && (held == 0 || free > 1)
    }

    pub(super) fn add(&mut self, key: &K, units: usize) {
        *self.by_key.entry(key.clone()).or_default() += units;
        self.total += units;
    }

    pub(super) fn remove(&mut self, key: &K, units: usize) {
        if let Some(held) = self.by_key.get_mut(key) {
            *held -= units;
            self.total -= units;
            if *held == 0 {
                self.by_key.remove(key);
            }
        }
    }
}
