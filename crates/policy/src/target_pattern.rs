//! Patterns for a rule's `target_services`. They match normalized targets, however the pattern
//! spells the URL.

use authrai_core::{glob::Glob, token::ANY_TARGET};
use authrai_token::target::{Parts, normalized_pattern};

/// One form of a target pattern.
#[derive(Debug)]
pub struct TargetPattern {
    whole: Glob,
    /// The part before the path, for URL patterns.
    origin: Option<Glob>,
    /// Whether the pattern is specific, unlike `*` or `https://*`.
    is_specific: bool,
}

impl TargetPattern {
    /// Returns the pattern's forms: as written, normalized, and with a default port removed. All
    /// are needed, because a star can span several URL components.
    pub fn forms(pattern: &str) -> Vec<Self> {
        let normal = normalized_pattern(pattern);
        let mut forms = vec![pattern.to_owned(), normal.to_string()];
        if let Some(Parts { scheme, host, port, path }) = Parts::of(&normal) {
            // A trailing star includes every path.
            let path = if port == ":*" && path.is_empty() { "/*" } else { path };
            for (web, default_port) in [("http", ":80"), ("https", ":443")] {
                if [web, "*"].contains(&scheme) && [default_port, ":*"].contains(&port) {
                    forms.push(format!("{web}://{host}{path}"));
                }
            }
        }
        forms.dedup();

        let host = Parts::of(pattern).map_or(pattern, |url| url.host);
        let is_specific = host.contains(char::is_alphanumeric) || !pattern.contains('*');
        forms
            .iter()
            .map(|form| Self {
                whole: Glob::new(form),
                origin: origin(form).map(Glob::new),
                is_specific,
            })
            .collect()
    }

    /// Whether a token for `target` could be used at a resource matching the pattern.
    pub fn overlaps(&self, target: &str) -> bool {
        target == ANY_TARGET || self.matches(target)
    }

    /// Whether a token for `target` can only be used at resources matching the pattern.
    ///
    /// A star in the origin never matches part of the path, because the requester chooses the path:
    /// `https://*.a.example/*` does not cover `https://b.example/.a.example/`.
    pub fn covers(&self, target: &str) -> bool {
        if target == ANY_TARGET {
            return self.whole.matches_all() || self.whole.is_exactly(ANY_TARGET);
        }
        if !self.matches(target) {
            return false;
        }

        let Some(pattern) = &self.origin else { return true };
        origin(target).is_some_and(|origin| pattern.matches(origin))
    }

    /// Returns whether the pattern covers `target` and is not a catch-all.
    pub fn names(&self, target: &str) -> bool {
        self.is_specific && self.covers(target)
    }

    /// Matches `target` against the whole pattern. A bare origin is also tried with a trailing `/`,
    /// which normalization strips, so that `https://host/*` matches `https://host`.
    fn matches(&self, target: &str) -> bool {
        self.whole.matches(target)
            || origin(target) == Some(target) && self.whole.matches(&format!("{target}/"))
    }
}

/// Returns the part of a URL before its path.
fn origin(url: &str) -> Option<&str> {
    Parts::of(url).map(|parts| &url[..url.len() - parts.path.len()])
}
