//! Previews of events that are not in the chain yet.
//!
//! Repeated denials are coalesced into a series, which is written later as one `token.denied` or
//! `call.denied` event. A preview of that event lets statistics and replays include a denial as
//! soon as its response is sent.

use std::ops::Range;

use authrai_audit::record::Entry;
use authrai_core::{Millis, rfc3339, token::DenialSeries};
use serde_json::json;

use super::source::Chain;

impl Chain {
    /// Returns a preview for each series whose latest denial is in `period`, oldest first. Previews
    /// have no hashes, and reuse the sequence number of the series' original denial.
    pub(super) fn unwritten(
        &self,
        period: Range<Millis>,
    ) -> impl DoubleEndedIterator<Item = Entry> {
        let mut unwritten: Vec<_> = self
            .denials
            .unwritten(self.tenant)
            .filter(|series| period.contains(&series.last_at))
            .collect();
        unwritten.sort_by_key(|series| series.last_at);
        unwritten.into_iter().map(|series| preview(series))
    }
}

fn preview(series: &DenialSeries) -> Entry {
    let mut event = json!({
        "at": rfc3339::millis(series.last_at),
        "event": if series.is_of_calls { "call.denied" } else { "token.denied" },
        "agent_id": series.agent.to_string(),
        "data": series.event_data(),
    });
    if let Some(policy) = series.policy {
        event["policy_id"] = policy.to_string().into();
    }

    let seq = series.first_seq.unwrap_or_default();
    Entry { seq, prev_hash: [0; 32], hash: [0; 32], text: event.to_string() }
}
