//! Stops sled from destroying the data that follows corruption in its file.
//!
//! sled treats a bad checksum near the end of its file as a torn write, and zeroes everything after
//! it. The [sync mark](super::log::sync_mark) reveals the loss, but this node may have held the
//! last copy. Startup therefore scans the file first. If it finds corruption, it copies the file
//! and keeps that original until all checks have passed. Backing up a stopped node reads the
//! original and repairs a working copy.

use std::io;
use std::path::{Path, PathBuf};

use super::data_dir::DataDir;
use super::database::open_error;
use super::sled_format::{self, CorruptSpot, CorruptionKind};
use crate::base::environment::files::Files;
use crate::base::error::{DamagedPart, is_unreadable};
use crate::base::limits::STORE_SEGMENT_BYTES;
use crate::base::start_error::StartError;

const FILE: &str = "store/db";
const ORIGINAL: &str = "store/db.original";

/// The corruption found in a store's file.
#[derive(Default)]
pub(crate) struct CorruptionScan {
    /// Pairs of segment number and corrupt spot. Offsets are relative to the file.
    spots: Vec<(Option<u64>, CorruptSpot)>,
    newest_segment: u64,
}

impl CorruptionScan {
    /// Scans the file returned by [`source`], skipping unreadable segments.
    pub(crate) fn find(dir: &DataDir) -> io::Result<CorruptionScan> {
        CorruptionScan::in_file(&dir.files, &source(dir))
    }

    fn in_file(files: &Files, path: &Path) -> io::Result<CorruptionScan> {
        let mut scan = CorruptionScan::default();
        if !files.exists(path) {
            return Ok(scan);
        }

        let file = files.open(path)?;
        let size = file.size()?;
        let mut buffer = vec![0; STORE_SEGMENT_BYTES];
        for start in (0..size).step_by(STORE_SEGMENT_BYTES) {
            let bytes = &mut buffer[..(size - start).min(STORE_SEGMENT_BYTES as u64) as usize];
            match file.read_exact_at(bytes, start) {
                Err(error) if is_unreadable(&error) => continue,
                read => read?,
            }

            let (number, spots) = sled_format::examine(bytes);
            scan.newest_segment = scan.newest_segment.max(number.unwrap_or(0));
            for spot in spots {
                scan.spots.push((number, CorruptSpot { at: start + spot.at, ..spot }));
            }
        }
        Ok(scan)
    }

    /// Returns the number of flipped bits that [`CorruptionScan::copy_repaired`] corrects.
    pub(crate) fn flipped_bits(&self) -> u64 {
        self.spots.iter().filter(|(_, spot)| spot.kind != CorruptionKind::Gap).count() as u64
    }

    /// Returns whether there is uncorrectable corruption followed by intact data.
    pub(crate) fn has_gaps(&self) -> bool {
        self.spots.iter().any(|(_, spot)| spot.kind == CorruptionKind::Gap)
    }

    /// Returns the offset of a flipped bit that would make sled drop the newest writes. The sync
    /// mark may not reveal that data loss, because a power failure can roll the mark back.
    fn recent_flipped_bit(&self) -> Option<u64> {
        self.spots.iter().find_map(|(segment, spot)| {
            let is_recent = segment.is_some_and(|segment| segment + 1 >= self.newest_segment);
            (is_recent && spot.kind == CorruptionKind::Bit).then_some(spot.at)
        })
    }

    /// Copies the store from `from` to `to`, correcting flipped bits. With `past_gaps`, sled also
    /// reads past other corruption, so the copy may lack some writes or have corrupt rows.
    pub(crate) fn copy_repaired(
        &self,
        from: &DataDir,
        to: &DataDir,
        past_gaps: bool,
    ) -> io::Result<()> {
        to.files.create_dir_all(&to.join("store"))?;
        let source = source(from);
        if !from.files.exists(&source) {
            return Ok(());
        }

        copy(&from.files, &source, &to.join(FILE))?;
        let file = to.files.open_to_change(&to.join(FILE))?;
        let mut is_patched = false;
        for (_, spot) in &self.spots {
            if past_gaps || spot.kind != CorruptionKind::Gap {
                file.write_all_at(&spot.patch, spot.at)?;
                is_patched = true;
            }
        }

        // sled's snapshots index the unmodified file, so copy them only if it is unchanged.
        if !is_patched && source.ends_with(FILE) {
            for path in from.files.files_in(&from.join("store"))? {
                let name = path.file_name().unwrap_or_default();
                if name.as_encoded_bytes().starts_with(b"snap.") {
                    copy(&from.files, &path, &to.join("store").join(name))?;
                }
            }
        }
        Ok(())
    }
}

/// Returns the path of the most complete store file in `dir`.
fn source(dir: &DataDir) -> PathBuf {
    let original = dir.join(ORIGINAL);
    if dir.files.exists(&original) { original } else { dir.join(FILE) }
}

/// Scans the store before a node opens it, and preserves the original if sled could destroy data.
pub(crate) fn guard(dir: &DataDir) -> Result<(), StartError> {
    let path = dir.join(FILE);
    dir.files.drop_cached_pages(&path).map_err(|e| open_error(dir, &e))?;

    let scan = CorruptionScan::in_file(&dir.files, &path).map_err(|e| open_error(dir, &e))?;
    if let Some(at) = scan.recent_flipped_bit() {
        return Err(StartError::Damaged {
            what: DamagedPart::Store,
            place: path.display().to_string(),
            detail: format!("a bit in byte {at} is flipped"),
        });
    }

    if !scan.spots.is_empty() && !dir.files.exists(&dir.join(ORIGINAL)) {
        keep_original(dir).map_err(|e| StartError::io(dir, &path, "copying", &e))?;
    }
    Ok(())
}

fn keep_original(dir: &DataDir) -> io::Result<()> {
    let unfinished = dir.join("store/db.tmp");
    let copied = copy(&dir.files, &dir.join(FILE), &unfinished);
    if let Err(error) = copied.and_then(|()| dir.files.open(&unfinished)?.sync_all()) {
        // Remove the partial copy. On a full disk, it would take up the last free space.
        let _ = dir.files.remove_file(&unfinished);
        return Err(error);
    }

    dir.files.rename(&unfinished, &dir.join(ORIGINAL))?;
    dir.files.sync_dir(&dir.join("store"))
}

/// Deletes the original once the store is known to be complete, and before the log changes.
pub(crate) fn discard_original(dir: &DataDir) -> io::Result<()> {
    if dir.files.exists(&dir.join(ORIGINAL)) {
        dir.files.remove_file(&dir.join(ORIGINAL))?;
        dir.files.sync_dir(&dir.join("store"))?;
    }
    Ok(())
}

fn copy(files: &Files, from: &Path, to: &Path) -> io::Result<()> {
    let mut from = io::BufReader::with_capacity(STORE_SEGMENT_BYTES, files.open(from)?);
    io::copy(&mut from, &mut files.create(to)?)?;
    Ok(())
}
