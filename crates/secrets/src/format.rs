//! The key format: a prefix for the kind, 43 base64url characters (32 bytes), and a 6-character
//! base62 checksum, which is the CRC-32 (IEEE) of everything before it.
//!
//! The checksum lets a secret scanner recognize a key offline, and lets a node reject a mistyped
//! key without a lookup. It is zero-padded, most significant digit first, and uses the alphabet
//! `0`–`9`, `A`–`Z`, `a`–`z`.

use std::fmt;

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use sha2::{Digest, Sha256};
use zeroize::{Zeroize, Zeroizing};

const BODY_CHARS: usize = 43;
const CHECK_CHARS: usize = 6;
const BASE62: &[u8; 62] = b"0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyKind {
    /// `rai_pk_live_…`: an API key for an organization's live environment.
    ApiLive,
    /// `rai_pk_test_…`: an API key for an organization's test environment.
    ApiTest,
    /// `sk_live_…`: an agent key in the live environment. The 32 bytes are the Ed25519 seed.
    AgentLive,
    /// `sk_test_…`: an agent key in the test environment. The 32 bytes are the Ed25519 seed.
    AgentTest,
    /// `rai_op_…`: a cluster operator key.
    Operator,
    /// `rai_ses_…`: the secret in a person's session cookie.
    Session,
    /// `rai_link_…`: the secret in a local person's sign-in link.
    SignInLink,
    /// `rai_scim_…`: an identity provider's SCIM secret.
    Scim,
    /// `rai_gw_…`: the secret with which a resource's gateway gets upstream tokens.
    Gateway,
}

impl KeyKind {
    pub const ALL: [Self; 9] = [
        Self::ApiLive,
        Self::ApiTest,
        Self::AgentLive,
        Self::AgentTest,
        Self::Operator,
        Self::Session,
        Self::SignInLink,
        Self::Scim,
        Self::Gateway,
    ];

    /// The prefix for keys of this kind.
    pub const fn prefix(self) -> &'static str {
        match self {
            Self::ApiLive => "rai_pk_live_",
            Self::ApiTest => "rai_pk_test_",
            Self::AgentLive => "sk_live_",
            Self::AgentTest => "sk_test_",
            Self::Operator => "rai_op_",
            Self::Session => "rai_ses_",
            Self::SignInLink => "rai_link_",
            Self::Scim => "rai_scim_",
            Self::Gateway => "rai_gw_",
        }
    }
}

/// A key in string form. Zeroized on drop, and accessible only through [`Secret::expose`].
#[derive(Clone)]
pub struct Secret(Zeroizing<String>);

impl Secret {
    /// Generates a new key.
    ///
    /// # Panics
    ///
    /// Panics if the operating system's random number generator fails.
    pub fn mint(kind: KeyKind) -> Self {
        Self::from_bytes(kind, &super::random())
    }

    /// Creates the key with these 32 bytes.
    pub fn from_bytes(kind: KeyKind, bytes: &[u8; 32]) -> Self {
        // Preallocate, since reallocation would leave copies of the secret in memory.
        let length = kind.prefix().len() + BODY_CHARS + CHECK_CHARS;
        let mut text = Zeroizing::new(String::with_capacity(length));

        text.push_str(kind.prefix());
        URL_SAFE_NO_PAD.encode_string(bytes, &mut text);
        let check = checksum(&text);
        text.extend(check.map(char::from));
        Self(text)
    }

    /// Parses a key.
    ///
    /// # Errors
    ///
    /// Fails if `text` is not a valid key.
    pub fn read(text: &str) -> Result<Self, ParseSecretError> {
        let (kind, bytes) = parse(text)?;
        Ok(Self::from_bytes(kind, &bytes))
    }

    /// Returns the key as a string, to be shown once.
    pub fn expose(&self) -> &str {
        &self.0
    }

    /// Returns the key's SHA-256 hash, which is stored in its place.
    pub fn hash(&self) -> [u8; 32] {
        Sha256::digest(self.0.as_bytes()).into()
    }

    /// Returns the last four characters, which identify the key in lists.
    pub fn last_four(&self) -> &str {
        &self.0[self.0.len() - 4..]
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(…)")
    }
}

/// Why a string is not a valid key. Omits the string, which may be a mistyped key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ParseSecretError {
    /// The string does not start with a known prefix.
    #[error("a key starts with rai_pk_live_, rai_pk_test_, sk_live_, sk_test_ or rai_op_")]
    Prefix,
    /// The string is too short or too long.
    #[error(
        "a key consists of its prefix and 49 characters: this one is incomplete or has extra \
         characters"
    )]
    Length,
    /// The checksum does not match.
    #[error("the key's checksum is wrong: a character was changed")]
    Checksum,
    /// The checksum matches, but the rest is not canonical base64url.
    #[error("the key is not valid base64url")]
    Encoding,
}

/// Parses a key and returns its kind and its 32 bytes.
pub fn parse(text: &str) -> Result<(KeyKind, Zeroizing<[u8; 32]>), ParseSecretError> {
    let kind = KeyKind::ALL
        .into_iter()
        .find(|kind| text.starts_with(kind.prefix()))
        .ok_or(ParseSecretError::Prefix)?;
    let prefix = kind.prefix().len();
    if text.len() != prefix + BODY_CHARS + CHECK_CHARS || !text.is_ascii() {
        return Err(ParseSecretError::Length);
    }

    let (checked, check) = text.split_at(prefix + BODY_CHARS);
    if check.as_bytes() != checksum(checked) {
        return Err(ParseSecretError::Checksum);
    }

    // The decoder needs room for one more byte than the key has.
    let mut bytes = Zeroizing::new([0; 33]);
    let read = URL_SAFE_NO_PAD.decode_slice(&checked[prefix..], bytes.as_mut());
    if read != Ok(32) {
        return Err(ParseSecretError::Encoding);
    }

    let mut key = Zeroizing::new([0; 32]);
    key.copy_from_slice(&bytes[..32]);
    bytes.zeroize();
    Ok((kind, key))
}

fn checksum(text: &str) -> [u8; CHECK_CHARS] {
    let mut rest = crc32fast::hash(text.as_bytes());
    let mut digits = [0; CHECK_CHARS];
    for digit in digits.iter_mut().rev() {
        *digit = BASE62[(rest % 62) as usize];
        rest /= 62;
    }
    digits
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_key_consists_of_prefix_body_and_checksum() {
        // Python's zlib.crc32 computes the same checksums.
        for (kind, byte, text) in [
            (
                KeyKind::ApiLive,
                0x00,
                "rai_pk_live_AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA2aRypR",
            ),
            (
                KeyKind::ApiTest,
                0xff,
                "rai_pk_test___________________________________________82Zxqmc",
            ),
            (KeyKind::AgentLive, 0x5a, "sk_live_WlpaWlpaWlpaWlpaWlpaWlpaWlpaWlpaWlpaWlpaWlo1aQwBX"),
            (KeyKind::AgentTest, 0x01, "sk_test_AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQE1cznR4"),
            (KeyKind::Operator, 0x80, "rai_op_gICAgICAgICAgICAgICAgICAgICAgICAgICAgICAgIA4WhXSU"),
        ] {
            let secret = Secret::from_bytes(kind, &[byte; 32]);
            assert_eq!(secret.expose(), text);
            assert_eq!(parse(text), Ok((kind, Zeroizing::new([byte; 32]))));
            assert!(text.ends_with(secret.last_four()) && secret.last_four().len() == 4);
        }
    }

    #[test]
    fn generated_keys_differ_and_can_be_parsed() {
        for kind in KeyKind::ALL {
            let (one, other) = (Secret::mint(kind), Secret::mint(kind));
            assert_ne!(one.expose(), other.expose());
            assert_ne!(one.hash(), other.hash());
            assert_eq!(parse(one.expose()).unwrap().0, kind);
        }
    }

    #[test]
    fn the_debug_output_does_not_contain_the_key() {
        let secret = Secret::mint(KeyKind::ApiLive);
        assert_eq!(format!("{secret:?}"), "Secret(…)");
    }

    #[test]
    fn invalid_key_is_rejected_with_a_reason() {
        let good = Secret::from_bytes(KeyKind::AgentLive, &[7; 32]);
        let good = good.expose();
        let with_checksum = |body: &str| {
            let text = format!("sk_live_{body}");
            let check = String::from_utf8(checksum(&text).to_vec()).unwrap();
            text + &check
        };
        for (bad, why) in [
            (String::new(), ParseSecretError::Prefix),
            ("sk_".into(), ParseSecretError::Prefix),
            (format!(" {good}"), ParseSecretError::Prefix),
            (good.replace("sk_live_", "rai_live_"), ParseSecretError::Prefix),
            ("sk_live_".into(), ParseSecretError::Length),
            (good[..good.len() - 1].into(), ParseSecretError::Length),
            (format!("{good}0"), ParseSecretError::Length),
            (format!("{}é", &good[..good.len() - 2]), ParseSecretError::Length),
            (good.replace("sk_live_", "sk_test_"), ParseSecretError::Checksum),
            (good.replacen('B', "C", 1), ParseSecretError::Checksum),
            (with_checksum(&"*".repeat(43)), ParseSecretError::Encoding),
            (with_checksum(&"/".repeat(43)), ParseSecretError::Encoding),
            // 43 characters hold 258 bits: the last two must be zero.
            (with_checksum(&format!("{}B", "A".repeat(42))), ParseSecretError::Encoding),
        ] {
            assert_eq!(parse(&bad), Err(why), "{bad}");
        }
    }

    proptest! {
        #[test]
        fn keys_round_trip_and_no_input_panics(
            bytes: [u8; 32], kind in 0..KeyKind::ALL.len(), place in 0..68usize, any: String
        ) {
            let kind = KeyKind::ALL[kind];
            let secret = Secret::from_bytes(kind, &bytes);
            prop_assert_eq!(parse(secret.expose()), Ok((kind, Zeroizing::new(bytes))));
            let mut changed: Vec<char> = secret.expose().chars().collect();
            if let Some(character) = changed.get_mut(place) {
                *character = if *character == 'x' { 'y' } else { 'x' };
                let changed: String = changed.into_iter().collect();
                prop_assert!(parse(&changed).is_err());
            }
            let prefixed = format!("{}{any}", kind.prefix());
            prop_assert!(parse(&any).is_err());
            prop_assert!(parse(&prefixed).is_err());
        }
    }
}
