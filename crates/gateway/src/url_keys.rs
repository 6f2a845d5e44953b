//! Recognizes API keys in an upstream's URL, where Zapier, Telegram and others put them.

use url::Url;

/// Path segments that are usually followed by a key.
const LABELS: [&str; 7] = ["s", "key", "apikey", "api-key", "api_key", "token", "secret"];
/// Common suffixes in the names of query parameters that hold a key.
const NAME_ENDINGS: [&str; 4] = ["key", "token", "secret", "password"];
/// The prefixes of well-known vendors' keys.
const PREFIXES: [&str; 7] = ["sk-", "sk_", "ghp_", "github_pat_", "glpat-", "xoxb-", "xoxp-"];
const KEY_MIN_BYTES: usize = 8;

/// Returns the path segments that look like keys. Some may only be IDs.
pub fn keys_in_path(url: &Url) -> Vec<&str> {
    let mut keys = Vec::new();
    let mut previous = "";
    for segment in url.path().split('/') {
        if segment.len() >= KEY_MIN_BYTES && (LABELS.contains(&previous) || is_key(segment)) {
            keys.push(segment);
        }
        previous = segment;
    }
    keys
}

/// Returns whatever looks like a key in the path or query, still percent-encoded.
pub fn keys(url: &Url) -> Vec<&str> {
    let mut keys = keys_in_path(url);
    for parameter in url.query().unwrap_or_default().split('&') {
        let (name, value) = parameter.split_once('=').unwrap_or(("", parameter));
        let name = name.to_ascii_lowercase();
        let is_labeled = NAME_ENDINGS.iter().any(|ending| name.ends_with(ending));
        if is_key(value) || (is_labeled && value.len() >= KEY_MIN_BYTES) {
            keys.push(value);
        }
    }
    keys
}

/// Finds the likely keys in `url`, and masks them in `text`. Error pages and redirects often repeat
/// the URL.
pub fn mask(url: &Url, text: &str) -> String {
    keys(url).into_iter().fold(text.to_owned(), |text, key| text.replace(key, "***"))
}

/// Returns whether `text` starts like a well-known vendor's key.
pub fn has_key_prefix(text: &str) -> bool {
    text.len() >= KEY_MIN_BYTES && PREFIXES.iter().any(|prefix| text.starts_with(prefix))
}

/// Returns whether `text` looks like a key. It may only be an ID.
pub fn is_key(text: &str) -> bool {
    let is_uuid = text.split('-').map(str::len).eq([8, 4, 4, 4, 12]);
    let is_bot_token = text.starts_with("bot") && text.contains(':');
    let mut words = text.split(|c: char| !c.is_ascii_alphanumeric());

    is_uuid || is_bot_token || has_key_prefix(text) || words.any(is_random)
}

/// Returns whether a word looks randomly generated. The shorter the word is, the more often it must
/// switch between letters and digits to qualify.
fn is_random(word: &str) -> bool {
    let pairs = word.as_bytes().windows(2);
    let switches = pairs.filter(|pair| pair[0].is_ascii_digit() != pair[1].is_ascii_digit());
    matches!((word.len(), switches.count()), (24.., _) | (16.., 1..) | (10.., 4..))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn masked(path: &str) -> String {
        mask(&Url::parse(&format!("https://example.com{path}")).unwrap(), path)
    }

    #[test]
    fn keys_are_masked() {
        for (path, expected) in [
            ("/api/mcp/s/opensesame/mcp", "/api/mcp/s/***/mcp"),
            ("/bot123:ABC", "/***"),
            ("/123e4567-e89b-12d3-a456-426614174000/mcp", "/***/mcp"),
            ("/fc-0123456789abcdef/v2/mcp", "/***/v2/mcp"),
            ("/sk-ak-example/mcp", "/***/mcp"),
            ("/mcp?team=acme&key=7f3a9c1e5b", "/mcp?team=acme&key=***"),
            ("/mcp?tavilyApiKey=open-sesame", "/mcp?tavilyApiKey=***"),
        ] {
            assert_eq!(masked(path), expected);
        }
    }

    #[test]
    fn names_and_versions_are_not_keys() {
        let path = "/2010-04-01/v1p1beta1/gpt-4o-mini-2024-07-18/CognitiveServices/bots/s/mcp";
        assert_eq!(masked(path), path);
    }
}
