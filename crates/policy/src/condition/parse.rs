//! Parses the text of a condition to the `cel` crate's syntax tree, with positions.
//!
//! The crate's parser uses some 150 KiB of stack for each nesting level, more than a default stack
//! has. So it runs on its own thread with a limit on nesting, and a panic ends only that work.
//! This module does not know types.

use std::{
    fmt,
    panic::{AssertUnwindSafe, catch_unwind},
    thread,
};

use authrai_core::limits;
use cel::{IdedExpr, common::ast::SourceInfo, parser::Parser};

use super::check;

/// Nesting levels that the parser accepts: a few more than a condition can have, so that the
/// checker reports the error.
const PARSER_DEPTH_MAX: u16 = limits::CONDITION_DEPTH_MAX as u16 + 4;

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

/// Runs `work` on a thread with enough stack for the parser. Returns `None` if it panicked or if no
/// thread could be started.
///
/// A new stack costs more than a short condition, so calls inside `work` use the same thread.
pub fn on_parser_stack<T: Send>(work: impl FnOnce() -> T + Send) -> Option<T> {
    const NAME: &str = "policy-parser";
    if thread::current().name() == Some(NAME) {
        return catch_unwind(AssertUnwindSafe(work)).ok();
    }
    thread::scope(|scope| {
        thread::Builder::new()
            .name(NAME.to_owned())
            .stack_size(limits::CONDITION_PARSER_STACK_BYTES)
            .spawn_scoped(scope, work)
            .ok()?
            .join()
            .ok()
    })
}

/// Returns the syntax tree of a condition, and the positions of its parts.
pub fn parse(text: &str) -> Result<(IdedExpr, SourceInfo), ConditionError> {
    let parser = Parser::new().max_recursion_depth(PARSER_DEPTH_MAX);
    parser.parse_with_source_info(text).map_err(|errors| syntax_error(&errors))
}

/// Converts the part of an error to a position in the text.
pub fn locate(text: &str, places: &SourceInfo, error: check::PartError) -> ConditionError {
    let position = places.offset_for(error.at).map(|(start, _)| {
        // Offsets are in bytes.
        let before = text.get(..start as usize).unwrap_or_default();
        let line = before.matches('\n').count() + 1;
        let column = before.chars().rev().take_while(|c| *c != '\n').count() + 1;
        (line, column)
    });
    ConditionError { position, message: error.message }
}

/// Converts the first error of the parser.
fn syntax_error(errors: &cel::ParseErrors) -> ConditionError {
    let Some(first) = errors.errors.first() else {
        return ConditionError { position: None, message: "is not a CEL expression".to_owned() };
    };
    let message = if first.msg.contains("Recursion limit") {
        check::too_deep()
    } else if first.msg.contains("token recognition error at: '=") {
        "`=` is no operator: compare with `==`".to_owned()
    } else {
        first.msg.replace("Syntax error: ", "")
    };
    let place = |at: isize| usize::try_from(at).unwrap_or(1).max(1);
    ConditionError { position: Some((place(first.pos.0), place(first.pos.1))), message }
}
