//! Attribute paths, such as `name.givenName` and `emails[type eq "work"].value` (RFC 7644, sections
//! 3.5.2 and 3.10).

use serde_json::Value;

use super::{
    error::ScimError,
    filter::Filter,
    schema::{self, ATTRIBUTES, Attribute, Kind, unqualified},
};

/// A parsed path into a user.
#[derive(Debug, Clone)]
pub(super) struct Path {
    pub attribute: &'static Attribute,
    /// For a list, the filter that selects its items.
    pub filter: Option<Filter>,
    pub part: Option<&'static Attribute>,
}

impl Path {
    /// Parses a path. Returns `None` for an attribute that is not stored.
    pub fn read(text: &str) -> Result<Option<Self>, ScimError> {
        let text = unqualified(text.trim());
        let (name, rest) = text.split_at(text.find(['[', '.']).unwrap_or(text.len()));
        let Some(attribute) = schema::find(ATTRIBUTES, name) else { return Ok(None) };

        let (filter, rest) = match (rest.strip_prefix('['), attribute.kind) {
            (Some(inner), Kind::List(_)) => {
                let (filter, rest) = inner.rsplit_once(']').ok_or_else(malformed)?;
                let filter = Filter::read(filter).ok_or_else(unsupported_filter)?;
                (Some(filter), rest)
            }
            _ => (None, rest),
        };

        let parts = attribute.parts();
        match rest.strip_prefix('.') {
            None if rest.is_empty() => Ok(Some(Self { attribute, filter, part: None })),
            Some(name) if !parts.is_empty() => {
                let Some(part) = schema::find(parts, name) else { return Ok(None) };
                Ok(Some(Self { attribute, filter, part: Some(part) }))
            }
            _ => Err(malformed()),
        }
    }

    /// Returns whether the path selects this list item. Without a filter, it selects them all.
    pub fn selects(&self, item: &Value) -> bool {
        self.filter.as_ref().is_none_or(|filter| filter.accepts(item))
    }
}

fn malformed() -> ScimError {
    ScimError::new(
        "invalidPath",
        "A path cannot be parsed. Write it like active, name.givenName or emails[type eq \
         \"work\"].value.",
    )
}

fn unsupported_filter() -> ScimError {
    ScimError::new(
        "invalidFilter",
        "The filter in a path cannot be parsed. Write it like emails[type eq \"work\"].",
    )
}
