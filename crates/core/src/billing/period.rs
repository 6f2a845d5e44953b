//! Billing periods: calendar months in UTC.

use jiff::civil::DateTime;
use serde::{Deserialize, Serialize};

use crate::{Millis, rfc3339};

/// A calendar month, counted from January of year 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub struct Period(u32);

impl Period {
    /// Returns the month containing `at`, clamped to December 9999.
    pub fn of(at: Millis) -> Self {
        let time = rfc3339::to_utc(at);
        let year = u32::from(time.year().unsigned_abs());
        let month = u32::from(time.month().unsigned_abs());
        Self(year * 12 + month - 1)
    }

    /// Returns the first millisecond of the month.
    pub fn starts_at(self) -> Millis {
        let year = i16::try_from(self.0 / 12).unwrap_or(i16::MAX);
        let month = (self.0 % 12) as i8 + 1;
        let Ok(start) = DateTime::new(year, month, 1, 0, 0, 0, 0) else { return rfc3339::LAST_MS };

        Millis::try_from(start.duration_since(rfc3339::EPOCH).as_millis()).unwrap_or(0)
    }

    /// Returns the first millisecond of the next month.
    pub fn ends_at(self) -> Millis {
        Self(self.0.saturating_add(1)).starts_at()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_period_is_a_calendar_month_in_utc() {
        for (at, starts_at, ends_at) in [
            ("1970-01-01T00:00:00Z", "1970-01-01T00:00:00Z", "1970-02-01T00:00:00Z"),
            ("2026-07-01T00:00:00Z", "2026-07-01T00:00:00Z", "2026-08-01T00:00:00Z"),
            ("2026-07-31T23:59:59.999Z", "2026-07-01T00:00:00Z", "2026-08-01T00:00:00Z"),
            ("2026-07-31T23:00:00-02:00", "2026-08-01T00:00:00Z", "2026-09-01T00:00:00Z"),
            ("2028-02-29T12:00:00Z", "2028-02-01T00:00:00Z", "2028-03-01T00:00:00Z"),
            ("2026-12-31T23:59:59Z", "2026-12-01T00:00:00Z", "2027-01-01T00:00:00Z"),
        ] {
            let period = Period::of(rfc3339::parse_ms(at).expect("a time"));
            let text = |ms: Millis| rfc3339::seconds(ms / 1000);
            assert_eq!(
                (text(period.starts_at()).as_str(), text(period.ends_at()).as_str()),
                (starts_at, ends_at)
            );
        }
    }

    #[test]
    fn every_time_has_a_period() {
        for at in [rfc3339::LAST_MS, u64::MAX] {
            assert_eq!(
                Period::of(at).ends_at(),
                rfc3339::LAST_MS,
                "the last period of the calendar"
            );
        }
        assert_eq!(Period(u32::MAX).starts_at(), rfc3339::LAST_MS);
    }
}
