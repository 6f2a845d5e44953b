//! Makes the data directory, and every file that this process creates, accessible to the owner
//! only.
//!
//! At the start, a directory that others can access is restricted with all its contents. The start
//! fails if that is impossible, or if every user can write to the directory. This module must not
//! know the purpose of the files.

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

/// The permissions of group and others.
const OF_OTHERS: u32 = 0o077;
/// Everybody can write to the directory, but only the owner of a file can remove it.
const STICKY: u32 = 0o1000;
const WRITTEN_BY_ALL: u32 = 0o002;

/// Creates `dir` if it is missing, and removes the access of others.
///
/// # Errors
///
/// If the directory cannot be created or restricted.
pub fn restrict(dir: &Path) -> Result<(), StartError> {
    rustix::process::umask(Mode::RWXG | Mode::RWXO);
    let cannot_create = |source| StartError::DataDir { path: dir.to_owned(), source };
    DirBuilder::new().recursive(true).mode(0o700).create(dir).map_err(cannot_create)?;
    let mode = fs::metadata(dir).map_err(cannot_create)?.permissions().mode() & 0o7777;
    if mode & OF_OTHERS == 0 {
        return Ok(());
    }
    let open = |why: &str| {
        StartError::Config(format!(
            "the data directory {} is open to others (mode {mode:o}), and {why}. Give this node a \
             directory of its own, with mode 700 and owned by the user that it runs as",
            dir.display()
        ))
    };
    if mode & (STICKY | WRITTEN_BY_ALL) != 0 {
        return Err(open("everybody can write to it, so it is not private to this node"));
    }
    fs::set_permissions(dir, Permissions::from_mode(0o700))
        .map_err(|error| open(&format!("its mode cannot be changed: {error}")))?;
    tracing::warn!(
        data_dir = %dir.display(),
        mode = format!("{mode:o}"),
        "others could access the data directory; its mode was changed to 700"
    );
    close(dir).map_err(|error| open(&format!("the modes in it cannot be changed: {error}")))
}

/// Removes the access of others to everything in `dir`. A secret that is mounted there belongs to
/// another user or is read-only, and only `dir` protects it.
fn close(dir: &Path) -> io::Result<()> {
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        let found = entry.metadata()?;
        if found.is_symlink() {
            continue;
        }
        if found.mode() & OF_OTHERS != 0 {
            let private = Permissions::from_mode(found.mode() & !OF_OTHERS);
            match fs::set_permissions(entry.path(), private) {
                Err(error) if matches!(error.kind(), PermissionDenied | ReadOnlyFilesystem) => {
                    continue;
                }
                changed => changed?,
            }
        }
        if found.is_dir() {
            match close(&entry.path()) {
                // A volume's `lost+found` belongs to root.
                Err(error) if error.kind() == PermissionDenied => {}
                closed => closed?,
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
    fn a_directory_is_made_private_or_refused_unchanged() {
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
        assert!(error.contains("1777") && error.contains("everybody"), "{error}");
        assert_eq!(mode(&shared), 0o1777);
    }
}
