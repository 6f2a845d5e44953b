//! Suggests the declared name that a misspelled one stands for.

use super::ObjectType;

/// Longer names get no suggestion, because the cost of comparing grows with their length.
const NAME_MAX_BYTES: usize = 64;
/// The minimum similarity for a suggestion, where 1 means identical.
const SIMILARITY_MIN: f64 = 0.8;

impl<'a> ObjectType<'a> {
    /// Returns the listed name that is most similar to `name`, if it is similar enough.
    pub fn nearest(self, name: &str) -> Option<&'a str> {
        if name.len() > NAME_MAX_BYTES {
            return None;
        }

        let name = name.to_lowercase();
        self.properties()
            .map(|(listed, _)| (listed, strsim::jaro_winkler(&name, &listed.to_lowercase())))
            .filter(|(_, similarity)| *similarity >= SIMILARITY_MIN)
            .max_by(|(_, left), (_, right)| left.total_cmp(right))
            .map(|(listed, _)| listed)
    }
}
