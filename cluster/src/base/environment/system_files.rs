//! The operating system's file system.
//!
//! Operations that need a file descriptor wait until one is free. See [`descriptors`].

#![expect(clippy::disallowed_methods, reason = "all other modules open files through this one")]

use std::fs::{self, File as OsFile, TryLockError};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::descriptors::{self, open_with_reserve};
use super::files::{File, FileSystem, Files, OpenFile, if_exists};
use super::rows::Db;
use super::sled_files;
use crate::base::platform;

/// The real file system.
struct System;

pub(crate) fn system() -> Files {
    Arc::new(System)
}

impl OpenFile for OsFile {
    fn sync_all(&self) -> io::Result<()> {
        OsFile::sync_all(self)
    }

    fn sync_data(&self) -> io::Result<()> {
        OsFile::sync_data(self)
    }

    fn size(&self) -> io::Result<u64> {
        Ok(self.metadata()?.len())
    }

    fn read_exact_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        FileExt::read_exact_at(self, bytes, offset)
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        FileExt::write_all_at(self, bytes, offset)
    }

    fn try_lock(&self) -> Result<(), TryLockError> {
        OsFile::try_lock(self)
    }

    fn unlock(&self) -> io::Result<()> {
        OsFile::unlock(self)
    }
}

fn open_boxed(open: impl FnMut() -> io::Result<OsFile>) -> io::Result<File> {
    Ok(Box::new(open_with_reserve(open)?))
}

impl FileSystem for System {
    fn open(&self, path: &Path) -> io::Result<File> {
        open_boxed(|| OsFile::open(path))
    }

    fn create(&self, path: &Path) -> io::Result<File> {
        open_boxed(|| {
            OsFile::options().read(true).write(true).create(true).truncate(true).open(path)
        })
    }

    fn open_to_change(&self, path: &Path) -> io::Result<File> {
        open_boxed(|| {
            OsFile::options().read(true).write(true).create(true).truncate(false).open(path)
        })
    }

    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        open_with_reserve(|| fs::read(path))
    }

    fn drop_cached_pages(&self, path: &Path) -> io::Result<()> {
        let file = if_exists(open_with_reserve(|| OsFile::open(path)))?;
        let Some(file) = file else { return Ok(()) };
        file.sync_all()?;
        platform::drop_cached_pages(&file)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        fs::create_dir_all(path)
    }

    fn files_in(&self, dir: &Path) -> io::Result<Vec<PathBuf>> {
        open_with_reserve(|| fs::read_dir(dir))?.map(|entry| Ok(entry?.path())).collect()
    }

    fn exists(&self, path: &Path) -> bool {
        path.exists()
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.open(dir)?.sync_all()
    }

    fn open_db(&self, dir: &Path, config: &sled::Config) -> sled::Result<Box<dyn Db>> {
        sled_files::remove_damaged(self, dir)?;
        let db = descriptors::with_free_descriptors(|| config.open())??;
        sled_files::sync_settings(self, dir)?;
        Ok(Box::new(db))
    }
}
