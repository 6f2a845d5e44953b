//! State shared by the simulated nodes: their disks, the links between them, and the nodes that
//! have died.

use std::collections::BTreeMap;

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;

use super::disk::Disk;
use super::network::Links;
use crate::lease::{Rule, Rules};

#[derive(Default)]
pub struct Shared {
    disks: Mutex<BTreeMap<u64, Disk>>,
    links: Mutex<Links>,
    crashed: Mutex<Vec<u64>>,
    pub news: Notify,
    rules: Mutex<Rules>,
    counts: Mutex<BTreeMap<&'static str, u64>>,
}

impl Shared {
    pub fn disk(&self, node: u64) -> Disk {
        let mut disks = self.disks.lock();
        disks.entry(node).or_insert_with(|| Disk::new(node)).clone()
    }

    /// Puts `disk` into `node`, which must be down, and returns its previous disk.
    pub fn swap_disk(&self, node: u64, disk: Disk) -> Disk {
        self.disks.lock().insert(node, disk).expect("it had a disk")
    }

    /// Disables `rule` on every node.
    pub fn without(&self, rule: Rule) {
        *self.rules.lock() = Rules::without(rule);
    }

    pub fn rules(&self) -> Rules {
        *self.rules.lock()
    }

    /// Counts an event that long runs must produce.
    pub fn count(&self, what: &'static str) {
        *self.counts().entry(what).or_default() += 1;
    }

    pub fn counts(&self) -> MutexGuard<'_, BTreeMap<&'static str, u64>> {
        self.counts.lock()
    }

    pub fn links(&self) -> MutexGuard<'_, Links> {
        self.links.lock()
    }

    /// Reports that `node` died during an operation.
    pub fn crashed(&self, node: u64) {
        self.crashed.lock().push(node);
        self.news.notify_one();
    }

    pub fn take_crashed(&self) -> Vec<u64> {
        std::mem::take(&mut *self.crashed.lock())
    }
}
