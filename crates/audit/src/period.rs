//! Parses retention periods, such as `30d`.

use authrai_core::{Seconds, audit::Retention};

/// Describes what [`parse_retention`] accepts, for error messages.
pub const RETENTION_SYNTAX: &str = "`forever`, or a period such as `30d` or `90s`: a whole number of \
                                    up to 4 digits with `d`, 5 with `h`, 6 with `m`, or 7 with `s`";

/// Duration units, largest first, each with its length in seconds and its maximum number of digits.
const UNITS: [(char, Seconds, usize); 4] =
    [('d', 86_400, 4), ('h', 3_600, 5), ('m', 60, 6), ('s', 1, 7)];

/// Parses a positive whole number with the unit `s`, `m`, `h` or `d`.
pub fn parse(text: &str) -> Option<Seconds> {
    let (unit, unit_s, digits_max) = UNITS.into_iter().find(|(unit, ..)| text.ends_with(*unit))?;
    let digits = text.strip_suffix(unit)?;
    if digits.len() > digits_max || !digits.starts_with(|first| matches!(first, '1'..='9')) {
        return None;
    }

    let count: Seconds = digits.parse().ok()?;
    Some(count * unit_s)
}

/// Parses `forever` or a period.
pub fn parse_retention(text: &str) -> Option<Retention> {
    if text == "forever" { Some(Retention::Forever) } else { parse(text).map(Retention::Seconds) }
}
