//! Ed25519 public keys in requests and responses: 32 bytes in base64url, without padding (RFC
//! 8037).

use authrai_api_base::{
    extract::{Checked, rules},
    schema,
};
use authrai_token::strong_ed25519;
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use serde_json::Value;

/// Formats a key for the API.
pub fn text(key: &[u8; 32]) -> schema::PublicKey {
    schema::PublicKey(URL_SAFE_NO_PAD.encode(key))
}

/// Accepts a public key that is safe to verify signatures with.
pub fn strong(value: Value) -> Checked<[u8; 32]> {
    let text = rules::string(value)?;
    let bytes: [u8; 32] = URL_SAFE_NO_PAD
        .decode(text)
        .ok()
        .and_then(|bytes| bytes.try_into().ok())
        .ok_or("must be 32 bytes in base64url without padding")?;
    Ok(strong_ed25519(bytes)?)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use authrai_api_base::extract::fields::FieldErrors;

    #[test]
    fn a_public_key_is_a_strong_point_on_ed25519() {
        // RFC 8032, section 7.1, test 1.
        let good = strong(json!("11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo")).unwrap();
        let same = "d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a";
        assert_eq!(hex::encode(good), same);
        let weak = text(&[&[1u8][..], &[0; 31]].concat().try_into().unwrap());
        let no_point = text(&[&[2u8][..], &[0; 31]].concat().try_into().unwrap());
        for (key, message) in [
            ("", "must be 32 bytes in base64url without padding"),
            ("AAAA", "must be 32 bytes in base64url without padding"),
            ("not+base64/url=", "must be 32 bytes in base64url without padding"),
            (no_point.0.as_str(), "is not a point on Ed25519"),
            (weak.0.as_str(), "is a weak key, for which anyone can forge signatures"),
        ] {
            assert_eq!(strong(json!(key)), Err(FieldErrors::from(message)), "{key}");
        }
    }
}
