//! Budget schedules. A budget resets either a fixed time after its first charge, or at the end of
//! each calendar period.
//!
//! The core reads no time zone data, which can differ between nodes. The proposing node looks up
//! the [`Periods`] around a request and puts them into the command, so every node applies the same
//! ones.

use serde::{Deserialize, Serialize};

use crate::{
    Gate, Millis, Rejection, Seconds, Version,
    codec::{stored_enum, stored_tags},
    text::invalid,
};

const DAY_MS: Millis = 86_400_000;

/// Returns how far new time zone data may move a midnight that still counts as the same one.
pub(crate) const fn zone_slack(version: Version) -> Millis {
    if Gate::MovedPeriods.is_open(version) { 2 * 3_600_000 } else { 0 }
}

stored_tags! {
    /// A unit of the calendar. Each starts at local midnight.
    pub enum Period {
        1 => Day = "day",
        /// Starts on Monday.
        2 => Week = "week",
        3 => Month = "month",
    }
}

impl Period {
    /// Returns the period's maximum length, allowing for a repeated day when a time zone moves
    /// across the date line.
    pub const fn max_ms(self) -> Millis {
        let days = match self {
            Self::Day => 1,
            Self::Week => 7,
            Self::Month => 31,
        };
        (days + 1) * DAY_MS
    }
}

/// A period in a time zone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Calendar {
    pub period: Period,
    /// An IANA name, validated by a node.
    pub time_zone: String,
}

stored_enum! {
    /// When a budget's windows start and end.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub enum Schedule {
        /// A window starts with its first charge, and lasts this long.
        1 => FromFirstCharge(Seconds),
        /// Each period is a window.
        2 => Calendar(Calendar),
    }
}

impl Schedule {
    /// Returns the length of a window that starts with its first charge.
    pub const fn window_s(&self) -> Option<Seconds> {
        match self {
            Self::FromFirstCharge(window_s) => Some(*window_s),
            Self::Calendar(_) => None,
        }
    }

    /// Returns the calendar, if the budget follows one.
    pub const fn calendar(&self) -> Option<&Calendar> {
        match self {
            Self::FromFirstCharge(_) => None,
            Self::Calendar(calendar) => Some(calendar),
        }
    }

    /// Resolves the schedule to the window bounds that apply at time `at`. `periods` is required if
    /// the schedule follows a calendar.
    ///
    /// # Errors
    ///
    /// [`Rejection::Stale`] if `at` is in neither period. [`Rejection::Invalid`] if `periods` is
    /// missing or the current period is too long.
    pub(super) fn at(
        &self,
        version: Version,
        at: Millis,
        periods: Option<Periods>,
    ) -> Result<Bounds, Rejection> {
        let calendar = match self {
            Self::FromFirstCharge(window_s) => {
                return Ok(Bounds::Length(window_s.saturating_mul(1000)));
            }
            Self::Calendar(calendar) => calendar,
        };
        let Some(periods) = periods else {
            let message = "has a budget in a time zone that this node does not know; upgrade it";
            return Err(invalid("evaluation", message));
        };

        let (starts_at, ends_at) = if at < periods.ends_at {
            (periods.starts_at, periods.ends_at)
        } else {
            (periods.ends_at, periods.next_ends_at)
        };
        if !(starts_at..ends_at).contains(&at) {
            return Err(Rejection::Stale);
        }
        if ends_at - starts_at > calendar.period.max_ms() {
            return Err(invalid(
                "evaluation",
                "has a budget window that is longer than its period",
            ));
        }
        Ok(Bounds::Period { starts_at, ends_at, slack: zone_slack(version) })
    }
}

/// Two consecutive calendar periods. The leader may timestamp a command on either side of midnight,
/// so the node sends both and the core picks the one that contains the timestamp.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Periods {
    pub starts_at: Millis,
    /// The end of the first period, and the start of the second.
    pub ends_at: Millis,
    pub next_ends_at: Millis,
}

/// A schedule resolved for a point in time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Bounds {
    /// The length of a window that starts with its first charge.
    Length(Millis),
    /// The current period.
    Period { starts_at: Millis, ends_at: Millis, slack: Millis },
}
