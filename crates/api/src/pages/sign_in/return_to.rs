//! Where to redirect after sign-in. Always a path on this server.

use authrai_protocol::oauth::Form;
use axum::http::Uri;

use crate::limits;

/// A path and query that no browser interprets as a URL on another site.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ReturnTo(String);

impl ReturnTo {
    /// Parses a path, falling back to the dashboard.
    pub(super) fn read(text: Option<&str>) -> Self {
        Self(text.filter(|text| is_own_path(text)).unwrap_or("/dashboard").to_owned())
    }

    /// Reads the `return_to` query parameter.
    pub(super) fn of_query(uri: &Uri) -> Self {
        let query = Form::read(uri.query().unwrap_or_default().as_bytes()).unwrap_or_default();
        Self::read(query.get("return_to"))
    }

    pub(super) fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns whether the path fits in the sign-in cookie.
    pub(super) fn fits_cookie(&self) -> bool {
        self.0.len() <= limits::RETURN_TO_MAX_BYTES
            && self.pack().len() <= limits::RETURN_TO_PACKED_MAX_BYTES
    }

    /// Compresses the path for the sign-in cookie.
    pub(super) fn pack(&self) -> Vec<u8> {
        zstd::bulk::compress(self.0.as_bytes(), 1).unwrap_or_default()
    }

    /// Reverses [`Self::pack`].
    pub(super) fn unpack(packed: &[u8]) -> Self {
        let path = zstd::bulk::decompress(packed, limits::RETURN_TO_MAX_BYTES);
        Self::read(str::from_utf8(&path.unwrap_or_default()).ok())
    }
}

/// Returns whether `text` is a path on this server. Note that browsers treat `\` as `/` and strip
/// tabs and line breaks, and a proxy may resolve `/./` and `%2f`.
fn is_own_path(text: &str) -> bool {
    let path = text.split(['?', '#']).next().unwrap_or_default();
    path.starts_with('/')
        && !path.contains("//")
        && !path.contains(['\\', '%'])
        && text.bytes().all(|byte| byte.is_ascii_graphic())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_with_the_longest_random_state_fits_the_cookie() {
        use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
        use sha2::{Digest, Sha256};

        let random: Vec<u8> = (0..56u8).flat_map(|n| Sha256::digest([n])).collect();
        let query = URL_SAFE_NO_PAD.encode(random);
        assert!(query.len() > limits::STATE_MAX_BYTES + 300);
        let path = ReturnTo::read(Some(&format!("/oauth/authorize?state={query}")));
        assert!(path.fits_cookie() && ReturnTo::unpack(&path.pack()) == path);
    }

    #[test]
    fn only_local_paths_are_accepted() {
        for own in ["/", "/approvals/apr_1", "/oauth/authorize?redirect_uri=http://a/%2F\\"] {
            assert_eq!(ReturnTo::read(Some(own)).as_str(), own);
        }
        for other in
            ["", "a", "//a", "/\\a", "/\t/a", "/.//a", "/%2fa", " /a", "/a\r\nb", "https://a", "/é"]
        {
            assert_eq!(ReturnTo::read(Some(other)).as_str(), "/dashboard", "{other}");
        }
    }
}
