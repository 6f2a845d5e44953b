//! Verifies `Content-Digest` (RFC 9530) against the received body.

use sfv::{Dictionary, ListEntry, Parser};
use sha2::{Digest as _, Sha256, Sha512};

use super::Error;

const HEADER: &str = "Content-Digest";

/// Checks every digest that uses a known algorithm, and requires at least one. Digests with unknown
/// algorithms are ignored, as the RFC requires.
pub fn check(header: &str, body: &[u8]) -> Result<(), Error> {
    let digests: Dictionary = Parser::new(header).parse().map_err(|_| {
        Error::Malformed(HEADER, "it is not a structured field dictionary (RFC 9651)")
    })?;

    let mut verified = 0;
    for (algorithm, stated) in &digests {
        let actual = match algorithm.as_str() {
            "sha-256" => Sha256::digest(body).to_vec(),
            "sha-512" => Sha512::digest(body).to_vec(),
            _ => continue,
        };
        let ListEntry::Item(stated) = stated else {
            return Err(Error::Malformed(HEADER, "a digest is a list"));
        };
        let stated = stated
            .bare_item
            .as_byte_sequence()
            .ok_or(Error::Malformed(HEADER, "a digest is not base64 between colons"))?;

        if stated != actual {
            return Err(Error::WrongDigest);
        }
        verified += 1;
    }

    if verified == 0 {
        return Err(Error::Malformed(HEADER, "it has neither sha-256 nor sha-512"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// RFC 9530, appendices B.1 and D: `{"hello": "world"}` followed by a line feed.
    const BODY: &[u8] = b"{\"hello\": \"world\"}\n";
    const SHA_256: &str = "sha-256=:RK/0qy18MlBSVnWgjwz6lZEWjP/lF5HF9bvEF8FabDg=:";

    #[test]
    fn the_digests_of_the_rfc_match() {
        // For this digest, the body in the RFC has no line feed.
        let bare = b"{\"hello\": \"world\"}";
        assert_eq!(check("sha-256=:X48E9qOokqqrvdts8nOJRJN3OWDUoyWxBf7kbu9DBPE=:", bare), Ok(()));
        assert_eq!(check(SHA_256, BODY), Ok(()));
    }

    #[test]
    fn every_known_digest_must_match_and_one_must_be_known() {
        for (header, expected) in [
            (format!("{SHA_256}, md5=:AAAA:"), "ok"),
            (format!("{SHA_256}, sha-512=:AAAA:"), "wrong"),
            ("sha-256=:AAAA:".into(), "wrong"),
            ("md5=:AAAA:".into(), "malformed"),
            (String::new(), "malformed"),
            ("sha-256=abc".into(), "malformed"),
            ("sha-256=(:AAAA:)".into(), "malformed"),
            ("sha-256=:!!:".into(), "malformed"),
            ("\u{e9}".into(), "malformed"),
        ] {
            let outcome = match check(&header, BODY) {
                Ok(()) => "ok",
                Err(Error::WrongDigest) => "wrong",
                Err(_) => "malformed",
            };
            assert_eq!(outcome, expected, "{header}");
        }
    }
}
