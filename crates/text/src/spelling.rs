//! Spelling suggestions ("did you mean") for error messages.
//!
//! Names are compared by edit distance, ignoring case, `_` and `-`. The nearest one is suggested if at
//! most a third of its characters differ.

/// A name counts as a typo if it needs at most one edit per this many characters.
const CHARS_PER_TYPO: usize = 3;

/// Longer names get no suggestion, since matching cost grows with length.
const NAME_MAX_BYTES: usize = 64;

/// A name such as `agents:read`, split at its separator.
struct TwoPartName<'a> {
    full: &'a str,
    noun: &'a str,
    verb: &'a str,
}

impl<'a> TwoPartName<'a> {
    fn parse(full: &'a str) -> Option<Self> {
        let (noun, verb) = full.split_once(['.', ':'])?;
        Some(Self { full, noun, verb })
    }
}

/// Suggests known names for a two-part `name`, such as `token.issued` or `agents:read`. If only the
/// first part is similar to a known one, returns all names with that first part.
pub fn nearest_in_parts<'a>(name: &str, known: &[&'a str]) -> Vec<&'a str> {
    let Some(TwoPartName { noun, verb, .. }) = TwoPartName::parse(name) else {
        return nearest(name, known.iter().copied()).into_iter().collect();
    };
    let mut candidates: Vec<_> = known.iter().copied().filter_map(TwoPartName::parse).collect();

    let mut nouns = candidates.iter().map(|candidate| candidate.noun);
    let best_noun =
        nearest(noun, nouns.clone()).or_else(|| nouns.find(|other| other.contains(noun)));
    candidates.retain(|candidate| Some(candidate.noun) == best_noun);

    if let Some(best_verb) = nearest(verb, candidates.iter().map(|candidate| candidate.verb)) {
        candidates.retain(|candidate| candidate.verb == best_verb);
    }
    candidates.iter().map(|candidate| candidate.full).collect()
}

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
