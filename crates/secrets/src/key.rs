//! A single key from the key file, used for authenticated encryption and MACs.
//!
//! An encrypted secret is `1 ‖ key version (u32, big-endian) ‖ nonce (24 bytes) ‖ ciphertext and
//! tag`, using XChaCha20-Poly1305 (draft-irtf-cfrg-xchacha). The first five bytes and the caller's
//! associated data are authenticated.

use aws_lc_rs::hmac;
use zeroize::Zeroizing;

use super::{NONCE_BYTES, decrypt, derive_key, encrypt, random};

const SEALED_VERSION: u8 = 1;
const HEAD_BYTES: usize = 5;

/// Why a secret could not be decrypted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum OpenError {
    /// The bytes are not an encrypted secret.
    #[error("these bytes are not a secret that this version can decrypt")]
    NotSealed,
    /// The key file does not contain the key that encrypted the secret.
    #[error("the secret needs version {0} of the key, which this key file does not contain")]
    KeyMissing(u32),
    /// The bytes were modified, belong to a different owner, or were encrypted with a different key
    /// file.
    #[error(
        "the secret was modified after encryption, belongs to something else, or was encrypted \
         with a different key file"
    )]
    Tampered,
}

/// Returns the version of the key that encrypted `sealed`, or `None` if it is not an encrypted
/// secret.
pub fn key_version_of(sealed: &[u8]) -> Option<u32> {
    let ([format, version @ ..], rest) = sealed.split_first_chunk::<HEAD_BYTES>()?;
    (*format == SEALED_VERSION && rest.len() >= NONCE_BYTES).then(|| u32::from_be_bytes(*version))
}

/// A key and its version. Zeroized on drop.
#[derive(Clone, PartialEq, Eq)]
pub struct Key {
    version: u32,
    pub(super) bytes: Zeroizing<[u8; 32]>,
}

impl Key {
    pub(super) const fn new(version: u32, bytes: Zeroizing<[u8; 32]>) -> Self {
        Self { version, bytes }
    }

    /// Returns the key's version in the key file.
    pub const fn version(&self) -> u32 {
        self.version
    }

    /// Encrypts `plaintext`. Decryption requires the same associated data `aad`, which identifies
    /// the owner.
    pub fn seal(&self, aad: &[u8], plaintext: &[u8]) -> Vec<u8> {
        self.seal_with(*random(), aad, plaintext)
    }

    pub(super) fn seal_with(
        &self,
        nonce: [u8; NONCE_BYTES],
        aad: &[u8],
        plaintext: &[u8],
    ) -> Vec<u8> {
        let mut head = vec![SEALED_VERSION];
        head.extend(self.version.to_be_bytes());
        let associated_data = [&head, aad].concat();
        encrypt(&self.bytes, &head, nonce.into(), &associated_data, plaintext)
    }

    /// Decrypts a secret encrypted with this key.
    pub fn open(&self, aad: &[u8], sealed: &[u8]) -> Result<Zeroizing<Vec<u8>>, OpenError> {
        let (head, rest) = sealed.split_at_checked(HEAD_BYTES).ok_or(OpenError::NotSealed)?;
        decrypt(&self.bytes, &[head, aad].concat(), rest).ok_or(OpenError::Tampered)
    }

    /// Returns the HMAC-SHA-256 of `parts`, using a subkey derived for `purpose`.
    pub fn mac(&self, purpose: &str, parts: &[&[u8]]) -> [u8; 32] {
        let mut mac = [0; 32];
        mac.copy_from_slice(hmac::sign(&self.subkey(purpose), &joined(parts)).as_ref());
        mac
    }

    /// Verifies `mac` against [`Key::mac`] in constant time.
    pub fn has_mac(&self, purpose: &str, parts: &[&[u8]], mac: &[u8]) -> bool {
        hmac::verify(&self.subkey(purpose), &joined(parts), mac).is_ok()
    }

    fn subkey(&self, purpose: &str) -> hmac::Key {
        let subkey = derive_key(self.bytes.as_slice(), &[purpose.as_bytes()]);
        hmac::Key::new(hmac::HMAC_SHA256, subkey.as_slice())
    }
}

/// Concatenates `parts`. Length prefixes make the result unambiguous.
fn joined(parts: &[&[u8]]) -> Zeroizing<Vec<u8>> {
    let length = parts.iter().map(|part| size_of::<u64>() + part.len()).sum();
    let mut message = Zeroizing::new(Vec::with_capacity(length));
    for part in parts {
        message.extend_from_slice(&(part.len() as u64).to_be_bytes());
        message.extend_from_slice(part);
    }
    message
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Stored links and client IDs contain MACs. Python's `hmac` computed this one.
    #[test]
    fn the_mac_of_given_input_never_changes() {
        let key = Key::new(1, Zeroizing::new([7; 32]));
        let mac = key.mac("purpose", &[b"ab", b"c"]);

        let expected = "8ddb1624fd7b07c93beb92401a6cb27d719dd13c697d0c9a740e288f6c9192a8";
        assert_eq!(hex::encode(mac), expected);
        assert!(key.has_mac("purpose", &[b"ab", b"c"], &mac));
        assert!(!key.has_mac("purpose", &[b"a", b"bc"], &mac));
        assert!(!key.has_mac("purpose", &[b"ab", b"c"], &mac[..16]));
    }
}
