//! Text search in lists.
#![expect(clippy::disallowed_methods, reason = "a search decides nothing")]

/// The words of a query, in lowercase.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SearchTerms(Vec<String>);

impl SearchTerms {
    /// Splits `query` at whitespace.
    pub fn new(query: &str) -> Self {
        Self(query.split_whitespace().map(str::to_lowercase).collect())
    }

    /// Returns whether each term occurs in one of `texts`, ignoring case.
    pub fn are_in(&self, texts: impl IntoIterator<Item = impl AsRef<str>>) -> bool {
        let texts: Vec<_> = texts.into_iter().map(|text| text.as_ref().to_lowercase()).collect();
        self.0.iter().all(|term| texts.iter().any(|text| text.contains(term)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_term_must_occur_in_any_case_and_order() {
        for (query, is_match) in [
            ("data science", true),
            ("0777  WORKER", true),
            ("worker science", true),
            ("worker 0778", false),
            ("0777data", false),
        ] {
            let found = SearchTerms::new(query).are_in(["x-worker-0777", "Data Science"]);
            assert_eq!(found, is_match, "{query}");
        }
    }
}
