//! Finds calls by their recorded arguments, newest first.
//!
//! Arguments are only in the journal, so a search reads every event. One request reads a bounded
//! amount, and returns a cursor for the rest.

use std::collections::BTreeMap;

use authrai_audit::record::Entry;
use authrai_core::{Millis, audit::chain::split, call::ResultKind, collections::Span, id::EventId};
use serde::{Deserialize, de::IgnoredAny};
use serde_json::Value;

use super::{
    approval::{ApprovalEnd, ApprovalOutcome},
    event::{CallEvent, Decision},
    filter::{CallFilter, Condition},
    page::{Activity, Period, Place, Progress, Searched, Source, Totals},
    reader::CallReader,
};
use crate::{
    audit::{
        query::last_seq_before,
        source::{AuditError, Chain},
        summary::counted::Counted,
    },
    limits::{AUDIT_CHUNK_MAX_RECORDS, AUDIT_WINDOW_RECORDS},
};

/// What looking up a match's outcome counts as, in bytes read.
const MATCH_COST_BYTES: usize = 16 * 1024;

/// What a call's recorded arguments say about the text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Verdict {
    Match,
    /// These calls do not match, but their arguments were cut or not kept.
    Inconclusive(u64),
}

/// A call that the search has not ruled out.
struct Candidate {
    place: Place,
    verdict: Verdict,
}

#[derive(Deserialize)]
struct Event {
    data: Arguments,
}

#[derive(Deserialize)]
struct Arguments {
    #[serde(default)]
    arguments: BTreeMap<String, Value>,
    truncated_arguments: Option<IgnoredAny>,
    /// Only missing from denials that were summarized.
    tool: Option<IgnoredAny>,
}

/// The text to find, in lowercase.
struct Needle {
    plain: String,
    /// As it appears within a list or an object, which is recorded as JSON.
    escaped: String,
}

impl Needle {
    fn new(text: &str) -> Self {
        let plain = lowercase(text);
        Self { escaped: plain.replace('\\', r"\\").replace('"', r#"\""#), plain }
    }

    fn is_in(&self, value: &Value) -> bool {
        let text = match value {
            Value::String(text) => lowercase(text),
            literal => literal.to_string(),
        };
        text.contains(&self.plain) || text.contains(&self.escaped)
    }
}

/// Unlike [`str::to_lowercase`], this does not depend on a letter's place in a word.
fn lowercase(text: &str) -> String {
    text.to_lowercase().replace('ς', "σ")
}

/// A search in progress. All methods block.
pub(super) struct Search {
    reader: CallReader,
    filter: CallFilter,
    conditions: Vec<Condition>,
    needle: Needle,
    limit: usize,
    period: Period,
    /// The newest position that has not been searched.
    last: u64,
    /// The bytes that this request may still read.
    budget: usize,
    /// The coalesced denials that are not in the chain yet and have not been reached, oldest first.
    unwritten: Vec<(Candidate, Entry)>,
    page: Activity,
    totals: Totals,
    searched: Searched,
}

impl Search {
    pub fn new(
        mut reader: CallReader,
        filter: CallFilter,
        span: Span<EventId>,
        budget: usize,
    ) -> Result<Self, AuditError> {
        let chain = reader.chain().clone();
        let period = Period::of(&chain, &filter, u64::MAX)?;
        let cursor = span.after.map(|id| Place::of_cursor(&mut reader, id)).transpose()?;
        let last = match cursor {
            None => period.last,
            Some(Place { source: Source::Event(seq), .. }) => seq - 1,
            Some(Place { source: Source::Unwritten(_), at }) => last_seq_before(&chain, at + 1)?,
        };

        let times = filter.from.unwrap_or(0)..filter.to.unwrap_or(Millis::MAX);
        let mut search = Self {
            reader,
            conditions: filter.conditions(),
            needle: Needle::new(filter.argument.as_deref().unwrap_or_default()),
            filter,
            limit: span.limit,
            period,
            last: last.min(period.last),
            budget,
            unwritten: Vec::new(),
            page: Activity { complete_from: period.complete_from, ..Activity::default() },
            totals: Totals::default(),
            searched: Searched::default(),
        };

        for entry in chain.unwritten(times) {
            if let Some(found) = search.examine(entry.seq, &entry.text)?
                && let Some(event) = CallEvent::read(&chain, &entry)?
            {
                let place = Place { at: event.at, source: Source::Unwritten(event.id) };
                if cursor.is_none_or(|cursor| place < cursor) {
                    search.unwritten.push((Candidate { place, ..found }, entry));
                }
            }
        }
        search.unwritten.sort_by_key(|(candidate, _)| candidate.place);
        Ok(search)
    }

    const fn chain(&self) -> &Chain {
        self.reader.chain()
    }

    /// Searches the next window of events.
    pub fn advance(&mut self) -> Result<Progress, AuditError> {
        if self.last < self.period.first {
            self.visit_unwritten(None)?;
            return Ok(Progress::Done);
        }

        let first = self.period.first.max(self.last.saturating_sub(AUDIT_WINDOW_RECORDS as u64));
        for candidate in self.candidates(first)?.into_iter().rev() {
            self.visit_unwritten(Some(candidate.place))?;
            if self.page.next.is_none() {
                self.visit(&candidate, None)?;
            }
            if self.page.next.is_some() {
                return Ok(Progress::Done);
            }
        }

        let id = self.reader.id_at(first)?;
        let place = Place { at: id.minted_at_ms(), source: Source::Event(first) };
        self.visit_unwritten(Some(place))?;
        if self.page.next.is_some() {
            return Ok(Progress::Done);
        }

        self.reach(place);
        if self.budget == 0 && self.last >= self.period.first {
            self.page.next = Some(id);
            return Ok(Progress::Done);
        }
        Ok(Progress::Unfinished)
    }

    pub fn finish(self) -> Activity {
        let Period { first, last, .. } = self.period;
        let percent = match self.page.next {
            Some(_) => (last.saturating_sub(self.last) * 100 / (last + 1 - first).max(1)).min(99),
            None => 100,
        };
        Activity {
            search: Some(Searched { percent, ..self.searched }),
            totals: Some(self.totals),
            ..self.page
        }
    }

    /// Reads the unsearched events from position `first` on. Only the matches are verified later,
    /// as the journal's checksums detect damage.
    fn candidates(&mut self, first: u64) -> Result<Vec<Candidate>, AuditError> {
        let chain = self.chain().clone();
        chain.check_intact(first - 1, self.last)?;

        let mut candidates = Vec::new();
        let mut next = first;
        while next <= self.last {
            let wanted = AUDIT_CHUNK_MAX_RECORDS.min((self.last - next + 1) as usize);
            for (seq, record) in chain.read(next, wanted)? {
                let (_, text) =
                    split(&record).map_err(|error| chain.damaged(seq, error.to_string()))?;
                candidates.extend(self.examine(seq, text)?);
                self.budget = self.budget.saturating_sub(text.len());
                next = seq + 1;
            }
        }
        Ok(candidates)
    }

    fn examine(&self, seq: u64, text: &str) -> Result<Option<Candidate>, AuditError> {
        // Events that do not parse this way are not calls.
        let Ok(Event { data }) = serde_json::from_str(text) else { return Ok(None) };
        let is_match = data.arguments.values().any(|value| self.needle.is_in(value));
        let may_be_summary = data.tool.is_none() && text.contains("summarized");
        if !is_match && data.truncated_arguments.is_none() && !may_be_summary {
            return Ok(None);
        }

        let counted = Counted::read(text).map_err(|reason| self.chain().damaged(seq, reason))?;
        let Some(call) = counted.filter(|event| event.counts.calls() > 0) else { return Ok(None) };
        if !self.conditions.iter().all(|condition| condition.is_met_by(&call)) {
            return Ok(None);
        }

        Ok(Some(Candidate {
            place: Place { at: call.at, source: Source::Event(seq) },
            verdict: if is_match {
                Verdict::Match
            } else {
                Verdict::Inconclusive(call.counts.calls())
            },
        }))
    }

    /// Visits the unwritten denials that are newer than `place`, until the page is full.
    fn visit_unwritten(&mut self, place: Option<Place>) -> Result<(), AuditError> {
        while self.page.next.is_none()
            && let Some((candidate, entry)) =
                self.unwritten.pop_if(|(candidate, _)| Some(candidate.place) > place)
        {
            self.visit(&candidate, Some(&entry))?;
        }
        Ok(())
    }

    /// Counts a candidate, lists it if it matches, and sets the cursor if that fills the page.
    fn visit(&mut self, candidate: &Candidate, preview: Option<&Entry>) -> Result<(), AuditError> {
        self.reach(candidate.place);
        if let Verdict::Inconclusive(calls) = candidate.verdict {
            self.searched.inconclusive += calls;
            return Ok(());
        }

        let call = match preview {
            Some(entry) => self.reader.call_in(entry)?,
            None => self.reader.call_at(self.last + 1)?,
        };
        self.budget = self.budget.saturating_sub(MATCH_COST_BYTES);

        // A held call that ran is listed under the event that allowed it.
        let is_consumed =
            matches!(call.approval, Some(ApprovalOutcome::Ended(ApprovalEnd::Consumed(_))));
        if is_consumed && call.event.decision == Decision::Pending {
            return Ok(());
        }

        let result = call.result.map(|result| result.reported.kind);
        self.totals.add(call.decision, call.event.count, result == Some(ResultKind::Error));
        if self.filter.lists(call.decision, || result) {
            self.totals.listed += 1;
            if self.page.calls.len() + 1 == self.limit {
                self.page.next = Some(call.event.id);
            }
            self.page.calls.push(call);
        }
        Ok(())
    }

    /// Records that everything from `place` on has been searched.
    fn reach(&mut self, place: Place) {
        self.searched.from = Some(place.at);
        if let Source::Event(seq) = place.source {
            self.last = seq - 1;
        }
    }
}
