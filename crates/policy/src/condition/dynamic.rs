//! Types and costs for a call's arguments, whose types are only known at runtime.
//!
//! A call is accepted if it works for at least one JSON type, and is charged for the most expensive
//! one. Any other type causes a runtime error.

use super::{
    call::{Signature, scan_cost},
    shape::Shape,
};

/// Returns a call's signature, by trying `static_signature` on each type its operands may have.
pub fn signature(
    operands: &[Shape],
    static_signature: impl Fn(&[Shape]) -> Option<Signature>,
) -> Option<Signature> {
    // No function has more than two operands.
    if !operands.iter().any(Shape::is_dynamic) || operands.len() > 2 {
        return static_signature(operands);
    }

    let (shape, steps) = combinations(operands)
        .iter()
        .filter_map(|operands| static_signature(operands))
        .reduce(either)?;

    // One item of a joined list could hold all of its bytes, so treat it as JSON too.
    let shape = match shape {
        Shape::List(..) => Shape::json(operands.iter().map(Shape::text_bytes).sum()),
        other => other,
    };
    Some((shape, steps.saturating_add(operands.iter().map(read_cost).sum())))
}

/// Returns the cost of using a value that may be large. It is charged to the operation that uses
/// the value, so that a path is charged only once.
pub fn read_cost(value: &Shape) -> u64 {
    // Comparing many small objects takes longer than scanning their bytes.
    if value.is_dynamic() { scan_cost(value.bytes()).saturating_mul(3) / 2 } else { 0 }
}

/// Returns every combination of shapes that `operands` may have at runtime.
fn combinations(operands: &[Shape]) -> Vec<Vec<Shape>> {
    let mut combinations = vec![Vec::new()];
    for operand in operands {
        let prefixes = std::mem::take(&mut combinations);
        for shape in possible(operand) {
            for prefix in &prefixes {
                combinations.push([prefix.as_slice(), std::slice::from_ref(&shape)].concat());
            }
        }
    }
    combinations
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
        _ => vec![operand.clone()],
    }
}

/// Returns a signature that bounds both alternatives.
fn either((left, left_steps): Signature, (right, right_steps): Signature) -> Signature {
    let shape =
        left.join(&right).unwrap_or_else(|| Shape::json(left.text_bytes().max(right.text_bytes())));
    (shape, left_steps.max(right_steps))
}
