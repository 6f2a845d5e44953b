//! Why a condition is refused.

use std::fmt;

/// Why an expression was refused.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConditionError {
    /// Line and column, from 1, in characters; `None` if the error concerns the whole expression.
    pub position: Option<(usize, usize)>,
    /// The problem and its solution.
    pub message: String,
}

impl fmt::Display for ConditionError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.position {
            Some((line, column)) => write!(f, "line {line}, column {column}: {}", self.message),
            None => f.write_str(&self.message),
        }
    }
}
