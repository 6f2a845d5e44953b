//! Derives routes from a document's servers and paths, and compares them.

use std::fmt;

use serde_json::Value;
use url::Url;

use super::document::{Definition, Document, items, text};
use crate::rejection::quote;

const SERVER_VARIABLES_MAX: usize = 16;

/// A method and a path template. Unlike the templates that the gateway routes with, this type
/// accepts any path without validating it.
pub struct Route {
    method: String,
    /// Each has at most one variable.
    segments: Vec<String>,
}

impl Route {
    pub fn new(method: &str, path: &str) -> Self {
        let path = path.split(['?', '#']).next().unwrap_or_default();
        let segments = path.trim_start_matches('/').split('/').map(normalize).collect();
        Self { method: method.to_owned(), segments }
    }

    /// Returns whether a request could match both routes, if the upstream ignores case.
    pub fn overlaps(&self, other: &Self) -> bool {
        self.segments.len() == other.segments.len() && self.overlaps_start_of(other)
    }

    /// Returns whether the routes would overlap if this one's last variable accepted slashes.
    pub fn overlaps_start_of(&self, other: &Self) -> bool {
        self.method == other.method
            && self.segments.len() <= other.segments.len()
            && self.segments.iter().zip(&other.segments).all(|(left, right)| overlap(left, right))
    }

    /// Returns the route's rank. If two routes overlap, the gateway prefers the higher one.
    pub fn specificity(&self) -> Vec<usize> {
        self.segments.iter().map(|segment| affixes(segment).map_or(usize::MAX, length)).collect()
    }

    /// Returns whether the routes overlap, and neither is more specific.
    pub fn ties_with(&self, other: &Self) -> bool {
        self.overlaps(other) && self.specificity() == other.specificity()
    }
}

impl fmt::Display for Route {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} /{}", self.method, self.segments.join("/"))
    }
}

/// Returns the text before and after a segment's variables, or `None` if it has none.
fn affixes(segment: &str) -> Option<(&str, &str)> {
    let (prefix, rest) = segment.split_once('{')?;
    let (_, suffix) = rest.rsplit_once('}')?;
    Some((prefix, suffix))
}

fn length((prefix, suffix): (&str, &str)) -> usize {
    prefix.len() + suffix.len()
}

/// `{base}...{head}` becomes `{base_head}`, and `{*path}` becomes `{path}`.
fn normalize(segment: &str) -> String {
    let Some((prefix, suffix)) = affixes(segment) else { return segment.to_owned() };
    let words: Vec<_> = segment[prefix.len()..segment.len() - suffix.len()]
        .split(|c: char| !c.is_ascii_alphanumeric() && !"_-".contains(c))
        .filter(|word| !word.is_empty())
        .collect();
    format!("{prefix}{{{}}}{suffix}", words.join("_"))
}

/// Returns whether some text matches both segments.
fn overlap(left: &str, right: &str) -> bool {
    match (affixes(left), affixes(right)) {
        (None, None) => left.eq_ignore_ascii_case(right),
        (None, Some(_)) => overlap(right, left),
        (Some(fixed), None) if length(fixed) >= right.len() => false,
        (Some((prefix, suffix)), other) => {
            let (start, end) = other.unwrap_or((right, right));
            agree(prefix.bytes(), start.bytes()) && agree(suffix.bytes().rev(), end.bytes().rev())
        }
    }
}

/// Returns whether one sequence starts with the other, ignoring case.
fn agree(left: impl Iterator<Item = u8>, right: impl Iterator<Item = u8>) -> bool {
    left.zip(right).all(|(left, right)| left.eq_ignore_ascii_case(&right))
}

/// Returns the part of an operation's base path that the upstream's `url` lacks. Fails if the
/// operation has a server of its own that `url` does not cover.
pub fn base_path(
    document: &Document,
    definition: &Definition<'_>,
    url: &Url,
) -> Result<String, String> {
    let default = server(&document.root, url).unwrap_or_else(|| url.clone());
    let specific = server(definition.operation, url).or_else(|| server(definition.path_item, url));
    let Some(specific) = specific.filter(|specific| *specific != default) else {
        return Ok(path_below(&default, url).unwrap_or_default());
    };

    let is_same_host = specific.host() == default.host() || specific.host() == url.host();
    if is_same_host && let Some(path) = path_below(&specific, url) {
        return Ok(path);
    }
    Err(format!("it is served by {}. Add that URL as another upstream", quote(specific.as_str())))
}

/// Returns the server on `url`'s host, or else the first.
fn server(parent: &Value, url: &Url) -> Option<Url> {
    items(&parent["servers"])
        .iter()
        .filter_map(|server| url.join(&with_defaults(server)).ok())
        .min_by_key(|server| server.host() != url.host())
}

/// Fills in the variables of a server's URL.
fn with_defaults(server: &Value) -> String {
    let mut url = String::new();
    for part in text(&server["url"]).splitn(SERVER_VARIABLES_MAX + 1, '{') {
        let (variable, literal) = part.split_once('}').unwrap_or(("", part));
        url += text(&server["variables"][variable]["default"]);
        url += literal;
    }
    url
}

fn path_below(server: &Url, url: &Url) -> Option<String> {
    let rest =
        server.path().trim_end_matches('/').strip_prefix(url.path().trim_end_matches('/'))?;
    (rest.is_empty() || rest.starts_with('/')).then(|| rest.to_owned())
}
