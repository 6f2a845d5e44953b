//! Formats and parses RFC 3339 timestamps.

use jiff::{
    SignedDuration,
    civil::{Date, DateTime, Time},
};

use crate::ShortText;

/// The last millisecond that RFC 3339 can represent, 9999-12-31T23:59:59.999Z.
pub const LAST_MS: u64 = 253_402_300_799_999;

/// The Unix epoch in UTC. We count from it because `jiff::Timestamp` ends a day before [`LAST_MS`].
pub const EPOCH: DateTime = DateTime::constant(1970, 1, 1, 0, 0, 0, 0);

/// Converts Unix milliseconds to a date and time in UTC, clamped to the end of year 9999.
pub fn to_utc(ms: u64) -> DateTime {
    EPOCH + SignedDuration::from_millis(ms.min(LAST_MS).cast_signed())
}

/// Formats `ms` without the trailing `Z`. Every event and response contains timestamps, so this
/// writes the digits by hand, which is faster than a format string.
fn format_digits(ms: u64) -> [u8; 23] {
    let at = to_utc(ms);
    let year = at.year();
    let ms = at.millisecond();

    let mut text = *b"0000-00-00T00:00:00.000";
    for (start, number) in [
        (0, year / 100),
        (2, year % 100),
        (5, at.month().into()),
        (8, at.day().into()),
        (11, at.hour().into()),
        (14, at.minute().into()),
        (17, at.second().into()),
        (20, ms / 10),
    ] {
        text[start] += (number / 10) as u8;
        text[start + 1] += (number % 10) as u8;
    }
    text[22] += (ms % 10) as u8;
    text
}

/// Formats Unix milliseconds as `2026-07-01T14:00:00.123Z`, clamped to the end of year 9999.
pub fn millis(ms: u64) -> String {
    String::from(&*short_millis(ms))
}

/// Like [`millis`], but does not allocate.
pub fn short_millis(ms: u64) -> ShortText {
    ShortText::of([&format_digits(ms), b"Z"])
}

/// Formats Unix seconds as `2026-07-01T14:00:00Z`, clamped to the end of year 9999.
pub fn seconds(s: u64) -> String {
    String::from(&*short_seconds(s))
}

/// Like [`seconds`], but does not allocate.
pub fn short_seconds(s: u64) -> ShortText {
    ShortText::of([&format_digits(s.saturating_mul(1000))[..19], b"Z"])
}

/// Parses an RFC 3339 timestamp with any offset into Unix milliseconds. Truncates finer precision
/// and clamps times before 1970 to 0. Returns `None` if `text` is invalid.
pub fn parse_ms(text: &str) -> Option<u64> {
    u64::try_from(parse(text)?.as_millis().max(0)).ok()
}

/// Parses an RFC 3339 timestamp into the time since [`EPOCH`]. Any ASCII character may separate the
/// date from the time. A leap second must end a month in UTC, and maps to the nanosecond before it.
///
/// jiff's parsers accept much more than RFC 3339, and reject fractions of more than nine digits.
pub fn parse(text: &str) -> Option<SignedDuration> {
    let (head, rest) = text.as_bytes().split_first_chunk::<19>()?;
    if [head[4], head[7], head[13], head[16]] != *b"--::" {
        return None;
    }

    let field = |start: usize| two_digits(head[start], head[start + 1]);
    let year = i16::from(field(0)?) * 100 + i16::from(field(2)?);
    let date = Date::new(year, field(5)?, field(8)?).ok()?;
    let (nanosecond, rest) = split_fraction(rest)?;
    let offset = parse_offset(rest)?;

    let second = field(17)?;
    let is_leap_second = second == 60;
    let (second, nanosecond) =
        if is_leap_second { (59, 999_999_999) } else { (second, nanosecond) };
    let time = Time::new(field(11)?, field(14)?, second, nanosecond).ok()?;
    let since_epoch = date.to_datetime(time).duration_since(EPOCH) - offset;

    if is_leap_second {
        let utc = EPOCH.checked_add(since_epoch).ok()?;
        return (utc == utc.last_of_month().end_of_day()).then_some(since_epoch);
    }
    Some(since_epoch)
}

/// Splits off an optional fraction of a second, truncated to nanoseconds.
fn split_fraction(text: &[u8]) -> Option<(i32, &[u8])> {
    let Some(text) = text.strip_prefix(b".") else { return Some((0, text)) };

    let (digits, rest) = text.split_at(text.iter().position(|byte| !byte.is_ascii_digit())?);
    let padded = digits.iter().chain(b"00000000").take(9);
    let nanosecond = padded.fold(0, |sum, digit| sum * 10 + i32::from(digit - b'0'));
    (!digits.is_empty()).then_some((nanosecond, rest))
}

/// Parses `Z`, or an offset from `-23:59` to `+23:59`.
pub fn parse_offset(text: &[u8]) -> Option<SignedDuration> {
    match *text {
        [b'Z' | b'z'] => Some(SignedDuration::ZERO),
        [sign @ (b'+' | b'-'), h1, h2, b':', m1, m2] => {
            let time = Time::new(two_digits(h1, h2)?, two_digits(m1, m2)?, 0, 0).ok()?;
            let offset = time.duration_since(Time::MIN);
            Some(if sign == b'-' { -offset } else { offset })
        }
        _ => None,
    }
}

fn two_digits(tens: u8, ones: u8) -> Option<i8> {
    let are_digits = tens.is_ascii_digit() && ones.is_ascii_digit();
    are_digits.then(|| ((tens - b'0') * 10 + (ones - b'0')).cast_signed())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_is_formatted_in_utc_with_or_without_milliseconds() {
        for (ms, text) in [
            (0, "1970-01-01T00:00:00.000Z"),
            (1_782_914_400_123, "2026-07-01T14:00:00.123Z"),
            (951_782_400_007, "2000-02-29T00:00:00.007Z"),
            (LAST_MS, "9999-12-31T23:59:59.999Z"),
            (u64::MAX, "9999-12-31T23:59:59.999Z"),
        ] {
            assert_eq!(millis(ms), text);
        }
        assert_eq!(seconds(1_782_914_400), "2026-07-01T14:00:00Z");
        assert_eq!(seconds(u64::MAX), "9999-12-31T23:59:59Z");
    }

    #[test]
    fn only_rfc_3339_is_parsed() {
        for (text, ms) in [
            ("2026-07-01T14:00:00Z", Some(1_782_914_400_000)),
            ("2026-07-01T14:00:00.1239Z", Some(1_782_914_400_123)),
            ("2026-07-01T16:00:00+02:00", Some(1_782_914_400_000)),
            ("1969-12-31T23:59:59Z", Some(0)),
            ("2026-07-01_14:00:00.12399999999999z", Some(1_782_914_400_123)),
            ("2026-07-01T14:00:00-00:00", Some(1_782_914_400_000)),
            ("9999-12-31T23:59:59.999Z", Some(LAST_MS)),
            ("9999-12-31T23:59:59.999-00:01", Some(LAST_MS + 60_000)),
            // A leap second ends a month in UTC.
            ("2017-01-01T00:59:60+01:00", Some(1_483_228_799_999)),
            ("2016-12-31T23:59:60+01:00", None),
            ("2016-12-30T23:59:60Z", None),
            ("2026-07-01T14:00:00.Z", None),
            ("2026-07-01T14:00:00+24:00", None),
            // These are ISO 8601 or RFC 9557.
            ("2026-07-01T14:00Z", None),
            ("2026-07-01T14:00:00,5Z", None),
            ("2026-07-01T14:00:00+02", None),
            ("2026-07-01T14:00:00Z[UTC]", None),
            ("2026-07-01", None),
            ("2026-07-01T14:00:00", None),
            ("2026-02-30T14:00:00Z", None),
            ("1782914400", None),
            ("", None),
        ] {
            assert_eq!(parse_ms(text), ms, "{text}");
        }
    }
}
