//! Usage counters that cannot be derived from other records.

use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use super::Period;
use crate::{Millis, capacity::Writer, id::OrgId};

const DAY_MS: u64 = 86_400_000;

/// Tokens issued to an organization in one month.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenCount {
    /// The month in which the tokens were issued.
    pub period: Period,
    /// The number of tokens.
    pub tokens: u64,
}

/// The size of one day's audit events.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EventDay {
    /// UTC days since 1970-01-01.
    pub day: u64,
    /// Total size of the events' journal records.
    pub bytes: u64,
    /// The estimated size on disk of those that were written while disk space was scarce.
    pub disk_bytes: u64,
}

impl EventDay {
    /// Returns this count if it is for the day of `at`, or else an empty one.
    fn for_day_of(self, at: Millis) -> Self {
        let day = at / DAY_MS;
        if self.day == day { self } else { Self { day, ..Self::default() } }
    }

    fn add(&mut self, at: Millis, bytes: u64, disk_bytes: u64) {
        *self = self.for_day_of(at);
        self.bytes = self.bytes.saturating_add(bytes);
        self.disk_bytes = self.disk_bytes.saturating_add(disk_bytes);
    }
}

/// Usage counters that cannot be derived from other records.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct UsageCounts {
    /// Each organization's token count for the last month in which it was issued a token.
    pub(crate) tokens: OrdMap<OrgId, TokenCount>,
    /// Each organization's event bytes for the last day on which it wrote an event.
    pub(crate) events: OrdMap<OrgId, EventDay>,
    /// Today's count for all organizations.
    pub(crate) all_events: Option<EventDay>,
    /// Today's count per writer.
    pub(crate) writer_events: OrdMap<Writer, EventDay>,
}

impl UsageCounts {
    pub(super) fn tokens_in(&self, org: OrgId, period: Period) -> u64 {
        let count = self.tokens.get(&org).filter(|count| count.period == period);
        count.map_or(0, |count| count.tokens)
    }

    /// Returns the token count after issuing one more at `at`.
    pub(crate) fn with_one_more_token(&self, org: OrgId, at: Millis) -> TokenCount {
        let period = Period::of(at);
        TokenCount { period, tokens: self.tokens_in(org, period).saturating_add(1) }
    }

    pub(crate) fn count_event(
        &mut self,
        org: OrgId,
        writer: Option<Writer>,
        at: Millis,
        bytes: u64,
        disk_bytes: u64,
    ) {
        self.all_events.get_or_insert_default().add(at, bytes, disk_bytes);
        self.events.entry(org).or_default().add(at, bytes, disk_bytes);
        for writer in writer.into_iter().flat_map(Writer::with_members) {
            self.writer_events.entry(writer).or_default().add(at, bytes, disk_bytes);
        }
    }

    /// Resets the daily counters if their day has ended by `at`.
    pub(crate) fn forget_past_day(&mut self, at: Millis) {
        if self.all_events.take_if(|all| all.day != at / DAY_MS).is_some() {
            self.writer_events = OrdMap::new();
        }
    }

    /// Returns `org`'s events so far on the day of `at`.
    pub(crate) fn events_of_org(&self, org: OrgId, at: Millis) -> EventDay {
        self.events.get(&org).copied().unwrap_or_default().for_day_of(at)
    }

    /// Returns `writer`'s events so far on the day of `at`.
    pub(crate) fn events_of_writer(&self, writer: Writer, at: Millis) -> EventDay {
        self.writer_events.get(&writer).copied().unwrap_or_default().for_day_of(at)
    }

    /// Returns the estimated disk space of all organizations' events so far on the day of `at`.
    pub fn disk_bytes_today(&self, at: Millis) -> u64 {
        self.all_events.unwrap_or_default().for_day_of(at).disk_bytes
    }
}

/// Returns the seconds from `at` until midnight UTC.
pub fn rest_of_day_s(at: Millis) -> u64 {
    (DAY_MS - at % DAY_MS).div_ceil(1000)
}
