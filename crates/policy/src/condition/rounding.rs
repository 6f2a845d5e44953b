//! Makes a cost round away from zero.
//!
//! CEL's `/` and `int` round toward zero. With a cost of `cents / 100`, an agent could then split any
//! amount into calls of 99 cents, each of which is free.

use super::{
    signatures::Function,
    tree::{Form, Term},
};

/// Replaces every operation in `term` whose rounding would lower the cost.
pub fn away_from_zero(term: &mut Term) {
    replace(term, true);
}

/// Rewrites `term` recursively. `raises_cost` says whether a larger value means a higher cost. It
/// flips inside a subtrahend or divisor, where rounding toward zero is already the safe direction.
fn replace(term: &mut Term, raises_cost: bool) {
    let inverts_right = matches!(term.function(), Some(Function::Subtract | Function::Divide));
    for (index, operand) in term.operands.iter_mut().enumerate() {
        let is_inverted = inverts_right && index == 1;
        replace(operand, raises_cost != is_inverted);
    }

    term.form = match term.function() {
        Some(Function::Divide) if raises_cost => Form::Apply(Function::DivideAwayFromZero),
        Some(Function::Int) if raises_cost => Form::Apply(Function::IntAwayFromZero),
        _ => return,
    };
}

/// Divides and rounds away from zero. Returns `None` on overflow or a division by zero.
pub fn divide_away_from_zero(dividend: i64, divisor: i64) -> Option<i64> {
    let quotient = dividend.checked_div(divisor)?;
    let is_exact = dividend % divisor == 0;
    Some(if is_exact { quotient } else { quotient + dividend.signum() * divisor.signum() })
}

/// Rounds away from zero, ignoring floating-point error: `1.1 * 100.0` is slightly above 110, but
/// must not round to 111.
pub fn round_away_from_zero(number: f64) -> f64 {
    let nearest = number.round();
    let tolerance = nearest.abs() * 2.0 * f64::EPSILON;
    if (number - nearest).abs() <= tolerance {
        nearest
    } else {
        number.abs().ceil().copysign(number)
    }
}
