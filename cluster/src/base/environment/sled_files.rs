//! Repairs a sled database's auxiliary files after an interrupted startup.
//!
//! sled writes three kinds of files next to its log. All of them can be regenerated:
//!
//! - `snap.<lsn>.generating` is written on every startup and renamed to `snap.<lsn>` once synced.
//!   It is never valid under its temporary name, yet sled treats it as the newest snapshot.
//! - `snap.<lsn>` speeds up startup. Without one, sled reads its whole log.
//! - `conf` holds this binary's constant settings and is never synced. sled fails to open if it is
//!   truncated.
//!
//! Corrupt files of these kinds are therefore deleted before opening sled, which recreates them.

use std::io;
use std::path::{Path, PathBuf};

use super::files::{FileSystem, if_exists};
use crate::base::error::is_unreadable;

const GENERATING: &str = ".generating";
const SNAPSHOT: &str = "snap.";
const CONF: &str = "conf";
const LOG: &str = "db";
/// A snapshot ends with its uncompressed length, followed by a checksum that does not cover that
/// length.
const LENGTH_BYTES: usize = 8;

/// Removes any files in `dir` that would prevent sled from opening.
pub(crate) fn remove_damaged(files: &dyn FileSystem, dir: &Path) -> io::Result<()> {
    let mut damaged = Vec::new();
    let mut snapshots = Vec::new();
    for (path, name) in list_files(files, dir)? {
        if name.starts_with(SNAPSHOT) && name.ends_with(GENERATING) {
            damaged.push(path);
        } else if name.starts_with(SNAPSHOT) {
            snapshots.push(path);
        } else if name == CONF && !is_intact(files, &path, 0)? {
            tracing::warn!(
                path = %path.display(),
                "the store's settings file is damaged and will be recreated"
            );
            damaged.push(path);
        }
    }

    // sled reads only the newest snapshot. The names sort by age.
    snapshots.sort();
    if let Some(newest) = snapshots.last()
        && !is_intact(files, newest, LENGTH_BYTES)?
    {
        tracing::warn!(
            path = %newest.display(),
            "the store's index is damaged and will be rebuilt from its log"
        );
        // An older snapshot would not match the log. Remove the newest last, so that the corruption
        // is detected again if the process dies midway.
        damaged.append(&mut snapshots);
    }

    for path in &damaged {
        files.remove_file(path)?;
    }
    if damaged.is_empty() { Ok(()) } else { files.sync_dir(dir) }
}

/// Syncs the settings file, which sled creates when it opens the database but does not sync.
pub(crate) fn sync_settings(files: &dyn FileSystem, dir: &Path) -> io::Result<()> {
    files.open(&dir.join(CONF))?.sync_all()
}

/// Lists the paths and names of the files in `dir`. A missing directory counts as empty.
fn list_files(files: &dyn FileSystem, dir: &Path) -> io::Result<Vec<(PathBuf, String)>> {
    let mut entries = Vec::new();
    for path in if_exists(files.files_in(dir))?.unwrap_or_default() {
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        entries.push((path, name));
    }
    Ok(entries)
}

/// Returns whether the file at `path` ends with a valid checksum. The last `uncovered` bytes before
/// the checksum are not part of the checksummed data. An unreadable file is not intact.
fn is_intact(files: &dyn FileSystem, path: &Path, uncovered: usize) -> io::Result<bool> {
    let bytes = match files.read(path) {
        Err(error) if is_unreadable(&error) => return Ok(false),
        read => read?,
    };

    let Some((before, checksum)) = bytes.split_last_chunk::<4>() else { return Ok(false) };
    let body = &before[..before.len().saturating_sub(uncovered)];
    Ok(!body.is_empty() && crc32fast::hash(body) == u32::from_le_bytes(*checksum))
}

/// Reads sled's entire log and returns the I/O error if any part is unreadable.
pub(crate) fn log_read_error(files: &dyn FileSystem, dir: &Path) -> Option<io::Error> {
    let read = files.open(&dir.join(LOG)).and_then(|mut log| io::copy(&mut log, &mut io::sink()));
    read.err().filter(is_unreadable)
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::time::{Duration, Instant};

    use super::*;
    use crate::base::environment::rows::sled_config;
    use crate::base::environment::system_files::system;

    fn config(dir: &Path) -> sled::Config {
        sled_config(dir).segment_size(1 << 16)
    }

    /// Opens the database. A closed database's threads hold its lock until they exit.
    fn open(dir: &Path) -> sled::Db {
        let deadline = Instant::now() + Duration::from_secs(30);
        loop {
            match config(dir).open() {
                Err(sled::Error::Io(error))
                    if error.to_string().contains("lock") && Instant::now() < deadline =>
                {
                    std::thread::yield_now();
                }
                opened => return opened.expect("opens"),
            }
        }
    }

    /// Opens the database in `dir`, compares its rows with those of the previous round, and writes
    /// new ones.
    fn check_and_write(dir: &Path, round: u64) {
        remove_damaged(&*system(), dir).expect("clears");
        let db = open(dir);
        sync_settings(&*system(), dir).expect("keeps");
        for key in 0..64_u64 {
            let value = db.get(key.to_be_bytes()).expect("reads");
            let expected = round.checked_sub(1).map(|last| vec![last as u8 ^ key as u8; 4_000]);
            assert_eq!(value.as_deref(), expected.as_deref(), "key {key} in round {round}");
            db.insert(key.to_be_bytes(), vec![round as u8 ^ key as u8; 4_000]).expect("writes");
        }
        db.flush().expect("flushes");
    }

    fn files(dir: &Path, begins: &str) -> Vec<PathBuf> {
        let found = list_files(&*system(), dir).expect("reads").into_iter();
        found.filter(|(_, name)| name.starts_with(begins)).map(|(path, _)| path).collect()
    }

    /// Corrupts the database in one of seven ways.
    fn damage(dir: &Path, nth: u64) {
        let snapshot = files(dir, SNAPSHOT).remove(0);
        let cut = |path: &Path, to: usize| {
            let bytes = fs::read(path).expect("reads");
            fs::write(path, &bytes[..to.min(bytes.len())]).expect("writes");
        };
        match nth % 7 {
            // Snapshots that were interrupted before the first byte and before the last one.
            0 => fs::write(dir.join("snap.FFFFFFFFFFFFFFFF.generating"), b"").expect("writes"),
            1 => {
                let bytes = fs::read(&snapshot).expect("reads");
                let to = snapshot.with_extension("0000000000FFFFFF.generating");
                fs::write(to, &bytes[..bytes.len() - 1]).expect("writes");
            }
            2 => {
                let mut bytes = fs::read(&snapshot).expect("reads");
                let middle = bytes.len() / 2;
                bytes[middle] ^= 1;
                fs::write(&snapshot, bytes).expect("writes");
            }
            3 => cut(&snapshot, 5),
            4 => cut(&dir.join(CONF), 0),
            5 => cut(&dir.join(CONF), 20),
            _ => fs::write(dir.join(CONF), [0; 60]).expect("writes"),
        }
    }

    /// Returns whether sled opens a copy of `dir` without a repair.
    fn opens_without_help(dir: &Path) -> bool {
        let copy = tempfile::tempdir().expect("a directory");
        fs::create_dir(copy.path().join("blobs")).expect("creates");
        for (path, name) in list_files(&*system(), dir).expect("reads") {
            if path.is_file() {
                fs::copy(&path, copy.path().join(name)).expect("copies");
            }
        }
        config(copy.path()).open().is_ok()
    }

    /// Creates a file whose reads fail.
    fn unreadable_file(path: &Path) {
        std::os::unix::fs::symlink("/proc/self/mem", path).expect("links");
    }

    #[test]
    fn unreadable_files_are_recreated() {
        let temp = tempfile::tempdir().expect("a directory");
        let dir = temp.path().join("store");
        check_and_write(&dir, 0);
        for path in [dir.join("snap.FFFFFFFFFFFFFFFF"), dir.join(CONF)] {
            let _ = fs::remove_file(&path);
            unreadable_file(&path);
        }
        check_and_write(&dir, 1);
        assert!(log_read_error(&*system(), &dir).is_none(), "the log is intact");
        fs::remove_file(dir.join(LOG)).expect("removes");
        unreadable_file(&dir.join(LOG));
        assert!(log_read_error(&*system(), &dir).is_some());
    }

    #[test]
    fn no_row_is_lost_after_an_interrupted_start() {
        let temp = tempfile::tempdir().expect("a directory");
        let dir = temp.path().join("store");
        check_and_write(&dir, 0);
        for nth in 0..28 {
            // Two rounds, so that there is a snapshot and sled reuses segments.
            check_and_write(&dir, 2 * nth + 1);
            check_and_write(&dir, 2 * nth + 2);
            damage(&dir, nth);
            // sled itself repairs an empty `conf`.
            if nth % 7 != 4 {
                assert!(!opens_without_help(&dir), "damage {}", nth % 7);
            }
        }
        check_and_write(&dir, 57);
        assert!(files(&dir, SNAPSHOT).len() == 1);
    }
}
