//! The unit of a numeric argument, such as `EUR/100`.

use std::{fmt, str::FromStr};

use iso_currency::Currency;
use serde::{Deserialize, Serialize};

use crate::{Gate, MatchKey, Version, characters, limits, spelling::Raw};

/// A label with an optional power-of-ten divisor. `EUR/100` shows 14900 as `149.00 EUR`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unit {
    label: String,
    /// The number of zeros in the divisor.
    decimals: u8,
}

/// The error returned when a string cannot be parsed as a unit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "must be a label of up to {} characters, optionally followed by a power of ten to divide by, \
     as in GB or EUR/100",
    limits::UNIT_LABEL_MAX_CHARS
)]
pub struct UnitError;

impl Unit {
    /// Returns the label, such as `EUR`.
    pub fn label(&self) -> &str {
        &self.label
    }

    /// Whether the unit has no divisor, as in `EUR`.
    pub const fn is_whole(&self) -> bool {
        self.decimals == 0
    }

    /// Returns how many decimal places an argument needs for the currency's smallest unit: 2 for
    /// `EUR`, and 0 for `EUR/100`. Returns `None` if the label is no ISO 4217 code.
    pub fn currency_places(&self) -> Option<u16> {
        let exponent = Currency::from_code(&self.label.to_ascii_uppercase())?.exponent()?;
        Some(exponent.saturating_sub(self.decimals.into()))
    }

    /// Formats a JSON number as an amount, such as `-1,234.50 EUR`. It only moves the decimal
    /// point, and never rounds.
    pub fn format(&self, literal: &str) -> String {
        let sign = if literal.starts_with('-') { "-" } else { "" };
        let (whole, fraction) = split_at_point(literal.trim_start_matches('-'));

        let decimals = usize::from(self.decimals);
        let padded = format!("{whole:0>width$}", width = decimals + 1);
        let (whole, shifted) = padded.split_at(padded.len() - decimals);
        let point = if shifted.is_empty() && fraction.is_empty() { "" } else { "." };
        let places =
            if fraction.is_empty() { 0 } else { self.currency_places().unwrap_or(0).into() };
        format!("{sign}{}{point}{shifted}{fraction:0<places$} {}", with_commas(whole), self.label)
    }

    /// Whether parsing could have produced this unit. A unit decoded from a command bypasses the
    /// parser, so it could contain anything.
    pub(super) fn is_well_formed(&self, active: Version) -> bool {
        let starts_with_numeral = !Gate::CarriedKeys.is_open(active)
            && MatchKey::Legacy.of(Raw::UnitLabel(&self.label)) != self.label;
        !starts_with_numeral && Self::parse(&self.to_string()).as_ref() == Ok(self)
    }

    /// Like [`FromStr`], but knows only ASCII digits.
    fn parse(text: &str) -> Result<Self, UnitError> {
        let (label, decimals) = match text.split_once('/') {
            Some((label, divisor)) => (label, count_zeros(divisor).ok_or(UnitError)?),
            None => (text, 0),
        };

        // A leading digit would read as part of the amount.
        let is_label = (1..=limits::UNIT_LABEL_MAX_CHARS).contains(&label.chars().count())
            && characters::trim(label) == label
            && !label.starts_with(|c: char| c.is_ascii_digit())
            && !label.contains(characters::is_control);
        if is_label { Ok(Self { label: label.to_owned(), decimals }) } else { Err(UnitError) }
    }
}

impl FromStr for Unit {
    type Err = UnitError;

    #[expect(clippy::disallowed_methods, reason = "this runs before the log")]
    fn from_str(text: &str) -> Result<Self, UnitError> {
        if text.starts_with(char::is_numeric) { Err(UnitError) } else { Self::parse(text) }
    }
}

/// Applies an unsigned number's exponent, and returns its digits before and after the decimal
/// point, without leading and trailing zeros.
fn split_at_point(literal: &str) -> (String, String) {
    let (mantissa, exponent) = literal.split_once(['e', 'E']).unwrap_or((literal, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    // If a valid argument's exponent overflows `i16`, the number must be zero, so the exponent can
    // be ignored.
    let exponent: i16 = exponent.parse().unwrap_or(0);

    let padding = "0".repeat(exponent.unsigned_abs().into());
    let digits = format!("{padding}{whole}{fraction}{padding}");
    let point = (padding.len() + whole.len()).saturating_add_signed(exponent.into());
    let (whole, fraction) = digits.split_at(point);
    (whole.trim_start_matches('0').to_owned(), fraction.trim_end_matches('0').to_owned())
}

fn with_commas(digits: &str) -> String {
    let mut grouped = String::new();
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            grouped.push(',');
        }
        grouped.push(digit);
    }
    grouped
}

/// Counts the zeros of a power of ten.
fn count_zeros(divisor: &str) -> Option<u8> {
    let zeros = divisor.strip_prefix('1')?;
    let is_valid =
        zeros.len() <= limits::UNIT_DECIMALS_MAX && zeros.bytes().all(|digit| digit == b'0');
    is_valid.then_some(zeros.len() as u8)
}

impl fmt::Display for Unit {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.decimals {
            0 => formatter.write_str(&self.label),
            decimals => write!(formatter, "{}/1{}", self.label, "0".repeat(decimals.into())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_amount_is_shifted_but_never_rounded() {
        for (unit, amount, expected) in [
            ("EUR/100", "14900", "149.00 EUR"),
            ("EUR/100", "-5", "-0.05 EUR"),
            ("EUR/100", "0", "0.00 EUR"),
            ("EUR/100", "123456789", "1,234,567.89 EUR"),
            ("EUR/100", "1.5", "0.015 EUR"),
            ("EUR", "19.9", "19.90 EUR"),
            ("EUR", "500", "500 EUR"),
            ("GB", "100000", "100,000 GB"),
            ("EUR/100", "14900.0", "149.00 EUR"),
            ("EUR/100", "0.0149E+6", "149.00 EUR"),
            ("EUR/100", "18446744073709551617", "184,467,440,737,095,516.17 EUR"),
            ("GB", "0e99999999999", "0 GB"),
            ("GB", "1e-7", "0.0000001 GB"),
            ("ETH/1000000000000000000", "9007199254740991", "0.009007199254740991 ETH"),
        ] {
            let parsed: Unit = unit.parse().unwrap();
            assert_eq!(parsed.format(amount), expected);
            assert_eq!(parsed.to_string(), unit);
        }
    }

    #[test]
    fn a_unit_is_a_label_with_an_optional_power_of_ten() {
        let long = "x".repeat(limits::UNIT_LABEL_MAX_CHARS + 1);
        let huge = format!("EUR/1{}", "0".repeat(limits::UNIT_DECIMALS_MAX + 1));
        for invalid in [
            "",
            "/100",
            "EUR/",
            "EUR/60",
            "EUR/101",
            "km/h",
            "EUR /10",
            "000 EUR",
            "a\nb",
            &long,
            &huge,
            "\u{ff10} EUR",
        ] {
            assert_eq!(invalid.parse::<Unit>(), Err(UnitError), "{invalid}");
        }
    }
}
