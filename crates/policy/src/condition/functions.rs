//! Conversions and time functions.
//!
//! The `cel` crate converts numbers and strings, except where it deviates from the language
//! definition (`doc/langdef.md` in cel-spec).

use std::sync::{Arc, LazyLock};

use cel::{
    Context, Env, ExecutionError, Value,
    common::ast::{CallExpr, Expr, IdedExpr},
};
use jiff::tz::TimeZone;

use super::{
    cause::Cause,
    meter::Meter,
    signatures::{CLOCK_ACCESSORS, Function},
    time,
    value::Value as Operand,
};

/// A context with the `cel` crate's functions. It has no variables.
static LIBRARY: LazyLock<Context<'static, 'static>> = LazyLock::new(|| {
    Context::with_env(Arc::new(Env::default().with_optional_support(false).with_stdlib()))
});

/// The fixed cost of a call. Each byte of a string operand adds one step.
const CALL_STEPS: u64 = 16;

/// Calls `function` with one or two operands.
pub fn call<'a>(
    function: Function,
    operands: &[&Operand<'_>],
    meter: &mut Meter,
) -> Result<Operand<'a>, Cause> {
    use Operand::{Double, Duration, Int, Text, Timestamp};

    meter.charge(CALL_STEPS)?;
    for operand in operands {
        check_operand(operand, meter)?;
    }

    let result = match (function, operands) {
        (Function::Duration, [operand]) => time::duration(operand),
        (Function::Timestamp, [operand]) => time::timestamp(operand),
        (Function::Double, [operand]) => double(operand).map(Double),
        (Function::Int, [Timestamp(at)]) => Some(Int(time::unix_seconds(*at))),
        (Function::String, [Timestamp(at)]) => Some(format!("{at}Z").into()),
        (Function::String, [Duration(length)]) => Some(time::format_duration(*length).into()),
        (Function::Add | Function::Subtract, [left, right]) => {
            time::arithmetic(function, left, right)
        }
        (Function::Accessor(name), [Timestamp(at)]) => {
            time::timestamp_field(name, *at, &TimeZone::UTC).map(Int)
        }
        (Function::Accessor(name), [Timestamp(at), Text(zone)]) => {
            time::zone(zone).and_then(|zone| time::timestamp_field(name, *at, &zone)).map(Int)
        }
        (Function::Accessor(name), [Duration(length)]) if CLOCK_ACCESSORS.contains(&name) => {
            time::duration_field(name, *length).map(Int)
        }
        (Function::Accessor(_), [operand, ..]) => return Err(Cause::Operand(operand.type_name())),
        (_, [operand]) => return convert(function, operand),
        _ => return Err(Cause::Internal),
    };
    result.ok_or(Cause::NoResult)
}

/// Describes the values that a conversion accepts.
pub const fn expected(conversion: Function) -> &'static str {
    match conversion {
        Function::Duration => {
            "numbers with the units h, m, s, ms, us or ns, such as '1h30m', of at most 292 years"
        }
        Function::Timestamp => {
            "an RFC 3339 timestamp in the years 1 to 9999, such as '2026-07-01T14:00:00Z'"
        }
        Function::Int => "a whole number in its range",
        _ => "a number in its range",
    }
}

/// Rejects an operand that no function accepts, and charges for a string.
fn check_operand(operand: &Operand<'_>, meter: &mut Meter) -> Result<(), Cause> {
    match operand {
        Operand::Text(text) => meter.charge(text.len() as u64),
        Operand::LargeNumber => Err(Cause::LargeNumber),
        Operand::Null | Operand::List(_) | Operand::Object(_) | Operand::Metadata(_) => {
            Err(Cause::Operand(operand.type_name()))
        }
        _ => Ok(()),
    }
}

/// Calls the `cel` crate's `int()` or `string()`.
fn convert<'a>(function: Function, operand: &Operand<'_>) -> Result<Operand<'a>, Cause> {
    let value = match operand {
        Operand::Bool(truth) => Value::Bool(*truth),
        Operand::Int(integer) => Value::Int(*integer),
        Operand::Double(fraction) => Value::Float(*fraction),
        Operand::Text(text) => Value::from(&**text),
        _ => return Err(Cause::Operand(operand.type_name())),
    };

    let mut context = LIBRARY.new_inner_scope();
    context.add_variable_from_value("operand", value);
    let args = vec![IdedExpr { id: 0, expr: Expr::Ident("operand".to_owned()) }];
    let call = Expr::Call(CallExpr { func_name: function.name().to_owned(), target: None, args });

    match Value::resolve(&IdedExpr { id: 0, expr: call }, &context) {
        Ok(Value::Int(integer)) => Ok(Operand::Int(integer)),
        Ok(Value::String(text)) => Ok(Operand::from(Arc::unwrap_or_clone(text))),
        Ok(_) => Err(Cause::Internal),
        // The crate's errors may contain argument values, so keep only the kind of error.
        Err(ExecutionError::NoSuchOverload(_)) => Err(Cause::Operand(operand.type_name())),
        Err(_) => Err(Cause::NoResult),
    }
}

/// Implements `double()`. Fails on overflow, whereas the `cel` crate's version returns infinity.
fn double(operand: &Operand<'_>) -> Option<f64> {
    match operand {
        Operand::Int(whole) => Some(*whole as f64),
        Operand::Text(text) => {
            let has_digits = text.contains(|c: char| c.is_ascii_digit());
            text.parse::<f64>().ok().filter(|number| number.is_finite() || !has_digits)
        }
        Operand::Double(number) => Some(*number),
        _ => None,
    }
}
