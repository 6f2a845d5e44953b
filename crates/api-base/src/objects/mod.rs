//! Finds the objects that a response or a query refers to.

pub mod names;

pub use authrai_node::objects::{Object, Reader};
use ulid::Ulid;

use super::schema::HISTORY_PREFIXES;

/// Whether `text` is the ID of an audit event, or of an object that has an audit history.
pub fn is_id(text: &str) -> bool {
    let Some((prefix, ulid)) = text.split_once('_') else { return false };
    (prefix == "evt" || HISTORY_PREFIXES.contains(&prefix))
        && Ulid::from_string(ulid).is_ok_and(|parsed| parsed.to_string().to_lowercase() == ulid)
}

/// Returns the IDs in `text`, which may be JSON, a condition or a log line.
pub fn ids_in(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_').filter(|word| is_id(word))
}
