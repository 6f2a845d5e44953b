//! The audit archive, which stores every chain's events in an S3 bucket or a directory.
//!
//! An object holds events `first..=last` of one origin, in two files:
//!
//! - `{origin}/{first:020}-{last:020}.jsonl.zst`: one full event per line, compressed with zstd;
//! - `{origin}/{first:020}-{last:020}.tlog-proof`: the first event's receipt under the checkpoint
//!   of size `last`. The receipt's inclusion path gives the Merkle tree's right edge as it was
//!   before the first event, so each object can be verified on its own.

mod error;
mod object;
mod store;

#[cfg(test)]
mod tests;

pub use error::ArchiveError;
pub use object::{Checked, Lines, Object, ObjectName};
pub use store::Archive;
