//! Public keys in requests and responses.

pub mod jwks;
pub mod public_key;
