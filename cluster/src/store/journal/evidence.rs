//! Keeps copies of damaged segments, which may show tampering or contain recoverable records.
//!
//! ```text
//! damaged-ID.segment    the segment, as the repair found it
//! damaged-ID.contents   its table of contents
//! damaged-ID.inventory  the chains in it; written last
//! ```
//!
//! Individual records cannot be erased from a damaged file, so the whole copy is deleted as soon as
//! any of its records is removed from the journal. The file is copied rather than moved, because
//! readers may still be using it.

use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use serde::{Deserialize, Serialize};

use super::JournalShared;
use super::segment::Segment;
use crate::base::environment::files::if_exists;
use crate::base::error::Fatal;
use crate::base::limits::JOURNAL_DAMAGED_COPIES_MAX;
use crate::store::checked;

const PREFIX: &str = "damaged-";
const INVENTORY: &str = "inventory";
/// The granularity of disk read errors.
const PAGE_BYTES: usize = 4 * 1024;

/// Describes the contents of a damaged segment's copy.
#[derive(Serialize, Deserialize)]
struct Inventory {
    /// Whether the repair left a gap, so that the copy is all that remains of some records.
    left_gap: bool,
    chains: Vec<OldestRecord>,
}

#[derive(Serialize, Deserialize)]
struct OldestRecord {
    chain: Vec<u8>,
    created_by: u64,
    seq: u64,
}

impl JournalShared {
    /// Copies `segment` before a repair replaces it. This is best effort, because failing the
    /// repair would block reads and erasure. The caller must hold the `compacting` lock.
    pub(super) fn keep_evidence(&self, segment: &Arc<Segment>, left_gap: bool) {
        let id = segment.file.id;
        if segment.live_records() < u64::from(segment.footer.records) {
            tracing::warn!(segment = id, "not keeping a damaged segment that has pruned records");
            return;
        }

        self.may_have_evidence.store(true, Ordering::Relaxed);
        let name = format!("{PREFIX}{id:016x}");
        match self.write_evidence(&name, segment, left_gap) {
            Ok(()) => {
                let path = self.dir.join(format!("{name}.segment"));
                tracing::warn!(path = %path.display(), "kept a copy of a damaged segment");
            }
            Err(error) => tracing::error!(segment = id, %error, "cannot copy a damaged segment"),
        }

        if let Err(error) = self.prune_evidence() {
            tracing::warn!(%error, "cannot prune the copies of damaged segments; retrying later");
        }
    }

    fn write_evidence(&self, name: &str, segment: &Arc<Segment>, left_gap: bool) -> io::Result<()> {
        let path = self.dir.join(name);
        self.copy_readable(&segment.file.path, &path.with_extension("segment"))?;
        self.copy_readable(&segment.file.toc().path, &path.with_extension("contents"))?;

        let sources = self.live_runs(std::slice::from_ref(segment));
        let chains = sources.into_iter().map(|source| OldestRecord {
            chain: source.chain,
            created_by: source.created_by,
            seq: source.run.first,
        });
        let inventory = Inventory { left_gap, chains: chains.collect() };
        let bytes = checked::encode(b"", &inventory).map_err(io::Error::other)?;
        self.dir.replace(&format!("{name}.{INVENTORY}"), &bytes)
    }

    /// Copies a file, if it exists. Unreadable pages become zeros.
    fn copy_readable(&self, from: &Path, to: &Path) -> io::Result<()> {
        let Some(original) = if_exists(self.dir.files.open(from))? else { return Ok(()) };
        let size = original.size()?;

        // Remove `to` instead of overwriting it. In a stopped node's working copy, it may be a link
        // into the real data directory.
        if_exists(self.dir.files.remove_file(to))?;
        let mut copy = self.dir.files.create(to)?;

        let mut buffer = [0_u8; PAGE_BYTES];
        for offset in (0..size).step_by(PAGE_BYTES) {
            let page = &mut buffer[..(size - offset).min(PAGE_BYTES as u64) as usize];
            if original.read_exact_at(page, offset).is_err() {
                page.fill(0);
            }
            copy.write_all(page)?;
        }
        copy.sync_all()
    }

    /// Deletes the copies that contain a removed record, are unfinished, or exceed the limit. The
    /// caller must hold the `compacting` lock.
    pub(super) fn prune_evidence(&self) -> Result<(), Fatal> {
        if !self.may_have_evidence.load(Ordering::Relaxed) {
            return Ok(());
        }

        self.delete_expired_copies().map_err(|error| {
            Fatal::disk(format!("deleting {}*", self.dir.join(PREFIX).display()), &error)
        })
    }

    fn delete_expired_copies(&self) -> io::Result<()> {
        let mut files = self.dir.files.files_in(&self.dir)?;
        files.retain(|path| {
            path.file_name().is_some_and(|name| name.to_string_lossy().starts_with(PREFIX))
        });

        let kept = self.inventories_to_keep(&files);
        files.retain(|path| !kept.contains(&path.with_extension(INVENTORY)));
        for path in &files {
            if_exists(self.dir.files.remove_file(path))?;
        }

        self.may_have_evidence.store(!kept.is_empty(), Ordering::Relaxed);
        Ok(())
    }

    /// Selects the copies to keep, preferring those with lost records, and then newer ones.
    fn inventories_to_keep(&self, files: &[PathBuf]) -> Vec<PathBuf> {
        let mut retained = Vec::new();
        for path in files {
            if path.extension().is_some_and(|extension| extension == INVENTORY)
                && let Ok(bytes) = self.dir.files.read(path)
                && let Ok(inventory) = checked::decode::<Inventory>(b"", &bytes)
                && inventory.chains.iter().all(|oldest| self.retains(oldest))
            {
                retained.push((inventory.left_gap, path.clone()));
            }
        }

        retained.sort();
        retained.into_iter().rev().take(JOURNAL_DAMAGED_COPIES_MAX).map(|(_, path)| path).collect()
    }

    fn retains(&self, record: &OldestRecord) -> bool {
        let chains = self.chains.load();
        let Some(chain) = chains.get(&record.chain) else { return false };
        chain.created_by == record.created_by && chain.first <= record.seq
    }
}
