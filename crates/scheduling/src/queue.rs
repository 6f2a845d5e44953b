//! A fair queue, in which one key's operations wait for at most a bounded amount of another key's
//! work.
//!
//! This is start-time fair queueing (Goyal, Vin and Cheng, 1996). Each key has a virtual time that
//! advances by the cost of each operation, and the waiting key with the lowest virtual time goes
//! next. With equal costs, this is round-robin.
//!
//! An idle key's virtual time is kept until the other keys have caught up with it. After that, the
//! key resumes at the current virtual time, so idling earns no credit.
//!
//! The queue itself is unbounded. Callers limit the number of waiters with a
//! [`Limiter`](super::Limiter).

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::oneshot;

use super::{capacity::Capacity, usage::Usage};

/// A fair queue for a few slots. Clones share the slots.
#[derive(Debug, Clone)]
pub struct FairQueue<K: Ord + Clone>(Arc<Mutex<Queue<K>>>);

/// A queue slot, released on drop.
#[derive(Debug)]
pub struct Slot<K: Ord + Clone> {
    queue: FairQueue<K>,
    key: K,
}

#[derive(Debug)]
struct Queue<K: Ord + Clone> {
    usage: Usage<K>,
    /// The virtual time of the key that was served last.
    virtual_time: u64,
    flows: BTreeMap<K, Flow<K>>,
    /// Keys with waiting operations, by virtual time.
    waiting: BTreeSet<(u64, K)>,
    /// Idle keys that are ahead of the current virtual time.
    ahead: BTreeSet<(u64, K)>,
    last_ticket: u64,
}

/// One key's waiting operations and virtual time.
#[derive(Debug)]
struct Flow<K: Ord + Clone> {
    time: u64,
    waiters: BTreeMap<u64, Waiter<K>>,
}

#[derive(Debug)]
struct Waiter<K: Ord + Clone> {
    cost: u64,
    wake: oneshot::Sender<Slot<K>>,
}

impl<K: Ord + Clone> FairQueue<K> {
    /// Creates a queue with all slots free.
    pub fn new(capacity: Capacity) -> Self {
        Self(Arc::new(Mutex::new(Queue {
            usage: Usage::none(capacity),
            virtual_time: 0,
            flows: BTreeMap::new(),
            waiting: BTreeSet::new(),
            ahead: BTreeSet::new(),
            last_ticket: 0,
        })))
    }

    /// Waits for a slot. `cost` is the expected duration relative to other operations, at least 1.
    ///
    /// Cancel safe: dropping the future removes the operation from the queue.
    pub async fn take(&self, key: K, cost: u64) -> Slot<K> {
        let (wake, woken) = oneshot::channel();
        let ticket = self.lock().enqueue(key.clone(), cost.max(1), wake);
        // Removes the waiter if this future is dropped.
        let _cancel_on_drop = CancelOnDrop { queue: self, key: key.clone(), ticket };

        self.assign_slots();
        match woken.await {
            Ok(slot) => slot,
            // This cannot happen, because a waiter is only removed when its future is dropped. If
            // it ever does, exceed the capacity rather than lose the request.
            Err(_) => {
                self.lock().usage.add(&key, 1);
                Slot { queue: self.clone(), key }
            }
        }
    }

    /// Assigns slots to waiters until there are no free slots or no waiters left.
    fn assign_slots(&self) {
        loop {
            let next = self.lock().next();
            let Some((key, wake)) = next else { return };
            // If the waiter is gone, the slot is dropped and freed. Dropping a slot takes the lock,
            // so the lock must not be held here.
            drop(wake.send(Slot { queue: self.clone(), key }));
        }
    }

    fn lock(&self) -> MutexGuard<'_, Queue<K>> {
        self.0.lock()
    }
}

impl<K: Ord + Clone> Queue<K> {
    fn enqueue(&mut self, key: K, cost: u64, wake: oneshot::Sender<Slot<K>>) -> u64 {
        self.last_ticket += 1;
        let ticket = self.last_ticket;

        let virtual_time = self.virtual_time;
        let flow = self
            .flows
            .entry(key.clone())
            .or_insert_with(|| Flow { time: virtual_time, waiters: BTreeMap::new() });
        if flow.waiters.is_empty() {
            self.ahead.remove(&(flow.time, key.clone()));
            flow.time = flow.time.max(virtual_time);
            self.waiting.insert((flow.time, key));
        }

        flow.waiters.insert(ticket, Waiter { cost, wake });
        ticket
    }

    fn cancel(&mut self, key: &K, ticket: u64) {
        let Some(flow) = self.flows.get_mut(key) else { return };
        if flow.waiters.remove(&ticket).is_some() && flow.waiters.is_empty() {
            let time = flow.time;
            self.waiting.remove(&(time, key.clone()));
            self.set_idle(key, time);
        }
    }

    /// Removes the next waiter and counts its slot as used.
    fn next(&mut self) -> Option<(K, oneshot::Sender<Slot<K>>)> {
        if self.usage.free() == 0 {
            return None;
        }

        // Only keys that already hold a slot can be skipped, so the search is short.
        let (time, key) =
            self.waiting.iter().find(|(_, key)| self.usage.can_have_slot(key)).cloned()?;
        let flow = self.flows.get_mut(&key)?;
        let (_, waiter) = flow.waiters.pop_first()?;
        let is_last = flow.waiters.is_empty();
        flow.time = time.saturating_add(waiter.cost);
        let next_time = flow.time;

        self.waiting.remove(&(time, key.clone()));
        self.virtual_time = self.virtual_time.max(time);
        if is_last {
            self.set_idle(&key, next_time);
        } else {
            self.waiting.insert((next_time, key.clone()));
        }

        self.usage.add(&key, 1);
        self.remove_idle();
        Some((key, waiter.wake))
    }

    /// Marks `key` as idle. The key is remembered only while its virtual time is ahead of the
    /// queue's.
    fn set_idle(&mut self, key: &K, time: u64) {
        if time > self.virtual_time {
            self.ahead.insert((time, key.clone()));
        } else {
            self.flows.remove(key);
        }
    }

    /// Removes idle keys that are no longer ahead, or all idle keys if the queue is unused.
    fn remove_idle(&mut self) {
        let is_unused = self.waiting.is_empty() && self.usage.total == 0;
        while let Some((time, _)) = self.ahead.first()
            && (is_unused || *time <= self.virtual_time)
            && let Some((_, key)) = self.ahead.pop_first()
        {
            self.flows.remove(&key);
        }
    }
}

impl<K: Ord + Clone> Drop for Slot<K> {
    fn drop(&mut self) {
        {
            let mut queue = self.queue.lock();
            queue.usage.remove(&self.key, 1);
            queue.remove_idle();
        }
        self.queue.assign_slots();
    }
}

/// Removes a waiter when its future is dropped. Does nothing if the waiter got its slot.
struct CancelOnDrop<'a, K: Ord + Clone> {
    queue: &'a FairQueue<K>,
    key: K,
    ticket: u64,
}

impl<K: Ord + Clone> Drop for CancelOnDrop<'_, K> {
    fn drop(&mut self) {
        self.queue.lock().cancel(&self.key, self.ticket);
    }
}

#[cfg(test)]
mod tests;
