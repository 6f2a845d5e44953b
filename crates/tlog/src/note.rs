//! Signed notes and their Ed25519 keys (c2sp.org/signed-note).

use std::{fmt, str::FromStr};

use authrai_codec::Sha256;
use authrai_token::strong_ed25519;
use base64::{Engine, engine::general_purpose::STANDARD};
use ed25519_dalek::{Signature, Signer, SigningKey, VerifyingKey};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use super::{Error, Error::Malformed, NOTE_MAX_BYTES, NOTE_MAX_SIGNATURES};

/// The Ed25519 signature type byte.
const ED25519: u8 = 0x01;
/// The prefix of each signature line: an em dash and a space.
const SIGNATURE_PREFIX: &str = "\u{2014} ";

/// A named Ed25519 key that verifies notes, formatted as `{name}+{id in hex}+{key in base64}`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VerifierKey {
    name: String,
    id: [u8; 4],
    public: [u8; 32],
}

impl VerifierKey {
    /// Creates a named key. The name must be non-empty and contain no spaces or `+`.
    pub fn new(name: impl Into<String>, public: [u8; 32]) -> Self {
        let name = name.into();
        let hash = Sha256::digest([name.as_bytes(), &[b'\n', ED25519], &public].concat());
        Self { name, id: [hash[0], hash[1], hash[2], hash[3]], public }
    }

    /// Returns `{name}+{id in hex}`, which identifies the key in messages.
    pub fn label(&self) -> String {
        format!("{}+{}", self.name, hex::encode(self.id))
    }

    fn verifies(&self, text: &str, signature: &[u8]) -> bool {
        let Ok(key) = VerifyingKey::from_bytes(&self.public) else { return false };
        let Ok(signature) = Signature::from_slice(signature) else { return false };
        key.verify_strict(text.as_bytes(), &signature).is_ok()
    }
}

impl fmt::Display for VerifierKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}+{}", self.label(), STANDARD.encode([&[ED25519], &self.public[..]].concat()))
    }
}

impl FromStr for VerifierKey {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        // `+` is also a Base64 character, so the last part may contain more of them.
        let (name, id, material) = match text.splitn(3, '+').collect::<Vec<_>>()[..] {
            [name, id, material] if is_name(name) => (name, id, material),
            _ => return Err(Malformed("it does not have the form NAME+ID+KEY")),
        };
        let public = STANDARD
            .decode(material)
            .ok()
            .and_then(|bytes| bytes.strip_prefix(&[ED25519])?.try_into().ok())
            .and_then(|public| strong_ed25519(public).ok())
            .ok_or(Malformed("its last part is not a valid base64 Ed25519 key"))?;

        let key = Self::new(name, public);
        if hex::encode(key.id) != id {
            return Err(Malformed("its id does not match its name and key"));
        }
        Ok(key)
    }
}

impl Serialize for VerifierKey {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for VerifierKey {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(de::Error::custom)
    }
}

fn is_name(text: &str) -> bool {
    !text.is_empty() && !text.contains(|c: char| c.is_whitespace() || c < ' ' || c == '+')
}

/// Signs `text`, which must end with a newline, with each key.
pub fn sign(text: &str, name: &str, keys: &[SigningKey]) -> String {
    let mut note = format!("{text}\n");
    for key in keys {
        let id = VerifierKey::new(name, key.verifying_key().to_bytes()).id;
        let signature = [&id[..], &key.sign(text.as_bytes()).to_bytes()].concat();
        note += &format!("{SIGNATURE_PREFIX}{name} {}\n", STANDARD.encode(signature));
    }
    note
}

/// A well-formed note whose signatures have not been verified.
pub struct Note<'a> {
    /// The signed text, including its final newline.
    pub text: &'a str,
    signatures: Vec<SignatureLine<'a>>,
}

impl<'a> Note<'a> {
    /// Splits a note at its last empty line.
    pub fn parse(note: &'a str) -> Result<Self, Error> {
        if note.len() > NOTE_MAX_BYTES {
            return Err(Malformed("it is too long for a signed note"));
        }
        if note.contains(|c| c < ' ' && c != '\n') {
            return Err(Malformed("it contains a control character, such as a carriage return"));
        }

        let end = note.rfind("\n\n").ok_or(Malformed("it has no empty line before a signature"))?;
        let lines = note[end + 2..]
            .strip_suffix('\n')
            .ok_or(Malformed("it does not end with a signature and one newline"))?;
        let signatures = lines
            .split('\n')
            .map(SignatureLine::parse)
            .collect::<Option<Vec<_>>>()
            .ok_or(Malformed("one of its signature lines is malformed"))?;
        if signatures.len() > NOTE_MAX_SIGNATURES {
            return Err(Malformed("it has too many signatures"));
        }

        Ok(Self { text: &note[..=end], signatures })
    }

    /// Checks that at least one of `keys` signed the note, and that every signature attributed to
    /// one of `keys` is valid.
    pub fn verify(&self, keys: &[VerifierKey]) -> Result<(), Error> {
        let mut outcome = Err(Error::UnknownSigner);
        for line in &self.signatures {
            for key in keys.iter().filter(|key| key.name == line.name && key.id == line.id) {
                if !key.verifies(self.text, &line.signature) {
                    return Err(Error::BadSignature(key.label()));
                }
                outcome = Ok(());
            }
        }
        outcome
    }
}

struct SignatureLine<'a> {
    name: &'a str,
    id: [u8; 4],
    signature: Vec<u8>,
}

impl<'a> SignatureLine<'a> {
    fn parse(line: &'a str) -> Option<Self> {
        let (name, encoded) = line.strip_prefix(SIGNATURE_PREFIX)?.split_once(' ')?;
        let bytes = STANDARD.decode(encoded).ok()?;
        let (&id, signature) = bytes.split_first_chunk()?;
        if !is_name(name) || signature.is_empty() {
            return None;
        }
        Some(Self { name, id, signature: signature.to_vec() })
    }
}
