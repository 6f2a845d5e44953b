//! Parses each distinct condition once.

use std::collections::HashMap;

use authrai_core::policy::Rule;

use super::budget::{Budget, OverBudget};
use crate::condition::{Outline, on_parser_stack, outline};

/// Cost of parsing one byte.
const BYTE_STEPS: usize = 200;
/// Cost of building one term. Terms are charged separately from bytes, because unrolling a loop can
/// produce more terms than the source has bytes.
const TERM_STEPS: usize = 40;
/// Cost of compiling a regular expression.
const REGEX_STEPS: usize = 40_000;

/// Returns a rule's condition and cost, each with its field.
pub fn expressions(rule: &Rule) -> impl Iterator<Item = (&'static str, &str)> {
    let condition = rule.condition.as_deref().map(|text| ("condition", text));
    let cost = rule.throttle().and_then(|throttle| throttle.cost.as_deref());
    condition.into_iter().chain(cost.map(|text| ("cost", text)))
}

/// Whether the text of a rule's condition or cost contains `word`.
pub fn mentions(rule: &Rule, word: &str) -> bool {
    expressions(rule).any(|(_, text)| text.contains(word))
}

#[derive(Default)]
pub struct Outlines {
    by_text: HashMap<String, Outline>,
}

impl Outlines {
    /// Parses as many of `texts` as the budget allows, all on one thread. Starts no thread if there
    /// is nothing to parse.
    pub fn load<'a>(&mut self, texts: impl Iterator<Item = &'a str>, budget: &mut Budget) {
        let missing: Vec<_> = texts.filter(|text| !self.by_text.contains_key(*text)).collect();
        if !missing.is_empty() {
            // Errors are ignored here, because `get` fails for any expression that was not parsed.
            on_parser_stack(|| missing.iter().try_for_each(|text| self.parse(text, budget)));
        }
    }

    fn parse(&mut self, text: &str, budget: &mut Budget) -> Result<(), OverBudget> {
        if self.by_text.contains_key(text) {
            return Ok(());
        }

        budget.spend(text.len() * BYTE_STEPS + text.matches("matches").count() * REGEX_STEPS)?;
        if let Some(outline) = outline(text) {
            budget.spend(outline.size * TERM_STEPS)?;
            self.by_text.insert(text.to_owned(), outline);
        }
        Ok(())
    }

    /// Returns the outline of a text that was passed to [`Self::load`], and charges for reading it.
    pub fn get(&self, text: &str, budget: &mut Budget) -> Result<&Outline, OverBudget> {
        let outline = self.by_text.get(text).ok_or(OverBudget)?;
        budget.spend(outline.size * TERM_STEPS)?;
        Ok(outline)
    }
}
