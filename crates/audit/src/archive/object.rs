//! Names, encodes and verifies archive objects.
//!
//! These operations take up to a second, so async callers run them on a blocking thread.

use std::io::{self, BufRead, BufReader, Read, Write};

use authrai_core::{
    Hash,
    audit::{Head, chain, tree},
};
use authrai_tlog::{Checkpoint, Receipt, VerifierKey};
use serde::Deserialize;

use super::ArchiveError;
use crate::{
    limits::{
        OBJECT_COMPRESSION_LEVEL, OBJECT_FULL_BYTES, OBJECT_MAX_BYTES, OBJECT_WINDOW_MAX_BITS,
    },
    record::Entry,
};

const LINES_SUFFIX: &str = ".jsonl.zst";
const PROOF_SUFFIX: &str = ".tlog-proof";

/// The name of the object that holds events `first..=last` of an origin.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ObjectName {
    /// `{cluster id}/{org_id}/{live|test}`.
    pub origin: String,
    pub first: u64,
    pub last: u64,
}

impl ObjectName {
    /// Parses the name of either of an object's files. Returns `None` for any other file.
    pub(super) fn of_file(origin: &str, file: &str) -> Option<Self> {
        let range = file.strip_suffix(LINES_SUFFIX).or_else(|| file.strip_suffix(PROOF_SUFFIX))?;
        let (first, last) = range.split_once('-')?;
        let first = first.parse().ok()?;
        let last = last.parse().ok()?;

        let is_canonical =
            (1..=last).contains(&first) && range == format!("{first:020}-{last:020}");
        is_canonical.then(|| Self { origin: origin.to_owned(), first, last })
    }

    /// Returns the path of the events file, relative to the archive URL.
    pub fn lines_file(&self) -> String {
        self.file(LINES_SUFFIX)
    }

    /// Returns the path of the receipt file, relative to the archive URL.
    pub fn proof_file(&self) -> String {
        self.file(PROOF_SUFFIX)
    }

    fn file(&self, suffix: &str) -> String {
        format!("{}/{:020}-{:020}{suffix}", self.origin, self.first, self.last)
    }
}

/// Compresses an object's events.
pub struct Lines {
    encoder: zstd::Encoder<'static, Vec<u8>>,
    bytes: u64,
}

impl Lines {
    /// Starts an empty object.
    pub fn new() -> io::Result<Self> {
        let mut encoder = zstd::Encoder::new(Vec::new(), OBJECT_COMPRESSION_LEVEL)?;
        encoder.include_checksum(true)?;
        Ok(Self { encoder, bytes: 0 })
    }

    /// Adds the next event.
    pub fn push(&mut self, entry: &Entry) -> io::Result<()> {
        let line = entry.json() + "\n";
        self.bytes += line.len() as u64;
        self.encoder.write_all(line.as_bytes())
    }

    /// Returns whether further events belong in the next object.
    pub const fn is_full(&self) -> bool {
        self.bytes >= OBJECT_FULL_BYTES
    }

    /// Returns the file contents.
    pub fn finish(self) -> io::Result<Vec<u8>> {
        self.encoder.finish()
    }
}

/// An object's two files, not yet verified.
#[derive(Debug, Clone)]
pub struct Object {
    pub name: ObjectName,
    /// The compressed events.
    pub lines: Vec<u8>,
    /// The first event's receipt.
    pub proof: Vec<u8>,
}

/// The facts established by verifying an object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Checked {
    /// The chain head before the first event.
    pub before: Head,
    /// The head at the last event.
    pub head: Head,
    /// The signed checkpoint of `head`.
    pub checkpoint: String,
}

impl Object {
    /// Verifies that one of `keys` signed the checkpoint, and that the lines are exactly the events
    /// that the checkpoint covers in the object's range.
    ///
    /// Calls `each` for every event in order. Do not trust the events until this function succeeds.
    ///
    /// # Errors
    ///
    /// [`ArchiveError::Damaged`].
    pub fn check(
        &self,
        keys: &[VerifierKey],
        each: impl FnMut(&Entry),
    ) -> Result<Checked, ArchiveError> {
        let (before, root, checkpoint) = self
            .open_proof(keys)
            .map_err(|what| ArchiveError::Damaged { file: self.name.proof_file(), what })?;
        let head = self
            .check_lines(before.clone(), &root, each)
            .map_err(|what| ArchiveError::Damaged { file: self.name.lines_file(), what })?;
        Ok(Checked { before, head, checkpoint })
    }

    /// Returns the head before the object, the root after it, and the signed checkpoint.
    fn open_proof(&self, keys: &[VerifierKey]) -> Result<(Head, Hash, String), String> {
        const NOT_INCLUDED: &str = "its inclusion path does not lead to its checkpoint's root";

        let text = std::str::from_utf8(&self.proof).map_err(|_| "it is not text")?;
        let Receipt { extra, index, path, checkpoint: note } =
            text.parse::<Receipt>().map_err(|error| error.to_string())?;
        let Checkpoint { origin, size, root } =
            Checkpoint::open(&note, keys).map_err(|error| error.to_string())?;

        let first = index.saturating_add(1);
        if self.name != (ObjectName { origin: origin.clone(), first, last: size }) {
            return Err(format!("it is for events {first} to {size} of {origin}"));
        }

        let event = read_event(first, &extra).map_err(|what| format!("its event {what}"))?;
        let before = Head::before(index, event.prev_hash, &path, size).ok_or(NOT_INCLUDED)?;
        if !tree::proves_inclusion(tree::leaf(&event.hash), index, size, &path, &root) {
            return Err(NOT_INCLUDED.to_owned());
        }

        Ok((before, root, note))
    }

    /// Extends `head` with the lines, and checks that the resulting tree's root is `root`.
    fn check_lines(
        &self,
        mut head: Head,
        root: &Hash,
        mut each: impl FnMut(&Entry),
    ) -> Result<Head, String> {
        let mut decoder =
            zstd::Decoder::with_buffer(self.lines.as_slice()).map_err(decompression_failed)?;
        decoder.window_log_max(OBJECT_WINDOW_MAX_BITS).map_err(decompression_failed)?;
        let mut lines = BufReader::new(decoder.take(OBJECT_MAX_BYTES));

        let mut line = Vec::new();
        for seq in self.name.first..=self.name.last {
            line.clear();
            lines.read_until(b'\n', &mut line).map_err(decompression_failed)?;
            let json =
                line.strip_suffix(b"\n").ok_or_else(|| format!("it is missing event {seq}"))?;
            let event = read_event(seq, json).map_err(|what| format!("event {seq} {what}"))?;
            if event.prev_hash != head.hash {
                return Err(format!("event {seq} does not link to the previous event"));
            }
            head.push(event.hash);
            each(&event);
        }

        if !lines.fill_buf().map_err(decompression_failed)?.is_empty() {
            return Err(format!("it has extra data after event {}", self.name.last));
        }
        if head.root() != *root {
            return Err("its events do not match its checkpoint".to_owned());
        }
        Ok(head)
    }
}

fn decompression_failed(error: impl std::fmt::Display) -> String {
    format!("it cannot be decompressed: {error}")
}

/// Parses the full JSON of event `seq`, which must be byte for byte as a node writes it. The error
/// completes the phrase "the event …".
fn read_event(seq: u64, json: &[u8]) -> Result<Entry, String> {
    #[derive(Deserialize)]
    struct Position<'a> {
        seq: u64,
        prev_hash: &'a str,
    }
    const INVALID: &str = "is not a valid JSON event";

    let json = std::str::from_utf8(json).map_err(|_| INVALID)?;
    let position: Position<'_> = serde_json::from_str(json).map_err(|_| INVALID)?;
    if position.seq != seq {
        return Err(format!("is missing: event {} is in its place", position.seq));
    }

    let mut prev_hash = Hash::default();
    hex::decode_to_slice(position.prev_hash, &mut prev_hash).map_err(|_| INVALID)?;
    let (hashed_fields, _) = json.rsplit_once(r#","prev_hash":"#).ok_or(INVALID)?;
    let text = format!("{hashed_fields}}}");
    let hash = chain::event_hash(&prev_hash, text.as_bytes());

    let entry = Entry { seq, prev_hash, hash, text };
    if entry.json() != json {
        return Err("does not match its hash".to_owned());
    }
    Ok(entry)
}
