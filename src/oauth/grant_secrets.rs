//! The codes and the refresh tokens of grants. Nothing stores them: a node derives them with a MAC.
//!
//! Each is a prefix that secret scanners recognise, and base64url of the grant's id, for a refresh token its
//! generation, and the MAC. Every secret has one spelling. This module must not know whether a grant exists.

use authrai_core::id::GrantId;
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};

use crate::secrets::KeyFile;

/// The first characters of a code.
pub const CODE_PREFIX: &str = "rai_ac_";
/// The first characters of a refresh token.
pub const REFRESH_PREFIX: &str = "rai_rt_";

/// The purposes of the MACs, so that neither secret can pass as the other.
const CODE: &str = "authorization code";
const REFRESH: &str = "refresh token";

/// Returns the code of a grant. It works only with the same client and redirect, and with the verifier of
/// the challenge.
pub fn code(
    key_file: &KeyFile,
    issuer: &str,
    grant: GrantId,
    client_id: &str,
    redirect_uri: &str,
    challenge: &str,
) -> String {
    let parts = code_parts(issuer, &grant, client_id, redirect_uri, challenge);
    write(CODE_PREFIX, &[&grant.0, &key_file.mac(CODE, &parts)])
}

/// Returns the grant of a code, if [`code`] has made it from the same values.
pub fn read_code(
    key_file: &KeyFile,
    issuer: &str,
    text: &str,
    client_id: &str,
    redirect_uri: &str,
    challenge: &str,
) -> Option<GrantId> {
    let (grant, mac) = read(CODE_PREFIX, text)?;
    let parts = code_parts(issuer, &grant, client_id, redirect_uri, challenge);
    key_file.has_mac(CODE, &parts, &mac).then_some(grant)
}

/// Returns the refresh token of a grant in one generation.
pub fn refresh_token(key_file: &KeyFile, issuer: &str, grant: GrantId, generation: u64) -> String {
    let generation = generation.to_be_bytes();
    let mac = key_file.mac(REFRESH, &[issuer.as_bytes(), &grant.0, &generation]);
    write(REFRESH_PREFIX, &[&grant.0, &generation, &mac])
}

/// Returns the grant and the generation of a refresh token, if [`refresh_token`] has made it for this issuer.
pub fn read_refresh_token(key_file: &KeyFile, issuer: &str, text: &str) -> Option<(GrantId, u64)> {
    let (grant, rest) = read(REFRESH_PREFIX, text)?;
    let (generation, mac) = rest.split_first_chunk()?;
    let is_right = key_file.has_mac(REFRESH, &[issuer.as_bytes(), &grant.0, generation], mac);
    is_right.then_some((grant, u64::from_be_bytes(*generation)))
}

fn code_parts<'a>(
    issuer: &'a str,
    grant: &'a GrantId,
    client_id: &'a str,
    redirect_uri: &'a str,
    challenge: &'a str,
) -> [&'a [u8]; 5] {
    let [issuer, client_id, redirect_uri, challenge] =
        [issuer, client_id, redirect_uri, challenge].map(str::as_bytes);
    [issuer, &grant.0, client_id, redirect_uri, challenge]
}

fn write(prefix: &str, parts: &[&[u8]]) -> String {
    format!("{prefix}{}", URL_SAFE_NO_PAD.encode(parts.concat()))
}

/// Returns the grant that a text names, and the bytes after it.
fn read(prefix: &str, text: &str) -> Option<(GrantId, Vec<u8>)> {
    let bytes = URL_SAFE_NO_PAD.decode(text.strip_prefix(prefix)?).ok()?;
    let (grant, rest) = bytes.split_first_chunk()?;
    Some((GrantId(*grant), rest.to_vec()))
}

#[cfg(test)]
mod tests {
    use super::*;

    const GRANT: GrantId = GrantId([7; 16]);

    #[test]
    fn a_code_is_bound_to_issuer_client_redirect_and_challenge() {
        let keys = KeyFile::in_memory();
        let text = code(&keys, "i", GRANT, "c", "r", "x");
        let read = |[i, c, r, x]: [&str; 4]| read_code(&keys, i, &text, c, r, x);
        assert_eq!(read(["i", "c", "r", "x"]), Some(GRANT));
        for other in [
            ["j", "c", "r", "x"],
            ["i", "d", "r", "x"],
            ["i", "c", "s", "x"],
            ["i", "c", "r", "y"],
            ["i", "cr", "", "x"],
        ] {
            assert_eq!(read(other), None, "{other:?}");
        }
        assert_eq!(read_code(&KeyFile::in_memory(), "i", &text, "c", "r", "x"), None);
    }

    #[test]
    fn a_refresh_token_has_one_spelling_and_one_issuer() {
        let keys = KeyFile::in_memory();
        let text = refresh_token(&keys, "i", GRANT, 3);
        assert_eq!(read_refresh_token(&keys, "i", &text), Some((GRANT, 3)));
        assert_eq!(read_refresh_token(&keys, "j", &text), None);
        for place in 0..=text.len() {
            let (before, after) = (&text[..place], text.get(place + 1..).unwrap_or_default());
            let changed = (' '..='~').map(|new| format!("{before}{new}{after}"));
            for other in changed.chain([before.to_owned()]).filter(|other| *other != text) {
                assert_eq!(read_refresh_token(&keys, "i", &other), None, "{other}");
            }
        }
    }
}
