//! Restricts the uses of `call.tool`, so that a caller cannot evade a condition by changing the
//! capitalization of a tool's name.
//!
//! [`super::wildcards`] detects this in a direct comparison, but cannot track the name once it is
//! part of another value, as in `'x' + call.tool`.

use super::{
    parse::{PartError, error},
    signatures::Function,
    tree::{Form, Term},
};

const TOOL: &str = "call.tool";
const MISUSED: &str = "some servers ignore the case of a tool's name, so compare it directly: use \
                       `call.tool == 'x'`, `call.tool in ['x']`, `call.tool.startsWith('x')` or \
                       `call.tool.matches('(?i)x')`";

/// Rejects every use of `call.tool` in `term` whose result could silently depend on case.
pub fn check(term: &Term) -> Result<(), PartError> {
    if term.is_variable(TOOL) {
        return error(term.id.into(), MISUSED);
    }

    let is_safe = accepts_tool(term);
    term.operands
        .iter()
        .filter(|operand| !(is_safe && operand.is_variable(TOOL)))
        .try_for_each(check)
}

fn accepts_tool(term: &Term) -> bool {
    let [left, right] = &*term.operands else { return false };

    match term.form {
        Form::Apply(Function::In) if right.is_variable("agent.metadata") => false,
        Form::Apply(function) if function.is_equality() => left.is_plain && right.is_plain,
        Form::Apply(function) if function.is_search() => right.is_plain && !right.is_variable(TOOL),
        Form::Matches(_) => right.string().is_some_and(ignores_case),
        // Looking up a key in the wrong case is an error, and so fails closed.
        Form::Apply(Function::Index) | Form::Has => true,
        _ => false,
    }
}

/// Whether `pattern` starts with `(?i)` and has no group that clears a flag, such as `(?-i)`.
fn ignores_case(pattern: &str) -> bool {
    pattern.starts_with("(?i)")
        && !pattern
            .split("(?")
            .any(|group| group.trim_start_matches(char::is_alphabetic).starts_with('-'))
}
