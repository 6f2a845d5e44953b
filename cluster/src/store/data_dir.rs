//! A data directory: a path on a file system, and its lock.

use std::fs::TryLockError;
use std::io::{self, Write};
use std::ops::Deref;
use std::path::{Path, PathBuf};

use crate::base::environment::files::{File, Files};
use crate::base::environment::system_files;
use crate::base::start_error::StartError;

/// This file exists while a backup is being restored into the directory.
pub(crate) const RESTORING: &str = "restoring";

/// A data directory. Dereferences to its path.
#[derive(Clone)]
pub(crate) struct DataDir {
    path: PathBuf,
    pub files: Files,
}

impl Deref for DataDir {
    type Target = Path;

    fn deref(&self) -> &Path {
        &self.path
    }
}

/// A data directory's lock, which excludes other processes until dropped.
pub(crate) type Lock = File;

impl DataDir {
    pub(crate) fn new(path: &Path, files: &Files) -> DataDir {
        DataDir { path: path.to_owned(), files: files.clone() }
    }

    /// Returns the data directory at `path` on the real file system.
    pub(crate) fn system(path: &Path) -> DataDir {
        DataDir::new(path, &system_files::system())
    }

    /// Atomically replaces the file `name` with `bytes`. After a power loss, it has either the old
    /// or the new contents.
    pub(crate) fn replace(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        let path = self.join(name);
        let temp = path.with_extension("tmp");
        let mut file = self.files.create(&temp)?;
        file.write_all(bytes)?;
        file.sync_all()?;

        self.files.rename(&temp, &path)?;
        self.files.sync_dir(self)
    }

    pub(crate) fn is_restoring(&self) -> bool {
        self.files.exists(&self.join(RESTORING))
    }

    /// Creates the directory if it is missing, and locks it.
    pub(crate) fn lock(&self) -> Result<Lock, StartError> {
        self.create().map_err(|e| StartError::io(self, self, "creating", &e))?;

        let path = self.join("lock");
        let file = self
            .files
            .open_to_change(&path)
            .map_err(|e| StartError::io(self, &path, "opening", &e))?;
        match file.try_lock() {
            Ok(()) => Ok(file),
            Err(TryLockError::WouldBlock) => Err(StartError::Locked { dir: self.path.clone() }),
            Err(TryLockError::Error(e)) => Err(StartError::io(self, &path, "locking", &e)),
        }
    }

    /// Durably creates the directory and any missing parents.
    fn create(&self) -> io::Result<()> {
        let missing =
            self.ancestors().take_while(|dir| !self.files.exists(dir)).collect::<Vec<_>>();
        self.files.create_dir_all(self)?;

        for created in missing {
            match created.parent() {
                Some(parent) if parent != Path::new("") => self.files.sync_dir(parent)?,
                _ => self.files.sync_dir(Path::new("."))?,
            }
        }
        Ok(())
    }
}
