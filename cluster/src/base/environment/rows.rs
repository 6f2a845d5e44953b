//! The part of sled's interface that the store uses, as traits. sled and the simulation implement
//! them.

use std::any::Any;

use sled::IVec;

pub(crate) type Pair = sled::Result<(IVec, IVec)>;
/// Rows in the order of their keys, readable from both ends.
pub(crate) type Range = Box<dyn DoubleEndedIterator<Item = Pair>>;
pub(crate) type Tree = Box<dyn OpenTree>;

/// A key with its new value, or `None` to remove it.
pub(crate) type Change = (IVec, Option<IVec>);

/// Changes to one tree that take effect together.
#[derive(Debug, Default, Clone)]
pub(crate) struct Batch(pub Vec<Change>);

impl Batch {
    pub(crate) fn insert(&mut self, key: impl Into<IVec>, value: impl Into<IVec>) {
        self.0.push((key.into(), Some(value.into())));
    }

    pub(crate) fn remove(&mut self, key: impl Into<IVec>) {
        self.0.push((key.into(), None));
    }
}

pub(crate) trait Db: Send + Sync {
    fn open_tree(&self, name: &str) -> sled::Result<Tree>;
    fn flush(&self) -> sled::Result<()>;
}

pub(crate) trait OpenTree: Any + Send + Sync {
    fn get(&self, key: &[u8]) -> sled::Result<Option<IVec>>;
    fn insert(&self, key: &[u8], value: &[u8]) -> sled::Result<()>;
    fn remove(&self, key: &[u8]) -> sled::Result<()>;
    fn apply_batch(&self, batch: Batch) -> sled::Result<()>;
    /// Returns the rows with keys from `low` (inclusive) to `high` (exclusive).
    fn range(&self, low: &[u8], high: &[u8]) -> Range;
}

impl Db for sled::Db {
    fn open_tree(&self, name: &str) -> sled::Result<Tree> {
        Ok(Box::new(sled::Db::open_tree(self, name)?))
    }

    fn flush(&self) -> sled::Result<()> {
        sled::Tree::flush(self).map(|_| ())
    }
}

impl OpenTree for sled::Tree {
    fn get(&self, key: &[u8]) -> sled::Result<Option<IVec>> {
        sled::Tree::get(self, key)
    }

    fn insert(&self, key: &[u8], value: &[u8]) -> sled::Result<()> {
        sled::Tree::insert(self, key, value).map(|_| ())
    }

    fn remove(&self, key: &[u8]) -> sled::Result<()> {
        sled::Tree::remove(self, key).map(drop)
    }

    fn apply_batch(&self, mut batch: Batch) -> sled::Result<()> {
        // For each of its own batches, sled writes to the disk twice. A single change needs no
        // batch.
        if batch.0.len() == 1
            && let Some((key, value)) = batch.0.pop()
        {
            return match value {
                Some(value) => sled::Tree::insert(self, key, value).map(drop),
                None => sled::Tree::remove(self, key).map(drop),
            };
        }
        let mut changes = sled::Batch::default();
        for (key, value) in batch.0 {
            match value {
                Some(value) => changes.insert(key, value),
                None => changes.remove(key),
            }
        }
        sled::Tree::apply_batch(self, changes)
    }

    fn range(&self, low: &[u8], high: &[u8]) -> Range {
        Box::new(sled::Tree::range(self, low..high))
    }
}
