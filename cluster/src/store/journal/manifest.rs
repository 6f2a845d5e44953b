//! The manifest, which lists the journal's segments from oldest to newest.
//!
//! Replacing this file is the commit point of every seal and compaction. After a crash, unlisted
//! files are garbage, and a missing listed file is corruption.
//!
//! A spare copy is written second. After a crash it may be one commit behind, which is safe because
//! nothing relies on a commit until both copies are written.

use std::collections::BTreeSet;
use std::io;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::segment::chunk::SegmentFile;
use crate::base::environment::files::if_exists;
use crate::base::error::{DamagedPart, Fatal};
use crate::store::checked;
use crate::store::data_dir::DataDir;

const FILE: &str = "manifest";
const SPARE: &str = "manifest.spare";

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Manifest {
    /// Greater than the id of every segment that was ever listed.
    pub next_id: u64,
    pub segments: Vec<u64>,
}

fn disk_error(doing: &str, dir: &DataDir, error: &io::Error) -> Fatal {
    Fatal::disk(format!("{doing} {}", dir.display()), error)
}

impl Manifest {
    /// Reads the manifest in `dir`, repairs a damaged copy, and deletes unlisted files. Creates a
    /// manifest if the directory has no segments.
    pub(super) fn open(dir: &DataDir) -> Result<Manifest, Fatal> {
        let copies = [FILE, SPARE].map(|name| Manifest::read(dir, name));
        let manifest = match &copies {
            [Ok(Some(manifest)), _] => manifest.clone(),
            [Ok(None) | Err(Fatal::Damaged { .. }), Ok(Some(spare))] => {
                tracing::error!("the journal's manifest is damaged; restoring it from its spare");
                spare.clone()
            }
            [Err(error), _] | [_, Err(error)] => return Err(error.clone()),
            [Ok(None), Ok(None)] if list(dir)?.iter().any(|path| SegmentFile::is_segment(path)) => {
                let place = dir.join(FILE).display().to_string();
                return Err(Fatal::damaged(DamagedPart::Journal, place, "the file is missing"));
            }
            [Ok(None), Ok(None)] => Manifest::default(),
        };

        manifest.delete_unlisted(dir)?;
        if !copies.iter().all(|copy| matches!(copy, Ok(Some(copy)) if *copy == manifest)) {
            manifest.write(dir)?;
        }
        Ok(manifest)
    }

    fn read(dir: &DataDir, name: &str) -> Result<Option<Manifest>, Fatal> {
        let path = dir.join(name);
        let place = path.display().to_string();
        let bytes = if_exists(dir.files.read(&path))
            .map_err(|e| Fatal::reading(DamagedPart::Journal, &place, &e))?;
        let Some(bytes) = bytes else { return Ok(None) };

        checked::decode(b"", &bytes)
            .map(Some)
            .map_err(|e| Fatal::codec(DamagedPart::Journal, place, e))
    }

    /// After a failed write, returns whether this manifest may have reached the disk anyway.
    pub(super) fn may_be_stored(&self, dir: &DataDir) -> bool {
        !matches!(Manifest::read(dir, FILE), Ok(Some(stored)) if stored != *self)
    }

    /// Replaces the manifest. After an error, either version may be on disk.
    pub(super) fn write(&self, dir: &DataDir) -> Result<(), Fatal> {
        let bytes =
            checked::encode(b"", self).map_err(|e| Fatal::codec(DamagedPart::Journal, FILE, e))?;

        // A new segment's directory entry must be durable before the manifest refers to it.
        dir.files
            .sync_dir(dir)
            .and_then(|()| dir.replace(FILE, &bytes))
            .and_then(|()| dir.replace(SPARE, &bytes))
            .map_err(|e| disk_error("writing the manifest in", dir, &e))
    }

    /// Deletes files left behind by an interrupted seal or compaction.
    fn delete_unlisted(&self, dir: &DataDir) -> Result<(), Fatal> {
        let listed: BTreeSet<_> = self
            .segments
            .iter()
            .map(|id| SegmentFile::path(dir, *id))
            .chain([dir.join(FILE), dir.join(SPARE)])
            .collect();

        let mut unlisted = list(dir)?;
        unlisted.retain(|path| match SegmentFile::owner_of(path) {
            Some(segment) => !listed.contains(&segment),
            None => path.with_extension("") == dir.join(FILE) && !listed.contains(path),
        });
        if unlisted.is_empty() {
            return Ok(());
        }

        delete(dir, &unlisted).map_err(|e| disk_error("deleting unused files in", dir, &e))
    }
}

fn delete(dir: &DataDir, paths: &[PathBuf]) -> io::Result<()> {
    // Sync before deleting, so that a power loss cannot bring back a manifest that lists these
    // files. The previous process may have replaced the manifest without syncing the directory.
    dir.files.sync_dir(dir)?;
    for path in paths {
        if_exists(dir.files.remove_file(path))?;
    }
    Ok(())
}

fn list(dir: &DataDir) -> Result<Vec<PathBuf>, Fatal> {
    dir.files.files_in(dir).map_err(|e| disk_error("listing", dir, &e))
}
