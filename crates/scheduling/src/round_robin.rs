//! A queue that is round-robin across keys, and FIFO within each.
//!
//! A new key joins at the back of the queue. In contrast, a [`FairQueue`](super::FairQueue) serves
//! a new key ahead of busy ones, and breaks ties by comparing keys. This queue never orders keys by
//! value, so dropping overdue items does not always penalize the same keys. The caller is
//! responsible for limiting the queue's length.

use std::collections::{BTreeMap, VecDeque};

/// Queued items by key.
#[derive(Debug)]
pub struct RoundRobin<K, T> {
    /// Invariant: no list is empty.
    waiting: BTreeMap<K, VecDeque<T>>,
    /// Keys with queued items, in the order in which they are served.
    turns: VecDeque<K>,
}

impl<K, T> Default for RoundRobin<K, T> {
    fn default() -> Self {
        Self { waiting: BTreeMap::new(), turns: VecDeque::new() }
    }
}

impl<K: Ord + Copy, T> RoundRobin<K, T> {
    /// Returns whether no item is queued.
    pub fn is_empty(&self) -> bool {
        self.turns.is_empty()
    }

    /// Counts the items of all keys.
    pub fn len(&self) -> usize {
        self.waiting.values().map(VecDeque::len).sum()
    }

    /// Queues `item` behind the other items of `key`.
    pub fn push(&mut self, key: K, item: T) {
        let items = self.waiting.entry(key).or_default();
        if items.is_empty() {
            self.turns.push_back(key);
        }
        items.push_back(item);
    }

    /// Queues `item` unless `key` already has one.
    pub fn push_if_idle(&mut self, key: K, item: T) {
        if !self.waiting.contains_key(&key) {
            self.push(key, item);
        }
    }

    /// Removes the next key's oldest item.
    pub fn pop(&mut self) -> Option<(K, T)> {
        let key = self.turns.pop_front()?;
        let items = self.waiting.get_mut(&key)?;
        let item = items.pop_front()?;

        if items.is_empty() {
            self.waiting.remove(&key);
        } else {
            self.turns.push_back(key);
        }
        Some((key, item))
    }

    /// Removes late items from the front of each key's queue.
    pub fn remove_late(&mut self, is_late: impl Fn(&T) -> bool) -> Vec<T> {
        let mut late = Vec::new();
        self.waiting.retain(|_, items| {
            let count = items.iter().take_while(|item| is_late(item)).count();
            late.extend(items.drain(..count));
            !items.is_empty()
        });

        self.turns.retain(|key| self.waiting.contains_key(key));
        late
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds a queue from these items. The hundreds digit is the key.
    fn queue(items: impl IntoIterator<Item = u32>) -> RoundRobin<u32, u32> {
        let mut queue = RoundRobin::default();
        items.into_iter().for_each(|item| queue.push(item / 100, item));
        queue
    }

    fn drain(queue: &mut RoundRobin<u32, u32>) -> Vec<u32> {
        std::iter::from_fn(|| queue.pop()).map(|(_, item)| item).collect()
    }

    #[test]
    fn keys_are_served_in_turn() {
        let mut queue = queue((100..200).chain([200, 201, 300]));
        assert_eq!(drain(&mut queue)[..7], [100, 200, 300, 101, 201, 102, 103]);
    }

    #[test]
    fn shedding_late_items_preserves_the_order() {
        let mut queue = queue([100, 101, 102, 200, 305]);
        assert_eq!(queue.remove_late(|item| item % 100 < 2), [100, 101, 200]);
        queue.push(2, 209);
        assert_eq!(drain(&mut queue), [102, 305, 209]);
        assert!(queue.is_empty() && queue.waiting.is_empty());
    }

    #[test]
    fn a_returning_key_waits_behind_the_others() {
        let mut queue = queue([100, 200, 300]);
        assert_eq!(queue.pop(), Some((1, 100)));
        queue.push_if_idle(1, 101);
        queue.push_if_idle(2, 201);
        assert_eq!(drain(&mut queue), [200, 300, 101]);
    }
}
