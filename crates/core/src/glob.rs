//! Glob patterns in which `*` matches zero or more characters and nothing else is special. Matching
//! takes linear time.
//!
//! A requested scope may itself end in `*`, in which case it stands for every scope with that
//! prefix. A pattern *overlaps* such a wildcard if it matches at least one of those scopes, and
//! *covers* the wildcard if it matches all of them.

use std::collections::BTreeSet;

/// A pattern in which `*` matches any sequence of characters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Glob {
    /// The text before the first `*`, or the whole text.
    head: String,
    /// The non-empty pieces between stars.
    middle: Vec<String>,
    /// The text after the last `*`; `None` without a star.
    tail: Option<String>,
}

/// Parses an optional list of patterns.
pub fn globs(list: Option<&Vec<String>>) -> Option<Vec<Glob>> {
    list.map(|list| list.iter().map(|pattern| Glob::new(pattern)).collect())
}

/// Whether any pattern matches. A missing list matches everything.
pub fn any<P>(list: Option<&Vec<P>>, matches: impl Fn(&P) -> bool) -> bool {
    list.is_none_or(|list| list.iter().any(matches))
}

impl Glob {
    /// Parses a pattern. Every string is valid.
    pub fn new(text: &str) -> Self {
        let mut pieces = text.split('*').map(str::to_owned);
        let head = pieces.next().unwrap_or_default();
        let tail = pieces.next_back();
        Self { head, middle: pieces.filter(|piece| !piece.is_empty()).collect(), tail }
    }

    /// Returns whether the pattern matches `text`.
    pub fn matches(&self, text: &str) -> bool {
        match &self.tail {
            None => text == self.head,
            Some(tail) => self.after_middle(text).is_some_and(|end| end.ends_with(tail)),
        }
    }

    /// Returns whether the pattern matches any of `texts`. Examines only those with the right
    /// prefix.
    pub fn matches_one_of(&self, texts: &BTreeSet<String>) -> bool {
        let candidates = texts.range::<String, _>(&self.head..);
        candidates.take_while(|text| text.starts_with(&self.head)).any(|text| self.matches(text))
    }

    /// Whether the pattern matches every string.
    pub fn matches_all(&self) -> bool {
        self.head.is_empty() && self.middle.is_empty() && self.tail.as_deref() == Some("")
    }

    /// Returns whether the pattern matches `text` and nothing else.
    pub fn is_exactly(&self, text: &str) -> bool {
        self.tail.is_none() && self.head == text
    }

    /// Returns whether the pattern and the requested `scope` have a scope in common.
    pub fn overlaps_scope(&self, scope: &str) -> bool {
        let Some(stem) = scope.strip_suffix('*') else {
            return self.matches(scope);
        };

        match self.tail {
            // At least one character must follow the stem: `db.*` does not include `db.`.
            None => self.head.len() > stem.len() && self.head.starts_with(stem),
            // The pattern's first star can match whatever the requested star expands to.
            Some(_) => self.head.starts_with(stem) || stem.starts_with(self.head.as_str()),
        }
    }

    /// Returns whether the pattern matches every scope that the requested `scope` includes.
    pub fn covers_scope(&self, scope: &str) -> bool {
        let Some(stem) = scope.strip_suffix('*') else {
            return self.matches(scope);
        };

        // The requested star can expand to anything, which only a trailing star can match. The stem
        // must therefore match the rest of the pattern.
        self.tail.as_deref() == Some("") && self.after_middle(stem).is_some()
    }

    /// Matches the head and then each middle piece at its first occurrence, and returns the rest of
    /// `text`.
    fn after_middle<'a>(&self, text: &'a str) -> Option<&'a str> {
        let mut rest = text.strip_prefix(self.head.as_str())?;
        for piece in &self.middle {
            // Return early, because `find` would spend time preprocessing `piece` even when `rest`
            // is too short to contain it.
            if piece.len() > rest.len() {
                return None;
            }
            let start = rest.find(piece.as_str())?;
            rest = &rest[start + piece.len()..];
        }
        Some(rest)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_star_matches_any_number_of_characters() {
        for (pattern, text, matches) in [
            ("db.read", "db.read", true),
            ("db.read", "db.reads", false),
            ("db.read", "db.rea", false),
            ("", "", true),
            ("", "a", false),
            ("*", "", true),
            ("*", "anything", true),
            ("db.*", "db.read", true),
            ("db.*", "db.read.rows", true),
            ("db.*", "db.", true),
            ("db.*", "db", false),
            ("*.read", "db.read", true),
            ("*.read", "db.reader", false),
            ("a*b*c", "abc", true),
            ("a*b*c", "a.b.b.c", true),
            ("a*b*c", "acb", false),
            ("a**c", "abc", true),
            ("aa*aa", "aaa", false),
            ("aa*aa", "aaaa", true),
            ("é*", "élan", true),
            ("?", "a", false),
        ] {
            assert_eq!(Glob::new(pattern).matches(text), matches, "{pattern} on {text}");
        }
    }

    #[test]
    fn only_stars_match_everything() {
        for (pattern, everything) in
            [("*", true), ("**", true), ("", false), ("a*", false), ("*a", false), ("*a*", false)]
        {
            assert_eq!(Glob::new(pattern).matches_all(), everything, "{pattern}");
        }
    }

    #[test]
    fn a_pattern_overlaps_or_covers_a_requested_star() {
        for (pattern, scope, overlaps, covers) in [
            ("db.write", "db.*", true, false),
            ("db.*", "db.*", true, true),
            ("db.*", "db.write.*", true, true),
            ("db.write.*", "db.*", true, false),
            ("db.*", "*", true, false),
            ("*", "*", true, true),
            ("*", "db.*", true, true),
            ("*.read", "db.*", true, false),
            ("*.read", "db.read", true, true),
            ("secrets.*", "db.*", false, false),
            ("db.", "db.*", false, false),
            ("db", "db.*", false, false),
            ("db*", "db.*", true, true),
            ("d*b.*", "db.*", true, true),
            ("d*x.*", "db.*", true, false),
            ("db.write", "db.write", true, true),
            ("db.write", "db.read", false, false),
        ] {
            let glob = Glob::new(pattern);
            assert_eq!(glob.overlaps_scope(scope), overlaps, "{pattern} overlaps {scope}");
            assert_eq!(glob.covers_scope(scope), covers, "{pattern} covers {scope}");
        }
    }

    /// The reference implementation, character by character.
    fn naive(pattern: &[u8], text: &[u8]) -> bool {
        match (pattern.split_first(), text.split_first()) {
            (None, None) => true,
            (Some((b'*', rest)), _) => {
                naive(rest, text) || text.split_first().is_some_and(|(_, t)| naive(pattern, t))
            }
            (Some((p, rest)), Some((t, after))) => p == t && naive(rest, after),
            _ => false,
        }
    }

    /// All strings of 1 to 5 characters from `ab.z`. No pattern contains `z`.
    fn completions() -> Vec<String> {
        let mut all = vec![String::new()];
        let mut longest = all.clone();
        for _ in 0..5 {
            longest = longest
                .iter()
                .flat_map(|text| "ab.z".chars().map(move |c| format!("{text}{c}")))
                .collect();
            all.extend(longest.iter().cloned());
        }
        all.retain(|text| !text.is_empty());
        all
    }

    proptest! {
        #[test]
        fn matching_equals_the_reference(pattern in "[ab.*]{0,8}", text in "[ab.]{0,10}") {
            prop_assert_eq!(
                Glob::new(&pattern).matches(&text),
                naive(pattern.as_bytes(), text.as_bytes())
            );
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]

        #[test]
        fn overlap_and_cover_equal_a_test_of_every_scope(
            pattern in "[ab.*]{0,5}",
            stem in "[ab.]{0,3}",
        ) {
            let glob = Glob::new(&pattern);
            let scope = format!("{stem}*");
            let meant: Vec<bool> =
                completions().iter().map(|end| glob.matches(&format!("{stem}{end}"))).collect();
            prop_assert_eq!(glob.overlaps_scope(&scope), meant.contains(&true));
            prop_assert_eq!(glob.covers_scope(&scope), !meant.contains(&false));
        }
    }
}
