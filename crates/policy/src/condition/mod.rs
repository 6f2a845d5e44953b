//! Conditions: CEL expressions over the agent, the person, the request and the time.
//!
//! An expression is accepted only if it parses, uses known names and valid operand types, returns a
//! bool, and costs at most [`limits::CONDITION_STEPS_MAX`] steps for every possible agent and
//! request. The `cel` crate parses and evaluates; [`check`] proves these properties. The remaining
//! errors at run time (a missing metadata key, a division by zero, a panic in the crate) are
//! returned as error values.
//!
//! Where the crate departs from the language definition of CEL, [`functions`] and [`re2`] correct it.
//!
//! This module does not know rules, or the effect of an error.

mod call;
mod check;
mod dynamic;
mod fields;
mod functions;
mod literals;
mod parse;
mod re2;
mod rewrite;
mod shape;
mod strict_equality;
mod variables;
mod wildcards;

use std::panic::{AssertUnwindSafe, catch_unwind};

use cel::{IdedExpr, Value};

pub use self::parse::{ConditionError, on_parser_stack};
pub use self::{call::Patterns, literals::compared_literals, variables::Variables};
use authrai_core::limits;

/// A compiled expression.
#[derive(Debug)]
pub struct Condition {
    expression: IdedExpr,
    /// The regular expressions of the condition. The [`Variables`] of an evaluation need them.
    pub patterns: Patterns,
    /// The highest cost of an evaluation, in steps.
    pub steps: u64,
    /// Whether the expression names `request.details`.
    pub reads_details: bool,
}

impl Condition {
    /// Compiles a new condition. Must run [`on_parser_stack`], since the parser recurses deeply.
    pub(super) fn compile(text: &str) -> Result<Self, ConditionError> {
        Self::within(text, limits::CONDITION_STEPS_MAX)
    }

    /// Compiles a stored condition without a cost limit. An earlier version can have calculated a
    /// lower cost, and accepted conditions stay valid.
    pub(super) fn compile_known(text: &str) -> Result<Self, ConditionError> {
        Self::within(text, u64::MAX)
    }

    fn within(text: &str, steps_max: u64) -> Result<Self, ConditionError> {
        if text.len() > limits::CONDITION_MAX_BYTES {
            return Err(ConditionError {
                position: None,
                message: format!(
                    "is {} bytes long; a condition has at most {}",
                    text.len(),
                    limits::CONDITION_MAX_BYTES
                ),
            });
        }
        let (mut expression, places) = parse::parse(text)?;
        let checked = check::check(&expression, steps_max);
        let check::Checked { patterns, steps, reads_details } =
            checked.map_err(|error| parse::locate(text, &places, error))?;
        rewrite::rewrite(&mut expression);
        wildcards::guard(&mut expression, None);
        // All other types are checked at compile time.
        if reads_details {
            strict_equality::enforce(&mut expression);
        }
        Ok(Self { expression, patterns, steps, reads_details })
    }

    /// Evaluates the condition. The error says why it has no value.
    pub fn evaluate(&self, variables: &Variables) -> Result<bool, String> {
        let outcome =
            catch_unwind(AssertUnwindSafe(|| Value::resolve(&self.expression, &variables.0)));
        match outcome {
            Ok(Ok(Value::Bool(value))) => Ok(value),
            Ok(Ok(other)) => Err(format!("returned a {} instead of a bool", other.type_of())),
            Ok(Err(error)) => Err(error.to_string()),
            Err(_) => Err("could not be evaluated".to_owned()),
        }
    }
}

#[cfg(test)]
mod definition_tests;
#[cfg(test)]
mod details_tests;
#[cfg(test)]
mod reference_tests;
#[cfg(test)]
mod tests;
