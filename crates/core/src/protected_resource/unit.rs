//! The unit of a numeric argument, such as `EUR/100`.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};

use crate::limits;

/// A label with an optional power-of-ten divisor. `EUR/100` shows 14900 as `149.00 EUR`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unit {
    label: String,
    /// The number of zeros in the divisor.
    decimals: u8,
}

/// A string is not a unit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "must be a label of up to {} characters, optionally followed by a power of ten to divide by, \
     as in GB or EUR/100",
    limits::UNIT_LABEL_MAX_CHARS
)]
pub struct UnitError;

impl Unit {
    /// Whether parsing could have produced this unit. A decoded command may hold anything.
    pub(super) fn is_well_formed(&self) -> bool {
        self.to_string().parse::<Self>().as_ref() == Ok(self)
    }
}

impl FromStr for Unit {
    type Err = UnitError;

    fn from_str(text: &str) -> Result<Self, UnitError> {
        let (label, decimals) = match text.split_once('/') {
            Some((label, divisor)) => (label, zeros(divisor).ok_or(UnitError)?),
            None => (text, 0),
        };

        // A leading digit would read as part of the amount.
        let is_label = (1..=limits::UNIT_LABEL_MAX_CHARS).contains(&label.chars().count())
            && label.trim() == label
            && !label.starts_with(char::is_numeric)
            && !label.contains(char::is_control);
        if is_label { Ok(Self { label: label.to_owned(), decimals }) } else { Err(UnitError) }
    }
}

/// Counts the zeros of a power of ten.
fn zeros(divisor: &str) -> Option<u8> {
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
