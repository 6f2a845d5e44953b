//! Conditions: CEL expressions over the agent, the person, the request, the call and the time.
//!
//! The `cel` crate parses an expression, and [`check`] turns it into the one typed [`tree`] that the
//! [`interpreter`] runs and the policy checker reads. An expression is accepted only if its names
//! and operand types are valid, and it costs at most [`limits::CONDITION_STEPS_MAX`] steps for every
//! agent and request, with arguments of a nominal size. Real arguments can be larger or of another
//! type, so each operation is charged to a [`meter`] and may end in a [`Failure`].

mod arguments;
mod cause;
mod check;
mod comments;
mod cost;
mod dynamic;
mod failure;
mod functions;
mod hints;
mod interpreter;
mod meter;
mod names;
mod operators;
mod outline;
mod parse;
mod pattern;
mod places;
mod re2;
mod rounding;
mod session;
mod shape;
mod signatures;
mod spelling;
mod strings;
mod time;
mod tool;
mod tree;
mod urls;
mod value;
mod variables;
mod wildcards;

use std::panic::{AssertUnwindSafe, catch_unwind};

use authrai_core::{Version, limits, policy::Amount, protected_resource::Unit};

pub use self::{
    arguments::parse_large,
    comments::check_comments,
    dynamic::signature,
    failure::Failure,
    outline::{Matcher, Outline, Test, outline},
    parse::{ConditionError, on_parser_stack},
    session::Session,
    shape::Shape,
    signatures::Function,
    spelling::normalized as normalized_name,
    tree::{Binding, Form, Literal, Macro, Selection, Term},
    variables::{ARGUMENTS, Stage},
};
use self::{failure::TermError, interpreter::Interpreter};
use crate::PolicyInput;

/// A compiled expression.
#[derive(Debug)]
pub struct Condition {
    root: Term,
    /// The worst-case evaluation cost for arguments of the nominal size, in steps.
    pub steps: u64,
    /// The oldest version that can compile the expression.
    pub version: Version,
    /// Whether the expression may read `call.arguments`. False positives are possible.
    pub(crate) may_read_arguments: bool,
}

impl Condition {
    /// Compiles a new condition. Must run [`on_parser_stack`], since the parser recurses deeply.
    pub(super) fn compile(text: &str, stage: Stage) -> Result<Self, ConditionError> {
        let condition = Self::compile_within(text, stage, limits::CONDITION_STEPS_MAX)
            .map_err(|error| comments::blame_comment(text, error))?;
        check_comments(text)?;
        Ok(condition)
    }

    /// Compiles a stored condition without a cost limit. An earlier version may have computed a
    /// lower cost, and accepted conditions must stay valid.
    pub(super) fn compile_known(text: &str, stage: Stage) -> Result<Self, ConditionError> {
        Self::compile_within(text, stage, u64::MAX)
    }

    fn compile_within(text: &str, stage: Stage, steps_max: u64) -> Result<Self, ConditionError> {
        if text.len() > limits::CONDITION_MAX_BYTES {
            return Err(ConditionError {
                position: None,
                message: format!(
                    "is {} bytes long; the limit is {}",
                    text.len(),
                    limits::CONDITION_MAX_BYTES
                ),
            });
        }

        let syntax = parse::parse(text)?;
        let check::Checked { mut root, steps, version } =
            check::check(&syntax, Some(stage), steps_max).map_err(|error| syntax.locate(error))?;
        if stage == Stage::Cost {
            rounding::away_from_zero(&mut root);
        }

        Ok(Self { root, steps, version, may_read_arguments: text.contains("arguments") })
    }

    /// Evaluates the condition, or returns why it failed.
    pub fn evaluate(
        &self,
        input: &PolicyInput<'_>,
        session: &mut Session,
    ) -> Result<bool, Failure> {
        contain_panic(|| Interpreter::new(input, session).run(&self.root, Interpreter::truth))
    }

    /// Evaluates a throttle's `cost`, or returns why it failed. Without a `unit`, it must be whole.
    pub(super) fn evaluate_cost(
        &self,
        input: &PolicyInput<'_>,
        unit: Option<&Unit>,
        session: &mut Session,
    ) -> Result<Amount, Failure> {
        contain_panic(|| {
            let interpreter = Interpreter::new(input, session);
            interpreter.run(&self.root, |interpreter, root| interpreter.cost(root, unit))
        })
    }
}

/// Turns a panic in the `cel` crate's functions into a failure.
fn contain_panic<'a, T>(evaluate: impl FnOnce() -> Result<T, TermError<'a>>) -> Result<T, Failure> {
    let outcome = catch_unwind(AssertUnwindSafe(evaluate)).map_err(|_| Failure::internal())?;
    outcome.map_err(Failure::from)
}

#[cfg(test)]
mod argument_tests;
#[cfg(test)]
mod definition_tests;
#[cfg(test)]
mod error_tests;
#[cfg(test)]
mod reference_tests;
#[cfg(test)]
mod signature_tests;
#[cfg(test)]
mod size_tests;
#[cfg(test)]
mod string_tests;
#[cfg(test)]
mod tests;
