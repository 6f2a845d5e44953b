//! Authorization details (RFC 9396): the one action that a token allows.
//!
//! Details can be personal data, so events hold only a salted hash. This module must not know their fields.

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuthorizationDetails {
    /// An array of objects, in the form of RFC 8785, so that equal details have equal bytes.
    pub json: String,
    /// Random bytes, without which nobody can test a guess against the hash.
    pub salt: [u8; 16],
}

impl AuthorizationDetails {
    /// Returns SHA-256 of the salt and the details, in hexadecimal digits.
    pub fn hash(&self) -> String {
        hex::encode(Sha256::new().chain_update(self.salt).chain_update(&self.json).finalize())
    }
}
