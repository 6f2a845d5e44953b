//! Types and costs for the parts of `request.details`, whose types only an evaluation shows.
//!
//! A call is accepted if it works for one of the types that JSON can have, and costs as much as the most expensive
//! of them. For a value of another type, the evaluation fails.

use super::{
    call::{Signature, scan_cost},
    shape::Shape,
};

/// Returns the signature of a call. `of_known` returns it for operands whose types are known.
pub fn signature(
    operands: &[Shape],
    of_known: impl Fn(&[Shape]) -> Option<Signature>,
) -> Option<Signature> {
    let dynamic = || operands.iter().filter(|operand| operand.is_dynamic());
    // No function has more than two operands.
    if dynamic().next().is_none() || operands.len() > 2 {
        return of_known(operands);
    }
    let mut calls = vec![Vec::new()];
    for operand in operands {
        let with =
            |shape| calls.iter().map(move |before| [&before[..], &[Shape::clone(&shape)]].concat());
        calls = possible(operand).into_iter().flat_map(with).collect();
    }
    let (shape, steps) = calls.iter().filter_map(|call| of_known(call)).reduce(either)?;
    // An error contains a copy of the operands.
    Some((shape, steps.saturating_add(dynamic().map(|it| scan_cost(it.bytes())).sum())))
}

/// Returns the shapes that an operand can turn out to have. An object is used like a list.
fn possible(operand: &Shape) -> Vec<Shape> {
    match (operand, operand.elements()) {
        (Shape::Dynamic(_, bytes), Some((count, item))) => {
            vec![
                Shape::Bool,
                Shape::Int,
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
