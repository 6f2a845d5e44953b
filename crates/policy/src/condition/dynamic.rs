//! Types and costs for a call's arguments, whose types are only known at runtime.
//!
//! A call is accepted if it works for at least one JSON type, and is charged for the most expensive
//! one. Any other type causes a runtime error.

use super::{
    call::{Signature, scan_cost},
    shape::Shape,
};

/// Returns a call's signature, using `of_known` for statically typed operands.
pub fn signature(
    operands: &[Shape],
    of_known: impl Fn(&[Shape]) -> Option<Signature>,
) -> Option<Signature> {
    // No function has more than two operands.
    if !operands.iter().any(Shape::is_dynamic) || operands.len() > 2 {
        return of_known(operands);
    }
    let mut calls = vec![Vec::new()];
    for operand in operands {
        let with =
            |shape| calls.iter().map(move |before| [&before[..], &[Shape::clone(&shape)]].concat());
        calls = possible(operand).into_iter().flat_map(with).collect();
    }
    let (shape, steps) = calls.iter().filter_map(|call| of_known(call)).reduce(either)?;
    // One item of a joined list could hold all of its bytes, so treat it as JSON too.
    let shape = match shape {
        Shape::List(..) => Shape::json(operands.iter().map(Shape::text_bytes).sum()),
        known => known,
    };
    Some((shape, steps.saturating_add(operands.iter().map(read_cost).sum())))
}

/// Returns the cost of using a value that may turn out to be large. Whatever uses the value pays, so
/// that a path is charged only once.
pub fn read_cost(value: &Shape) -> u64 {
    // Comparing many small objects takes longer than scanning their bytes.
    if value.is_dynamic() { scan_cost(value.bytes()).saturating_mul(3) / 2 } else { 0 }
}

/// Returns the shapes an operand may have at runtime. Objects are treated like lists.
fn possible(operand: &Shape) -> Vec<Shape> {
    match (operand, operand.elements()) {
        (Shape::Dynamic(_, bytes), Some((count, item))) => {
            vec![
                Shape::Bool,
                Shape::Int,
                Shape::Double,
                Shape::Text(*bytes),
                Shape::List(count, Some(Box::new(item))),
            ]
        }
        (known, _) => vec![known.clone()],
    }
}

fn either((one, one_steps): Signature, (other, other_steps): Signature) -> Signature {
    let unknown = || Shape::json(one.text_bytes().max(other.text_bytes()));
    (one.join(&other).unwrap_or_else(unknown), one_steps.max(other_steps))
}
