//! Types and costs for a call's arguments, whose types are only known at runtime.
//!
//! An operation is accepted if it works for at least one JSON type, and is charged for the most
//! expensive such type. An argument of an unsupported type causes a runtime error.

use super::{
    meter::scan_cost,
    shape::Shape,
    signatures::{Function, Signature},
};

/// Returns a call's signature, by trying each type that its operands may have.
pub fn signature(function: Function, operands: &[Shape]) -> Option<Signature> {
    // `possible_shapes` assumes that all items are the same size, but an indexed item could be as
    // large as the whole value.
    let indexes_json =
        function == Function::Index && operands.first().is_some_and(Shape::is_dynamic);
    // No function has more than two operands.
    if indexes_json || !operands.iter().any(Shape::is_dynamic) || operands.len() > 2 {
        return function.signature(operands);
    }

    let (shape, steps) = combinations(operands)
        .iter()
        .filter_map(|operands| function.signature(operands))
        .reduce(join_signatures)?;

    // A single item could make up almost all of a concatenated list, so treat the list as JSON too.
    let shape = match shape {
        Shape::List(..) => Shape::json(operands.iter().map(Shape::text_bytes).sum()),
        other => other,
    };
    Some((shape, steps.saturating_add(operands.iter().map(read_cost).sum())))
}

/// Returns the cost of using a value that may be large. The operation that uses the value pays this
/// cost, so a path such as `a.b.c` is charged once rather than once per segment.
pub fn read_cost(value: &Shape) -> u64 {
    // Add 50%, because comparing many small objects takes longer than scanning their bytes.
    if value.is_dynamic() { scan_cost(value.bytes()).saturating_mul(3) / 2 } else { 0 }
}

/// Returns every combination of shapes that `operands` may have at runtime.
fn combinations(operands: &[Shape]) -> Vec<Vec<Shape>> {
    let mut combinations = vec![Vec::new()];
    for operand in operands {
        let prefixes = std::mem::take(&mut combinations);
        for shape in possible_shapes(operand) {
            for prefix in &prefixes {
                combinations.push([prefix.as_slice(), std::slice::from_ref(&shape)].concat());
            }
        }
    }
    combinations
}

/// Returns the shapes an operand may have at runtime. Objects are treated like lists.
fn possible_shapes(operand: &Shape) -> Vec<Shape> {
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
fn join_signatures((left, left_steps): Signature, (right, right_steps): Signature) -> Signature {
    let shape =
        left.join(&right).unwrap_or_else(|| Shape::json(left.text_bytes().max(right.text_bytes())));
    (shape, left_steps.max(right_steps))
}
