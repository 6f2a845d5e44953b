//! Guesses which parts of a value are secret.
//!
//! The guess errs both ways. It may propose something to the operator, or redact a message, but it
//! never rejects a value, and finding nothing proves nothing.

use std::path::Path;

use url::Url;

/// Suffixes in the names of secret variables, headers, flags and parameters.
const NAME_ENDINGS: &str = "auth authentication authorization bearer cookie credential credentials \
                            dsn jwt key key_id pass passphrase passwd pat pin pwd session_id sig \
                            token";
/// The prefixes of well-known vendors' keys.
const PREFIXES: [&str; 7] = ["sk-", "sk_", "ghp_", "github_pat_", "glpat-", "xoxb-", "xoxp-"];
const KEY_MIN_BYTES: usize = 8;

/// Returns the likely secrets in the `value` of the variable, header or flag `name`, in order. The
/// value can be a script, JSON, a header line or a connection string.
pub fn find<'a>(name: &str, value: &'a str) -> Vec<&'a str> {
    if is_inert(value) {
        return Vec::new();
    }
    if is_secret_name(name) {
        let parts = in_url(value);
        return if parts.is_empty() { vec![value] } else { parts };
    }
    if name == "-p" && !value.chars().all(|c| c.is_ascii_digit() || ".:".contains(c)) {
        return vec![value];
    }

    let words = value.split(|c: char| c.is_whitespace() || "\"',;".contains(c));
    let words: Vec<_> = words.filter(|word| !word.is_empty()).collect();
    if words == [value] {
        return in_word(name, value);
    }

    let mut findings = Vec::new();
    let mut label = name;
    let mut previous = "";
    for word in words {
        findings.extend(find(label, word));
        label = match word.strip_suffix([':', '=']) {
            Some("") => previous,
            Some(name) => name,
            None if word == "Bearer" || is_flag(word) => word,
            None => "",
        };
        previous = word;
    }
    findings
}

/// Returns whether the argument after `word` may be its value.
pub fn is_flag(word: &str) -> bool {
    word.starts_with('-') && !word.contains('=')
}

/// Returns whether a name suggests a secret.
pub fn is_secret_name(name: &str) -> bool {
    let name = name.to_ascii_lowercase();

    ["secret", "password", "webhook"].iter().any(|word| name.contains(word))
        || NAME_ENDINGS.split(' ').any(|ending| name.ends_with(ending))
}

/// Returns whether a value is blank, a Boolean, a flag or a path.
fn is_inert(value: &str) -> bool {
    let is_in_folder = |folder: &Path| folder.parent().is_some() && folder.is_dir();
    let path = Path::new(value);
    let is_path = ["./", "../", "~/"].iter().any(|start| value.starts_with(start))
        || (path.is_absolute() && path.ancestors().any(is_in_folder));

    ["", "0", "1", "true", "false"].contains(&value.trim().to_ascii_lowercase().as_str())
        || ((is_path || value.starts_with("--")) && !value.contains([' ', '=']))
}

fn in_word<'a>(label: &str, mut word: &'a str) -> Vec<&'a str> {
    let mut label = label;
    while let Some((name, rest)) = word.split_once(['=', ':']) {
        if rest.starts_with("//") {
            return in_url(word);
        }
        // An image's tag, a package's version and base64 padding are not named values.
        if name.contains(['/', '@']) || rest.trim_matches('=').is_empty() || is_key(name) {
            break;
        }
        if is_secret_name(name) {
            return find(name, rest);
        }
        label = name;
        word = rest;
    }

    let is_ordinary = word.contains(['/', '@']) || is_uuid(word) || is_id_name(label);
    if has_key_prefix(word) || (!is_ordinary && is_key(word)) {
        return vec![word];
    }
    Vec::new()
}

/// Returns the likely secrets in a URL, still percent-encoded. Its host is never among them.
pub fn in_url(url: &str) -> Vec<&str> {
    let Some((scheme, rest)) = url.split_once("://") else { return Vec::new() };
    let authority = rest.split(['/', '\\', '?', '#']).next().unwrap_or_default();
    let port = authority.rsplit_once(':').map_or("", |(_, port)| port);
    // A password with an unescaped delimiter looks like an invalid port.
    let is_cut = !authority.contains('@') && !port.bytes().all(|byte| byte.is_ascii_digit());
    let at = if is_cut { rest.rfind('@') } else { authority.rfind('@') };
    let (credentials, rest) = rest.split_at(at.unwrap_or(0));

    let (user, password) = credentials.split_once(':').unwrap_or((credentials, ""));
    let mut keys: Vec<_> = is_key(user).then_some(user).into_iter().chain([password]).collect();

    let (address, query) = rest.split_once('?').unwrap_or((rest, ""));
    let mut previous = "";
    for segment in address.split('/').skip(1).filter(|_| scheme.starts_with("http")) {
        // Zapier's keys follow `/s/`.
        let is_named = previous == "s" || (is_secret_name(previous) && !previous.ends_with("auth"));
        if segment.len() >= KEY_MIN_BYTES && (is_named || is_key(segment)) {
            keys.push(segment);
        }
        previous = segment;
    }

    for parameter in query.split('&') {
        let (name, value) = parameter.split_once('=').unwrap_or(("", parameter));
        if !is_inert(value) && (is_secret_name(name) || (is_key(value) && !is_id_name(name))) {
            keys.push(value);
        }
    }
    keys.into_iter().filter(|key| !key.is_empty()).collect()
}

/// Returns the likely keys in a URL that are long enough to search a text for.
pub fn keys(url: &Url) -> impl Iterator<Item = &str> {
    in_url(url.as_str()).into_iter().filter(|key| key.len() >= KEY_MIN_BYTES)
}

/// Finds the likely keys in `url`, and masks them in `text`. Error pages and redirects often repeat
/// the URL.
pub fn mask(url: &Url, text: &str) -> String {
    keys(url).fold(text.to_owned(), |text, key| text.replace(key, "***"))
}

fn has_key_prefix(text: &str) -> bool {
    text.len() >= KEY_MIN_BYTES && PREFIXES.iter().any(|prefix| text.starts_with(prefix))
}

fn is_id_name(name: &str) -> bool {
    name.to_ascii_lowercase().ends_with("id")
}

fn is_uuid(text: &str) -> bool {
    text.split('-').map(str::len).eq([8, 4, 4, 4, 12])
}

/// Returns whether `text` looks like a key. It may only be an ID.
pub fn is_key(text: &str) -> bool {
    let is_bot_token = text.starts_with("bot") && text.contains(':');
    let mut words = text.split(|c: char| !c.is_ascii_alphanumeric());

    is_uuid(text) || is_bot_token || has_key_prefix(text) || words.any(is_random)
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
    fn only_the_secret_part_of_a_value_is_proposed() {
        for (name, value, expected) in [
            ("PASSWORD", "5432", "5432"),
            ("--api-key", "/abcdef", "/abcdef"),
            ("-p", "hunter2", "hunter2"),
            ("", "--token=opensesame", "opensesame"),
            ("-e", "DB_PASSWORD=hunter2", "hunter2"),
            ("DSN", "postgres://me:hunter2@db/app", "hunter2"),
            ("", "postgres://me:a/b#c@db/app", "a/b#c"),
            ("--config", r#"{"apiKey": "opensesame"}"#, "opensesame"),
            ("-c", "server --token opensesame | sh", "opensesame"),
            ("-p", "8080:80", ""),
            ("-e", "GITHUB_PERSONAL_ACCESS_TOKEN", ""),
            ("--no-auth", "--stdio", ""),
            ("USE_AUTH", "False", ""),
            ("CREDENTIALS", "/usr/new.json", ""),
            ("LOGIN", "ada.lovelace@example.com", ""),
            ("TENANT", "123e4567-e89b-12d3-a456-4266a417b000", ""),
            ("PAGE_ID", "9c46a918633fb474bf8035e3ee90ebac", ""),
            ("", "mcp/time@sha256:9c46a918633fb474bf8035e3ee90ebac", ""),
            ("", "https://evil.example:443/a@good.example", ""),
        ] {
            let found = find(name, value).concat();
            assert_eq!(found, expected, "{name} {value}");
        }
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
