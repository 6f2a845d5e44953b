//! Receipts: inclusion proofs for a single log entry (c2sp.org/tlog-proof).

use std::{fmt, str::FromStr};

use base64::{Engine, engine::general_purpose::STANDARD};

use super::{
    Checkpoint, Error, Error::Malformed, PATH_MAX_HASHES, RECEIPT_MAX_BYTES, decimal,
    hash_from_base64,
};

/// An inclusion proof and its checkpoint. Parsing checks only the syntax and verifies nothing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Receipt {
    /// Data from which a verifier computes the leaf. Unsigned, and may be empty.
    pub extra: Vec<u8>,
    /// The leaf's zero-based index.
    pub index: u64,
    /// The hashes from the leaf's sibling up to the root's child (RFC 9162, section 2.1.3).
    pub path: Vec<[u8; 32]>,
    /// The signed note, for [`Checkpoint::open`].
    pub checkpoint: String,
}

impl Receipt {
    /// The first line of every receipt.
    pub const FIRST_LINE: &str = "c2sp.org/tlog-proof@v1";
}

impl fmt::Display for Receipt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", Self::FIRST_LINE)?;
        if !self.extra.is_empty() {
            writeln!(f, "extra {}", STANDARD.encode(&self.extra))?;
        }
        writeln!(f, "index {}", self.index)?;
        for hash in &self.path {
            writeln!(f, "{}", STANDARD.encode(hash))?;
        }
        write!(f, "\n{}", self.checkpoint)
    }
}

impl FromStr for Receipt {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        if text.len() > RECEIPT_MAX_BYTES {
            return Err(Malformed("it is too long for a receipt"));
        }

        let (proof, checkpoint) = text.split_once("\n\n").unwrap_or((text, ""));
        let mut lines = proof.split('\n').peekable();
        if lines.next() != Some(Self::FIRST_LINE) {
            return Err(Malformed("its first line is not c2sp.org/tlog-proof@v1"));
        }

        let extra = match lines.next_if(|line| line.starts_with("extra ")) {
            Some(line) => STANDARD
                .decode(&line["extra ".len()..])
                .ok()
                .filter(|extra| !extra.is_empty())
                .ok_or(Malformed("its extra data is not base64"))?,
            None => Vec::new(),
        };
        let index = lines
            .next()
            .and_then(|line| decimal(line.strip_prefix("index ")?))
            .ok_or(Malformed("its index is missing or not a plain number"))?;

        let path = lines
            .by_ref()
            .take(PATH_MAX_HASHES)
            .map(hash_from_base64)
            .collect::<Option<_>>()
            .ok_or(Malformed("a line of its proof is not a base64 hash"))?;
        if lines.next().is_some() {
            return Err(Malformed("its proof is longer than the maximum tree height"));
        }

        Checkpoint::unverified(checkpoint)?;
        Ok(Self { extra, index, path, checkpoint: checkpoint.to_owned() })
    }
}
