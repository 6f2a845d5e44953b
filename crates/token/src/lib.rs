//! The token format: claims, compact JWS, JWKs, scopes and targets, and the signed requests with
//! which an agent asks for a token ([`signature`]).
//!
//! Once the `rai_live_` or `rai_test_` prefix is stripped, any JWT library can read a token (RFC
//! 7519, RFC 8037, RFC 9068). This crate is stateless so that SDKs can reuse it.

mod claims;
#[cfg(any(test, feature = "testing"))]
pub mod fixtures;
mod jwk;
mod jws;
mod key;
mod parse;
pub mod scope;
mod sign;
pub mod signature;
pub mod target;

pub use claims::{Actor, Claims, ContextClaims, Entropy, PersonClaims, SubjectId};
pub use jwk::{JWK_ID_MAX_BYTES, KeySet, SkippedKey, check_public, strong_ed25519};
pub use jws::{Jws, Malformed};
pub use key::{Algorithm, NamedKey, P384_BYTES, Point, PublicKey, RSA_BYTES, RsaKey, thumbprint};
pub use parse::{ParsedToken, parse, peek_id, read_claims};
pub use sign::{Signer, signed_len};

use authrai_codec::Sha256;

/// Maximum token length, including the prefix.
pub const TOKEN_MAX_BYTES: usize = 8 * 1024;

/// A token's `typ` header (RFC 9068, section 2.1).
const TYP: &str = "at+jwt";

/// A token prefix, which indicates the environment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Prefix {
    /// `rai_live_`
    Live,
    /// `rai_test_`
    Test,
}

impl Prefix {
    /// Returns the prefix, including the trailing underscore.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Live => "rai_live_",
            Self::Test => "rai_test_",
        }
    }

    /// Splits the prefix off `token`. Returns `None` if there is none.
    pub fn split(token: &str) -> Option<(Self, &str)> {
        [Self::Live, Self::Test]
            .into_iter()
            .find_map(|prefix| Some((prefix, token.strip_prefix(prefix.as_str())?)))
    }
}

/// Returns the SHA-256 of the whole token, including the prefix, as stored in its record.
pub fn hash(token: &str) -> [u8; 32] {
    Sha256::digest(token)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hash_covers_all_bytes_of_a_token() {
        // FIPS 180-2, appendix B.1.
        let abc = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";
        assert_eq!(hex::encode(hash("abc")), abc);
        assert_ne!(hash("rai_live_abc"), hash("rai_test_abc"));
    }

    #[test]
    fn only_the_two_prefixes_are_split_off() {
        assert_eq!(Prefix::split("rai_live_x"), Some((Prefix::Live, "x")));
        assert_eq!(Prefix::split("rai_test_"), Some((Prefix::Test, "")));
        for other in ["", "rai_live", "RAI_LIVE_x", " rai_live_x", "rai_pk_live_x", "x"] {
            assert_eq!(Prefix::split(other), None, "{other:?}");
        }
    }
}
