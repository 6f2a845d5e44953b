//! Selects a page of calls and counts all of them, one summary at a time, oldest first.
//!
//! A held call has several events but is listed only once. If it was eventually allowed, it is
//! listed at that time, and otherwise at the time it was held. The scan tracks such a call as
//! "unsettled" until it reaches the event with the outcome, which may lie beyond the requested
//! period.

use std::collections::BTreeMap;

use authrai_audit::record::Entry;
use authrai_core::{
    Millis,
    approval::ApprovalStatus,
    collections::Span,
    id::{AgentId, ApprovalId, EventId, PersonId, PolicyId, ResourceId},
    limits::APPROVAL_TTL_MAX_S,
};

use super::{
    event::{CallEvent, Decision},
    reader::{CallReader, RecordedCall},
};
use crate::{
    audit::{
        query::{QueryError, first_seq_at, last_seq_before, time_of},
        source::{AuditError, Chain, EventReader},
        summary::{
            counted::{Column, Counted, Dimension},
            file::{Row, Summary, counts_of, key_of, stretch_of},
            store::Summaries,
        },
    },
    limits::{ACTIVITY_SCAN_MAX_EVENTS, ACTIVITY_UNSETTLED_MAX},
};

/// Which calls to list. A call must meet all conditions.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CallFilter {
    pub agent: Option<AgentId>,
    /// The person for whom the agent acted.
    pub person: Option<PersonId>,
    pub resource: Option<ResourceId>,
    pub tool: Option<String>,
    /// The policy with the deciding rule.
    pub policy: Option<PolicyId>,
    /// Filters the listed calls only. [`Totals`] still counts calls with any decision.
    pub decision: Option<Decision>,
    pub from: Option<Millis>,
    /// Exclusive.
    pub to: Option<Millis>,
}

/// The number of calls per decision. Coalesced denials are counted individually.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Totals {
    pub allowed: u64,
    pub denied: u64,
    pub throttled: u64,
    pub pending: u64,
}

/// One page of calls.
#[derive(Debug)]
pub struct Activity {
    /// Newest first.
    pub calls: Vec<RecordedCall>,
    pub has_more: bool,
    /// The number of entries on all pages. Coalesced denials count as one entry.
    pub total: u64,
    pub totals: Totals,
    /// The time from which the results are complete. Set if earlier events were pruned or were left
    /// out because of the scan limit.
    pub complete_from: Option<Millis>,
}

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

/// Whether a scan has summaries left.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Progress {
    Unfinished,
    Done,
}

/// A call's place in the list, which is ordered by time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    at: Millis,
    source: Source,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Source {
    /// The event at this position.
    Event(u64),
    /// The provisional ID of coalesced denials that are not in the chain yet.
    Unwritten(EventId),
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
    decision: Option<Decision>,
    /// Only calls before this position are included in the page.
    cursor: Option<Place>,
    /// The newest calls before the cursor, unsorted. Holds up to twice `limit` between sorts.
    newest: Vec<Place>,
    limit: usize,
    total: u64,
    totals: Totals,
}

impl Listing {
    fn add(&mut self, place: Place, decision: Decision, count: u64) {
        match decision {
            Decision::Allowed => self.totals.allowed += count,
            Decision::Denied => self.totals.denied += count,
            Decision::Throttled => self.totals.throttled += count,
            Decision::Pending => self.totals.pending += count,
        }
        if self.decision.is_some_and(|filter| filter != decision) {
            return;
        }

        self.total += 1;
        if self.cursor.is_none_or(|cursor| place < cursor) {
            self.newest.push(place);
        }
        if self.newest.len() >= 2 * self.limit {
            self.keep_newest();
        }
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
    /// The keys that a call must have.
    keys: Vec<(Column, Vec<u8>)>,
    from: Millis,
    to: Millis,
    span: Span<EventId>,
    complete_from: Option<Millis>,
    /// Where the next summary begins.
    next: u64,
    unsettled: BTreeMap<ApprovalId, Unsettled>,
    listing: Listing,
}

impl Scan {
    /// Finds the start of the period, and the cursor.
    pub fn new(
        mut reader: CallReader,
        filter: CallFilter,
        span: Span<EventId>,
    ) -> Result<Self, AuditError> {
        let chain = reader.chain().clone();
        let to = filter.to.unwrap_or(Millis::MAX);
        let (first, complete_from) = start_of(&chain, &filter)?;

        let keys = [
            filter.agent.map(|id| (Dimension::Agent.into(), id.0.to_vec())),
            filter.person.map(|id| (Column::Person, id.0.to_vec())),
            filter.policy.map(|id| (Dimension::Policy.into(), id.to_string().into_bytes())),
            filter.resource.map(|id| (Dimension::Resource.into(), id.to_string().into_bytes())),
            filter.tool.map(|tool| (Dimension::Tool.into(), tool.into_bytes())),
        ];
        let cursor = span.after.map(|id| place_of(&mut reader, id));

        Ok(Self {
            reader,
            keys: keys.into_iter().flatten().collect(),
            from: complete_from.max(filter.from).unwrap_or(0),
            to,
            span,
            complete_from,
            next: stretch_of(first).max(chain.state.first_seq()),
            unsettled: BTreeMap::new(),
            listing: Listing {
                decision: filter.decision,
                cursor: cursor.transpose()?,
                newest: Vec::new(),
                // Keep one extra call to detect whether another page follows.
                limit: span.offset + span.limit + 1,
                total: 0,
                totals: Totals::default(),
            },
        })
    }

    pub const fn chain(&self) -> &Chain {
        self.reader.chain()
    }

    /// Scans the next summary.
    pub fn advance(&mut self, summaries: &Summaries) -> Result<Progress, ActivityError> {
        let head = self.chain().state.head.seq;
        let summary = summaries.get(self.chain(), self.next)?;
        let rows = summary.rows_in(self.from..Millis::MAX, head);
        self.scan(&summary, rows);

        let reached = rows.last().map_or(0, |row| summary.time(row));
        for (_, call) in self.unsettled.extract_if(.., |_, call| call.until < reached) {
            self.listing.add(call.place, Decision::Denied, 1);
        }
        if self.unsettled.len() > ACTIVITY_UNSETTLED_MAX {
            return Err(ActivityError::TooManyHeldCalls);
        }

        self.next = summary.bounds.last + 1;
        let is_past = reached >= self.to && self.unsettled.is_empty();
        Ok(if is_past || self.next > head { Progress::Done } else { Progress::Unfinished })
    }

    fn scan(&mut self, summary: &Summary, rows: &[Row]) {
        // For each filtered column, whether the filter accepts each of its keys in this summary.
        let conditions: Vec<(Column, Vec<bool>)> = self
            .keys
            .iter()
            .map(|(column, expected)| {
                (*column, summary.keys(*column).map(|key| key == expected).collect())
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
        for call in std::mem::take(&mut self.unsettled).into_values() {
            self.listing.add(call.place, Decision::Denied, 1);
        }
        let unwritten = self.add_unwritten()?;
        self.listing.keep_newest();

        let mut places = self.listing.newest.iter().skip(self.span.offset);
        let mut calls = Vec::new();
        for place in places.by_ref().take(self.span.limit) {
            calls.push(match place.source {
                Source::Event(seq) => self.reader.call_at(seq)?,
                Source::Unwritten(id) => self.reader.call_in(&unwritten[&id])?,
            });
        }

        Ok(Activity {
            calls,
            has_more: places.next().is_some(),
            total: self.listing.total,
            totals: self.listing.totals,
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
                self.keys.iter().all(|(column, expected)| counted.key(*column) == expected)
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

/// Returns the first position to scan. If pruning or the scan limit cuts off the start of the
/// period, also returns the timestamp at that position.
fn start_of(chain: &Chain, filter: &CallFilter) -> Result<(u64, Option<Millis>), AuditError> {
    let requested = match filter.from {
        Some(from) => first_seq_at(chain, from)?,
        None => chain.state.first_seq(),
    };
    let last = match filter.to {
        Some(to) => last_seq_before(chain, to)?,
        None => chain.state.head.seq,
    };
    let first = requested.max(last.saturating_sub(ACTIVITY_SCAN_MAX_EVENTS));
    chain.check_intact(first - 1, last)?;

    let follows_pruned = first > 1 && first == chain.state.first_seq();
    if first == requested && !follows_pruned {
        return Ok((first, None));
    }

    // Pruning appends an event, so a pruned chain is never empty.
    let at = time_of(&mut EventReader::new(chain.clone()), first)?;
    Ok((first, Some(at)))
}

/// Returns a cursor's place in the list. An ID that matches no event is assumed to be provisional.
fn place_of(reader: &mut CallReader, id: EventId) -> Result<Place, AuditError> {
    let source = match reader.find_written(id)? {
        Some(event) => Source::Event(event.seq),
        None => Source::Unwritten(id),
    };
    Ok(Place { at: id.minted_at_ms(), source })
}
