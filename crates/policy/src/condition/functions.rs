//! Conversions and time functions.
//!
//! The `cel` crate evaluates them, except where it deviates from the language definition
//! (`doc/langdef.md` in cel-spec).

use std::sync::{Arc, LazyLock};

use cel::{
    Context, Env, ExecutionError, Value,
    common::ast::{CallExpr, Expr, IdedExpr},
};
use chrono::{DateTime, TimeDelta, Timelike};

use super::{cause::Cause, meter::Meter, signatures::Function, value::Value as Operand};

/// A context with the `cel` crate's functions. It has no variables.
static LIBRARY: LazyLock<Context<'static, 'static>> = LazyLock::new(|| {
    Context::with_env(Arc::new(Env::default().with_optional_support(false).with_stdlib()))
});

/// The fixed cost of a call. Each byte of a string operand adds one step.
const CALL_STEPS: u64 = 16;

/// Duration units, in nanoseconds.
const UNITS: [(&str, i128); 6] = [
    ("h", 3_600_000_000_000),
    ("m", 60_000_000_000),
    ("s", 1_000_000_000),
    ("ms", 1_000_000),
    ("us", 1_000),
    ("ns", 1),
];

/// Significant fractional digits. Further ones are far below a nanosecond in every unit.
const FRACTION_DIGITS_MAX: usize = 18;

/// The years 1 to 9999, in Unix seconds.
const TIMESTAMP_SECONDS: std::ops::RangeInclusive<i64> = -62_135_596_800..=253_402_300_799;

/// Calls `function` with one or two operands.
pub fn call<'a>(
    function: Function,
    operands: &[&Operand<'_>],
    meter: &mut Meter,
) -> Result<Operand<'a>, Cause> {
    meter.charge(CALL_STEPS)?;
    let values: Vec<_> =
        operands.iter().map(|operand| to_cel_value(operand, meter)).collect::<Result<_, _>>()?;

    let result = match (function, values.as_slice()) {
        (Function::Duration, [value]) => duration(value).map(Operand::Duration),
        (Function::Timestamp, [value]) => timestamp(value),
        (Function::Double, [value]) => double(value).map(Operand::Double),
        // The crate returns a duration's total milliseconds, rather than that component.
        (Function::Accessor("getMilliseconds"), [Value::Duration(duration)]) => {
            Some(Operand::Int(duration.num_milliseconds() % 1000))
        }
        // The crate's errors may contain argument values, so keep only the kind of error.
        _ => match call_library(function, values) {
            Ok(value) => Some(from_cel_value(value)?),
            Err(ExecutionError::NoSuchOverload(_)) if let [operand, ..] = operands => {
                return Err(Cause::Operand(operand.type_name()));
            }
            Err(_) => None,
        },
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

fn call_library(function: Function, operands: Vec<Value>) -> Result<Value, ExecutionError> {
    let mut context = LIBRARY.new_inner_scope();
    let mut args = Vec::with_capacity(operands.len());
    for (name, operand) in ["first", "second"].into_iter().zip(operands) {
        context.add_variable_from_value(name, operand);
        args.push(IdedExpr { id: 0, expr: Expr::Ident(name.to_owned()) });
    }

    let target = matches!(function, Function::Accessor(_)).then(|| Box::new(args.remove(0)));
    let call = Expr::Call(CallExpr { func_name: function.name().to_owned(), target, args });
    Value::resolve(&IdedExpr { id: 0, expr: call }, &context)
}

fn to_cel_value(operand: &Operand<'_>, meter: &mut Meter) -> Result<Value, Cause> {
    match operand {
        Operand::Bool(truth) => Ok(Value::Bool(*truth)),
        Operand::Int(integer) => Ok(Value::Int(*integer)),
        Operand::Double(fraction) => Ok(Value::Float(*fraction)),
        Operand::Timestamp(time) => Ok(Value::Timestamp(*time)),
        Operand::Duration(duration) => Ok(Value::Duration(*duration)),
        Operand::Text(text) => {
            meter.charge(text.len() as u64)?;
            Ok(Value::from(&**text))
        }
        Operand::LargeNumber => Err(Cause::LargeNumber),
        Operand::Null | Operand::List(_) | Operand::Object(_) | Operand::Metadata(_) => {
            Err(Cause::Operand(operand.type_name()))
        }
    }
}

fn from_cel_value<'a>(value: Value) -> Result<Operand<'a>, Cause> {
    match value {
        Value::Int(integer) => Ok(Operand::Int(integer)),
        Value::Float(fraction) => Ok(Operand::Double(fraction)),
        Value::String(text) => Ok(Operand::from(Arc::unwrap_or_clone(text))),
        Value::Timestamp(time) => Ok(Operand::Timestamp(time)),
        Value::Duration(duration) => Ok(Operand::Duration(duration)),
        _ => Err(Cause::Internal),
    }
}

/// Implements `duration()`. Unlike the `cel` crate's version, it rejects trailing garbage.
fn duration(operand: &Value) -> Option<TimeDelta> {
    match operand {
        Value::String(text) => nanoseconds(text).map(TimeDelta::nanoseconds),
        Value::Duration(duration) => Some(*duration),
        _ => None,
    }
}

fn nanoseconds(text: &str) -> Option<i64> {
    let mut rest = text.strip_prefix(['-', '+']).unwrap_or(text);
    if rest == "0" {
        return Some(0);
    }

    let mut sum: i128 = 0;
    loop {
        let (number, after) = rest.split_at(rest.find(|c| !is_number_char(c))?);
        let (unit, after) = after.split_at(after.find(is_number_char).unwrap_or(after.len()));
        let (_, unit) = UNITS.iter().find(|(name, _)| *name == unit)?;
        sum = sum.checked_add(multiply_decimal(number, *unit)?)?;

        if after.is_empty() {
            let signed = if text.starts_with('-') { -sum } else { sum };
            return i64::try_from(signed).ok();
        }
        rest = after;
    }
}

const fn is_number_char(c: char) -> bool {
    c.is_ascii_digit() || c == '.'
}

/// Multiplies a decimal number by `unit`, without the rounding errors of a double.
fn multiply_decimal(number: &str, unit: i128) -> Option<i128> {
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    if fraction.contains('.') {
        return None;
    }

    let fraction = &fraction[..fraction.len().min(FRACTION_DIGITS_MAX)];
    let digits: i128 = format!("{whole}{fraction}").parse().ok()?;
    Some(digits.checked_mul(unit)? / 10_i128.pow(fraction.len() as u32))
}

/// Implements `timestamp()`, converting to UTC. The `cel` crate's version keeps the string's
/// offset, which would make accessors such as `getHours` return local time.
fn timestamp<'a>(operand: &Value) -> Option<Operand<'a>> {
    let time = match operand {
        Value::Int(seconds) => DateTime::from_timestamp(*seconds, 0)?,
        // Exclude two forms that chrono would accept: a space for `T`, and a Unicode minus sign.
        Value::String(text) if text.is_ascii() && !text.contains(' ') => {
            DateTime::parse_from_rfc3339(text).ok()?.to_utc()
        }
        Value::Timestamp(time) => time.to_utc(),
        _ => return None,
    };

    // CEL timestamps have no leap seconds.
    let is_valid =
        TIMESTAMP_SECONDS.contains(&time.timestamp()) && time.nanosecond() < 1_000_000_000;
    is_valid.then(|| Operand::Timestamp(time.into()))
}

/// Implements `double()`. Fails on overflow, whereas the `cel` crate's version returns infinity.
fn double(operand: &Value) -> Option<f64> {
    match operand {
        Value::Int(whole) => Some(*whole as f64),
        Value::String(text) => {
            let has_digits = text.contains(|c: char| c.is_ascii_digit());
            text.parse::<f64>().ok().filter(|number| number.is_finite() || !has_digits)
        }
        Value::Float(number) => Some(*number),
        _ => None,
    }
}

/// Whether `text` is a known zone, or an offset with two-digit hours and minutes. This is stricter
/// than the `cel` crate, which accepts an empty name and any number of digits.
pub fn is_time_zone(text: &str) -> bool {
    let is_well_formed = match text.strip_prefix(['+', '-']).unwrap_or(text).split_once(':') {
        Some((hours, minutes)) => is_two_digits(hours) && is_two_digits(minutes),
        None => !text.is_empty(),
    };

    let operands = vec![Value::Timestamp(DateTime::UNIX_EPOCH.into()), Value::from(text)];
    is_well_formed && call_library(Function::Accessor("getHours"), operands).is_ok()
}

fn is_two_digits(text: &str) -> bool {
    text.len() == 2 && text.bytes().all(|byte| byte.is_ascii_digit())
}
