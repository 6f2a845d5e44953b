//! Checks each row against its own hash and against the row before it.
//!
//! The state does not grow with the length of the chain. This module does not know the formats.

use authrai_core::{Hash, audit::chain};

use super::{BadRow, Defect, Failure, Intact};

/// Parses a hash from 64 lowercase hexadecimal digits.
pub fn hash_from_hex(text: &str) -> Option<Hash> {
    let mut hash = Hash::default();
    hex::decode_to_slice(text, &mut hash).ok()?;
    (!text.contains(|character: char| character.is_ascii_uppercase())).then_some(hash)
}

/// One row, independent of the format.
pub struct Row<'a> {
    pub seq: u64,
    /// The JCS text of the event, without `prev_hash` and `hash`.
    pub text: &'a [u8],
    /// In hexadecimal.
    pub prev_hash: &'a str,
    /// In hexadecimal.
    pub hash: &'a str,
}

/// The state of a check: the rows read so far and the hash of the last one.
pub struct ChainChecker {
    length: u64,
    last: Hash,
    head: Option<Hash>,
    confirmed: Option<u64>,
}

impl ChainChecker {
    /// Starts at the beginning of a chain that must contain `head`, if given.
    pub fn new(head: Option<Hash>) -> Self {
        let start = [0; 32];
        Self { length: 0, last: start, head, confirmed: (head == Some(start)).then_some(0) }
    }

    /// The number of the next row, from 1.
    pub fn next_row(&self) -> u64 {
        self.length + 1
    }

    /// Returns the failure of the next row.
    pub fn bad(&self, seq: Option<u64>, defect: Defect) -> Failure {
        Failure::Bad(BadRow { row: self.next_row(), line: None, seq, defect })
    }

    /// Checks that `row` is the next row and returns its hash.
    ///
    /// A row that does not match its own hash was changed. A row that matches is in the wrong
    /// place, or was written by someone else.
    pub fn check_row(&self, row: &Row<'_>) -> Result<Hash, Defect> {
        let claimed = hash_from_hex(row.hash).ok_or(Defect::HashMismatch)?;
        let follows_last = chain::event_hash(&self.last, row.text) == claimed;
        let previous = hash_from_hex(row.prev_hash);
        if previous == Some(self.last) {
            if !follows_last {
                return Err(Defect::HashMismatch);
            }
        } else if follows_last {
            return Err(Defect::PrevHashMismatch);
        } else if previous.is_none_or(|hash| chain::event_hash(&hash, row.text) != claimed) {
            return Err(Defect::HashMismatch);
        }
        let expected = self.next_row();
        match row.seq {
            seq if seq > expected => Err(Defect::Missing { expected, missing: seq - expected }),
            seq if seq < expected => Err(Defect::Repeated { expected }),
            _ if !follows_last => Err(Defect::NotLinked),
            _ => Ok(claimed),
        }
    }

    /// Appends a row that [`ChainChecker::check_row`] accepted.
    pub fn append(&mut self, hash: Hash) {
        self.length += 1;
        self.last = hash;
        if self.head == Some(hash) {
            self.confirmed = Some(self.length);
        }
    }

    /// Ends the check. Fails if the chain does not contain the given head.
    pub fn finish(self) -> Result<Intact, Failure> {
        if self.head.is_some() && self.confirmed.is_none() {
            return Err(self.bad(None, Defect::HeadNotReached));
        }
        Ok(Intact { length: self.length, head: self.last, confirmed: self.confirmed })
    }
}
