//! Computes the periods of calendar budgets.
//!
//! A period starts at the first instant of its first local day. If a clock change makes midnight
//! occur twice, the period starts at the first one. If it skips midnight, the period starts as soon
//! as the clocks have jumped forward.

use std::ops::Range;

use authrai_core::{
    Millis, State, limits,
    policy::{Calendar, Period, Periods, PolicyResult},
};
use authrai_text::spelling::nearest;
use jiff::{
    Timestamp, ToSpan,
    civil::{Date, DateTime, Time},
    tz::{AmbiguousOffset, TimeZone},
};

use crate::time_zones;

/// The time zone used when a budget does not specify one.
pub const DEFAULT_TIME_ZONE: &str = "UTC";

/// Returns the periods that may contain the commit time of a request evaluated at `at`, or `None`
/// if this release does not know the time zone.
pub fn periods_at(calendar: &Calendar, at: Millis) -> Option<Periods> {
    let zone = time_zones::get(&calendar.time_zone)?;

    // Start a little earlier than `at`, since the leader's clock may be behind this node's.
    let earliest = at.saturating_sub(limits::EVALUATION_AGE_MAX_MS);
    let first = period_at(calendar.period, zone, earliest)?;
    let second = period_at(calendar.period, zone, first.end)?;
    Some(Periods { starts_at: first.start, ends_at: first.end, next_ends_at: second.end })
}

/// Adds the periods around `at` to each charge of a calendar budget. `state` must hold the policies
/// that produced `result`.
pub fn add_periods(state: &State, result: &mut PolicyResult, at: Millis) {
    for charge in &mut result.throttles {
        let throttle = state.policies.rule_at(charge.rule).and_then(|rule| rule.throttle());
        let calendar = throttle.and_then(|throttle| throttle.schedule.calendar());
        charge.periods = calendar.and_then(|calendar| periods_at(calendar, at));
    }
}

/// Formats `at` as `2026-07-01 00:00 (Europe/Berlin)`.
pub fn local_time(calendar: &Calendar, at: Millis) -> Option<String> {
    let time = in_zone(time_zones::get(&calendar.time_zone)?, at)?;
    Some(format!("{} ({})", time.strftime("%Y-%m-%d %H:%M"), calendar.time_zone))
}

pub(crate) fn is_unknown_zone(name: &str) -> bool {
    time_zones::get(name).is_none()
}

/// Checks that `name` is exactly the name of a time zone.
///
/// # Errors
///
/// A message with the cause and the fix, worded to follow the field's name.
pub(crate) fn check_time_zone(name: &str) -> Result<(), String> {
    const EXAMPLE: &str = "use an IANA name, such as Europe/Berlin, America/New_York or UTC";

    if !is_unknown_zone(name) {
        return Ok(());
    }
    if name.len() > limits::TIME_ZONE_MAX_BYTES {
        return Err(format!("is not a time zone; {EXAMPLE}"));
    }

    // Never suggest a zone for an offset: `UTC+2` would get `Etc/GMT+2`, which is *behind* UTC.
    let is_offset = name.contains(|c: char| c.is_ascii_digit());
    match nearest_zone(name) {
        Some(zone) if !is_offset => {
            Err(format!("is {name:?}, which is not a time zone; did you mean {zone}?"))
        }
        _ => Err(format!("is {name:?}, which is not a time zone; {EXAMPLE}")),
    }
}

/// Returns the zone whose city is most like the one in `name`.
fn nearest_zone(name: &str) -> Option<&'static str> {
    let name = name.trim().replace(' ', "_");
    let zones = time_zones::names();
    let nearest_city = nearest(city(&name), zones.clone().map(city))?;

    // The full name breaks ties between zones with the same city.
    let mut zones = zones.filter(|zone| city(zone) == nearest_city);
    nearest(&name, zones.clone()).or_else(|| zones.next())
}

fn city(zone: &str) -> &str {
    zone.rsplit('/').next().unwrap_or(zone)
}

/// Returns the period that contains `at`.
fn period_at(period: Period, zone: &TimeZone, at: Millis) -> Option<Range<Millis>> {
    let today = in_zone(zone, at)?.date();
    let mut first_day = match period {
        Period::Day => today,
        Period::Week => today.checked_sub(today.weekday().to_monday_zero_offset().days()).ok()?,
        Period::Month => today.first_of_month(),
    };

    let length = match period {
        Period::Day => 1.day(),
        Period::Week => 1.week(),
        Period::Month => 1.month(),
    };

    // If clocks go back across midnight, the local date's period may already have ended.
    loop {
        let next = first_day.checked_add(length).ok()?;
        let end = start_of(next, zone)?;
        if at < end {
            return Some(start_of(first_day, zone)?..end);
        }
        first_day = next;
    }
}

/// Returns the first instant of `day`, or 0 if that is before 1970.
fn start_of(day: Date, zone: &TimeZone) -> Option<Millis> {
    let midnight = zone.to_ambiguous_timestamp(day.to_datetime(Time::MIN));
    let mut start = midnight.earlier().ok()?;
    if matches!(midnight.offset(), AmbiguousOffset::Gap { .. }) {
        // A gap may begin before midnight, so find the clock change itself.
        start = zone.following(start).next()?.timestamp();
    }
    Some(Millis::try_from(start.as_millisecond()).unwrap_or(0))
}

fn in_zone(zone: &TimeZone, at: Millis) -> Option<DateTime> {
    Some(zone.to_datetime(Timestamp::from_millisecond(at.try_into().ok()?).ok()?))
}

#[cfg(test)]
mod tests {
    use authrai_core::rfc3339;

    use super::*;

    fn time(text: &str) -> Millis {
        rfc3339::parse_ms(&format!("{text}:00Z")).expect("a time")
    }

    #[test]
    fn a_period_runs_from_local_midnight_to_local_midnight() {
        use Period::{Day, Month, Week};

        for (period, zone, at, start, end) in [
            (Day, "UTC", "2026-07-01T00:00", "2026-07-01T00:00", "2026-07-02T00:00"),
            (Day, "Asia/Kathmandu", "2026-07-01T18:14", "2026-06-30T18:15", "2026-07-01T18:15"),
            // 23 and 25 hours.
            (Day, "Europe/Berlin", "2026-03-29T12:00", "2026-03-28T23:00", "2026-03-29T22:00"),
            (Day, "Europe/Berlin", "2026-10-25T12:00", "2026-10-24T22:00", "2026-10-25T23:00"),
            // Midnight is skipped, and repeated.
            (Day, "America/Havana", "2024-03-10T05:00", "2024-03-10T05:00", "2024-03-11T04:00"),
            (Day, "America/Havana", "2024-11-03T05:30", "2024-11-03T04:00", "2024-11-04T05:00"),
            // At 00:01, clocks went back to 23:01 of the day before.
            (Day, "America/St_Johns", "2010-11-07T03:00", "2010-11-07T02:30", "2010-11-08T03:30"),
            // Clocks jumped from 23:00 to midnight.
            (Day, "America/Nuuk", "2024-03-31T01:00", "2024-03-31T01:00", "2024-04-01T01:00"),
            // British Columbia no longer changes its clocks.
            (Day, "America/Vancouver", "2027-01-11T07:30", "2027-01-11T07:00", "2027-01-12T07:00"),
            // December 30 was skipped.
            (Day, "Pacific/Apia", "2011-12-30T09:59", "2011-12-29T10:00", "2011-12-30T10:00"),
            (Day, "Pacific/Apia", "2011-12-30T10:00", "2011-12-30T10:00", "2011-12-31T10:00"),
            // A Sunday in UTC, which is Monday in Tokyo.
            (Week, "UTC", "2027-01-03T23:59", "2026-12-28T00:00", "2027-01-04T00:00"),
            (Week, "Asia/Tokyo", "2027-01-03T23:59", "2027-01-03T15:00", "2027-01-10T15:00"),
            (Month, "UTC", "2028-02-29T12:00", "2028-02-01T00:00", "2028-03-01T00:00"),
            (Month, "America/New_York", "2027-01-01T04:59", "2026-12-01T05:00", "2027-01-01T05:00"),
            (Week, "UTC", "1970-01-01T00:00", "1970-01-01T00:00", "1970-01-05T00:00"),
        ] {
            let found = period_at(period, time_zones::get(zone).expect("a zone"), time(at));
            assert_eq!(found, Some(time(start)..time(end)), "{period:?} in {zone} at {at}");
        }
    }

    #[test]
    fn in_every_zone_the_periods_cover_each_stamp_that_the_core_accepts() {
        let skew = limits::EVALUATION_AGE_MAX_MS;
        for name in time_zones::names() {
            let zone = time_zones::get(name).expect("a zone");
            for period in Period::ALL {
                let calendar = Calendar { period, time_zone: name.to_owned() };
                let midnight =
                    period_at(period, zone, time("2026-10-25T00:00")).expect("known").end;

                for at in [midnight - 1, midnight + skew - 1, midnight + skew] {
                    let periods = periods_at(&calendar, at).expect("known");
                    assert!(periods.starts_at <= at - skew && at + skew < periods.next_ends_at);
                    assert!(periods.ends_at - periods.starts_at <= period.max_ms(), "{name}");
                }
            }
        }
    }

    #[test]
    fn an_unknown_zone_gets_a_suggestion_unless_it_is_an_offset() {
        for (name, fix) in [
            ("Europe/Berln", "did you mean Europe/Berlin?"),
            ("europe/berlin", "did you mean Europe/Berlin?"),
            ("New York", "did you mean America/New_York?"),
            ("Europe/Tokyo", "did you mean Asia/Tokyo?"),
            ("utc", "did you mean UTC?"),
            ("GMT+2", "America/New_York or UTC"),
            ("+02:00", "America/New_York or UTC"),
            ("", "America/New_York or UTC"),
        ] {
            let error = check_time_zone(name).expect_err(name);
            assert!(error.ends_with(fix), "{error}");
        }
    }
}
