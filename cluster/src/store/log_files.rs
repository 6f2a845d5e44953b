//! The files of the log. Entries are appended to the newest file, and removed file by file.
//!
//! ```text
//! data dir/log/<index of the first entry>     rows as in `log_rows`
//! ```
//!
//! A file ends where the next one begins: bytes after that belong to truncated entries or to an
//! interrupted write. A new file begins only when everything before it is durable, so only the
//! newest file can end with an interrupted write. Must not know which entries are committed.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::data_dir::DataDir;
use super::log_rows::{self, check_follows, is_interrupted, missing};
use crate::base::environment::files::{File, Files, if_exists};
use crate::base::error::{DamagedPart, Fatal};
use crate::base::limits::LOG_FILE_FULL_BYTES;
use crate::base::types::Entry;

pub(crate) const DIR: &str = "log";

/// The files of the log, for its readers.
pub(crate) struct LogFiles {
    dir: PathBuf,
    files: Files,
    /// The index of the first entry in each file.
    firsts: Mutex<BTreeSet<u64>>,
    #[cfg(test)]
    pub fail_sync: std::sync::atomic::AtomicBool,
}

impl LogFiles {
    /// Finds the files in `data_dir`, and creates the directory if it is missing.
    pub(crate) fn open(data_dir: &DataDir) -> io::Result<LogFiles> {
        let (dir, files) = (data_dir.join(DIR), data_dir.files.clone());
        files.create_dir_all(&dir)?;
        files.sync_dir(data_dir)?;
        let name = |path: PathBuf| path.file_name()?.to_str()?.parse::<u64>().ok();
        let firsts = Mutex::new(files.files_in(&dir)?.into_iter().filter_map(name).collect());
        Ok(LogFiles {
            dir,
            files,
            firsts,
            #[cfg(test)]
            fail_sync: std::sync::atomic::AtomicBool::new(false),
        })
    }

    pub(super) fn path(&self, first: u64) -> PathBuf {
        self.dir.join(format!("{first:020}"))
    }

    fn firsts(&self) -> MutexGuard<'_, BTreeSet<u64>> {
        self.firsts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the first index of each file, and the first index of the next file.
    pub(super) fn ranges(&self) -> Vec<(u64, Option<u64>)> {
        let firsts: Vec<u64> = self.firsts().iter().copied().collect();
        let ends = firsts.iter().skip(1).copied().map(Some).chain([None]);
        firsts.iter().copied().zip(ends).collect()
    }

    /// Reads and checks the log, and visits the entries from `from` on. All entries below `synced`
    /// are known to be synced. Returns the end of the log.
    pub(crate) fn load(
        self: &Arc<Self>,
        from: u64,
        synced: u64,
        mut visit: impl FnMut(Entry) -> Result<(), Fatal>,
    ) -> Result<LogEnd, Fatal> {
        let mut end_of_log = LogEnd::of(self.clone());
        for (first, end) in self.ranges() {
            // The file contains only purged entries.
            if end.is_some_and(|end| end <= from) {
                continue;
            }
            let path = self.path(first);
            let read = match end {
                Some(_) => self.files.read(&path),
                // A crash can have left data in the cache that a failed write never stored.
                None => self.files.read_from_disk(&path),
            };
            let bytes = read.map_err(|e| read_error(&path, &e))?;
            let (mut rest, mut next) = (bytes.as_slice(), first);
            while !rest.is_empty() && end.is_none_or(|end| next < end) {
                let at = bytes.len() - rest.len();
                let row = log_rows::take(next, &mut rest);
                match row.and_then(|row| Ok((row.next(), row.entries()?))) {
                    Ok((after, entries)) => {
                        let counts = |entry: &Entry| {
                            let index = entry.log_id.index();
                            index >= from && end.is_none_or(|end| index < end)
                        };
                        entries.into_iter().filter(counts).try_for_each(&mut visit)?;
                        next = after;
                    }
                    Err(_)
                        if end.is_none() && next >= synced && is_interrupted(next, at, &bytes) =>
                    {
                        end_of_log.next = next;
                        return Ok(end_of_log);
                    }
                    Err(fatal) => return Err(fatal),
                }
            }
            match end {
                Some(end) if next < end => return Err(missing(next)),
                Some(_) => {}
                None => {
                    let file = self.files.open_to_change(&path);
                    let file = file.map_err(|e| write_error("opening", &path, &e))?;
                    end_of_log.newest = Some(Newest { file, bytes: bytes.len() as u64 });
                    end_of_log.next = next;
                }
            }
        }
        Ok(end_of_log)
    }

    /// Returns the entries of `start..end` that are in files. Skips files that are purged
    /// meanwhile.
    pub(crate) fn read(&self, start: u64, end: u64) -> Result<Vec<Entry>, Fatal> {
        let mut entries: Vec<Entry> = Vec::new();
        for (first, next_first) in self.ranges() {
            let file_end = next_first.map_or(end, |next| next.min(end));
            if file_end <= start || first >= end {
                continue;
            }
            let path = self.path(first);
            let bytes = if_exists(self.files.read(&path)).map_err(|e| read_error(&path, &e))?;
            let Some(bytes) = bytes else { continue };
            let (mut rest, mut next) = (bytes.as_slice(), first);
            while next < file_end {
                let row = log_rows::take(next, &mut rest)?;
                next = row.next();
                if next <= start {
                    continue;
                }
                for entry in row.entries()? {
                    if (start..file_end).contains(&entry.log_id.index()) {
                        check_follows(entries.last(), &entry)?;
                        entries.push(entry);
                    }
                }
            }
        }
        Ok(entries)
    }

    fn remove(&self, first: u64) -> Result<(), Fatal> {
        let path = self.path(first);
        if_exists(self.files.remove_file(&path)).map_err(|e| write_error("deleting", &path, &e))?;
        self.firsts().remove(&first);
        Ok(())
    }
}

pub(super) fn read_error(path: &Path, error: &io::Error) -> Fatal {
    Fatal::reading(DamagedPart::Log, path.display().to_string(), error)
}

fn write_error(doing: &str, path: &Path, error: &io::Error) -> Fatal {
    Fatal::disk(format!("{doing} {}", path.display()), error)
}

/// The end of the log, where its only writer appends entries.
pub(crate) struct LogEnd {
    log: Arc<LogFiles>,
    /// `None` if the next entry begins a new file.
    newest: Option<Newest>,
    /// The index after the last entry, written or not.
    next: u64,
    /// Encoded entries for the newest file. They are written together with the next sync, so a
    /// crash interrupts at most one write.
    unwritten: Vec<u8>,
}

struct Newest {
    file: File,
    /// The length of the file.
    bytes: u64,
}

impl LogEnd {
    pub(super) fn of(log: Arc<LogFiles>) -> LogEnd {
        LogEnd { log, newest: None, next: 0, unwritten: Vec::new() }
    }

    /// Adds consecutive `entries`. [`LogEnd::sync`] makes them durable.
    pub(crate) fn append(&mut self, entries: &[&Entry]) -> Result<(), Fatal> {
        let (Some(first), Some(last)) = (entries.first(), entries.last()) else { return Ok(()) };
        let first = first.log_id.index();
        let bytes = self.unwritten.len() as u64;
        let has_room = |newest: &Newest| newest.bytes + bytes < LOG_FILE_FULL_BYTES;
        if self.next != first || !self.newest.as_ref().is_some_and(has_room) {
            self.sync()?;
            self.begin(first)?;
        }
        log_rows::encode(entries, &mut self.unwritten)?;
        self.next = last.log_id.index() + 1;
        Ok(())
    }

    /// Makes all entries durable.
    pub(crate) fn sync(&mut self) -> Result<(), Fatal> {
        let Some(newest) = self.newest.as_mut().filter(|_| !self.unwritten.is_empty()) else {
            return Ok(());
        };
        let error = |e: io::Error| Fatal::disk("writing to the log", &e);
        newest.file.write_all_at(&self.unwritten, newest.bytes).map_err(error)?;
        #[cfg(test)]
        if self.log.fail_sync.load(std::sync::atomic::Ordering::SeqCst) {
            return Err(error(io::ErrorKind::Other.into()));
        }
        newest.file.sync_data().map_err(error)?;
        newest.bytes += self.unwritten.len() as u64;
        self.unwritten.clear();
        Ok(())
    }

    /// Begins a new file for the entries from `first` on. Everything before it must be durable.
    fn begin(&mut self, first: u64) -> Result<(), Fatal> {
        let LogFiles { dir, files, .. } = &*self.log;
        let path = self.log.path(first);
        let created = files.create(&path).and_then(|file| files.sync_dir(dir).map(|()| file));
        let file = created.map_err(|e| write_error("creating", &path, &e))?;
        self.log.firsts().insert(first);
        (self.newest, self.next) = (Some(Newest { file, bytes: 0 }), first);
        Ok(())
    }

    /// Removes the entries from index `from` on.
    pub(crate) fn truncate(&mut self, from: u64) -> Result<(), Fatal> {
        self.sync()?;
        self.newest = None;
        let later = self.log.firsts().range(from..).rev().copied().collect::<Vec<_>>();
        // The newest file is removed first, so that a crash leaves no gap.
        later.into_iter().try_for_each(|first| self.log.remove(first))?;
        // The file before can contain entries from `from` on. The new file ends it there.
        if self.log.firsts().is_empty() { Ok(()) } else { self.begin(from) }
    }

    /// Removes the files whose entries are all at or below index `upto`.
    pub(crate) fn purge(&mut self, upto: u64) -> Result<(), Fatal> {
        self.sync()?;
        for (first, next) in self.log.ranges() {
            if next.unwrap_or(self.next) > upto + 1 {
                return Ok(());
            }
            self.log.remove(first)?;
        }
        self.newest = None;
        Ok(())
    }
}
