//! Counts of an organisation's usage that follow from no record.

use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use super::Period;
use crate::{Millis, id::OrgId};

const DAY_MS: u64 = 86_400_000;

/// Tokens that an organisation was issued in a month.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenCount {
    /// The month in which the tokens were issued.
    pub period: Period,
    /// The number of tokens.
    pub tokens: u64,
}

/// The bytes of an organisation's audit events on a day.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct EventDay {
    /// The day, UTC, counted from 1970-01-01.
    pub day: u64,
    /// The bytes of the events' records in the journal.
    pub bytes: u64,
}

/// Counts that follow from no record.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct UsageCounts {
    /// The count of the month of each organisation's latest token.
    pub(crate) tokens: OrdMap<OrgId, TokenCount>,
    /// The count of the day of each organisation's latest event.
    pub(crate) events: OrdMap<OrgId, EventDay>,
}

impl UsageCounts {
    pub(super) fn tokens_in(&self, org: OrgId, period: Period) -> u64 {
        let count = self.tokens.get(&org).filter(|count| count.period == period);
        count.map_or(0, |count| count.tokens)
    }

    /// Returns the count of tokens after one more token at `at`.
    pub(crate) fn with_one_more_token(&self, org: OrgId, at: Millis) -> TokenCount {
        let period = Period::of(at);
        TokenCount { period, tokens: self.tokens_in(org, period).saturating_add(1) }
    }

    pub(super) fn count_event_bytes(&mut self, org: OrgId, at: Millis, bytes: u64) {
        let bytes = self.event_bytes(org, at).saturating_add(bytes);
        self.events.insert(org, EventDay { day: at / DAY_MS, bytes });
    }

    /// Returns the bytes of the events of `org` so far on the day of `at`.
    pub(crate) fn event_bytes(&self, org: OrgId, at: Millis) -> u64 {
        let day = self.events.get(&org).filter(|known| known.day == at / DAY_MS);
        day.map_or(0, |day| day.bytes)
    }
}

/// Returns the seconds until the end of the day of `at`, UTC.
pub(crate) fn rest_of_day_s(at: Millis) -> u64 {
    (DAY_MS - at % DAY_MS).div_ceil(1000)
}
