//! The open store: sled's trees and the underlying file.

use std::fs::TryLockError;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use parking_lot::RwLock;
use serde::{Serialize, de::DeserializeOwned};

use super::data_dir::DataDir;
use super::keys;
use crate::base::codec;
use crate::base::environment::files::File;
use crate::base::environment::rows::{Db, Tree, sled_config};
use crate::base::environment::sled_files;
use crate::base::error::{DamagedPart, Fatal, panic_message};
use crate::base::limits::{RETRY_PAUSE, STORE_RELEASE_MAX, STORE_SEGMENT_BYTES};
use crate::base::start_error::StartError;

pub(crate) struct Trees {
    pub db: Box<dyn Db>,
    pub log: Tree,
    pub meta: Tree,
}

impl Trees {
    fn open(db: Box<dyn Db>) -> sled::Result<Trees> {
        Ok(Trees { log: db.open_tree("log")?, meta: db.open_tree("meta")?, db })
    }
}

/// The store, until it is closed.
pub(crate) struct Store {
    trees: RwLock<Option<Trees>>,
    /// A second handle to sled's file, used to fsync it. sled's flush only starts page write-back
    /// (`sync_file_range`), which survives a process crash but not a power loss. A failed
    /// write-back is reported to every open handle, so this handle sees the error even if sled saw
    /// it first.
    file: File,
    /// The index of the last applied command, or 0 if it is already written.
    unwritten_applied: AtomicU64,
    #[cfg(test)]
    pub fail_sync: std::sync::atomic::AtomicBool,
}

impl Store {
    /// Opens the store in `data_dir`, creating it if necessary.
    pub(crate) fn open(data_dir: &DataDir, cache_bytes: u64) -> Result<Store, StartError> {
        let dir = data_dir.join("store");
        let config =
            sled_config(&dir).cache_capacity(cache_bytes).segment_size(STORE_SEGMENT_BYTES);
        let db = open_sled(data_dir, &config)?;
        let trees = Trees::open(db).map_err(|e| {
            StartError::fatal(data_dir, Fatal::sled(DamagedPart::Store, "opening the store", e))
        })?;

        let path = dir.join("db");
        let file = data_dir
            .files
            .open(&path)
            .map_err(|e| StartError::io(data_dir, &path, "opening", &e))?;
        data_dir.files.sync_dir(&dir).map_err(|e| StartError::io(data_dir, &dir, "syncing", &e))?;

        Ok(Store {
            trees: RwLock::new(Some(trees)),
            file,
            unwritten_applied: AtomicU64::new(0),
            #[cfg(test)]
            fail_sync: std::sync::atomic::AtomicBool::new(false),
        })
    }

    /// Runs `f` on the store's trees. Fails if the store is closed.
    pub(crate) fn with<R>(&self, f: impl FnOnce(&Trees) -> Result<R, Fatal>) -> Result<R, Fatal> {
        let trees = self.trees.read();
        f(trees.as_ref().ok_or(Fatal::Closed)?)
    }

    /// Stores `value` under `key` in the `meta` tree. `doing` is used in error messages.
    pub(crate) fn put_meta(
        &self,
        key: &[u8],
        value: &impl Serialize,
        doing: &str,
    ) -> Result<(), Fatal> {
        let bytes = codec::encode(value)
            .map_err(|e| Fatal::codec(DamagedPart::Mark, key.escape_ascii().to_string(), e))?;
        self.with(|trees| {
            trees.meta.insert(key, &bytes).map_err(|e| Fatal::sled(DamagedPart::Mark, doing, e))
        })
    }

    /// Records the index of the last applied command, for the next sync to write. Unlike a write to
    /// sled, this never waits for the disk.
    pub(crate) fn note_applied(&self, index: u64) {
        self.unwritten_applied.store(index, Ordering::Release);
    }

    /// Writes the index from [`Store::note_applied`], if there is a new one.
    pub(crate) fn write_applied(&self) -> Result<(), Fatal> {
        match self.unwritten_applied.swap(0, Ordering::Acquire) {
            0 => Ok(()),
            index => self.put_meta(keys::APPLIED, &index, "writing the applied index"),
        }
    }

    /// Makes all earlier writes durable across a power loss.
    pub(crate) fn sync(&self) -> Result<(), Fatal> {
        self.write_applied()?;
        self.with(|trees| {
            trees
                .db
                .flush()
                .map_err(|e| Fatal::sled(DamagedPart::Store, "flushing the store", e))?;
            #[cfg(test)]
            if self.fail_sync.load(Ordering::SeqCst) {
                return Err(Fatal::disk("syncing the store", &std::io::ErrorKind::Other.into()));
            }
            self.file.sync_data().map_err(|e| Fatal::disk("syncing the store", &e))
        })
    }

    pub(crate) fn size_bytes(&self) -> u64 {
        self.file.size().unwrap_or(0)
    }

    /// Closes the store for all users and waits until sled has released the file.
    pub(crate) fn close(&self) {
        let trees = self.trees.write().take();
        if trees.is_none() {
            return;
        }
        drop(trees);

        // sled releases its lock a moment later, when its last background task exits.
        let until = Instant::now() + STORE_RELEASE_MAX;
        while let Err(TryLockError::WouldBlock) = self.file.try_lock() {
            if Instant::now() >= until {
                tracing::warn!("sled did not release the store's file in time");
                return;
            }
            std::thread::sleep(RETRY_PAUSE);
        }
        if let Err(error) = self.file.unlock() {
            tracing::warn!(%error, "cannot unlock the store");
        }
    }
}

/// Returns the value under `key`. `place` and `doing` are used in error messages.
pub(crate) fn read_value<T: DeserializeOwned>(
    tree: &Tree,
    key: &[u8],
    place: &str,
    doing: &str,
) -> Result<Option<T>, Fatal> {
    let bytes = tree.get(key).map_err(|e| Fatal::sled_read(DamagedPart::Mark, doing, e))?;
    let Some(bytes) = bytes else { return Ok(None) };
    codec::decode(&bytes).map(Some).map_err(|e| Fatal::codec(DamagedPart::Mark, place, e))
}

/// Returns the error for a store that cannot be opened: corruption if part of it is unreadable, and
/// `error` otherwise.
pub(crate) fn open_error(data_dir: &DataDir, error: &std::io::Error) -> StartError {
    let dir = data_dir.join("store");
    match sled_files::log_read_error(&*data_dir.files, &dir) {
        Some(e) => {
            let place = dir.display().to_string();
            StartError::fatal(data_dir, Fatal::reading(DamagedPart::Store, place, &e))
        }
        None => StartError::io(data_dir, &dir, "opening", error),
    }
}

/// Opens sled. Some corruption makes sled panic; the panic is returned as an error.
fn open_sled(data_dir: &DataDir, config: &sled::Config) -> Result<Box<dyn Db>, StartError> {
    let dir = data_dir.join("store");
    let until = Instant::now() + STORE_RELEASE_MAX;

    loop {
        let opened = catch_unwind(AssertUnwindSafe(|| data_dir.files.open_db(&dir, config)));
        match opened.map_err(|panic| unopenable(&dir, &panic_message(&*panic)))? {
            Ok(db) => return Ok(db),
            // This process holds the directory lock, so sled's lock can only belong to an earlier
            // node in this process. Wait for that node to release it.
            Err(sled::Error::Io(e))
                if e.to_string().contains("could not acquire lock") && Instant::now() < until =>
            {
                std::thread::sleep(RETRY_PAUSE);
            }
            Err(sled::Error::Io(e)) => return Err(open_error(data_dir, &e)),
            Err(e) => return Err(unopenable(&dir, &e.to_string())),
        }
    }
}

fn unopenable(dir: &Path, reason: &str) -> StartError {
    StartError::Damaged {
        what: DamagedPart::Store,
        place: dir.display().to_string(),
        detail: format!("the store cannot be opened: {reason}"),
    }
}
