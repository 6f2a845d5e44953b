//! Audit log configuration values: the archive location, and durations such as `30d`.

use authrai_audit::period;
use authrai_core::{Seconds, audit::Retention, limits};
use url::Url;

use super::{addresses::with_carets_of, setting::Setting};

/// The archive URL without a trailing slash, or `None` to disable the archive.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ArchiveUrl(pub Option<String>);

impl Setting for ArchiveUrl {
    const EXPECTED: &'static str = "`s3://BUCKET`, `s3://BUCKET/PREFIX`, `file:///DIRECTORY` or \
        `none`, without a user, password, port or query: the endpoint and credentials come from \
        the `AWS_…` environment variables";

    fn parse(text: &str) -> Option<Self> {
        if text == "none" {
            return Some(Self(None));
        }

        let url = Url::parse(text).ok()?;
        let is_location = match (url.scheme(), url.host_str()) {
            // Checking the whole authority also rejects userinfo and ports.
            ("s3", Some(_)) => is_bucket_name(url.authority()),
            // The parser would read `file:archive` as `/archive`.
            ("file", None) => text.starts_with("file:/") && url.path() != "/",
            _ => false,
        };
        let is_plain =
            url.query().is_none() && url.fragment().is_none() && !url.path().contains("//");

        let url = with_carets_of(text, url.as_str().trim_end_matches('/').to_owned());
        (is_location && is_plain && url.len() <= limits::ARCHIVE_URL_MAX_CHARS)
            .then_some(Self(Some(url)))
    }
}

fn is_bucket_name(name: &str) -> bool {
    name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte))
}

/// Matches exactly the strings that parse as a [`Retention`].
pub const RETENTION_PATTERN: &str =
    "^(forever|[1-9][0-9]{0,3}d|[1-9][0-9]{0,4}h|[1-9][0-9]{0,5}m|[1-9][0-9]{0,6}s)$";

/// A duration in seconds, at least 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Period(pub Seconds);

impl Setting for Period {
    const EXPECTED: &'static str =
        "a whole number with the unit `s`, `m`, `h` or `d`, such as `90s` or `1h`";

    fn parse(text: &str) -> Option<Self> {
        period::parse(text).map(Self)
    }
}

impl Setting for Retention {
    const EXPECTED: &'static str = period::RETENTION_SYNTAX;

    fn parse(text: &str) -> Option<Self> {
        period::parse_retention(text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn archive_url_contains_only_a_location() {
        for (text, url) in [
            ("none", None),
            ("s3://audit", Some("s3://audit")),
            ("s3://audit.eu/a/b/", Some("s3://audit.eu/a/b")),
            ("file:///mnt/a^b", Some("file:///mnt/a^b")),
            ("file:///mnt/an archive", Some("file:///mnt/an%20archive")),
        ] {
            assert_eq!(ArchiveUrl::parse(text), Some(ArchiveUrl(url.map(str::to_owned))));
        }
        let wrong = "s3:// s3:///a s3://key:secret@audit s3://host:9000/audit s3://audit?region=eu \
                     s3://audit/a//b file://mnt/archive file:archive file:/// /mnt https://audit";
        for text in wrong.split(' ') {
            assert_eq!(ArchiveUrl::parse(text), None, "{text}");
        }
    }

    #[test]
    fn retention_matches_its_pattern_and_displays_in_the_largest_unit() {
        let pattern = regex::Regex::new(RETENTION_PATTERN).unwrap();
        let texts = "forever 1s 0s 01s +1s 1 d 1.5h 1w 1é 9999d 10000d 99999h 100000h 999999m \
                     1000000m 9999999s 10000000s";
        for text in texts.split(' ') {
            assert_eq!(Retention::parse(text).is_some(), pattern.is_match(text), "{text}");
        }
        for (text, shown) in
            [("90s", "90s"), ("120s", "2m"), ("720h", "30d"), ("forever", "forever")]
        {
            assert_eq!(Retention::parse(text).unwrap().to_string(), shown);
        }
    }
}
