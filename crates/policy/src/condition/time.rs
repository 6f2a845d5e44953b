//! Timestamps and durations, as `doc/langdef.md` in cel-spec defines them.

use std::borrow::Cow;

use authrai_core::rfc3339::{self, EPOCH};
use jiff::{SignedDuration, Timestamp, civil::DateTime, tz::TimeZone};

use super::{signatures::Function, value::Value};
use crate::time_zones;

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

/// The longest result of arithmetic on durations: 10,000 years.
const DURATION_MAX_S: u64 = 315_576_000_000;

/// Dates, weekdays and clock changes repeat after this many years, which are 146,097 days.
const CYCLE_YEARS: i64 = 400;
const CYCLE_S: i64 = 146_097 * 86_400;

/// Implements `timestamp()`.
pub fn timestamp(operand: &Value<'_>) -> Option<Value<'static>> {
    match operand {
        Value::Int(seconds) => add(EPOCH, SignedDuration::from_secs(*seconds)),
        // CEL separates the date and the time only with `T`, and has no leap seconds.
        Value::Text(text)
            if matches!(text.get(10..11)?, "T" | "t") && text.get(17..19)? != "60" =>
        {
            add(EPOCH, rfc3339::parse(text)?)
        }
        Value::Timestamp(time) => Some(Value::Timestamp(*time)),
        _ => None,
    }
}

/// Implements `duration()`.
pub fn duration(operand: &Value<'_>) -> Option<Value<'static>> {
    match operand {
        Value::Text(text) => Some(Value::Duration(SignedDuration::from_nanos(nanoseconds(text)?))),
        Value::Duration(duration) => Some(Value::Duration(*duration)),
        _ => None,
    }
}

/// Implements `+` and `-`. Returns `None` on overflow.
pub fn arithmetic(
    function: Function,
    left: &Value<'_>,
    right: &Value<'_>,
) -> Option<Value<'static>> {
    use Function::{Add, Subtract};
    use Value::{Duration, Timestamp};

    let duration = match (function, left, right) {
        (Add, Timestamp(time), Duration(duration)) | (Add, Duration(duration), Timestamp(time)) => {
            return add(*time, *duration);
        }
        (Subtract, Timestamp(time), Duration(duration)) => return add(*time, -*duration),
        (Subtract, Timestamp(a), Timestamp(b)) => a.duration_since(*b),
        (Add, Duration(a), Duration(b)) => a.checked_add(*b)?,
        (Subtract, Duration(a), Duration(b)) => a.checked_sub(*b)?,
        _ => return None,
    };
    (duration.as_secs().unsigned_abs() <= DURATION_MAX_S).then_some(Duration(duration))
}

/// Fails outside the years 1 to 9999.
fn add(time: DateTime, duration: SignedDuration) -> Option<Value<'static>> {
    time.checked_add(duration).ok().filter(|sum| sum.year() >= 1).map(Value::Timestamp)
}

/// Returns the Unix time, rounded down.
pub fn unix_seconds(time: DateTime) -> i64 {
    time.duration_since(EPOCH).as_nanos().div_euclid(1_000_000_000) as i64
}

/// Implements `string()` for a duration, as in `-1.5s`.
pub fn format_duration(duration: SignedDuration) -> String {
    let sign = if duration.is_negative() { "-" } else { "" };
    let length = duration.unsigned_abs();
    let number = format!("{}.{:09}", length.as_secs(), length.subsec_nanos());
    format!("{sign}{}s", number.trim_end_matches('0').trim_end_matches('.'))
}

/// Implements a timestamp's accessor, such as `getHours`.
pub fn timestamp_field(accessor: &str, time: DateTime, zone: &TimeZone) -> Option<i64> {
    // Local time can reach the year 10000, which jiff cannot represent.
    let cycles = i64::from(time.year() == 9999);
    let instant = Timestamp::from_second(unix_seconds(time) - cycles * CYCLE_S).ok()?;
    let local = zone.to_datetime(instant);

    Some(match accessor {
        "getFullYear" => i64::from(local.year()) + cycles * CYCLE_YEARS,
        "getMonth" => i64::from(local.month()) - 1,
        "getDate" => local.day().into(),
        "getDayOfMonth" => i64::from(local.day()) - 1,
        "getDayOfWeek" => local.weekday().to_sunday_zero_offset().into(),
        "getDayOfYear" => i64::from(local.day_of_year()) - 1,
        "getHours" => local.hour().into(),
        "getMinutes" => local.minute().into(),
        "getSeconds" => local.second().into(),
        "getMilliseconds" => time.millisecond().into(),
        _ => return None,
    })
}

/// Implements a duration's accessor. Each returns a total, except `getMilliseconds`.
pub fn duration_field(accessor: &str, duration: SignedDuration) -> Option<i64> {
    match accessor {
        "getHours" => Some(duration.as_hours()),
        "getMinutes" => Some(duration.as_mins()),
        "getSeconds" => Some(duration.as_secs()),
        "getMilliseconds" => Some(duration.subsec_millis().into()),
        _ => None,
    }
}

/// Resolves a zone's name, or an offset such as `-05:00` or `02:00`.
pub fn zone(text: &str) -> Option<Cow<'static, TimeZone>> {
    let offset = match *text.as_bytes() {
        [h1, h2, b':', m1, m2] => rfc3339::parse_offset(&[b'+', h1, h2, b':', m1, m2]),
        [_, _, _, b':', _, _] => rfc3339::parse_offset(text.as_bytes()),
        _ => return time_zones::get(text).map(Cow::Borrowed),
    };
    Some(Cow::Owned(TimeZone::fixed(offset?.try_into().ok()?)))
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
