//! Checkpoints: signed statements of a log's size and root hash (c2sp.org/tlog-checkpoint).

use base64::{Engine, engine::general_purpose::STANDARD};
use ed25519_dalek::SigningKey;

use super::{
    Error,
    Error::Malformed,
    VerifierKey, decimal, hash_from_base64,
    note::{self, Note},
};

/// The three signed lines that describe a log's tree.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Checkpoint {
    /// The log's name: a single non-empty line.
    pub origin: String,
    /// The number of leaves.
    pub size: u64,
    /// The Merkle tree hash of those leaves (RFC 9162, section 2.1.1).
    pub root: [u8; 32],
}

impl Checkpoint {
    /// Returns a note signed by each of `keys`, all under `name`.
    pub fn sign(&self, name: &str, keys: &[SigningKey]) -> String {
        let text = format!("{}\n{}\n{}\n", self.origin, self.size, STANDARD.encode(self.root));
        note::sign(&text, name, keys)
    }

    /// Verifies and parses a signed note, ignoring extension lines and signatures by unknown keys.
    /// The caller must still check the origin.
    ///
    /// # Errors
    ///
    /// If the note is malformed, is not signed by any of `keys`, or has an invalid signature from
    /// one of them.
    pub fn open(note: &str, keys: &[VerifierKey]) -> Result<Self, Error> {
        let note = Note::parse(note)?;
        note.verify(keys)?;
        Self::from_text(note.text)
    }

    /// Parses a signed note without verifying it. Use this only if the note is already trusted or
    /// is merely being displayed.
    ///
    /// # Errors
    ///
    /// If the note is malformed.
    pub fn unverified(note: &str) -> Result<Self, Error> {
        Self::from_text(Note::parse(note)?.text)
    }

    fn from_text(text: &str) -> Result<Self, Error> {
        let lines: Vec<_> = text.split_terminator('\n').collect();
        match lines[..] {
            [origin, size, root, ..] if !lines.contains(&"") => Ok(Self {
                origin: origin.to_owned(),
                size: decimal(size).ok_or(Malformed("its tree size is not a plain number"))?,
                root: hash_from_base64(root).ok_or(Malformed("its root is not a base64 hash"))?,
            }),
            _ => Err(Malformed("its text is not an origin, a tree size and a root, one per line")),
        }
    }
}
