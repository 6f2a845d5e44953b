//! Restricts the data directory, and every file this process creates, to the owner.
//!
//! At startup, a directory that others can access is restricted recursively. Startup fails if that
//! is impossible, or if the directory is world-writable.

use std::{
    fs::{self, DirBuilder, Permissions},
    io::{
        self,
        ErrorKind::{PermissionDenied, ReadOnlyFilesystem},
    },
    os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt},
    path::Path,
};

use rustix::fs::Mode;

use super::StartError;

/// The group and other permission bits.
const GROUP_AND_OTHER: u32 = 0o077;
/// The sticky bit: anyone can write to the directory, but only a file's owner can remove it.
const STICKY: u32 = 0o1000;
const WORLD_WRITABLE: u32 = 0o002;

/// Creates `dir` if it is missing, and restricts it to its owner.
///
/// # Errors
///
/// Fails if the directory cannot be created or restricted.
pub fn restrict(dir: &Path) -> Result<(), StartError> {
    rustix::process::umask(Mode::RWXG | Mode::RWXO);

    let metadata = DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(dir)
        .and_then(|()| fs::metadata(dir))
        .map_err(|source| StartError::DataDir { path: dir.to_owned(), source })?;
    let mode = metadata.permissions().mode() & 0o7777;
    if mode & GROUP_AND_OTHER == 0 {
        return Ok(());
    }

    make_private(dir, mode).map_err(|reason| {
        StartError::Config(format!(
            "the data directory {} is accessible to other users (mode {mode:o}), and {reason}. \
             Give this node its own directory, with mode 700 and owned by the user it runs as",
            dir.display()
        ))
    })
}

/// Restricts a directory that currently has this `mode`, or says why that is impossible.
fn make_private(dir: &Path, mode: u32) -> Result<(), String> {
    if mode & (STICKY | WORLD_WRITABLE) != 0 {
        return Err("it is world-writable, so it is not private to this node".to_owned());
    }

    fs::set_permissions(dir, Permissions::from_mode(0o700))
        .map_err(|error| format!("its mode cannot be changed: {error}"))?;
    tracing::warn!(
        data_dir = %dir.display(),
        mode = format!("{mode:o}"),
        "the data directory was accessible to other users; changed its mode to 700"
    );

    restrict_contents(dir)
        .map_err(|error| format!("the modes of its contents cannot be changed: {error}"))
}

/// Restricts everything in `dir` to its owner. Skips files whose mode cannot be changed, such as a
/// mounted secret that is read-only or owned by another user. The permissions of `dir` still
/// protect those files.
fn restrict_contents(dir: &Path) -> io::Result<()> {
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        let metadata = entry.metadata()?;
        if metadata.is_symlink() {
            continue;
        }

        if metadata.mode() & GROUP_AND_OTHER != 0 {
            let private = Permissions::from_mode(metadata.mode() & !GROUP_AND_OTHER);
            match fs::set_permissions(entry.path(), private) {
                Err(error) if matches!(error.kind(), PermissionDenied | ReadOnlyFilesystem) => {
                    continue;
                }
                result => result?,
            }
        }

        if metadata.is_dir() {
            match restrict_contents(&entry.path()) {
                // A volume's `lost+found` belongs to root.
                Err(error) if error.kind() == PermissionDenied => {}
                result => result?,
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mode(path: &Path) -> u32 {
        fs::metadata(path).expect("there").permissions().mode() & 0o7777
    }

    #[test]
    fn directory_is_made_private_or_rejected_unchanged() {
        let folder = tempfile::tempdir().expect("a folder");
        let new = folder.path().join("a/b");
        restrict(&new).expect("made");
        assert_eq!(mode(&new), 0o700);

        let old = folder.path().join("old");
        fs::create_dir_all(old.join("store")).expect("made");
        fs::write(old.join("store/db"), "x").expect("written");
        for (path, open) in [("store/db", 0o644), ("store", 0o755), ("", 0o750)] {
            fs::set_permissions(old.join(path), Permissions::from_mode(open)).expect("changed");
        }
        restrict(&old).expect("closed");
        let modes = ["", "store", "store/db"].map(|path| mode(&old.join(path)));
        assert_eq!(modes, [0o700, 0o700, 0o600]);

        let shared = folder.path().join("shared");
        fs::create_dir(&shared).expect("made");
        fs::set_permissions(&shared, Permissions::from_mode(0o1777)).expect("changed");
        let error = restrict(&shared).expect_err("refused").to_string();
        assert!(error.contains("1777") && error.contains("world-writable"), "{error}");
        assert_eq!(mode(&shared), 0o1777);
    }
}
