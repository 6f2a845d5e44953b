//! The structure of a YAML document, with the line of each key and item.

use std::fmt;

use serde::{
    Deserialize, Deserializer,
    de::{MapAccess, SeqAccess, Visitor},
};
use serde_saphyr::Spanned;

/// The keys or items of a YAML value.
#[derive(Default)]
pub struct Outline {
    children: Vec<Child>,
}

struct Child {
    /// Its path segment: `.name` or `[2]`.
    segment: String,
    line: u64,
    outline: Outline,
}

impl Outline {
    /// Returns the line of `path`, such as `agents[3].owner`, or of its nearest ancestor that exists.
    pub fn line_of(&self, path: &str) -> Option<u64> {
        self.line_within(&format!(".{path}"))
    }

    fn line_within(&self, path: &str) -> Option<u64> {
        for child in &self.children {
            if let Some(rest) = path.strip_prefix(&child.segment)
                && (rest.is_empty() || rest.starts_with(['.', '[']))
            {
                return Some(child.outline.line_within(rest).unwrap_or(child.line));
            }
        }
        None
    }
}

impl<'de> Deserialize<'de> for Outline {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(Self::default())
    }
}

macro_rules! scalars {
    ($($method:ident($($value:ty)?))+) => {$(
        fn $method<E>(self $(, _: $value)?) -> Result<Self, E> {
            Ok(self)
        }
    )+};
}

impl<'de> Visitor<'de> for Outline {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any value")
    }

    scalars!(visit_bool(bool) visit_i64(i64) visit_u64(u64) visit_f64(f64) visit_str(&str) visit_unit() visit_none());
    scalars!(visit_i128(i128) visit_u128(u128));

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut items: A) -> Result<Self, A::Error> {
        while let Some(item) = items.next_element::<Spanned<Self>>()? {
            let segment = format!("[{}]", self.children.len());
            self.children.push(Child {
                segment,
                line: item.referenced.line(),
                outline: item.value,
            });
        }
        Ok(self)
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut members: A) -> Result<Self, A::Error> {
        while let Some((key, outline)) = members.next_entry::<Spanned<String>, Self>()? {
            let segment = format!(".{}", key.value);
            self.children.push(Child { segment, line: key.referenced.line(), outline });
        }
        Ok(self)
    }
}
