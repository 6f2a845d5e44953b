//! Selects a page of calls and counts all of them, one summary at a time, oldest first.
//!
//! A held call has several events but is listed only once. If it was eventually allowed, it is
//! listed at that time, and otherwise at the time it was held. The scan tracks such a call as
//! "unsettled" until it reaches the event with the outcome, which may lie beyond the requested
//! period.
//!
//! A page after a cursor has no totals. Its scan covers only the stretch that holds the cursor, and
//! then earlier stretches until the page is full. If it reaches a limit on stretches first, the next
//! cursor is the oldest event that it scanned.

use std::{cmp::Reverse, collections::BTreeMap, mem};

use authrai_audit::record::Entry;
use authrai_core::{
    Millis,
    approval::ApprovalStatus,
    call::ResultKind,
    collections::Span,
    id::{ApprovalId, EventId},
    limits::APPROVAL_TTL_MAX_S,
};

use super::{
    event::{CallEvent, Decision},
    filter::{CallFilter, Condition},
    page::{Activity, Period, Place, Progress, Source, Totals},
    reader::CallReader,
};
use crate::{
    audit::{
        query::{QueryError, last_seq_before},
        source::{AuditError, Chain},
        summary::{
            counted::{Column, Counted},
            file::{Row, Summary, counts_of, key_of, stretch_of},
            result_scan::ResultScan,
            store::Summaries,
        },
    },
    limits::{ACTIVITY_SCAN_MAX_EVENTS, ACTIVITY_UNSETTLED_MAX},
};

/// Why calls could not be listed.
#[derive(Debug, thiserror::Error)]
pub enum ActivityError {
    #[error(transparent)]
    Query(#[from] QueryError),
    #[error("the period has too many held calls")]
    TooManyHeldCalls,
}

impl From<AuditError> for ActivityError {
    fn from(error: AuditError) -> Self {
        Self::Query(error.into())
    }
}

/// A held call whose approval has left the state. It counts as denied, unless a later event allows
/// it.
struct Unsettled {
    place: Place,
    /// The time after which no event can change the decision.
    until: Millis,
}

/// Accumulates the calls whose outcome is known.
struct Listing {
    filter: CallFilter,
    results: ResultScan,
    /// Only calls before this position are included in the page.
    cursor: Option<Place>,
    /// The newest calls before the cursor, unsorted. Holds up to twice `limit` between sorts.
    newest: Vec<Place>,
    limit: usize,
    totals: Totals,
}

impl Listing {
    fn add(&mut self, place: Place, decision: Decision, count: u64) {
        let results = &self.results.calls;
        let allowed = match place.source {
            Source::Event(seq) if decision == Decision::Allowed => Some(seq),
            Source::Event(_) | Source::Unwritten(_) => None,
        };
        let has_failed = allowed.is_some_and(|seq| results.has(seq, ResultKind::Error));
        self.totals.add(decision, count, has_failed);
        if !self.filter.lists(decision, || results.kind_of(allowed?)) {
            return;
        }

        self.totals.listed += 1;
        if self.cursor.is_none_or(|cursor| place < cursor) {
            self.newest.push(place);
        }
        if self.newest.len() >= 2 * self.limit {
            self.keep_newest();
        }
    }

    /// Returns whether the page is full of calls that are newer than `place`.
    fn is_full_before(&self, place: Place) -> bool {
        self.newest.iter().filter(|listed| **listed > place).count() >= self.limit
    }

    /// Sorts the calls, newest first, and drops those beyond the limit.
    fn keep_newest(&mut self) {
        // Use the stable sort, which is fast here because the calls arrive almost in order.
        self.newest.sort();
        self.newest.reverse();
        self.newest.truncate(self.limit);
    }
}

/// A query in progress. It covers only the events that existed when it started. All methods block.
pub(super) struct Scan {
    reader: CallReader,
    conditions: Vec<Condition>,
    from: Millis,
    to: Millis,
    span: Span<EventId>,
    complete_from: Option<Millis>,
    /// Where the period's first summary begins.
    first: u64,
    /// Where the current pass began: at `first`, or after a cursor, at the start of a stretch.
    start: u64,
    /// Where the next summary begins.
    next: u64,
    /// The last position that can matter.
    end: u64,
    /// How many more stretches a page after a cursor may scan.
    stretches_left: usize,
    unsettled: BTreeMap<ApprovalId, Unsettled>,
    listing: Listing,
}

impl Scan {
    /// Finds the start of the period, and the cursor.
    pub fn new(
        mut reader: CallReader,
        filter: CallFilter,
        span: Span<EventId>,
        stretches_max: usize,
    ) -> Result<Self, AuditError> {
        let chain = reader.chain().clone();
        let Period { first, last, complete_from } =
            Period::of(&chain, &filter, ACTIVITY_SCAN_MAX_EVENTS)?;
        chain.check_intact(first - 1, last)?;
        let first = stretch_of(first).max(chain.state.first_seq());
        let cursor = span.after.map(|id| Place::of_cursor(&mut reader, id)).transpose()?;

        let mut to = filter.to.unwrap_or(Millis::MAX);
        let (start, end, results) = if let Some(cursor) = cursor {
            to = to.min(cursor.at + 1);
            let mut end = last_seq_before(&chain, to)?;
            if let Source::Event(seq) = cursor.source {
                end = end.min(seq - 1);
            }
            let start = stretch_of(end).max(first);
            (start, end, results_of_stretch(&chain, &filter, start)?)
        } else {
            (first, chain.state.head.seq, ResultScan::new(&chain, first, to)?)
        };

        Ok(Self {
            reader,
            conditions: filter.conditions(),
            from: complete_from.max(filter.from).unwrap_or(0),
            to,
            span,
            complete_from,
            first,
            start,
            next: start,
            end,
            stretches_left: stretches_max,
            unsettled: BTreeMap::new(),
            listing: Listing {
                filter,
                results,
                cursor,
                newest: Vec::new(),
                // Keep one extra call to detect whether another page follows.
                limit: span.offset + span.limit + 1,
                totals: Totals::default(),
            },
        })
    }

    pub const fn chain(&self) -> &Chain {
        self.reader.chain()
    }

    /// Scans the next summary.
    pub fn advance(&mut self, summaries: &Summaries) -> Result<Progress, ActivityError> {
        if !self.listing.results.is_done() {
            self.listing.results.advance(summaries, self.reader.chain())?;
            return Ok(Progress::Unfinished);
        }

        let summary = summaries.get_until(self.chain(), self.next, self.end)?;
        let rows = summary.rows_in(self.from..Millis::MAX, self.end);
        self.scan(&summary, rows);

        let reached = rows.last().map_or(0, |row| summary.time(row));
        for (_, call) in self.unsettled.extract_if(.., |_, call| call.until < reached) {
            self.listing.add(call.place, Decision::Denied, 1);
        }
        if self.unsettled.len() > ACTIVITY_UNSETTLED_MAX {
            return Err(ActivityError::TooManyHeldCalls);
        }

        self.next = summary.bounds.last + 1;
        let is_past = reached >= self.to;
        if self.listing.cursor.is_none() {
            let is_done = (is_past && self.unsettled.is_empty()) || self.next > self.end;
            return Ok(if is_done { Progress::Done } else { Progress::Unfinished });
        }
        if self.next > self.end || stretch_of(self.next) > self.start {
            return Ok(self.leave_stretch()?);
        }
        Ok(Progress::Unfinished)
    }

    /// Settles the stretch's held calls. Unless that fills the page, moves to the previous stretch.
    fn leave_stretch(&mut self) -> Result<Progress, AuditError> {
        let mut held: Vec<_> = mem::take(&mut self.unsettled).into_iter().collect();
        held.sort_by_key(|(_, call)| Reverse(call.place));
        for (id, call) in held {
            if self.listing.is_full_before(call.place) {
                break;
            }
            if !self.reader.was_consumed(id)? {
                self.listing.add(call.place, Decision::Denied, 1);
            }
        }

        if self.listing.newest.len() >= self.listing.limit || self.start == self.first {
            return Ok(Progress::Done);
        }
        self.stretches_left -= 1;
        if self.stretches_left == 0 {
            return Ok(Progress::Done);
        }

        self.start = stretch_of(self.start - 1).max(self.first);
        self.next = self.start;
        self.listing.results = results_of_stretch(self.chain(), &self.listing.filter, self.start)?;
        Ok(Progress::Unfinished)
    }

    fn scan(&mut self, summary: &Summary, rows: &[Row]) {
        // For each filtered column, whether the filter accepts each of its keys in this summary.
        let conditions: Vec<(Column, Vec<bool>)> = self
            .conditions
            .iter()
            .map(|condition| {
                let keys = summary.keys(condition.column);
                (condition.column, keys.map(|key| condition.accepts(key)).collect())
            })
            .collect();
        let counts = summary.counts();
        let approvals: Vec<_> =
            summary.keys(Column::Approval).map(|key| key.try_into().ok().map(ApprovalId)).collect();

        for row in rows {
            let counts = counts[counts_of(row)];
            let approval = approvals[key_of(row, Column::Approval)];
            let Some(decision) = Decision::of(counts) else {
                // A row without a decision records a reviewer's denial.
                if let Some(call) = approval.and_then(|id| self.unsettled.remove(&id)) {
                    self.listing.add(call.place, Decision::Denied, 1);
                }
                continue;
            };
            if let Some(id) = approval {
                // This event replaces the one that held the call.
                self.unsettled.remove(&id);
            }

            let at = summary.time(row);
            if at >= self.to {
                continue;
            }
            if !conditions.iter().all(|(column, accepted)| accepted[key_of(row, *column)]) {
                continue;
            }

            let place = Place { at, source: Source::Event(summary.position(row)) };
            match approval {
                Some(id) if decision == Decision::Pending => self.add_held(id, place),
                Some(_) | None => self.listing.add(place, decision, counts.calls()),
            }
        }
    }

    fn add_held(&mut self, id: ApprovalId, place: Place) {
        match self.reader.status_of(id) {
            Some(ApprovalStatus::Pending | ApprovalStatus::Approved) => {
                self.listing.add(place, Decision::Pending, 1);
            }
            Some(
                ApprovalStatus::Denied
                | ApprovalStatus::Expired
                | ApprovalStatus::Canceled
                | ApprovalStatus::Stale,
            ) => {
                self.listing.add(place, Decision::Denied, 1);
            }
            // The call is listed under the later event that consumed the approval.
            Some(ApprovalStatus::Consumed) => {}
            None => {
                let until = place.at + APPROVAL_TTL_MAX_S * 1000;
                self.unsettled.insert(id, Unsettled { place, until });
            }
        }
    }

    /// Reads the page's calls.
    pub fn finish(mut self) -> Result<Activity, AuditError> {
        for call in mem::take(&mut self.unsettled).into_values() {
            self.listing.add(call.place, Decision::Denied, 1);
        }
        let unwritten = self.add_unwritten()?;
        self.listing.keep_newest();

        let stop = (self.stretches_left == 0).then(|| self.reader.id_at(self.start)).transpose()?;
        if let Some(id) = stop {
            // Unwritten denials from before the scanned stretches belong on a later page.
            let oldest = Place { at: id.minted_at_ms(), source: Source::Event(self.start) };
            self.listing.newest.retain(|place| *place >= oldest);
        }

        let mut places = self.listing.newest.iter().skip(self.span.offset);
        let mut calls = Vec::new();
        for place in places.by_ref().take(self.span.limit) {
            calls.push(match place.source {
                Source::Event(seq) => self.reader.call_at(seq)?,
                Source::Unwritten(id) => self.reader.call_in(&unwritten[&id])?,
            });
        }

        Ok(Activity {
            next: places.next().and(calls.last()).map(|call| call.event.id).or(stop),
            calls,
            search: None,
            totals: self.listing.cursor.is_none().then_some(self.listing.totals),
            complete_from: self.complete_from,
        })
    }

    /// Adds the coalesced denials that are not in the chain yet, and returns their event previews.
    fn add_unwritten(&mut self) -> Result<BTreeMap<EventId, Entry>, AuditError> {
        let chain = self.chain().clone();
        let mut previews = BTreeMap::new();

        for entry in chain.unwritten(self.from..self.to) {
            let counted =
                Counted::read(&entry.text).map_err(|reason| chain.damaged(entry.seq, reason))?;
            let is_accepted = counted.is_some_and(|counted| {
                self.conditions.iter().all(|condition| condition.is_met_by(&counted))
            });
            if is_accepted && let Some(event) = CallEvent::read(&chain, &entry)? {
                let place = Place { at: event.at, source: Source::Unwritten(event.id) };
                self.listing.add(place, event.decision, event.count);
                previews.insert(event.id, entry);
            }
        }
        Ok(previews)
    }
}

/// Returns the results that a page without totals needs for the stretch at `start`.
fn results_of_stretch(
    chain: &Chain,
    filter: &CallFilter,
    start: u64,
) -> Result<ResultScan, AuditError> {
    match filter.result {
        Some(_) => ResultScan::of_stretch(chain, start),
        None => Ok(ResultScan::empty()),
    }
}
