//! Makes a cost round away from zero.
//!
//! CEL's `/` and `int` round toward zero. With a cost of `cents / 100`, an agent could then split any
//! amount into calls of 99 cents, each of which is free.

use cel::common::ast::{CallExpr, Expr, IdedExpr, operators};

use super::rewrite::{children, wrap};

pub const DIVIDE: &str = "@divideAwayFromZero";
pub const ROUND: &str = "@roundAwayFromZero";

/// Replaces every operation in `node` whose rounding would lower the cost.
pub fn away_from_zero(node: &mut IdedExpr) {
    replace(node, true);
}

/// Rewrites `node` recursively. `raises_cost` says whether a larger value means a higher cost. It
/// flips inside a subtrahend or divisor, where rounding toward zero is already the safe direction.
fn replace(node: &mut IdedExpr, raises_cost: bool) {
    let inverts_right = matches!(&node.expr, Expr::Call(call)
        if [operators::SUBSTRACT, operators::DIVIDE].contains(&call.func_name.as_str()));
    for (index, child) in children(node).into_iter().enumerate() {
        let is_inverted = inverts_right && index == 1;
        replace(child, raises_cost != is_inverted);
    }

    if !raises_cost {
        return;
    }
    let Expr::Call(CallExpr { func_name, args, .. }) = &mut node.expr else { return };
    match (func_name.as_str(), args.as_mut_slice()) {
        (operators::DIVIDE, _) => DIVIDE.clone_into(func_name),
        ("int", [operand]) => wrap(operand, ROUND),
        _ => {}
    }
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
