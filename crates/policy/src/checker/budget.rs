//! Bounds the checker's work. A step takes about ten nanoseconds.

/// Cost of looking at one object or value, such as an agent's name.
pub const VALUE_STEPS: usize = 8;

/// The work would exceed its budget.
#[derive(Debug, Clone, Copy)]
pub struct OverBudget;

/// A limit on the checker's work.
pub struct Budget {
    steps_left: usize,
}

impl Budget {
    pub const fn new(steps: usize) -> Self {
        Self { steps_left: steps }
    }

    pub fn spend(&mut self, steps: usize) -> Result<(), OverBudget> {
        self.steps_left = self.steps_left.checked_sub(steps).ok_or(OverBudget)?;
        Ok(())
    }

    /// Like [`Iterator::any`], but charges `steps` per item.
    pub fn any(
        &mut self,
        steps: usize,
        results: impl Iterator<Item = bool>,
    ) -> Result<bool, OverBudget> {
        for is_match in results {
            self.spend(steps)?;
            if is_match {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Returns the cost of matching one value against all of `patterns`.
pub fn pattern_steps<'a>(patterns: impl IntoIterator<Item = &'a String>) -> usize {
    // Only the text between two stars needs a search.
    patterns.into_iter().map(|pattern| 1 + 4 * pattern.matches('*').count().saturating_sub(1)).sum()
}
