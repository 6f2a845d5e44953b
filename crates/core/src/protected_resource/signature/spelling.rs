//! Suggests corrections for misspelled argument names.

use super::ObjectType;

/// Longer names get no suggestion, because the cost of comparing grows with their length.
const NAME_MAX_BYTES: usize = 64;
/// A name counts as a typo if it needs at most one edit per this many characters.
const CHARS_PER_TYPO: usize = 3;

impl<'a> ObjectType<'a> {
    /// Returns the listed name that is most similar to `name`, if it is similar enough.
    pub fn nearest(self, name: &str) -> Option<&'a str> {
        if name.len() > NAME_MAX_BYTES {
            return None;
        }

        let name = name.to_lowercase();
        self.properties()
            .filter_map(|(listed, _)| Some((distance(&name, &listed.to_lowercase())?, listed)))
            .min()
            .map(|(_, listed)| listed)
    }
}

/// Returns the edit distance, if `name` looks like a typo of `listed` or one contains the other.
fn distance(name: &str, listed: &str) -> Option<usize> {
    let edits = strsim::osa_distance(name, listed);
    let is_typo = edits * CHARS_PER_TYPO <= name.len().max(listed.len());
    let is_part = name.len().min(listed.len()) >= CHARS_PER_TYPO
        && (listed.contains(name) || name.contains(listed));

    (is_typo || is_part).then_some(edits)
}
