//! The log entries that this node skips: those requested for this run, and those skipped earlier.
//!
//! Skipped entries are recorded in the store, so later runs replay the log identically without a
//! new request. A separate file holds a copy in case the store is rebuilt. The store also records
//! the last applied command, so a command that this node was able to apply is never skipped. Both
//! are written after the commands' records are in the journal.

use std::collections::BTreeMap;

use super::data_dir::DataDir;
use super::database::{Store, read_value};
use super::keys;
use crate::base::codec;
use crate::base::codec::CodecError;
use crate::base::environment::files::if_exists;
use crate::base::environment::runtime::blocking;
use crate::base::error::{DamagedPart, Fatal};
use crate::base::skip::SkipEntry;

pub(crate) const FILE: &str = "skipped";

/// The entries to skip, by index.
pub(crate) struct Skips {
    requested: BTreeMap<u64, [u8; 32]>,
    recorded: BTreeMap<u64, [u8; 32]>,
    /// Whether `recorded` has an entry that is missing from the store or the file.
    unsaved: bool,
    /// The index of the last command that this node has applied or skipped, as recorded in the
    /// store.
    applied: u64,
    data_dir: DataDir,
}

impl Skips {
    /// Loads the recorded entries from `data_dir` and `store`, and adds the requested ones, which
    /// must not conflict.
    pub(crate) fn open(
        data_dir: &DataDir,
        store: &Store,
        requested: &[SkipEntry],
    ) -> Result<Skips, Fatal> {
        let doing = "reading the skipped entries";
        let mut recorded: BTreeMap<_, _> = store
            .with(|trees| read_value(&trees.meta, keys::SKIPS, PLACE, doing))?
            .unwrap_or_default();
        let copied = read_copy(data_dir);
        let unsaved = recorded != copied;
        recorded.extend(copied);

        let applied = store.with(|trees| read_value(&trees.meta, keys::APPLIED, PLACE, doing))?;
        let mut skips = Skips {
            requested: BTreeMap::new(),
            recorded,
            unsaved,
            applied: applied.unwrap_or(0),
            data_dir: data_dir.clone(),
        };

        for entry in requested {
            let recorded = skips.recorded.get(&entry.index).copied();
            let duplicate = skips.requested.insert(entry.index, entry.sha256);
            if recorded.or(duplicate).is_some_and(|sha256| sha256 != entry.sha256) {
                return Err(rejected(entry, "a different command was given for the same index"));
            }
        }
        Ok(skips)
    }

    /// Returns an error if this node has already applied the requested entry.
    pub(crate) fn check_applied(&self, entry: &SkipEntry) -> Result<(), Fatal> {
        if entry.index > self.applied || self.recorded.contains_key(&entry.index) {
            return Ok(());
        }
        Err(rejected(entry, "this node has already applied this entry, or a later one"))
    }

    /// Returns whether to skip the command at `index`. A request with a different hash is an error.
    pub(crate) fn covers(&self, index: u64, command: &[u8]) -> Result<bool, Fatal> {
        let Some(requested) = self.entry_at(index) else { return Ok(false) };
        if SkipEntry::of(index, command) == requested {
            return Ok(true);
        }
        Err(rejected(&requested, "the command at this index has a different hash"))
    }

    /// Returns an error if a skip is requested for `index`, whose entry has no command.
    pub(crate) fn reject_at(&self, index: u64) -> Result<(), Fatal> {
        let Some(requested) = self.entry_at(index) else { return Ok(()) };
        Err(rejected(&requested, "the entry at this index is not a command"))
    }

    pub(super) fn entry_at(&self, index: u64) -> Option<SkipEntry> {
        let sha256 = *self.requested.get(&index).or_else(|| self.recorded.get(&index))?;
        Some(SkipEntry { index, sha256 })
    }

    /// Returns the entries requested for this run.
    pub(crate) fn requested(&self) -> impl Iterator<Item = SkipEntry> {
        self.requested.iter().map(|(index, sha256)| SkipEntry { index: *index, sha256: *sha256 })
    }

    /// Marks the entry as skipped. [`Skips::save`] persists it.
    pub(crate) fn record(&mut self, entry: SkipEntry) {
        if self.recorded.insert(entry.index, entry.sha256).is_none() {
            self.unsaved = true;
        }
    }

    /// Writes the recorded entries, if they have changed.
    pub(crate) fn save(&mut self, store: &Store) -> Result<(), Fatal> {
        if !std::mem::take(&mut self.unsaved) {
            return Ok(());
        }

        blocking(|| {
            store.put_meta(keys::SKIPS, &self.recorded, WRITING)?;
            let bytes = codec::encode(&self.recorded).map_err(damaged)?;
            self.data_dir.replace(FILE, &bytes).map_err(|error| Fatal::disk(WRITING, &error))
        })
    }

    /// Notes the index of the last applied or skipped command, for the store's next sync.
    pub(crate) fn note_applied(&mut self, store: &Store, applied: u64) {
        if applied > self.applied {
            store.note_applied(applied);
            self.applied = applied;
        }
    }
}

/// Used in error messages.
const PLACE: &str = "the skipped entries";
const WRITING: &str = "writing the skipped entries";

fn rejected(entry: &SkipEntry, why: &'static str) -> Fatal {
    Fatal::SkipRejected { entry: *entry, why }
}

fn damaged(error: CodecError) -> Fatal {
    Fatal::codec(DamagedPart::Mark, PLACE, error)
}

/// Reads the file's copy of the skipped entries. A missing or unreadable file counts as empty. If
/// the store has lost an entry too, the node halts there until an operator requests the skip again.
fn read_copy(data_dir: &DataDir) -> BTreeMap<u64, [u8; 32]> {
    let path = data_dir.join(FILE);
    let entries = match if_exists(data_dir.files.read(&path)) {
        Ok(Some(bytes)) => codec::decode(&bytes).map_err(|e| damaged(e).into()),
        Ok(None) => Ok(BTreeMap::new()),
        Err(error) => Err(error),
    };

    entries.unwrap_or_else(|error| {
        let error = error.to_string();
        tracing::warn!(path = %path.display(), error, "cannot read the skipped entries");
        BTreeMap::new()
    })
}
