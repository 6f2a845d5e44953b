//! The segment file format: a sequence of compressed, checksummed values.
//!
//! ```text
//! chunk = CRC-32 u32 little-endian, zstd frame
//! ```
//!
//! The checksum also covers the segment's id and the chunk's offset, so a misplaced chunk or file
//! is detected like a flipped bit.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::base::codec::CodecError;
use crate::base::compression;
use crate::base::environment::files::{File, Files, if_exists};
use crate::base::error::{DamagedPart, Fatal};
use crate::base::limits::CODEC_MAX_BYTES;
use crate::store::checked::checksum;
use crate::store::data_dir::DataDir;

const EXTENSION: &str = "seg";
const TOC_EXTENSION: &str = "toc";

/// The location of a chunk in its file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Span {
    pub offset: u64,
    pub len: u32,
}

/// A segment's file, deleted on drop unless the manifest may list it. Readers share ownership, so a
/// compaction never deletes a file out from under them.
pub(crate) struct SegmentFile {
    pub id: u64,
    pub path: PathBuf,
    files: Files,
    is_listed: AtomicBool,
}

impl Drop for SegmentFile {
    fn drop(&mut self) {
        if *self.is_listed.get_mut() {
            return;
        }

        for path in [&self.path.with_extension(TOC_EXTENSION), &self.path] {
            if let Err(error) = if_exists(self.files.remove_file(path)) {
                let path = path.display();
                tracing::warn!(
                    %path, %error,
                    "cannot delete an unused segment; the next startup will delete it"
                );
            }
        }
    }
}

impl SegmentFile {
    pub(crate) fn new(dir: &DataDir, id: u64, is_listed: bool) -> SegmentFile {
        let path = SegmentFile::path(dir, id);
        SegmentFile { id, path, files: dir.files.clone(), is_listed: is_listed.into() }
    }

    /// Returns the file for this segment's table of contents.
    pub(crate) fn toc(&self) -> SegmentFile {
        let path = self.path.with_extension(TOC_EXTENSION);
        // Mark it as listed, so it is not deleted on drop. The segment's own handle deletes both
        // files.
        SegmentFile { id: self.id, path, files: self.files.clone(), is_listed: true.into() }
    }

    /// Returns the path of the segment that owns the file at `path`, if any.
    pub(crate) fn owner_of(path: &Path) -> Option<PathBuf> {
        let is_toc = path.extension().is_some_and(|extension| extension == TOC_EXTENSION);
        (is_toc || SegmentFile::is_segment(path)).then(|| path.with_extension(EXTENSION))
    }

    pub(crate) fn path(dir: &Path, id: u64) -> PathBuf {
        dir.join(format!("{id:016x}.{EXTENSION}"))
    }

    pub(crate) fn is_segment(path: &Path) -> bool {
        path.extension().is_some_and(|extension| extension == EXTENSION)
    }

    pub(crate) fn set_listed(&self, is_listed: bool) {
        self.is_listed.store(is_listed, Ordering::Release);
    }

    pub(super) fn create(&self) -> Result<File, Fatal> {
        self.files.create(&self.path).map_err(|e| self.write_error(&e))
    }

    pub(super) fn open(&self) -> Result<File, Fatal> {
        let file = if_exists(self.files.open(&self.path)).map_err(|e| self.read_error(0, &e))?;
        file.ok_or_else(|| self.damaged(0, "the file is missing"))
    }

    /// Returns the chunk that stores `value` at `offset`.
    pub(super) fn encode(&self, offset: u64, value: &impl Serialize) -> Result<Vec<u8>, Fatal> {
        let frame = compression::encode(value).map_err(|e| self.codec_error(offset, e))?;
        Ok([self.checksum(offset, &frame).as_slice(), &frame].concat())
    }

    pub(super) fn decode<T: DeserializeOwned>(&self, file: &File, span: Span) -> Result<T, Fatal> {
        let frame = self.verify(file, span)?;
        compression::decode(&frame).map_err(|e| self.codec_error(span.offset, e))
    }

    /// Decodes a list that is split across several chunks.
    pub(super) fn decode_list<T: DeserializeOwned>(
        &self,
        file: &File,
        spans: &[Span],
    ) -> Result<Vec<T>, Fatal> {
        let mut items = Vec::new();
        for span in spans {
            items.extend(self.decode::<Vec<T>>(file, *span)?);
        }
        Ok(items)
    }

    /// Decodes the last chunk, which is followed by its length. Also returns the file's size.
    pub(super) fn decode_last<T: DeserializeOwned>(&self, file: &File) -> Result<(T, u64), Fatal> {
        let size = file.size().map_err(|e| self.read_error(0, &e))?;
        let mut len = [0; 4];
        let end = size.saturating_sub(len.len() as u64);
        self.read_at(file, &mut len, end)?;

        let len = u32::from_le_bytes(len);
        let value = self.decode(file, Span { offset: end.saturating_sub(len.into()), len })?;
        Ok((value, size))
    }

    /// Reads a chunk and verifies its checksum. Returns its zstd frame.
    pub(super) fn verify(&self, file: &File, span: Span) -> Result<Vec<u8>, Fatal> {
        if span.len as usize > CODEC_MAX_BYTES {
            return Err(self.damaged(span.offset, "a chunk exceeds the size limit"));
        }

        let mut chunk = vec![0; span.len as usize];
        self.read_at(file, &mut chunk, span.offset)?;
        match chunk.split_first_chunk() {
            Some((sum, frame)) if *sum == self.checksum(span.offset, frame) => Ok(frame.to_vec()),
            _ => Err(self.damaged(span.offset, "the checksum does not match")),
        }
    }

    pub(super) fn read_at(&self, file: &File, into: &mut [u8], offset: u64) -> Result<(), Fatal> {
        file.read_exact_at(into, offset).map_err(|e| self.read_error(offset, &e))
    }

    fn checksum(&self, offset: u64, frame: &[u8]) -> [u8; 4] {
        checksum(&[&self.id.to_le_bytes(), &offset.to_le_bytes(), frame]).to_le_bytes()
    }

    fn place(&self, offset: u64) -> String {
        format!("{}, byte {offset}", self.path.display())
    }

    pub(crate) fn damaged(&self, offset: u64, detail: &str) -> Fatal {
        Fatal::damaged(DamagedPart::Journal, self.place(offset), detail)
    }

    fn codec_error(&self, offset: u64, error: CodecError) -> Fatal {
        Fatal::codec(DamagedPart::Journal, self.place(offset), error)
    }

    pub(super) fn read_error(&self, offset: u64, error: &io::Error) -> Fatal {
        match error.kind() {
            io::ErrorKind::UnexpectedEof => self.damaged(offset, "the file is truncated"),
            _ => Fatal::reading(DamagedPart::Journal, self.place(offset), error),
        }
    }

    pub(super) fn write_error(&self, error: &io::Error) -> Fatal {
        Fatal::disk(format!("writing {}", self.path.display()), error)
    }
}
