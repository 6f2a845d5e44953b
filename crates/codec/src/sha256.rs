//! SHA-256 for hashes that are computed per token or per event.
//!
//! This wraps AWS-LC rather than `sha2`. On CPUs without SHA instructions, `sha2` falls back to
//! portable code, which took a tenth of a busy node's time. AWS-LC uses assembly on those CPUs too.

use aws_lc_rs::digest::{Context, SHA256};

/// An incremental SHA-256 hash (FIPS 180-4).
#[derive(Clone)]
pub struct Sha256(Context);

impl Default for Sha256 {
    fn default() -> Self {
        Self::new()
    }
}

impl Sha256 {
    /// Starts a hash.
    pub fn new() -> Self {
        Self(Context::new(&SHA256))
    }

    /// Returns the hash of `data`.
    pub fn digest(data: impl AsRef<[u8]>) -> [u8; 32] {
        let mut hash = Self::new();
        hash.update(data);
        hash.finalize()
    }

    /// Appends `data` to the input.
    pub fn update(&mut self, data: impl AsRef<[u8]>) {
        self.0.update(data.as_ref());
    }

    /// Like [`Self::update`], for chained calls.
    #[must_use]
    pub fn chain_update(mut self, data: impl AsRef<[u8]>) -> Self {
        self.update(data);
        self
    }

    /// Returns the hash of the input.
    pub fn finalize(self) -> [u8; 32] {
        let mut hash = [0; 32];
        hash.copy_from_slice(self.0.finish().as_ref());
        hash
    }
}
