//! Classifies values as secrets or ordinary settings.
//!
//! Mistakes matter in both directions. A secret that is treated as a setting ends up in
//! `gateway.yaml`. A setting that is treated as a secret is masked in tool results, which would
//! garble every mention of a path or host name.

use std::path::Path;

use authrai_gateway::url_keys::{has_key_prefix, is_key, keys_in_path};
use url::Url;

/// Name suffixes that mark a variable, flag or parameter as secret.
const SECRET_ENDINGS: &str = "auth authorization bearer cookie credential credentials dsn jwt key \
                              pass passphrase passwd pat pin pwd sig token";
/// If the name of a variable or header ends in one of these words, it holds an ordinary setting.
const SETTING_WORDS: &str = "agent branch bucket catalog channel cluster collection context database \
                             dataset db dir directories directory dirs domain email encoding env \
                             environment file format home host hostname id ids index lang level \
                             locale location mode model name namespace options org organization \
                             owner path pgdatabase pghost pguser preload profile project provider \
                             pythonpath region repo repository role root schema site table team \
                             timezone toolsets transport type tz user username version warehouse \
                             workspace zone";
const NUMBER_MAX_BYTES: usize = 10;

pub fn is_secret_name(name: &str) -> bool {
    let name = name.to_ascii_lowercase();

    ["secret", "password", "webhook", "session_id", "key_id"].iter().any(|word| name.contains(word))
        || SECRET_ENDINGS.split(' ').any(|ending| name.ends_with(ending))
}

/// Returns whether the value of a variable, header or flag is evidently a secret.
pub fn is_secret(name: &str, value: &str, cwd: &Path) -> bool {
    !is_inert(value, cwd) && (is_secret_name(name) || contains_secret(value))
}

/// Returns whether the value of a variable or header is evidently not a secret.
pub fn is_harmless(name: &str, value: &str, cwd: &Path) -> bool {
    let last_word = name.rsplit(['_', '-']).next().unwrap_or_default();
    let is_setting = SETTING_WORDS.split(' ').any(|word| word.eq_ignore_ascii_case(last_word));
    let is_number = value.len() <= NUMBER_MAX_BYTES && value.parse::<f64>().is_ok();
    let is_address = Url::parse(value)
        .is_ok_and(|url| url.has_host() && url.query().is_none() && url.fragment().is_none());

    is_inert(value, cwd)
        || ((is_setting || is_number || is_address) && !is_secret(name, value, cwd))
}

/// Returns whether a command's `argument`, which follows `previous`, is evidently a secret.
pub fn is_secret_argument(previous: &str, argument: &str, cwd: &Path) -> bool {
    let is_flag = previous.starts_with('-') && !previous.contains('=');
    let name = if is_flag && !argument.starts_with("--") { previous } else { "" };

    match argument.split_once('=') {
        Some((flag, value)) if flag.starts_with("--") => is_secret(flag, value, cwd),
        _ => is_secret(name, argument, cwd),
    }
}

/// Returns whether a URL has credentials, or what looks like a key.
pub fn is_secret_url(url: &Url) -> bool {
    url.password().is_some()
        || is_key(url.username())
        || (url.scheme().starts_with("http") && !keys_in_path(url).is_empty())
        || url.query_pairs().any(|(name, value)| is_secret_name(&name) || is_key(&value))
}

/// Returns whether a value is harmless under any name: blank, a Boolean or a path.
fn is_inert(value: &str, cwd: &Path) -> bool {
    let path = cwd.join(value);
    let is_explicit = value.starts_with('/') || value.starts_with("./");
    let is_in_folder =
        path.parent().is_some_and(|folder| folder.parent().is_some() && folder.is_dir());

    ["", "0", "1", "true", "false"].contains(&value.trim().to_ascii_lowercase().as_str())
        || (value.contains(['/', '.']) && path.exists())
        || (is_explicit && is_in_folder && !value.contains([' ', '=']))
}

/// Returns whether `text` appears to contain a secret, including inside a script, JSON, a header
/// line or a connection string.
fn contains_secret(text: &str) -> bool {
    let text = text.replace(['"', '\''], "");
    let words = text.split(|c: char| c.is_whitespace() || ",;{}".contains(c));

    let mut follows_label = false;
    for word in words.filter(|word| !word.is_empty()) {
        if follows_label || is_secret_word(word) {
            return true;
        }
        follows_label = word == "Bearer" || (word.starts_with('-') && is_secret_name(word));
    }
    false
}

fn is_secret_word(mut word: &str) -> bool {
    while let Some((name, rest)) = word.split_once(['=', ':']) {
        if rest.starts_with("//") {
            // Special characters in a password can make the URL invalid, so fall back to looking
            // for an `@`.
            return Url::parse(word).map_or(word.contains('@'), |url| is_secret_url(&url));
        }
        if name.contains(['/', '@']) || rest.starts_with('=') {
            // This is not a name-value pair: `rest` is an image tag, a package version or base64
            // padding.
            word = name;
            break;
        }
        if is_secret_name(name) || is_key(name) {
            return true;
        }
        word = rest;
    }

    has_key_prefix(word) || (!word.contains(['/', '@']) && is_key(word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_evidently_harmless_values_stay_plain() {
        for (name, value, expected) in [
            ("PORT", "5432", true),
            ("USE_AUTH", "False", true),
            ("CREDENTIALS", "/usr/new.json", true),
            ("API_URL", "https://git.example/api/v4", true),
            ("AWS_REGION", "ap-southeast-2", true),
            ("MYSQL_DATABASE", "analytics_production", true),
            ("S3_BUCKET", "my-company-documents", true),
            ("SESSION_ID", "opensesame", false),
            ("PASSWORD", "5432", false),
            ("KEY", "/abcdef", false),
            ("DATABASE_URL", "postgres://me:hunter2@db/app", false),
            ("JAVA_OPTIONS", "-Ddb.password=hunter2", false),
            ("ACME", "opensesame", false),
        ] {
            assert_eq!(is_harmless(name, value, Path::new("/")), expected, "{name}");
        }
    }

    #[test]
    fn secrets_are_found_in_arguments() {
        for (previous, argument, expected) in [
            ("--api-key", "opensesame", true),
            ("", "--token=opensesame", true),
            ("-e", "DB_PASSWORD=hunter2", true),
            ("", "postgres://me:hunter2@db/app", true),
            ("--config", r#"{"apiKey": "opensesame"}"#, true),
            ("-c", "server --token opensesame", true),
            ("-e", "GITHUB_PERSONAL_ACCESS_TOKEN", false),
            ("", "--api-key", false),
            ("--no-auth", "/usr", false),
            ("-y", "@modelcontextprotocol/server-filesystem@2026.8.31", false),
            ("", "mcp/time@sha256:9c46a918633fb474bf8035e3ee90ebac", false),
            ("", "postgres://db/app", false),
        ] {
            assert_eq!(
                is_secret_argument(previous, argument, Path::new("/")),
                expected,
                "{argument}"
            );
        }
    }
}
