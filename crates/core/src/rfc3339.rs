//! Formats and parses RFC 3339 timestamps.

use time::{OffsetDateTime, format_description::well_known::Rfc3339};

use crate::ShortText;

/// The last millisecond that RFC 3339 can represent, 9999-12-31T23:59:59.999Z.
pub const LAST_MS: u64 = 253_402_300_799_999;

/// Formats `ms` without the trailing `Z`. Every event and response contains timestamps, so this
/// writes the digits by hand, which is three times faster than a format description.
fn format_digits(ms: u64) -> [u8; 23] {
    let ms = ms.min(LAST_MS);
    let at = OffsetDateTime::from_unix_timestamp((ms / 1000) as i64)
        .expect("a time from 1970 to the year 9999");
    let date = at.date();
    let time = at.time();
    let year = date.year().unsigned_abs();
    let ms = (ms % 1000) as u32;

    let mut text = *b"0000-00-00T00:00:00.000";
    for (start, number) in [
        (0, year / 100),
        (2, year % 100),
        (5, u8::from(date.month()).into()),
        (8, date.day().into()),
        (11, time.hour().into()),
        (14, time.minute().into()),
        (17, time.second().into()),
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
    let at = OffsetDateTime::parse(text, &Rfc3339).ok()?;
    let ms = at.unix_timestamp_nanos().div_euclid(1_000_000);
    u64::try_from(ms.max(0)).ok()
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
