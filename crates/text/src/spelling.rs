//! Spelling suggestions ("did you mean") for error messages.
//!
//! Names are compared by edit distance, ignoring case, `_` and `-`. The nearest one is suggested if at
//! most a third of its characters differ.

/// A name counts as a typo if it needs at most one edit per this many characters.
const CHARS_PER_TYPO: usize = 3;

/// Longer names get no suggestion, since matching cost grows with length.
const NAME_MAX_BYTES: usize = 64;

/// Returns the known name that is the fewest edits away, if `name` could be a typo of it.
pub fn nearest<'a>(name: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    if name.len() > NAME_MAX_BYTES {
        return None;
    }

    let name = fold_name(name);
    known
        .into_iter()
        .filter_map(|candidate| Some((typos(&name, &fold_name(candidate))?, candidate)))
        .min_by_key(|(edits, _)| *edits)
        .map(|(_, candidate)| candidate)
}

fn typos(name: &str, candidate: &str) -> Option<usize> {
    let allowed = name.chars().count().max(candidate.chars().count()) / CHARS_PER_TYPO;
    // This bounds the work for a long candidate.
    if candidate.chars().count() > name.chars().count() + allowed {
        return None;
    }

    let edits = strsim::osa_distance(name, candidate);
    (edits <= allowed).then_some(edits)
}

/// Folds a name for comparison: lowercases it, and removes `_` and `-`.
pub fn fold_name(name: &str) -> String {
    name.chars().filter(|c| !matches!(c, '_' | '-')).flat_map(char::to_lowercase).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_typo_gets_a_suggestion_but_a_shared_prefix_does_not() {
        let known = ["delete_repository", "git_commit", "refund"];
        assert_eq!(nearest("refnud", known), Some("refund"));
        assert_eq!(nearest("GitComit", known), Some("git_commit"));
        assert_eq!(nearest("delete_row", known), None);
        assert_eq!(nearest("delete", known), None);
    }
}
