//! The API key format, and encryption of stored secrets.
//!
//! Secrets are shown once, compared by hash or in constant time, zeroized on drop, and redacted
//! from `Debug` output.

mod format;
mod key;
mod key_file;
mod key_hash;
mod replay;

pub use format::{KeyKind, ParseSecretError, Secret, parse};
pub use key::{Key, OpenError, key_version_of};
pub use key_file::{ActiveKeyMissing, KeyFile, KeyFileError};
pub use key_hash::KeyHash;
pub use replay::ReplayKey;

use std::sync::LazyLock;

use aws_lc_rs::hkdf::{HKDF_SHA256, Salt};
use chacha20poly1305::{
    KeyInit, XChaCha20Poly1305, XNonce,
    aead::{Aead, AeadInOut, Payload},
};
use zeroize::Zeroizing;

const NONCE_BYTES: usize = 24;
/// The length of the authentication tag that every encrypted secret ends with.
pub const TAG_BYTES: usize = 16;

/// Derives a key for `info` from `secret`, with HKDF-SHA256 (RFC 5869).
///
/// Token requests and calls each need one. Unlike the `hkdf` crate, AWS-LC uses assembly even
/// without SHA instructions.
fn derive_key(secret: &[u8], info: &[&[u8]]) -> Zeroizing<[u8; 32]> {
    static NO_SALT: LazyLock<Salt> = LazyLock::new(|| Salt::new(HKDF_SHA256, &[]));

    let mut key = Zeroizing::new([0; 32]);
    NO_SALT
        .extract(secret)
        .expand(info, HKDF_SHA256)
        .and_then(|output| output.fill(key.as_mut()))
        .expect("HKDF can return 32 bytes");
    key
}

/// Encrypts with XChaCha20-Poly1305. Returns `head`, the nonce, and the ciphertext with its tag.
fn encrypt(key: &[u8; 32], head: &[u8], nonce: XNonce, aad: &[u8], plaintext: &[u8]) -> Vec<u8> {
    let mut sealed = [head, &nonce, plaintext, &[0; TAG_BYTES]].concat();
    let (text, tag) = sealed[head.len() + NONCE_BYTES..].split_at_mut(plaintext.len());
    let computed = XChaCha20Poly1305::new(key.into())
        .encrypt_inout_detached(&nonce, aad, text.into())
        .expect("only gigabytes are too long to encrypt");
    tag.copy_from_slice(&computed);
    sealed
}

/// Decrypts the output of [`encrypt`] after its head. Returns `None` if authentication fails.
fn decrypt(key: &[u8; 32], aad: &[u8], encrypted: &[u8]) -> Option<Zeroizing<Vec<u8>>> {
    let (nonce, msg) = encrypted.split_first_chunk::<NONCE_BYTES>()?;
    let cipher = XChaCha20Poly1305::new(key.into());
    cipher.decrypt(&XNonce::from(*nonce), Payload { msg, aad }).ok().map(Zeroizing::new)
}

/// Returns random bytes for secrets.
///
/// # Panics
///
/// Panics if the operating system's random number generator fails.
pub fn random<const N: usize>() -> Zeroizing<[u8; N]> {
    let mut bytes = Zeroizing::new([0; N]);
    getrandom::fill(bytes.as_mut()).expect("the operating system gives randomness");
    bytes
}
