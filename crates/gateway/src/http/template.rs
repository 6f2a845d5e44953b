//! Path templates such as `/repos/{owner}/{repo}/contents/{*path}`.

use std::collections::BTreeSet;

use serde_json::{Map, Value};

use super::pairs::encode;

/// A parsed path template.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Template {
    segments: Vec<Segment>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Segment {
    Literal(String),
    /// Matches part of one segment, as in `{model}:generate`, or all of it.
    Variable {
        prefix: String,
        name: String,
        suffix: String,
    },
    /// Matches one or more final segments.
    Rest(String),
}

impl Template {
    /// Parses a template.
    ///
    /// # Errors
    /// If the template is malformed. The message is worded to follow the operation's name.
    pub fn parse(text: &str) -> Result<Self, String> {
        let path = text.strip_prefix('/').ok_or("its path must start with a slash")?;
        let segments: Vec<_> = path.split('/').map(Segment::parse).collect::<Result<_, _>>()?;
        if segments.iter().rev().skip(1).any(Segment::must_be_last) {
            return Err("only its last segment can be empty or {*name}".to_owned());
        }

        let mut names = BTreeSet::new();
        for name in segments.iter().filter_map(Segment::name) {
            if !names.insert(name.to_lowercase()) {
                return Err("its path has two variables with the same name".to_owned());
            }
        }

        Ok(Self { segments })
    }

    /// Returns the variables' values if the template matches these decoded segments.
    pub fn capture(&self, segments: &[String]) -> Option<Map<String, Value>> {
        let mut values = Map::new();
        for (index, pattern) in self.segments.iter().enumerate() {
            let segment = segments.get(index)?;
            match pattern {
                Segment::Literal(text) if text == segment => {}
                Segment::Literal(_) => return None,
                Segment::Variable { prefix, name, suffix } => {
                    let value = segment.strip_prefix(prefix)?.strip_suffix(suffix)?;
                    // `/items/1:purge` is another operation, a custom method (Google AIP-136).
                    let is_method = index + 1 == self.segments.len() && value.contains(':');
                    if value.is_empty() || is_method {
                        return None;
                    }
                    values.insert(name.clone(), value.into());
                }
                Segment::Rest(name) => {
                    let rest = &segments[index..];
                    if rest.iter().any(String::is_empty) {
                        return None;
                    }
                    values.insert(name.clone(), rest.join("/").into());
                    return Some(values);
                }
            }
        }

        (segments.len() == self.segments.len()).then_some(values)
    }

    /// Returns the names of the variables.
    pub(super) fn variables(&self) -> impl Iterator<Item = &String> {
        self.segments.iter().filter_map(Segment::name)
    }

    /// Returns the position and name of the catch-all variable (`{*name}`), if there is one.
    pub(super) fn rest(&self) -> Option<(usize, &str)> {
        match self.segments.last()? {
            Segment::Rest(name) => Some((self.segments.len() - 1, name)),
            Segment::Literal(_) | Segment::Variable { .. } => None,
        }
    }

    /// Builds an encoded path from the result of [`Template::capture`].
    pub fn render(&self, values: &Map<String, Value>) -> String {
        self.segments.iter().map(|segment| segment.render(values)).collect()
    }

    /// Returns a key that sorts more specific templates first, comparing from the left. Templates
    /// with equal keys match the same paths.
    pub(super) fn precedence(&self) -> Vec<(usize, String)> {
        self.segments.iter().map(Segment::precedence).collect()
    }
}

impl Segment {
    fn parse(text: &str) -> Result<Self, String> {
        let parts =
            text.split_once('{').and_then(|(prefix, rest)| Some((prefix, rest.split_once('}')?)));
        match parts {
            None if is_literal(text) && ![".", ".."].contains(&text) => {
                Ok(Self::Literal(text.into()))
            }
            Some(("", (name, ""))) if name.strip_prefix('*').is_some_and(is_name) => {
                Ok(Self::Rest(name[1..].into()))
            }
            Some((prefix, (name, suffix)))
                if is_literal(prefix) && is_name(name) && is_literal(suffix) =>
            {
                Ok(Self::Variable {
                    prefix: prefix.into(),
                    name: name.into(),
                    suffix: suffix.into(),
                })
            }
            _ => Err(format!(
                "the segment {text:?} must be plain text with at most one {{name}}, or {{*name}}. \
                 List query parameters under `query`"
            )),
        }
    }

    fn render(&self, values: &Map<String, Value>) -> String {
        let value = self.name().and_then(|name| values.get(name)?.as_str()).unwrap_or_default();
        match self {
            Self::Literal(text) => format!("/{text}"),
            Self::Variable { prefix, suffix, .. } => format!("/{prefix}{}{suffix}", encode(value)),
            Self::Rest(_) => value.split('/').map(|part| format!("/{}", encode(part))).collect(),
        }
    }

    fn precedence(&self) -> (usize, String) {
        match self {
            Self::Literal(text) => (0, text.clone()),
            Self::Variable { prefix, suffix, .. } => {
                (usize::MAX - 1 - prefix.len() - suffix.len(), format!("{prefix}/{suffix}"))
            }
            Self::Rest(_) => (usize::MAX, String::new()),
        }
    }

    fn must_be_last(&self) -> bool {
        match self {
            Self::Literal(text) => text.is_empty(),
            Self::Variable { .. } => false,
            Self::Rest(_) => true,
        }
    }

    fn name(&self) -> Option<&String> {
        match self {
            Self::Literal(_) => None,
            Self::Variable { name, .. } | Self::Rest(name) => Some(name),
        }
    }
}

fn is_literal(text: &str) -> bool {
    text.bytes().all(|c| c.is_ascii_alphanumeric() || b"-._~:@!$&'()+,=".contains(&c))
}

fn is_name(name: &str) -> bool {
    !name.is_empty() && name.bytes().all(|c| c.is_ascii_alphanumeric() || b"_-".contains(&c))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_variable_matches_only_whole_nonempty_text() {
        for (template, path, expected) in [
            ("/a/{b}", "a/x", json!({"b": "x"})),
            ("/a/{b}", "a/", Value::Null),
            ("/a/{b}", "a/x/", Value::Null),
            ("/a/{b}", "a/x:purge", Value::Null),
            ("/a/{b}", "A/x", Value::Null),
            ("/a/{b}/", "a/x/", json!({"b": "x"})),
            ("/v{n}:run", "v1:run", json!({"n": "1"})),
            ("/v{n}:run", "v:run", Value::Null),
            ("/a/{*b}", "a/x/y", json!({"b": "x/y"})),
            ("/a/{*b}", "a/x/", Value::Null),
            ("/a/{*b}", "a", Value::Null),
        ] {
            let segments = Vec::from_iter(path.split('/').map(str::to_owned));
            let values = Template::parse(template).unwrap().capture(&segments);
            assert_eq!(json!(values), expected, "{template} {path}");
        }
    }

    #[test]
    fn an_ambiguous_template_is_rejected() {
        for bad in "a /a//b /../a /{*a}/b /{a}/{A} /{a}{b} /{} /x{*a} /a?b=1 /%2f /{a".split(' ') {
            assert!(Template::parse(bad).is_err(), "{bad}");
        }
    }
}
