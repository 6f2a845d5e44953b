//! Conversions and time functions, which the `cel` crate evaluates.
//!
//! We replace some of them, because the crate deviates from the language definition
//! (`doc/langdef.md` in cel-spec). The crate does not allow overriding its functions, so the
//! replacements have internal names that cannot be written in a condition. `rewrite` substitutes
//! those names into the syntax tree.

use std::sync::{Arc, LazyLock};

use cel::{
    Context, Env, ExecutionError, Value,
    common::ast::{CallExpr, Expr, IdedExpr, operators},
    extractors::This,
};
use chrono::{DateTime, TimeDelta, Timelike};

use super::{
    call::{CLOCK_ACCESSORS, DATE_ACCESSORS},
    cause::Cause,
    meter::Meter,
    value::Value as Operand,
};

/// A context with the `cel` crate's functions and our replacements. It has no variables.
pub static FUNCTIONS: LazyLock<Context<'static, 'static>> = LazyLock::new(|| {
    let environment = Env::default().with_optional_support(false).with_stdlib();
    let mut context = Context::with_env(Arc::new(environment));
    for (_, name, function) in REPLACEMENTS {
        // Fails only if the crate declares the name, which it does not.
        let _ = context.add_function(name, move |This(operand): This<Value>| function(operand));
    }
    context
});

/// `+` on timestamps and durations.
pub const ADD: LibraryFunction = LibraryFunction { name: operators::ADD, is_method: false };
/// `-` on timestamps and durations.
pub const SUBTRACT: LibraryFunction =
    LibraryFunction { name: operators::SUBSTRACT, is_method: false };

/// The fixed cost of calling into the crate. Each byte of a string operand adds one step.
const CALL_STEPS: u64 = 16;

/// A function in [`FUNCTIONS`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LibraryFunction {
    name: &'static str,
    is_method: bool,
}

impl LibraryFunction {
    /// Returns the conversion or time accessor that `call` names.
    pub fn of(call: &CallExpr) -> Option<Self> {
        let replacements = REPLACEMENTS.map(|(_, internal, _)| internal);
        let names = [&["int", "string"][..], &replacements, &DATE_ACCESSORS, &CLOCK_ACCESSORS];

        let name = names.into_iter().flatten().find(|name| **name == call.func_name)?;
        Some(Self { name, is_method: call.target.is_some() })
    }

    /// Returns the name that a condition's author wrote.
    pub fn symbol(self) -> &'static str {
        self.name.trim_start_matches('@')
    }

    /// Calls the function with one or two operands.
    pub fn call<'a>(
        self,
        operands: &[&Operand<'_>],
        meter: &mut Meter,
    ) -> Result<Operand<'a>, Cause> {
        meter.charge(CALL_STEPS)?;

        let mut context = FUNCTIONS.new_inner_scope();
        let mut args = Vec::with_capacity(operands.len());
        for (name, operand) in ["first", "second"].into_iter().zip(operands) {
            context.add_variable_from_value(name, to_cel_value(operand, meter)?);
            args.push(IdedExpr { id: 0, expr: Expr::Ident(name.to_owned()) });
        }

        let target = self.is_method.then(|| Box::new(args.remove(0)));
        let call = Expr::Call(CallExpr { func_name: self.name.to_owned(), target, args });

        // The crate's errors may contain argument values, so keep only the kind of error.
        match Value::resolve(&IdedExpr { id: 0, expr: call }, &context) {
            Ok(value) => from_cel_value(value),
            Err(ExecutionError::NoSuchOverload(_)) if let [operand, ..] = operands => {
                Err(Cause::Operand(operand.type_name()))
            }
            Err(_) => Err(Cause::NoResult),
        }
    }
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

type Evaluated = Result<Value, ExecutionError>;

/// A unary function: (name in conditions, internal name, implementation).
type Replacement = (&'static str, &'static str, fn(Value) -> Evaluated);

const REPLACEMENTS: [Replacement; 4] = [
    ("duration", "@duration", duration),
    ("timestamp", "@timestamp", timestamp),
    ("double", "@double", double),
    ("getMilliseconds", "@getMilliseconds", milliseconds),
];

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

/// Returns the internal name that replaces the unary function `name`.
pub fn replacement(name: &str) -> Option<&'static str> {
    REPLACEMENTS.iter().find(|(replaced, ..)| *replaced == name).map(|(_, internal, _)| *internal)
}

/// Implements `duration()`. Unlike the `cel` crate's version, it rejects trailing garbage.
fn duration(operand: Value) -> Evaluated {
    let text = match operand {
        Value::String(text) => text,
        Value::Duration(_) => return Ok(operand),
        _ => return Err(failure("duration", "expected a string")),
    };

    let expected = "expected numbers with the units h, m, s, ms, us or ns, such as '1h30m', of \
                    at most 292 years";
    let nanoseconds = nanoseconds(&text).ok_or_else(|| failure("duration", expected))?;
    Ok(Value::Duration(TimeDelta::nanoseconds(nanoseconds)))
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
fn timestamp(operand: Value) -> Evaluated {
    let time = match operand {
        Value::Int(seconds) => DateTime::from_timestamp(seconds, 0),
        // Exclude two forms that chrono would accept: a space for `T`, and a Unicode minus sign.
        Value::String(text) if text.is_ascii() && !text.contains(' ') => {
            DateTime::parse_from_rfc3339(&text).ok().map(|time| time.to_utc())
        }
        Value::Timestamp(time) => Some(time.to_utc()),
        _ => None,
    };

    // CEL timestamps have no leap seconds.
    if let Some(time) = time
        && TIMESTAMP_SECONDS.contains(&time.timestamp())
        && time.nanosecond() < 1_000_000_000
    {
        return Ok(Value::Timestamp(time.into()));
    }

    let expected =
        "expected an RFC 3339 timestamp in the years 1 to 9999, such as '2026-07-01T14:00:00Z'";
    Err(failure("timestamp", expected))
}

/// Implements `double()`. Fails on overflow, whereas the `cel` crate's version returns infinity.
fn double(operand: Value) -> Evaluated {
    match operand {
        Value::Int(whole) => Ok(Value::Float(whole as f64)),
        Value::String(text) => {
            let has_digits = text.contains(|c: char| c.is_ascii_digit());
            match text.parse::<f64>() {
                Ok(number) if number.is_finite() || !has_digits => Ok(Value::Float(number)),
                _ => Err(failure("double", "expected a number in its range")),
            }
        }
        Value::Float(_) => Ok(operand),
        _ => Err(failure("double", "expected a number or a string")),
    }
}

/// Implements `getMilliseconds()`. Returns only the millisecond component, whereas the `cel`
/// crate's version returns a duration's total milliseconds.
#[expect(clippy::needless_pass_by_value, reason = "the table of functions has one signature")]
fn milliseconds(operand: Value) -> Evaluated {
    match operand {
        Value::Duration(duration) => Ok(Value::Int(duration.num_milliseconds() % 1000)),
        Value::Timestamp(time) => Ok(Value::Int(time.timestamp_subsec_millis().into())),
        _ => Err(failure("getMilliseconds", "expected a timestamp or a duration")),
    }
}

fn failure(function: &str, expected: &str) -> ExecutionError {
    ExecutionError::function_error(function, expected)
}

/// Whether `text` is a name, or an offset with two-digit hours and minutes. This is stricter than
/// the `cel` crate, which accepts an empty name and any number of digits.
pub fn is_time_zone(text: &str) -> bool {
    match text.strip_prefix(['+', '-']).unwrap_or(text).split_once(':') {
        Some((hours, minutes)) => is_two_digits(hours) && is_two_digits(minutes),
        None => !text.is_empty(),
    }
}

fn is_two_digits(text: &str) -> bool {
    text.len() == 2 && text.bytes().all(|byte| byte.is_ascii_digit())
}
