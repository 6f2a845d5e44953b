//! Paths to attributes, such as `name.givenName` and `emails[type eq "work"].value` (RFC 7644, sections 3.5.2
//! and 3.10).

use super::{
    error::ScimError,
    filter::Filter,
    schema::{self, ATTRIBUTES, Attribute, Kind},
};

/// The place in a user that a path names.
#[derive(Debug, Clone)]
pub(super) struct Path {
    pub attribute: &'static Attribute,
    /// For a list, the part by which its objects are selected, and the wanted value.
    pub filter: Option<(&'static Attribute, Filter)>,
    pub part: Option<&'static Attribute>,
}

/// Returns a name without the schema of users before it.
pub(super) fn unqualified(name: &str) -> &str {
    match name.split_at_checked(schema::USER.len()) {
        Some((start, rest)) if start.eq_ignore_ascii_case(schema::USER) => {
            rest.strip_prefix(':').unwrap_or(if rest.is_empty() { rest } else { name })
        }
        _ => name,
    }
}

impl Path {
    /// Reads a path. Returns `None` for a place that users do not keep.
    pub fn read(text: &str) -> Result<Option<Self>, ScimError> {
        let text = unqualified(text.trim());
        let (name, rest) = text.split_at(text.find(['[', '.']).unwrap_or(text.len()));
        let Some(attribute) = schema::find(ATTRIBUTES, name) else { return Ok(None) };
        let (filter, rest) = match (rest.strip_prefix('['), attribute.kind) {
            (Some(inner), Kind::List(parts)) => {
                let (filter, rest) = inner.rsplit_once(']').ok_or_else(malformed)?;
                let filter = Filter::read(filter).ok_or_else(unsupported_filter)?;
                let part = schema::find(parts, &filter.attribute).ok_or_else(unsupported_filter)?;
                (Some((part, filter)), rest)
            }
            _ => (None, rest),
        };
        let parts = attribute.parts();
        match rest.strip_prefix('.') {
            None if rest.is_empty() => Ok(Some(Self { attribute, filter, part: None })),
            Some(part) if !parts.is_empty() => {
                Ok(schema::find(parts, part).map(|it| Self { attribute, filter, part: Some(it) }))
            }
            _ => Err(malformed()),
        }
    }
}

fn malformed() -> ScimError {
    ScimError::new(
        "invalidPath",
        "A path cannot be read. Write it like active, name.givenName or emails[type eq \"work\"].value.",
    )
}

fn unsupported_filter() -> ScimError {
    ScimError::new(
        "invalidFilter",
        "The filter in a path must be one comparison with eq, as in emails[type eq \"work\"].",
    )
}
