//! Manages a directory of backups for `authrai backup create --keep`.
//!
//! A backup's name holds its time and cluster, as in `authrai-20270101T030000.000Z-1a2b3c4d.backup`,
//! so names sort by age. Backups with other names are never deleted.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io,
    num::NonZeroUsize,
    path::{Path, PathBuf},
    time::Duration,
};

use authrai_cli::{
    Exit, Failure,
    output::{buffered, folder_of, print},
};
use authrai_cluster::backup::{self, Contents};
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

    let files = list(&path)?;
    let newest_per_cluster: BTreeMap<_, _> =
        files.iter().filter_map(|file| Some((cluster_of(file)?, name_of(file)?))).collect();
    let names: Vec<_> = newest_per_cluster.into_values().collect();

    let problem = match names.as_slice() {
        [name] => return Ok(path.join(name)),
        [] => "no backups that were created with --keep. Specify a file".to_owned(),
        // After a data loss, the newest backup may be that of an empty replacement cluster.
        _ => format!("backups of several clusters. Specify one of {}", names.join(", ")),
    };
    Err(Failure::new(Exit::NoInput, format!("{} is a directory with {problem}", path.display())))
}

/// Deletes the cluster's oldest backups next to `new`, until `keep` remain. Always keeps `new`, even
/// if the clock went backward, and any backup that may have audit events that `new` has lost.
pub(super) fn prune(new: &Path, contents: &Contents, keep: NonZeroUsize) -> Result<(), Failure> {
    let mut others = list(folder_of(new))?;
    others.retain(|file| {
        let is_same_cluster = cluster_of(file).is_some_and(|id| Some(id) == cluster_of(new));
        is_same_cluster && file.file_name() != new.file_name()
    });

    for file in others.iter().rev().skip(keep.get() - 1) {
        if may_fill_gaps(file, contents) {
            print(&format!("Kept {}, which may have the lost events\n", file.display()))?;
        } else {
            remove(file)?;
        }
    }
    Ok(())
}

/// Returns whether `new` has a gap that the backup in `file` is not known to share.
fn may_fill_gaps(file: &Path, new: &Contents) -> bool {
    if new.gaps.is_empty() {
        return false;
    }

    let Ok(file) = File::open(file) else { return true };
    let Ok(older) = backup::check_frames(buffered(file)) else { return true };
    new.gaps.iter().any(|gap| !older.gaps.contains(gap))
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
