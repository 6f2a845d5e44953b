//! Spelling suggestions ("did you mean") for error messages.

/// The minimum similarity for a suggestion, where 1 means identical.
const SIMILARITY_MIN: f64 = 0.8;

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

/// Returns the most similar known name, if it is similar enough.
pub fn nearest<'a>(name: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    if name.len() > NAME_MAX_BYTES {
        return None;
    }

    known
        .into_iter()
        .map(|candidate| (strsim::jaro_winkler(name, candidate), candidate))
        .filter(|(similarity, _)| *similarity >= SIMILARITY_MIN)
        .max_by(|(a, _), (b, _)| a.total_cmp(b))
        .map(|(_, candidate)| candidate)
}
