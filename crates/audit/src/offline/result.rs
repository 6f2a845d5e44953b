//! The result of checking an export.

use std::{fmt, io};

use authrai_core::Hash;

/// The result of a check that found no bad row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct VerifiedExport {
    /// Number of events.
    pub length: u64,
    /// The last event's hash, or zeros if there are no events.
    pub head: Hash,
    /// The `seq` of the expected head, if one was given.
    pub confirmed: Option<u64>,
}

/// Why an export failed verification.
#[derive(Debug, thiserror::Error)]
pub enum ExportError {
    /// The file could not be read completely.
    #[error("{0}")]
    Unreadable(#[from] io::Error),
    /// The file is a CSV export, which is meant for spreadsheets.
    #[error("CSV exports cannot be verified")]
    Csv,
    /// A row is damaged, modified, missing or duplicated.
    #[error("{0}")]
    Bad(BadRow),
    /// The rows form a chain, but it does not match the checkpoint of this size.
    #[error("the events up to seq {0} do not match the checkpoint")]
    OtherTree(u64),
    /// The checkpoint of this size ends before the first row, or before the tree's edge is known.
    #[error(
        "it cannot be compared with the checkpoint, which ends at seq {0}: a receipt for one of \
         the exported events up to that point is required"
    )]
    Uncovered(u64),
}

/// The first bad row of an export.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BadRow {
    /// The row number, starting at 1.
    pub row: u64,
    /// The `seq` of the event, if it can be read.
    pub seq: Option<u64>,
    /// The first problem with the row.
    pub defect: RowError,
}

impl fmt::Display for BadRow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "row {}", self.row)?;
        if let Some(seq) = self.seq {
            write!(f, " (seq {seq})")?;
        }
        write!(f, ": {}", self.defect)
    }
}

/// A problem with a row.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RowError {
    /// The file does not begin like an export.
    #[error("the file does not start like an audit export: {0}")]
    NotAnExport(String),
    /// The row cannot be parsed.
    #[error("it is damaged: {0}")]
    Damaged(String),
    /// The file ends inside the row.
    #[error("the file ends in the middle of it: it was cut off")]
    Truncated,
    /// The row's content does not match its hash.
    #[error("its content was changed: it does not match its hash")]
    HashMismatch,
    /// Only the row's `prev_hash` was modified.
    #[error("its prev_hash was changed: it is not the hash of the row before")]
    PrevHashMismatch,
    /// The row matches its own hash but does not link to the previous row.
    #[error("it does not continue the row before: one of the two was replaced")]
    NotLinked,
    /// This row's `seq` is higher than expected: earlier rows are missing or out of order.
    #[error(
        "seq {expected} was expected: {missing} row(s) before it are missing or out of order \
         (only unfiltered exports can be checked)"
    )]
    Missing {
        /// The expected `seq`.
        expected: u64,
        /// Number of missing rows.
        missing: u64,
    },
    /// The row is a duplicate, or too late in the file.
    #[error("seq {expected} was expected: it is a duplicate or out of order")]
    Repeated {
        /// The expected `seq`.
        expected: u64,
    },
    /// The file ends before the expected head.
    #[error(
        "it is missing: the file ends before the head that was given, or that head belongs to \
         another chain"
    )]
    HeadNotReached,
    /// The file ends before the checkpoint of this size.
    #[error("it is missing: the file ends before seq {0}, the checkpoint's last event")]
    CheckpointNotReached(u64),
}
