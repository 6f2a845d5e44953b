//! Authorization codes and refresh tokens.
//!
//! Both consist of a prefix for secret scanners, followed by the base64url encoding of
//! `grant id ‖ generation ‖ key version ‖ 32 random bytes ‖ MAC`. A code has generation 0. The MAC
//! lets a node reject garbage without asking the leader, and stops a client from changing the
//! generation. The state stores only a hash of the random bytes, so even someone with both the key
//! file and a backup cannot forge a code or a refresh token.

use authrai_core::{
    Hash,
    grant::{GrantUse, Presented},
    id::GrantId,
};
use authrai_secrets::{Key, KeyFile};
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use sha2::{Digest, Sha256};
use zeroize::Zeroizing;

/// The prefix of an authorization code.
pub const CODE_PREFIX: &str = "rai_ac_";
/// The prefix of a refresh token.
pub const REFRESH_PREFIX: &str = "rai_rt_";

const PURPOSE: &str = "grant secret";

/// The request values that the MAC covers. A refresh token is bound to its issuer only.
#[derive(Clone, Copy, Default)]
pub struct Binding<'a> {
    pub issuer: &'a str,
    pub client_id: &'a str,
    /// The PKCE challenge.
    pub challenge: &'a str,
}

impl<'a> Binding<'a> {
    /// Returns the binding for a refresh token.
    pub fn to_issuer(issuer: &'a str) -> Self {
        Self { issuer, ..Self::default() }
    }

    fn parts(self, body: &'a [u8]) -> [&'a [u8]; 4] {
        [self.issuer.as_bytes(), self.client_id.as_bytes(), self.challenge.as_bytes(), body]
    }
}

/// A code or a refresh token. A parsed one is not necessarily authentic.
#[derive(Clone)]
pub struct GrantSecret {
    pub grant: GrantId,
    generation: u64,
    /// The version of the key that computed the MAC.
    pub key_version: u32,
    random: Zeroizing<[u8; 32]>,
    mac: [u8; 32],
}

impl GrantSecret {
    /// Generates a new grant's authorization code.
    pub fn code(key: &Key, grant: GrantId, binding: Binding<'_>) -> Self {
        let random = authrai_secrets::random();
        Self { grant, generation: 0, key_version: 0, random, mac: [0; 32] }.signed(key, binding)
    }

    /// Returns the grant's refresh token for `generation` (1 or higher). It shares no random bytes
    /// with the code, which passes through browsers and their history.
    #[must_use]
    pub fn refresh_token(&self, key: &Key, issuer: &str, generation: u64) -> Self {
        let random = if self.is_code() { authrai_secrets::random() } else { self.random.clone() };
        Self { generation, random, ..*self }.signed(key, Binding::to_issuer(issuer))
    }

    fn signed(mut self, key: &Key, binding: Binding<'_>) -> Self {
        self.key_version = key.version();
        self.mac = key.mac(PURPOSE, &binding.parts(&self.body()));
        self
    }

    /// Parses the output of [`GrantSecret::text`]. Only the canonical encoding is accepted.
    pub fn parse(text: &str) -> Option<Self> {
        let encoded =
            text.strip_prefix(CODE_PREFIX).or_else(|| text.strip_prefix(REFRESH_PREFIX))?;
        let bytes = Zeroizing::new(URL_SAFE_NO_PAD.decode(encoded).ok()?);

        let (grant, rest) = bytes.split_first_chunk()?;
        let (generation, rest) = rest.split_first_chunk()?;
        let (key_version, rest) = rest.split_first_chunk()?;
        let (random, mac) = rest.split_first_chunk()?;
        let secret = Self {
            grant: GrantId(*grant),
            generation: u64::from_be_bytes(*generation),
            key_version: u32::from_be_bytes(*key_version),
            random: Zeroizing::new(*random),
            mac: mac.try_into().ok()?,
        };

        (secret.is_code() == text.starts_with(CODE_PREFIX)).then_some(secret)
    }

    /// Returns the string that the client receives.
    pub fn text(&self) -> String {
        let prefix = if self.is_code() { CODE_PREFIX } else { REFRESH_PREFIX };
        format!("{prefix}{}", URL_SAFE_NO_PAD.encode([self.body().as_slice(), &self.mac].concat()))
    }

    fn body(&self) -> Zeroizing<Vec<u8>> {
        let generation = self.generation.to_be_bytes();
        let version = self.key_version.to_be_bytes();
        Zeroizing::new([&self.grant.0[..], &generation, &version, &*self.random].concat())
    }

    /// Returns whether this is a code rather than a refresh token.
    pub const fn is_code(&self) -> bool {
        self.generation == 0
    }

    /// Returns whether the MAC is valid. The random bytes must still be checked against the stored
    /// grant.
    pub fn has_valid_mac(&self, key_file: &KeyFile, binding: Binding<'_>) -> bool {
        let key = key_file.get(self.key_version);
        key.is_some_and(|key| key.has_mac(PURPOSE, &binding.parts(&self.body()), &self.mac))
    }

    /// Returns the hash that the grant stores. A code's hash includes its MAC, so even someone with
    /// the key file cannot bind an intercepted code to another challenge.
    pub fn hash(&self) -> Hash {
        if self.is_code() {
            Sha256::digest(self.text()).into()
        } else {
            Sha256::digest(self.random.as_slice()).into()
        }
    }

    /// Builds the core's input for exchanging this secret for the refresh token `next`.
    pub fn exchanged_for(&self, next: &Self) -> GrantUse {
        GrantUse {
            grant: self.grant,
            presented: match self.generation {
                0 => Presented::Code,
                generation => Presented::RefreshToken(generation),
            },
            presented_hash: self.hash(),
            refresh_hash: next.hash(),
            key_version: self.key_version,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GRANT: GrantId = GrantId([7; 16]);

    fn binding([issuer, client_id, challenge]: [&str; 3]) -> Binding<'_> {
        Binding { issuer, client_id, challenge }
    }

    #[test]
    fn a_code_is_bound_to_issuer_client_and_challenge_even_against_the_key_file() {
        let (keys, own) = (KeyFile::in_memory(), binding(["i", "c", "x"]));
        let code = GrantSecret::code(&keys.newest(), GRANT, own);
        assert!(GrantSecret::parse(&code.text()).unwrap().has_valid_mac(&keys, own));
        for other in [["j", "c", "x"], ["i", "d", "x"], ["i", "c", "y"], ["i", "cx", ""]] {
            assert!(!code.has_valid_mac(&keys, binding(other)), "{other:?}");
            assert_ne!(code.clone().signed(&keys.newest(), binding(other)).hash(), code.hash());
        }
        assert!(!code.has_valid_mac(&KeyFile::in_memory(), own));
    }

    #[test]
    fn refresh_token_has_one_encoding_and_one_issuer() {
        let keys = KeyFile::in_memory();
        let code = GrantSecret::code(&keys.newest(), GRANT, Binding::default());
        let text = code.refresh_token(&keys.newest(), "i", 3).text();
        let is_valid = |issuer: &str, text: &str| {
            GrantSecret::parse(text)
                .is_some_and(|it| it.has_valid_mac(&keys, Binding::to_issuer(issuer)))
        };
        assert!(is_valid("i", &text) && !is_valid("j", &text));
        assert!(!is_valid("i", &text.replace(REFRESH_PREFIX, CODE_PREFIX)));
        for place in 0..=text.len() {
            let (before, after) = (&text[..place], text.get(place + 1..).unwrap_or_default());
            let changed = (' '..='~').map(|new| format!("{before}{new}{after}"));
            for other in changed.chain([before.to_owned()]).filter(|other| *other != text) {
                assert!(!is_valid("i", &other), "{other}");
            }
        }
    }
}
