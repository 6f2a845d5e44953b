//! Parses human-friendly durations and times: `90`, `1h30m`, `2 days ago`, `2026-07-01`.

use authrai_core::rfc3339;

const DAY_S: u64 = 86_400;
const SECOND_NS: u128 = 1_000_000_000;
const DAY_NS: u128 = DAY_S as u128 * SECOND_NS;

/// Duration units, in nanoseconds. A month is 30.44 days and a year 365.25. There is no `M`, which
/// could mean a month or a minute.
const UNITS: [(&[&str], u128); 10] = [
    (&["ns", "nsec", "nanos"], 1),
    (&["us", "µs", "usec"], 1_000),
    (&["ms", "msec", "millis"], 1_000_000),
    (&["s", "sec", "secs", "second", "seconds"], SECOND_NS),
    (&["m", "min", "mins", "minute", "minutes"], 60 * SECOND_NS),
    (&["h", "hr", "hrs", "hour", "hours"], 3_600 * SECOND_NS),
    (&["d", "day", "days"], DAY_NS),
    (&["w", "wk", "wks", "week", "weeks"], 7 * DAY_NS),
    (&["month", "months"], 3_044 * DAY_NS / 100),
    (&["y", "yr", "yrs", "year", "years"], 36_525 * DAY_NS / 100),
];

/// Numbers at or above this are Unix timestamps, not durations.
const UNIX_TIME_MIN_S: u64 = 1_000_000_000;

/// What a time is for, which determines how durations and dates are interpreted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// Durations count back from now, and a date means the start of that day.
    From,
    /// Durations count back from now, and a date means the end of that day.
    To,
    /// Durations count forward from now, and a date means the end of that day.
    Expiry,
}

/// Parses a duration into seconds. A bare number is in seconds.
///
/// # Errors
/// Returns a description of the expected format.
pub fn seconds(text: &str) -> Result<u64, &'static str> {
    let seconds = text.trim().parse().ok().or_else(|| parse_with_units(text));
    seconds.ok_or("must be a duration, such as 90s, 15m, 1h30m or 7d")
}

/// Like [`seconds`], but rejects zero.
///
/// # Errors
/// Returns a description of the expected format.
pub fn positive_seconds(text: &str) -> Result<u64, &'static str> {
    match seconds(text)? {
        0 => Err("must be at least one second"),
        seconds => Ok(seconds),
    }
}

/// Parses a sum of terms that is a whole number of seconds. jiff's parser is too strict for this:
/// it rejects `1.5d` and `30m 1h`, and gives a month no length.
fn parse_with_units(text: &str) -> Option<u64> {
    if text == "0" {
        return Some(0);
    }

    let mut rest = text.trim();
    let mut sum_ns: u128 = 0;
    loop {
        let (number, after) = rest.split_at(rest.find(char::is_alphabetic)?);
        let (unit, after) =
            after.split_at(after.find(|c: char| !c.is_alphabetic()).unwrap_or(after.len()));
        let (_, unit_ns) = UNITS.iter().find(|(names, _)| names.contains(&unit))?;
        sum_ns = sum_ns.checked_add(multiply_exactly(number, *unit_ns)?)?;

        if after.is_empty() {
            let seconds = u64::try_from(sum_ns / SECOND_NS).ok();
            return seconds.filter(|_| sum_ns.is_multiple_of(SECOND_NS));
        }
        rest = after;
    }
}

/// Multiplies a decimal number, which may contain spaces, by `unit`. Fails if that needs rounding.
fn multiply_exactly(number: &str, unit: u128) -> Option<u128> {
    let number: String = number.split_whitespace().collect();
    let (whole, fraction) = number.split_once('.').unwrap_or((&number, "0"));
    if !whole.starts_with(|c: char| c.is_ascii_digit()) || fraction.is_empty() {
        return None;
    }

    let product = format!("{whole}{fraction}").parse::<u128>().ok()?.checked_mul(unit)?;
    let scale = 10_u128.checked_pow(fraction.len().try_into().ok()?)?;
    product.is_multiple_of(scale).then_some(product / scale)
}

/// Parses a time into RFC 3339 format. A time without an offset is in UTC.
///
/// # Errors
/// Returns a description of the expected format.
pub fn moment(text: &str, purpose: Purpose, now_s: u64) -> Result<String, &'static str> {
    let text = text.trim();
    for suffix in ["", "Z", ":00Z"] {
        let timestamp = text.replacen(' ', "T", 1) + suffix;
        if rfc3339::parse_ms(&timestamp).is_some() {
            return Ok(timestamp);
        }
    }

    match (parse_day(text, now_s), purpose) {
        (Some(start_s), Purpose::From) => Ok(rfc3339::seconds(start_s)),
        (Some(start_s), Purpose::To | Purpose::Expiry) => {
            Ok(rfc3339::millis((start_s + DAY_S) * 1_000 - 1))
        }
        (None, _) => parse_relative(text, purpose, now_s).map(rfc3339::seconds).ok_or(
            "must be a duration such as 2h or 30d, a date such as 2026-07-01, or a time such as \
             2026-07-01T14:00:00Z",
        ),
    }
}

/// Returns the first second of the given day.
fn parse_day(text: &str, now_s: u64) -> Option<u64> {
    let today = now_s - now_s % DAY_S;
    match text {
        "yesterday" => today.checked_sub(DAY_S),
        "today" => Some(today),
        "tomorrow" => Some(today + DAY_S),
        date => Some(rfc3339::parse_ms(&format!("{date}T00:00:00Z"))? / 1_000),
    }
}

fn parse_relative(text: &str, purpose: Purpose, now_s: u64) -> Option<u64> {
    match text.parse::<u64>() {
        Ok(ms) if ms >= UNIX_TIME_MIN_S * 1_000 => Some(ms / 1_000),
        Ok(seconds) => (seconds >= UNIX_TIME_MIN_S).then_some(seconds),
        // The API has millisecond precision, so round up to include events from the current second.
        _ if text == "now" => Some(now_s + 1),
        _ if purpose == Purpose::Expiry => {
            Some(now_s.saturating_add(parse_with_units(text.trim_start_matches("in "))?))
        }
        _ => {
            let text =
                text.trim_start_matches("now").trim_start_matches("last").trim_start_matches('-');
            Some(now_s.saturating_sub(parse_with_units(text.trim_end_matches("ago"))?))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_has_known_units_or_is_seconds() {
        for (text, expected) in [
            ("90", 90),
            ("1h30m", 5_400),
            ("1.5h", 5_400),
            ("2 days", 172_800),
            ("15min", 900),
            ("1.5d", 129_600),
            ("30m 1h", 5_400),
            ("1month", 2_630_016),
            ("1y", 31_557_600),
            ("2000ms", 2),
        ] {
            assert_eq!(seconds(text), Ok(expected), "{text}");
        }
        for text in [
            "",
            "h",
            "1h30",
            "-5",
            "1M",
            "5ms",
            "1..2h",
            "soon",
            "+1h",
            ".5h",
            "1.h",
            "1H",
            "PT1H",
            "1:30:00",
            "999999999999999y",
        ] {
            assert!(seconds(text).is_err(), "{text}");
        }
    }

    #[test]
    fn purpose_determines_direction_and_day_boundary() {
        let now_s = rfc3339::parse_ms("2026-07-02T12:00:00Z").unwrap() / 1_000;
        for (text, purpose, expected) in [
            ("2h", Purpose::From, "2026-07-02T10:00:00Z"),
            ("-2h", Purpose::To, "2026-07-02T10:00:00Z"),
            ("2 hours ago", Purpose::From, "2026-07-02T10:00:00Z"),
            ("30d", Purpose::Expiry, "2026-08-01T12:00:00Z"),
            ("yesterday", Purpose::From, "2026-07-01T00:00:00Z"),
            ("2026-07-01", Purpose::To, "2026-07-01T23:59:59.999Z"),
            ("2026-07-01 14:30", Purpose::From, "2026-07-01T14:30:00Z"),
            ("2026-07-01T14:30:00+02:00", Purpose::From, "2026-07-01T14:30:00+02:00"),
            ("1000000000", Purpose::From, "2001-09-09T01:46:40Z"),
        ] {
            assert_eq!(moment(text, purpose, now_s).as_deref(), Ok(expected), "{text}");
        }
        for text in ["2026", "07/01/2026", "2026-13-01", "2h ago"] {
            assert!(moment(text, Purpose::Expiry, now_s).is_err(), "{text}");
        }
    }
}
