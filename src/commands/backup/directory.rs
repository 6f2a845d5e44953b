//! Manages a directory of backups for `authrai backup create --keep`.
//!
//! A backup's name holds its time and cluster, as in `authrai-20270101T030000.000Z-1a2b3c4d.backup`,
//! so names sort by age. Backups with other names are never deleted.

use std::{
    fs, io,
    num::NonZeroUsize,
    path::{Path, PathBuf},
    time::Duration,
};

use authrai_cli::{
    Exit, Failure,
    output::{folder_of, print},
};
use authrai_core::rfc3339;
use tempfile::NamedTempFile;

const DRAFT_PREFIX: &str = ".authrai-partial-";
/// How long a draft must be unmodified before its process is presumed dead.
const ABANDONED_AFTER: Duration = Duration::from_hours(6);
/// The time in a name, with every digit replaced by a zero.
const TIME_PATTERN: &str = "00000000T000000.000Z";
/// How many hex digits of the cluster ID a name includes.
const CLUSTER_DIGITS: usize = 8;

/// Creates a temporary file that only its owner can read, and that is deleted when dropped.
pub(super) fn new_draft(folder: &Path) -> io::Result<NamedTempFile> {
    NamedTempFile::with_prefix_in(DRAFT_PREFIX, folder)
}

/// Returns the name for a new backup. It has no colons, which some network file systems reject.
pub(super) fn file_name(now_ms: u64, cluster_hex: &str) -> String {
    let time = rfc3339::millis(now_ms).replace(['-', ':'], "");
    format!("authrai-{time}-{}.backup", &cluster_hex[..CLUSTER_DIGITS])
}

/// Returns the newest backup in `path` if it is a directory, and otherwise `path` itself.
pub(super) fn resolve(path: PathBuf) -> Result<PathBuf, Failure> {
    if !path.is_dir() {
        return Ok(path);
    }

    list(&path)?.into_iter().rfind(|file| cluster_of(file).is_some()).ok_or_else(|| {
        let message = format!(
            "{} is a directory with no backups from `authrai backup create --keep`. Specify a file",
            path.display()
        );
        Failure::new(Exit::NoInput, message)
    })
}

/// Deletes the cluster's oldest backups next to `new`, until `keep` remain. Always keeps `new`, even
/// if the clock went backward.
pub(super) fn prune(new: &Path, keep: NonZeroUsize) -> Result<(), Failure> {
    let mut others = list(folder_of(new))?;
    others.retain(|file| {
        let is_same_cluster = cluster_of(file).is_some_and(|id| Some(id) == cluster_of(new));
        is_same_cluster && file.file_name() != new.file_name()
    });

    for file in others.iter().rev().skip(keep.get() - 1) {
        remove(file)?;
    }
    Ok(())
}

/// Deletes the drafts of killed processes, which would otherwise fill the disk.
pub(super) fn remove_abandoned_drafts(folder: &Path) -> Result<(), Failure> {
    for file in list(folder)? {
        let is_draft = name_of(&file).is_some_and(|name| name.starts_with(DRAFT_PREFIX));
        if is_draft && idle_time(&file).is_some_and(|idle| idle > ABANDONED_AFTER) {
            remove(&file)?;
        }
    }
    Ok(())
}

fn idle_time(file: &Path) -> Option<Duration> {
    file.metadata().ok()?.modified().ok()?.elapsed().ok()
}

fn name_of(file: &Path) -> Option<&str> {
    file.file_name()?.to_str()
}

/// Returns the cluster in the file's name, if [`file_name`] produced that name.
fn cluster_of(file: &Path) -> Option<&str> {
    let stem = name_of(file)?.strip_prefix("authrai-")?.strip_suffix(".backup")?;
    let (time, cluster) = stem.split_once('-')?;
    let pattern = time.replace(|character: char| character.is_ascii_digit(), "0");
    (pattern == TIME_PATTERN && cluster.len() == CLUSTER_DIGITS).then_some(cluster)
}

/// Lists a directory, sorted by name.
fn list(folder: &Path) -> Result<Vec<PathBuf>, Failure> {
    let unreadable = |error: io::Error| {
        let remedy = "Specify an existing directory that you can read";
        Failure::new(Exit::NoInput, format!("cannot list {}: {error}. {remedy}", folder.display()))
    };

    let mut files = Vec::new();
    for entry in fs::read_dir(folder).map_err(unreadable)? {
        files.push(entry.map_err(unreadable)?.path());
    }
    files.sort();
    Ok(files)
}

fn remove(file: &Path) -> Result<(), Failure> {
    match fs::remove_file(file) {
        Ok(()) => print(&format!("Deleted {}\n", file.display())),
        // A concurrent backup deleted it first.
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => {
            let message = format!("cannot delete {}: {error}. Delete it manually", file.display());
            Err(Failure::new(Exit::Io, message))
        }
    }
}
