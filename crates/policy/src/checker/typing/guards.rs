//! Works out which terms are guarded by others, as `x > 1` is in `has(x) && x > 1`.
//!
//! In CEL, `false && x` and `x && false` are both false even if `x` fails. So an operand of `&&`
//! only matters if all the others are true, regardless of order. Likewise, an operand of `||` only
//! matters if all the others are false.

use crate::condition::{Form, Term};

/// A term and its assumed truth value.
pub type Assumption<'t> = (&'t Term, bool);

/// Returns the term's value if it depends only on the tool's name.
pub fn truth(term: &Term, tool: &str) -> Option<bool> {
    match &term.form {
        Form::Test(test) if test.variable == "call.tool" => Some(test.holds_for(tool)),
        Form::Not(operand) => truth(operand, tool).map(|truth| !truth),
        Form::And(operands) => junction_truth(operands, false, tool),
        Form::Or(operands) => junction_truth(operands, true, tool),
        Form::Choice(terms) => {
            let [test, yes, no] = &**terms;
            let branch = if truth(test, tool)? { yes } else { no };
            truth(branch, tool)
        }
        _ => None,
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
        return value && tested_name == name && tested.is_same_path(object);
    }

    let proves = |operand| proves_presence((operand, value), object, name, tool);
    match (&term.form, value) {
        (Form::Not(operand), _) => proves_presence((operand, !value), object, name, tool),
        (Form::And(operands), true) | (Form::Or(operands), false) => operands.iter().any(proves),
        // We cannot tell which operand produced this value, so each one must prove presence. Skip
        // the operands that cannot have this value for this tool.
        (Form::And(operands), false) | (Form::Or(operands), true) => {
            operands.iter().filter(|operand| truth(operand, tool) != Some(!value)).all(proves)
        }
        _ => false,
    }
}
