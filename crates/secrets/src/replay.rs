//! Encrypts the secret in a stored response, so that an idempotent retry gets the same response.
//!
//! The encryption key is derived from the caller's API key with HKDF-SHA256 (RFC 5869), and is
//! bound to the record. So the log, snapshots and backups never reveal the secret; only the same
//! API key can decrypt it. The cipher is XChaCha20-Poly1305 with a random nonce, since concurrent
//! requests encrypt different secrets under one key.

use zeroize::Zeroizing;

use super::{NONCE_BYTES, decrypt, derive_key, encrypt};

const VERSION: u8 = 1;
const PURPOSE: &[u8] = b"authrai idempotent replay";

/// One record's encryption key. Zeroized on drop.
#[derive(Clone)]
pub struct ReplayKey {
    key: Zeroizing<[u8; 32]>,
    record: [u8; 32],
}

impl ReplayKey {
    /// Derives the key for `record` from `secret`, an API key or operator key.
    pub fn derive(secret: &str, record: [u8; 32]) -> Self {
        Self { key: derive_key(secret.as_bytes(), &[PURPOSE, &record]), record }
    }

    /// The record's id.
    pub fn record(&self) -> [u8; 32] {
        self.record
    }

    /// Encrypts `plaintext`.
    pub fn seal(&self, plaintext: &[u8]) -> Vec<u8> {
        // Every token that an SDK requests needs a nonce, and this generator makes no system call.
        self.seal_with(rand::random(), plaintext)
    }

    fn seal_with(&self, nonce: [u8; NONCE_BYTES], plaintext: &[u8]) -> Vec<u8> {
        encrypt(&self.key, &[VERSION], nonce.into(), &self.associated_data(), plaintext)
    }

    /// Decrypts the output of [`ReplayKey::seal`]. Returns `None` if it was encrypted with a
    /// different key.
    pub fn open(&self, sealed: &[u8]) -> Option<Zeroizing<Vec<u8>>> {
        let encrypted = sealed.strip_prefix(&[VERSION])?;
        decrypt(&self.key, &self.associated_data(), encrypted)
    }

    fn associated_data(&self) -> [u8; 33] {
        let mut data = [VERSION; 33];
        data[1..].copy_from_slice(&self.record);
        data
    }
}

impl std::fmt::Debug for ReplayKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("ReplayKey(…)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_same_key_decrypts_the_same_record() {
        let key = ReplayKey::derive("rai_pk_live_a", [1; 32]);
        let sealed = key.seal(b"sk_live_x");
        assert_eq!(
            *ReplayKey::derive("rai_pk_live_a", [1; 32]).open(&sealed).unwrap(),
            b"sk_live_x"
        );
        for (secret, record) in [("rai_pk_live_b", [1; 32]), ("rai_pk_live_a", [2; 32])] {
            assert_eq!(ReplayKey::derive(secret, record).open(&sealed), None, "{secret}");
        }
        assert_ne!(sealed, key.seal(b"sk_live_x"), "the nonce is random");
    }

    #[test]
    fn a_changed_secret_is_not_decrypted() {
        let key = ReplayKey::derive("rai_pk_live_a", [1; 32]);
        let sealed = key.seal(b"x");
        for length in 0..sealed.len() {
            assert_eq!(key.open(&sealed[..length]), None, "cut off at {length}");
        }
        for bit in 0..sealed.len() * 8 {
            let mut bad = sealed.clone();
            bad[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(key.open(&bad), None, "bit {bit}");
        }
    }

    /// Computed with another implementation of RFC 5869 and draft-irtf-cfrg-xchacha-03.
    const SEALED: &str = "01000102030405060708090a0b0c0d0e0f1011121314151617\
        d33fa7028c370c9496f0275042c292e87cc880e390b73743aa77498a80be";

    #[test]
    fn the_encrypted_format_never_changes() {
        let key = ReplayKey::derive("rai_pk_live_a", [1; 32]);
        let nonce = std::array::from_fn(|place| place as u8);
        assert_eq!(hex::encode(key.seal_with(nonce, b"attack at dawn")), SEALED);
        assert_eq!(*key.open(&hex::decode(SEALED).unwrap()).unwrap(), b"attack at dawn");
    }
}
