//! Formats lists and spelling suggestions for messages. Names are always quoted and escaped, since
//! tenants and MCP servers choose them.

use std::fmt::Display;

use authrai_core::{limits, protected_resource::ProtectedResource};

use super::budget::Budget;

/// Maximum items listed in a message.
const LISTED_MAX: usize = 10;
/// The minimum similarity for a suggestion, where 1 means identical.
const SIMILARITY_MIN: f64 = 0.8;

/// Joins the first few of `count` items, as in `a, b and 7 more`.
pub fn list(count: usize, items: impl IntoIterator<Item = impl Display>) -> String {
    let mut shown: Vec<_> =
        items.into_iter().take(LISTED_MAX).map(|item| item.to_string()).collect();
    if count > shown.len() {
        shown.push(format!("{} more", count - shown.len()));
    }

    match shown.split_last() {
        Some((last, [])) => last.clone(),
        Some((last, others)) => format!("{} and {last}", others.join(", ")),
        None => "nothing".to_owned(),
    }
}

/// Like [`list`], for names.
pub fn quoted_list<'a>(count: usize, names: impl IntoIterator<Item = &'a str>) -> String {
    list(count, names.into_iter().map(|name| format!("{name:?}")))
}

/// Returns `the resource "a"` or `the resources "a" and "b"`.
pub fn format_resources(resources: &[&ProtectedResource]) -> String {
    let names = resources.iter().map(|resource| resource.name.as_str());
    let plural = if resources.len() == 1 { "" } else { "s" };
    format!("the resource{plural} {}", quoted_list(resources.len(), names))
}

/// Folds a name for comparison: lowercases it, and removes `_` and `-`.
pub fn fold_name(name: &str) -> String {
    name.chars().filter(|c| !matches!(c, '_' | '-')).flat_map(char::to_lowercase).collect()
}

/// Suggests corrections for misspelled names.
pub struct Speller {
    /// Suggestions have their own budget, so that they cannot exhaust the budget for checks.
    budget: Budget,
}

impl Speller {
    pub const fn new() -> Self {
        Self { budget: Budget::new(limits::CHECK_ADVICE_STEPS_MAX) }
    }

    /// Returns the known name that is most similar to `name`, if any is similar enough.
    pub fn nearest<'a>(
        &mut self,
        name: &str,
        candidates: impl IntoIterator<Item = &'a str>,
    ) -> Option<&'a str> {
        let folded_name = fold_name(name).replace('*', "");
        let mut best = None;
        let mut best_score = SIMILARITY_MIN;

        for candidate in candidates {
            if self.budget.spend(30 + name.len() * candidate.len() / 8).is_err() {
                break;
            }
            let score = similarity(&folded_name, &fold_name(candidate));
            if score > best_score {
                best = Some(candidate);
                best_score = score;
            }
        }
        best
    }

    /// Returns ` Did you mean "name"?`, or an empty string.
    pub fn hint<'a>(
        &mut self,
        name: &str,
        candidates: impl IntoIterator<Item = &'a str>,
    ) -> String {
        self.nearest(name, candidates)
            .map(|nearest| format!(" Did you mean {nearest:?}?"))
            .unwrap_or_default()
    }

    /// Returns the nearest candidate if it is at most one edit away from `name`.
    pub fn correct_typo<'a>(
        &mut self,
        name: &str,
        candidates: impl IntoIterator<Item = &'a str>,
    ) -> Option<&'a str> {
        let nearest = self.nearest(name, candidates)?;
        (strsim::osa_distance(&fold_name(name), &fold_name(nearest)) <= 1).then_some(nearest)
    }

    /// Charges `steps` for a search. Returns `false` if too few steps are left.
    pub fn can_search(&mut self, steps: usize) -> bool {
        self.budget.spend(steps).is_ok()
    }
}

fn similarity(name: &str, candidate: &str) -> f64 {
    let score = strsim::jaro_winkler(name, candidate);
    // Jaro-Winkler misses a dropped prefix, as in `commit` for `git_commit`.
    if is_part(name, candidate) { score.max(SIMILARITY_MIN + score / 10.0 + 0.01) } else { score }
}

/// Whether one name contains the other. Very short names are ignored, since they match by chance.
pub fn is_part(left: &str, right: &str) -> bool {
    left.len().min(right.len()) > 3 && (left.contains(right) || right.contains(left))
}
