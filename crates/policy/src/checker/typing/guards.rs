//! Works out what can be assumed about a call when a term affects the result.
//!
//! In CEL, `false && x` and `x && false` are both false even if `x` fails. So an operand of `&&`
//! only matters if all the others are true, regardless of order. The reverse holds for `||`.

use crate::condition::{Form, Term};

/// A term and its assumed truth value.
pub type Assumption<'t> = (&'t Term, bool);

/// Returns the term's value if it depends only on the tool's name.
pub fn truth(term: &Term, tool: &str) -> Option<bool> {
    match &term.form {
        Form::Test(test) if test.variable == "call.tool" => Some(test.holds_for(tool)),
        Form::Not(operand) => truth(operand, tool).map(|truth| !truth),
        Form::And(operands) => combined(operands, false, tool),
        Form::Or(operands) => combined(operands, true, tool),
        Form::Choice(terms) => {
            let [test, yes, no] = &**terms;
            let branch = if truth(test, tool)? { yes } else { no };
            truth(branch, tool)
        }
        _ => None,
    }
}

fn combined(operands: &[Term], decisive: bool, tool: &str) -> Option<bool> {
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
        // Any operand could have produced this value, so each must prove presence, except those
        // that the tool's name rules out.
        (Form::And(operands), false) | (Form::Or(operands), true) => {
            operands.iter().filter(|operand| truth(operand, tool) != Some(!value)).all(proves)
        }
        _ => false,
    }
}
