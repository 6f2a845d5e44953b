//! Works out which terms are guarded by others, as `x > 1` is in `has(x) && x > 1`.
//!
//! In CEL, `false && x` and `x && false` are both false even if `x` fails. So an operand of `&&`
//! only matters if all the others are true, regardless of order. Likewise, an operand of `||` only
//! matters if all the others are false.

use crate::condition::{Form, Function, Term};

/// A term and its assumed truth value.
pub type Assumption<'t> = (&'t Term, bool);

/// Returns the term's value if it depends only on the tool's name.
pub fn truth(term: &Term, tool: &str) -> Option<bool> {
    match (term.function()?, &*term.operands) {
        (Function::Not, [operand]) => truth(operand, tool).map(|truth| !truth),
        (Function::And, operands) => junction_truth(operands, false, tool),
        (Function::Or, operands) => junction_truth(operands, true, tool),
        (Function::Choice, [test, yes, no]) => {
            let branch = if truth(test, tool)? { yes } else { no };
            truth(branch, tool)
        }
        _ => {
            let test = term.test().filter(|test| test.variable == "call.tool")?;
            Some(test.holds_for(tool) != test.is_negated)
        }
    }
}

/// Like [`truth`], for `&&` or `||`. `decisive` is the value that short-circuits the operator.
fn junction_truth(operands: &[Term], decisive: bool, tool: &str) -> Option<bool> {
    let mut is_known = true;
    for operand in operands {
        match truth(operand, tool) {
            Some(truth) if truth == decisive => return Some(decisive),
            Some(_) => {}
            None => is_known = false,
        }
    }
    is_known.then_some(!decisive)
}

/// Whether `assumption` proves that `object` has the member `name` in a call to `tool`.
pub fn proves_presence(assumption: Assumption<'_>, object: &Term, name: &str, tool: &str) -> bool {
    let (term, value) = assumption;
    if let Some((tested, tested_name)) = term.tested_member() {
        let is_present = value != matches!(term.form, Form::IsNull);
        return is_present && tested_name == name && tested.is_same_path(object);
    }

    let proves = |operand| proves_presence((operand, value), object, name, tool);
    let mut operands = term.operands.iter();
    match (term.function(), value) {
        (Some(Function::Not), _) => {
            operands.any(|operand| proves_presence((operand, !value), object, name, tool))
        }
        (Some(Function::And), true) | (Some(Function::Or), false) => operands.any(proves),
        // We cannot tell which operand produced this value, so each one must prove presence. Skip
        // the operands that cannot have this value for this tool.
        (Some(Function::And), false) | (Some(Function::Or), true) => {
            operands.filter(|operand| truth(operand, tool) != Some(!value)).all(proves)
        }
        _ => false,
    }
}
