//! The index of all chains, published as immutable snapshots.
//!
//! Readers run on low-priority threads, which a busy node may not schedule for seconds. They take
//! no lock, so applying an entry never waits for one of them.

use std::sync::Arc;

use arc_swap::ArcSwap;
use imbl::OrdMap;
use parking_lot::Mutex;

use super::chain::Chain;

/// Every chain, by key. Clones share unmodified data.
#[derive(Clone, Default)]
pub(super) struct Chains(OrdMap<Arc<[u8]>, Arc<Chain>>);

impl Chains {
    pub(super) fn get(&self, name: &[u8]) -> Option<&Chain> {
        self.0.get(name).map(Arc::as_ref)
    }

    pub(super) fn get_mut(&mut self, name: &[u8]) -> Option<&mut Chain> {
        self.0.get_mut(name).map(Arc::make_mut)
    }

    pub(super) fn get_or_create(&mut self, name: &[u8], created_by: u64) -> &mut Chain {
        let entry = self.0.entry(Arc::from(name));
        Arc::make_mut(entry.or_insert_with(|| Arc::new(Chain::new(created_by))))
    }

    pub(super) fn remove(&mut self, name: &[u8]) {
        self.0.remove(name);
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&[u8], &Chain)> {
        self.0.iter().map(|(name, chain)| (&**name, &**chain))
    }
}

/// Holds the newest snapshot of the chain index.
pub(super) struct PublishedChains {
    current: ArcSwap<Chains>,
    /// Serializes writers. Never held during I/O.
    writing: Mutex<()>,
}

impl PublishedChains {
    pub(super) fn new(chains: Chains) -> PublishedChains {
        PublishedChains { current: ArcSwap::from_pointee(chains), writing: Mutex::default() }
    }

    /// Returns a snapshot. Drop it soon, because it keeps compacted segments on disk.
    pub(super) fn load(&self) -> Arc<Chains> {
        self.current.load_full()
    }

    /// Changes a copy of the chains, and publishes it.
    pub(super) fn update<T>(&self, change: impl FnOnce(&mut Chains) -> T) -> T {
        let writing = self.writing.lock();
        let previous = self.load();
        let mut next = Chains::clone(&previous);
        let result = change(&mut next);
        self.current.store(Arc::new(next));

        // Unlock before `previous` is dropped, because freeing a whole tail of records can be slow.
        drop(writing);
        result
    }

    /// Changes one chain, if it exists. Background work updates one chain at a time, so that it
    /// never blocks appends for long.
    pub(super) fn update_chain(&self, name: &[u8], change: impl FnOnce(&mut Chain)) {
        self.update(|chains| {
            if let Some(chain) = chains.get_mut(name) {
                change(chain);
            }
        });
    }
}
