//! Validates when a budget resets.

use authrai_core::{
    limits::THROTTLE_WINDOW_MAX_S,
    policy::{Calendar, Period, Schedule},
};

use crate::calendar::{DEFAULT_TIME_ZONE, check_time_zone};

/// Returns the schedule that a rule's fields describe.
///
/// # Errors
///
/// The invalid field, and what is wrong with it.
pub(super) fn check(
    window_seconds: Option<u64>,
    period: Option<Period>,
    time_zone: Option<&str>,
) -> Result<Schedule, (&'static str, String)> {
    match (window_seconds, period) {
        (None, Some(period)) => {
            let time_zone = time_zone.unwrap_or(DEFAULT_TIME_ZONE);
            check_time_zone(time_zone).map_err(|message| ("time_zone", message))?;
            Ok(Schedule::Calendar(Calendar { period, time_zone: time_zone.to_owned() }))
        }
        (None, None) => {
            let message = "is missing; set it to day, week or month, or set `window_seconds` for a \
                           window that starts with its first request";
            Err(("period", message.to_owned()))
        }
        (Some(_), Some(_)) => {
            Err(("window_seconds", "cannot be combined with `period`; remove one".to_owned()))
        }
        (Some(_), None) if time_zone.is_some() => {
            let message = "only applies to a `period`; remove it, or use `period` instead of \
                           `window_seconds`";
            Err(("time_zone", message.to_owned()))
        }
        (Some(window_s @ 1..=THROTTLE_WINDOW_MAX_S), None) => {
            Ok(Schedule::FromFirstCharge(window_s))
        }
        (Some(_), None) => Err(("window_seconds", format!("must be 1 to {THROTTLE_WINDOW_MAX_S}"))),
    }
}
