//! Normalizes the URLs that are compared with `request.target_service`, as that field is. Otherwise,
//! a rule that spells a URL differently would silently match nothing.

use authrai_token::target::{normalized, normalized_pattern};

use super::{
    signatures::Function,
    tree::{Form, Literal, Term},
};

const TARGET: &str = "request.target_service";

/// Normalizes the literals in `term`, if it compares them with the target.
pub fn normalize(term: &mut Term) {
    let Form::Apply(function) = &mut term.form else { return };
    let [left, right] = &mut *term.operands else { return };

    if function.is_equality() && (left.is_variable(TARGET) || right.is_variable(TARGET)) {
        normalize_literals(left);
        normalize_literals(right);
    } else if *function == Function::StartsWith && left.is_variable(TARGET) {
        normalize_start(function, right);
    }
}

fn normalize_literals(term: &mut Term) {
    match &mut term.form {
        Form::Literal(Literal::String(text)) => *text = normalized(text).into(),
        Form::List => {
            for item in &mut term.operands {
                normalize_literals(item);
            }
        }
        _ => {}
    }
}

/// Rewrites `target.startsWith(start)`.
fn normalize_start(function: &mut Function, start: &mut Term) {
    let Form::Literal(Literal::String(text)) = &mut start.form else { return };

    // The star stands in for the rest of the URL, so that normalization leaves the end of the
    // prefix alone.
    let whole = format!("{text}*");
    let form = normalized_pattern(&whole);
    let Some(normal) = form.strip_suffix('*') else { return };

    let path = normal.split_once("://").and_then(|(_, rest)| rest.split_once('/'));
    if matches!(path, Some((_, ""))) {
        // The target `https://host/` should match this prefix, but normalization strips its slash.
        *function = Function::HasOrigin;
    }
    *text = normal.into();
}
