//! A key's hash as the cluster stores it, with a text format for an operator's files.

use std::fmt;

use super::Secret;

/// Verifies a key without revealing it. Formatted as `<64 hex digits> <last four characters>`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyHash {
    /// The key's SHA-256 hash.
    pub hash: [u8; 32],
    /// The key's last four characters, for display.
    pub last_four: String,
}

impl KeyHash {
    /// Hashes `secret`.
    pub fn of(secret: &Secret) -> Self {
        Self { hash: secret.hash(), last_four: secret.last_four().to_owned() }
    }

    /// Parses the displayed form, ignoring surrounding whitespace.
    pub fn parse(text: &str) -> Option<Self> {
        let (digits, last_four) = text.trim().split_once(' ')?;
        let mut hash = [0; 32];
        hex::decode_to_slice(digits, &mut hash).ok()?;

        if last_four.len() != 4 || !last_four.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
            return None;
        }
        Some(Self { hash, last_four: last_four.to_owned() })
    }
}

impl fmt::Display for KeyHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", hex::encode(self.hash), self.last_four)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::KeyKind;

    #[test]
    fn a_hash_reads_back_and_the_key_itself_is_rejected() {
        let secret = Secret::mint(KeyKind::Operator);
        let hash = KeyHash::of(&secret);
        assert_eq!(KeyHash::parse(&format!("{hash}\n")), Some(hash.clone()));
        for bad in [secret.expose(), "", &hash.to_string()[1..], &format!("{hash}x")] {
            assert_eq!(KeyHash::parse(bad), None);
        }
    }
}
