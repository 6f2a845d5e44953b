//! The sync mark: a high-water mark for the synced log, kept in a file outside the store.
//!
//! If the store finds corruption near its end, it silently drops everything from there on, because
//! corruption looks like a torn write. The sync mark tells the two apart. The mark also identifies
//! the last entry's leader, because previously truncated entries can reappear in place of the
//! dropped ones.
//!
//! The mark is written after each store sync, and is never ahead of the durable log. The file
//! itself is synced only occasionally, so it may lag after a power loss, which is harmless.
//!
//! The file also holds a second copy of the mark, which is updated only when the file is synced.
//! The store records that copy's value as a lower bound. If the mark is ever below that bound, the
//! file was lost or replaced with an older version.

use std::io;

use super::rows::Position;
use crate::base::environment::files::File;
use crate::base::error::{DamagedPart, Fatal, is_unreadable};
use crate::base::start_error::StartError;
use crate::store::data_dir::DataDir;

const VERSION: u8 = 1;
/// A version, a [`Position`], and a checksum.
const MARK_BYTES: usize = 1 + 8 + 4 + 4;
/// The offset of the second copy, which changes only when the file is synced.
const SYNCED_COPY_AT: u64 = 64;

pub(crate) struct SyncMark {
    file: File,
    position: Position,
    /// The index in the synced copy.
    synced: u64,
    /// Whether the file is older than the store expects. Such a file is never modified.
    outdated: bool,
}

impl SyncMark {
    /// Opens the sync mark in `data_dir`. Its value is 0 if the file is missing, truncated by a
    /// crash, or unreadable.
    pub(crate) fn open(data_dir: &DataDir) -> Result<SyncMark, StartError> {
        let path = data_dir.join("mark");
        data_dir
            .files
            .open_to_change(&path)
            .and_then(SyncMark::read)
            .map_err(|e| StartError::io(data_dir, &path, "opening", &e))
    }

    fn read(file: File) -> io::Result<SyncMark> {
        let newest = read_position(&file, 0)?;
        let synced = read_position(&file, SYNCED_COPY_AT)?;
        let position = if newest.next < synced.next { synced } else { newest };
        Ok(SyncMark { file, position, synced: synced.next, outdated: false })
    }

    /// Returns the position after the last entry that is known to be synced.
    pub(crate) fn position(&self) -> Position {
        self.position
    }

    /// Checks the mark against `min`, the lower bound that the store recorded when the file was
    /// last synced. A file with a lower value is never modified again, so every startup detects the
    /// corruption.
    pub(crate) fn check(&mut self, min: u64) -> Result<(), Fatal> {
        if self.position.next >= min {
            return Ok(());
        }

        self.outdated = true;
        let detail = format!(
            "the file is missing or outdated: its value is {}, but the store expects {min} or more",
            self.position.next
        );
        Err(Fatal::damaged(DamagedPart::Mark, "the sync mark file", detail))
    }

    /// Raises the mark. Every entry before `to` must already be synced.
    pub(crate) fn advance(&mut self, to: Position) -> Result<(), Fatal> {
        if to.next <= self.position.next || self.outdated {
            return Ok(());
        }
        self.write(to, 0)?;
        self.position = to;
        Ok(())
    }

    /// Lowers the mark before the entries after `to` are removed. The lower bound in the store must
    /// already be at most `to`.
    pub(crate) fn lower(&mut self, to: Position) -> Result<(), Fatal> {
        if to.next >= self.position.next || self.outdated {
            return Ok(());
        }

        // Write the copies one at a time, so a crash can tear only one.
        if to.next < self.synced {
            self.write(to, SYNCED_COPY_AT)?;
            self.sync()?;
            self.synced = to.next;
        }
        self.write(to, 0)?;
        self.position = to;
        self.sync()
    }

    /// Makes the mark durable. Returns the new lower bound for the store, if it has increased.
    pub(crate) fn persist(&mut self) -> Result<Option<u64>, Fatal> {
        if self.outdated || self.synced == self.position.next {
            return Ok(None);
        }

        self.write(self.position, SYNCED_COPY_AT)?;
        self.sync()?;
        self.synced = self.position.next;
        Ok(Some(self.position.next))
    }

    fn sync(&self) -> Result<(), Fatal> {
        self.file.sync_data().map_err(|e| Fatal::disk("syncing the sync mark file", &e))
    }

    fn write(&mut self, position: Position, at: u64) -> Result<(), Fatal> {
        self.file
            .write_all_at(&encode(position), at)
            .map_err(|e| Fatal::disk("writing the sync mark file", &e))
    }
}

/// Reads the copy of the mark at `offset`. A missing or damaged copy yields the start of the log.
fn read_position(file: &File, offset: u64) -> io::Result<Position> {
    let mut bytes = [0; MARK_BYTES];
    match file.read_exact_at(&mut bytes, offset) {
        Ok(()) => Ok(decode(&bytes).unwrap_or_default()),
        Err(e) if e.kind() == io::ErrorKind::UnexpectedEof || is_unreadable(&e) => {
            Ok(Position::default())
        }
        Err(e) => Err(e),
    }
}

fn encode(Position { next, fingerprint }: Position) -> Vec<u8> {
    let mut bytes =
        [&[VERSION], next.to_le_bytes().as_slice(), &fingerprint.to_le_bytes()].concat();
    bytes.extend(crc32fast::hash(&bytes).to_le_bytes());
    bytes
}

fn decode(bytes: &[u8]) -> Option<Position> {
    let (body, checksum) = bytes.split_last_chunk::<4>()?;
    let (version, position) = body.split_first()?;
    if *version != VERSION || crc32fast::hash(body) != u32::from_le_bytes(*checksum) {
        return None;
    }

    let (next, fingerprint) = position.split_first_chunk()?;
    let fingerprint = u32::from_le_bytes(fingerprint.try_into().ok()?);
    Some(Position { next: u64::from_le_bytes(*next), fingerprint })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(next: u64) -> Position {
        Position { next, fingerprint: 7 }
    }

    #[test]
    fn a_damaged_mark_does_not_decode() {
        assert_eq!(decode(&encode(at(300))), Some(at(300)));
        let mut bad = encode(at(300));
        bad[3] ^= 1;
        assert_eq!(decode(&bad), None);
    }

    #[test]
    fn an_unreadable_mark_is_damage() {
        let dir = tempfile::tempdir().expect("a directory");
        // Every read of this file fails.
        std::os::unix::fs::symlink("/proc/self/mem", dir.path().join("mark")).expect("links");
        let mut mark = SyncMark::open(&DataDir::system(dir.path())).expect("opens");
        assert!(matches!(mark.check(1), Err(Fatal::Damaged { what: DamagedPart::Mark, .. })));
    }

    #[test]
    fn advance_never_lowers_the_mark_and_lower_never_raises_it() {
        let dir = tempfile::tempdir().expect("a directory");
        let mut mark = SyncMark::open(&DataDir::system(dir.path())).expect("opens");
        mark.advance(at(5)).expect("writes");
        mark.advance(at(3)).expect("writes");
        mark.lower(at(9)).expect("writes");
        assert_eq!(SyncMark::open(&DataDir::system(dir.path())).expect("opens").position(), at(5));
        mark.lower(at(3)).expect("writes");
        assert_eq!(SyncMark::open(&DataDir::system(dir.path())).expect("opens").position(), at(3));
    }

    #[test]
    fn a_missing_or_outdated_mark_is_damage_at_every_start() {
        let dir = tempfile::tempdir().expect("a directory");
        let mut mark = SyncMark::open(&DataDir::system(dir.path())).expect("opens");
        mark.advance(at(5)).expect("writes");
        assert_eq!(mark.persist().expect("syncs"), Some(5));
        assert_eq!(mark.persist().expect("syncs"), None);
        mark.advance(at(9)).expect("writes");
        let path = dir.path().join("mark");
        // A power loss can corrupt the unsynced copy.
        let mut bytes = std::fs::read(&path).expect("reads");
        bytes[3] ^= 1;
        std::fs::write(&path, bytes).expect("writes");
        let mut torn = SyncMark::open(&DataDir::system(dir.path())).expect("opens");
        assert_eq!((torn.position(), torn.check(5)), (at(5), Ok(())));
        std::fs::remove_file(&path).expect("removes");
        for _ in 0..2 {
            let mut mark = SyncMark::open(&DataDir::system(dir.path())).expect("opens");
            assert!(matches!(mark.check(5), Err(Fatal::Damaged { what: DamagedPart::Mark, .. })));
            mark.advance(at(20)).expect("is not changed");
            assert_eq!(mark.persist().expect("is not changed"), None);
        }
    }
}
