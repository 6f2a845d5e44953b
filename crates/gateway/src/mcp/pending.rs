//! Tracks the calls that were held for approval on this replica. Retrying a held call can consume
//! its approval, just as `authrai_resume` does. The gateway recognizes such retries so that it can
//! first check that the upstream is alive.

use std::{
    collections::{BTreeMap, HashMap},
    hash::{BuildHasher, RandomState},
};

use parking_lot::Mutex;

use super::message::Message;
use crate::{limits, shared::CallerKey};

/// The most recently held calls. When a caller reaches its limit, its own oldest call is evicted.
#[derive(Default)]
pub struct PendingCalls {
    hasher: RandomState,
    index: Mutex<Index>,
}

#[derive(Default)]
struct Index {
    /// Maps the hash of each call to its position in `by_age`.
    by_caller: HashMap<CallerKey, HashMap<u64, u64>>,
    by_age: BTreeMap<u64, (CallerKey, u64)>,
}

impl PendingCalls {
    pub fn contains(&self, caller: &CallerKey, call: &Message) -> bool {
        // Skip hashing the arguments in the common case, where the caller has no held calls.
        if !self.index.lock().by_caller.contains_key(caller) {
            return false;
        }

        let hash = self.hash(call);
        self.index.lock().position(caller, hash).is_some()
    }

    pub fn insert(&self, caller: &CallerKey, call: &Message) {
        let hash = self.hash(call);
        self.index.lock().insert(caller, hash);
    }

    pub fn remove(&self, caller: &CallerKey, call: &Message) {
        let hash = self.hash(call);
        let mut index = self.index.lock();
        if let Some(position) = index.position(caller, hash) {
            index.remove(position);
        }
    }

    fn hash(&self, call: &Message) -> u64 {
        self.hasher.hash_one((&call.params["name"], &call.params["arguments"]))
    }
}

impl Index {
    fn position(&self, caller: &CallerKey, hash: u64) -> Option<u64> {
        self.by_caller.get(caller)?.get(&hash).copied()
    }

    fn insert(&mut self, caller: &CallerKey, hash: u64) {
        if let Some(position) = self.position(caller, hash).or_else(|| self.displaced_by(caller)) {
            self.remove(position);
        }

        let position = self.by_age.last_key_value().map_or(0, |(last, _)| last + 1);
        self.by_age.insert(position, (*caller, hash));
        self.by_caller.entry(*caller).or_default().insert(hash, position);
    }

    /// Returns the position of the call to evict, if a limit has been reached.
    fn displaced_by(&self, caller: &CallerKey) -> Option<u64> {
        if let Some(calls) = self.by_caller.get(caller)
            && calls.len() >= limits::PENDING_CALLS_PER_CALLER
        {
            return calls.values().min().copied();
        }

        let oldest = self.by_age.keys().next()?;
        (self.by_age.len() >= limits::PENDING_CALLS_MAX).then_some(*oldest)
    }

    fn remove(&mut self, position: u64) {
        let Some((caller, hash)) = self.by_age.remove(&position) else { return };
        let Some(calls) = self.by_caller.get_mut(&caller) else { return };

        calls.remove(&hash);
        if calls.is_empty() {
            self.by_caller.remove(&caller);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_caller_at_its_limit_displaces_only_its_own_oldest_call() {
        let bystander = 1;
        let flooder = 2;
        let mut index = Index::default();

        index.insert(&bystander, 0);
        for hash in 0..=limits::PENDING_CALLS_PER_CALLER as u64 {
            index.insert(&flooder, hash);
            index.insert(&flooder, hash);
        }

        assert!(index.position(&bystander, 0).is_some());
        assert!(index.position(&flooder, 0).is_none());
        assert_eq!(index.by_age.len(), limits::PENDING_CALLS_PER_CALLER + 1);
    }

    #[test]
    fn a_full_index_forgets_only_its_oldest_call() {
        let mut index = Index::default();
        for caller in 0..=limits::PENDING_CALLS_MAX {
            index.insert(&(caller as CallerKey), 0);
        }

        assert!(index.position(&0, 0).is_none());
        assert_eq!(index.by_caller.len(), limits::PENDING_CALLS_MAX);
    }
}
