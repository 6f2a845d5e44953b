//! Checks each row against its own hash and the previous row.
//!
//! Memory use is logarithmic in the chain length.

use authrai_core::{Hash, Head, audit::chain};
use authrai_tlog::Checkpoint;
use hex::FromHex;

use super::{BadRow, ExportError, RowError, VerifiedExport, canonical::Canonical};
use crate::record::EventFields;

/// Parses a hash from 64 lowercase hexadecimal digits.
pub fn hash_from_hex(text: &str) -> Option<Hash> {
    // `any` would stop early, and so could not be vectorized.
    let has_uppercase = text.bytes().fold(false, |found, digit| found | digit.is_ascii_uppercase());
    Hash::from_hex(text).ok().filter(|_| !has_uppercase)
}

/// A full event whose hashes have not been checked yet.
pub struct Event<'a> {
    pub seq: u64,
    /// The event's canonical JSON (JCS), without `prev_hash` and `hash`.
    pub text: &'a str,
    /// `None` if the string is not a hash.
    pub prev_hash: Option<Hash>,
    /// `None` if the string is not a hash.
    pub hash: Option<Hash>,
}

impl<'a> Event<'a> {
    /// Checks that `row` has an event's fields. The error describes the problem.
    pub fn parse(row: &'a Canonical) -> Result<Self, String> {
        let text = str::from_utf8(&row.text).map_err(|error| error.to_string())?;
        if !text.starts_with('{') {
            return Err("it is not a JSON object".into());
        }

        let prev_hash = read_hash(row.prev_hash.as_deref(), "prev_hash")?;
        let hash = read_hash(row.hash.as_deref(), "hash")?;
        Ok(Self { seq: EventFields::parse(text.as_bytes())?.seq, text, prev_hash, hash })
    }
}

fn read_hash(json: Option<&[u8]>, field: &str) -> Result<Option<Hash>, String> {
    match json {
        Some([b'"', digits @ .., b'"']) => Ok(str::from_utf8(digits).ok().and_then(hash_from_hex)),
        _ => Err(format!("it has no {field}")),
    }
}

/// Known facts about the chain, to check an export against. The default only expects the export to
/// start at event 1.
#[derive(Debug, Clone, Default)]
pub struct Expected {
    /// The first row is the event after this one.
    pub after_seq: u64,
    /// The head just before one of the rows, taken from a receipt. It is required to rebuild the
    /// tree for an export that starts after event 1. Earlier rows are covered by the hash chain
    /// alone.
    pub edge: Option<Head>,
    /// A checkpoint whose tree must end at one of the rows.
    pub checkpoint: Option<Checkpoint>,
    /// The hash of an event that must be one of the rows.
    pub head: Option<Hash>,
}

/// The checker's position, and which expectations have been met so far.
pub struct ChainChecker {
    expected: Expected,
    seq: u64,
    /// The hash of event `seq`. Unknown before the first row of an export that starts mid-chain.
    last: Option<Hash>,
    /// The head at event `seq`, available once the edge is known.
    tree: Option<Head>,
    /// The tree's root at the checkpoint's size.
    root: Option<Hash>,
    confirmed: Option<u64>,
}

impl ChainChecker {
    /// Starts before the first row.
    pub fn new(expected: Expected) -> Self {
        let seq = expected.after_seq;
        let tree = (seq == 0).then_some(Head::START);
        let mut checker = Self { expected, seq, last: None, tree, root: None, confirmed: None };
        checker.compare();
        checker
    }

    /// Returns the head at the last row, or `None` if the tree could not be rebuilt because its
    /// edge is unknown.
    pub const fn head(&self) -> Option<&Head> {
        self.tree.as_ref()
    }

    /// The next row's number, starting at 1.
    pub fn next_row(&self) -> u64 {
        self.seq - self.expected.after_seq + 1
    }

    /// Builds a failure for the next row.
    pub fn bad(&self, seq: Option<u64>, defect: RowError) -> ExportError {
        ExportError::Bad(BadRow { row: self.next_row(), seq, defect })
    }

    /// Checks that `row` is the next row and returns its hash.
    ///
    /// If a row does not match its own hash, it was modified. If it matches its hash but does not
    /// link to the previous row, it is misplaced or forged.
    pub fn check_row(&self, row: &Event<'_>) -> Result<Hash, RowError> {
        let claimed = row.hash.ok_or(RowError::HashMismatch)?;
        let previous = row.prev_hash;
        let last = self.last.or(previous).ok_or(RowError::PrevHashMismatch)?;

        let follows_last = chain::event_hash(&last, row.text.as_bytes()) == claimed;
        if previous == Some(last) {
            if !follows_last {
                return Err(RowError::HashMismatch);
            }
        } else if follows_last {
            return Err(RowError::PrevHashMismatch);
        } else if previous
            .is_none_or(|hash| chain::event_hash(&hash, row.text.as_bytes()) != claimed)
        {
            return Err(RowError::HashMismatch);
        }

        let expected = self.seq.saturating_add(1);
        match row.seq {
            seq if seq > expected => Err(RowError::Missing { expected, missing: seq - expected }),
            seq if seq < expected => Err(RowError::Repeated { expected }),
            _ if !follows_last => Err(RowError::NotLinked),
            _ => Ok(claimed),
        }
    }

    /// Appends a row that [`ChainChecker::check_row`] accepted.
    pub fn append(&mut self, hash: Hash) {
        self.seq = self.seq.saturating_add(1);
        self.last = Some(hash);
        if let Some(tree) = &mut self.tree {
            tree.push(hash);
        }
        self.compare();
    }

    /// Checks the current position against the expected edge, head and checkpoint.
    fn compare(&mut self) {
        // Anyone can forge an edge that yields the checkpoint's root. So require at least one row
        // between the edge and the checkpoint. That row's hash is then part of the signed root, and
        // authenticates all earlier rows through the hash chain.
        let is_at_checkpoint =
            self.expected.checkpoint.as_ref().is_some_and(|checkpoint| checkpoint.size == self.seq);
        if self.tree.is_none() && !(is_at_checkpoint && self.seq > self.expected.after_seq) {
            self.tree = self.expected.edge.take_if(|edge| edge.seq == self.seq);
        }

        self.last = self.last.or(self.tree.as_ref().map(|tree| tree.hash));
        if self.last.is_some() && self.expected.head == self.last {
            self.confirmed = Some(self.seq);
        }
        if is_at_checkpoint {
            self.root = self.tree.as_ref().map(Head::root);
        }
    }

    /// Ends the check. Fails if the rows do not reach the expected head or checkpoint.
    pub fn finish(self) -> Result<VerifiedExport, ExportError> {
        let length = self.next_row() - 1;
        if self.expected.head.is_some() && self.confirmed.is_none() {
            return Err(self.bad(None, RowError::HeadNotReached));
        }

        if let Some(Checkpoint { size, root, .. }) = self.expected.checkpoint {
            if size > self.seq {
                return Err(self.bad(None, RowError::CheckpointNotReached(size)));
            }
            let covers_no_row = length > 0 && size <= self.expected.after_seq;
            if covers_no_row || self.root.is_none() {
                return Err(ExportError::Uncovered(size));
            }
            if self.root != Some(root) {
                return Err(ExportError::OtherTree(size));
            }
        }

        Ok(VerifiedExport {
            length,
            head: self.last.unwrap_or_default(),
            confirmed: self.confirmed,
        })
    }
}
