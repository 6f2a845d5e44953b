//! Finds the name that a misspelt name probably stands for, for suggestions in error messages.

/// The least similarity of a name that an error suggests; 1 is equal.
const SIMILARITY_MIN: f64 = 0.8;

/// The largest length of a name that gets a suggestion. The search takes time for each character.
const NAME_MAX_BYTES: usize = 64;

/// Returns the most similar of the known names, if one is similar enough.
pub fn nearest<'a>(name: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    known
        .into_iter()
        .filter(|_| name.len() <= NAME_MAX_BYTES)
        .map(|candidate| (strsim::jaro_winkler(name, candidate), candidate))
        .filter(|(similarity, _)| *similarity >= SIMILARITY_MIN)
        .max_by(|(a, _), (b, _)| a.total_cmp(b))
        .map(|(_, candidate)| candidate)
}
