//! Transparency log formats: [`VerifierKey`] (c2sp.org/signed-note), [`Checkpoint`]
//! (c2sp.org/tlog-checkpoint) and [`Receipt`] (c2sp.org/tlog-proof).
//!
//! The parsers accept only the canonical encoding of each number and byte string.

mod checkpoint;
mod note;
mod receipt;
#[cfg(test)]
mod tests;

use base64::{Engine, engine::general_purpose::STANDARD};

pub use checkpoint::Checkpoint;
pub use note::VerifierKey;
pub use receipt::Receipt;

/// Maximum size of a signed note. The format requires verifiers to accept 16 signatures, and this
/// leaves room for all of them to be post-quantum.
pub const NOTE_MAX_BYTES: usize = 128 * 1024;
/// Maximum signatures per note.
pub const NOTE_MAX_SIGNATURES: usize = 100;
/// Maximum size of a receipt, including its extra data and checkpoint.
pub const RECEIPT_MAX_BYTES: usize = 8 * 1024 * 1024;
/// Maximum inclusion proof length: the height of a tree with a 64-bit size.
pub const PATH_MAX_HASHES: usize = 64;

/// Why the input was rejected.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The input is malformed. Carries a clause describing the problem.
    #[error("{0}")]
    Malformed(&'static str),
    /// None of the signatures is from a known key.
    #[error("it is not signed by any known key")]
    UnknownSigner,
    /// A signature from the known key with this name and id does not verify.
    #[error("the signature from key {0} does not match its text")]
    BadSignature(String),
}

/// Parses a SHA-256 hash from padded base64 (RFC 4648, section 4).
pub fn hash_from_base64(text: &str) -> Option<[u8; 32]> {
    STANDARD.decode(text).ok()?.try_into().ok()
}

/// Parses a decimal number without a sign or leading zeros.
fn decimal(text: &str) -> Option<u64> {
    text.parse().ok().filter(|number: &u64| number.to_string() == text)
}
