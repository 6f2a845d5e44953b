//! A map indexed by expiry time.

use std::sync::Arc;

use imbl::{OrdMap, OrdSet};

use crate::Millis;

/// A value with an expiry time.
pub trait Expires {
    /// Returns when the value expires.
    fn expires_at(&self) -> Millis;
}

impl Expires for Millis {
    fn expires_at(&self) -> Millis {
        *self
    }
}

impl<T> Expires for (T, Millis) {
    fn expires_at(&self) -> Millis {
        let (_, expires_at) = self;
        *expires_at
    }
}

impl<T: Expires> Expires for Arc<T> {
    fn expires_at(&self) -> Millis {
        self.as_ref().expires_at()
    }
}

/// A map whose entries expire.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Expiring<K: Ord, V> {
    values: OrdMap<K, V>,
    by_expiry: OrdSet<(Millis, K)>,
}

impl<K: Ord, V> Default for Expiring<K, V> {
    fn default() -> Self {
        Self { values: OrdMap::new(), by_expiry: OrdSet::new() }
    }
}

impl<K: Ord + Clone, V: Expires + Clone> Expiring<K, V> {
    /// Returns the value of `key`, expired or not.
    pub fn get(&self, key: &K) -> Option<&V> {
        self.values.get(key)
    }

    /// Returns the number of entries.
    pub fn len(&self) -> usize {
        self.values.len()
    }

    /// Returns whether there are no entries.
    pub fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    /// Iterates over all entries in key order.
    pub fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        self.values.iter()
    }

    /// Iterates over the entries in `first..=last`.
    pub(crate) fn range(&self, first: K, last: K) -> impl Iterator<Item = (&K, &V)> {
        self.values.range(first..=last)
    }

    /// Returns the keys that have expired by `at`, earliest first.
    pub(crate) fn expired(&self, at: Millis) -> impl Iterator<Item = &K> {
        let expired = self.by_expiry.iter().take_while(move |(expires_at, _)| *expires_at <= at);
        expired.map(|(_, key)| key)
    }

    /// Inserts a value, returning the previous one.
    pub(crate) fn insert(&mut self, key: K, value: V) -> Option<V> {
        let expires_at = value.expires_at();
        let old = self.values.insert(key.clone(), value);

        let old_expiry = old.as_ref().map(V::expires_at);
        if old_expiry != Some(expires_at) {
            if let Some(old_expiry) = old_expiry {
                self.by_expiry.remove(&(old_expiry, key.clone()));
            }
            self.by_expiry.insert((expires_at, key));
        }
        old
    }

    /// Removes and returns the value of `key`.
    pub(crate) fn remove(&mut self, key: &K) -> Option<V> {
        let old = self.values.remove(key)?;
        self.by_expiry.remove(&(old.expires_at(), key.clone()));
        Some(old)
    }
}
