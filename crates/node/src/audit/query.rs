//! Paginated audit log queries, in ascending or descending order.
//!
//! `from`, `to` and `token` narrow the range of positions, since timestamps never decrease within a
//! chain. All other filters use the journal's posting lists, which give the positions of the events
//! with each tag. Only `token` queries read events that might not match.
//!
//! Each page has a scan budget of [`AUDIT_SCAN_MAX_RECORDS`]. A page that ends early returns
//! [`Page::next_seq`], and a client that continues from there sees every match exactly once. An
//! offset beyond the budget is rejected. Queries cover retained events only, and fail if they refer
//! to a pruned position.
//!
//! A lost event might match any filter, so gaps are never skipped silently. A page ends before a
//! gap, and the request for the next page fails.

use authrai_audit::record::Entry;
use authrai_core::{
    audit::tags::{about_tags, actor_tag, agent_tag, name_tag, request_tag, scope_tags, tool_tag},
    collections::Span,
    id::{AgentId, ResourceId, TokenId},
    limits::TTL_MAX_S,
    rfc3339,
    spelling::current::target_tag,
};

use super::{
    gap::Gap,
    issuance,
    selection::{Key, Order, Selection, Step},
    source::{AuditError, Chain, EventReader},
};
use crate::limits::{AUDIT_SCAN_MAX_RECORDS, AUDIT_TOKEN_SLACK_S, PAGE_MAX_BYTES};

/// The batch size for descending scans, needed because the journal is only fast to read forward.
const READ_TOGETHER_RECORDS: usize = 16;

/// A query's conditions. An event must match all of them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Filter {
    /// The distinct event names to match. Empty matches all.
    pub events: Vec<&'static str>,
    /// Matches events in the history of the object with this id. Use `token` for tokens.
    pub about: Option<String>,
    /// The agent that the event concerns.
    pub agent: Option<AgentId>,
    /// The token that the event concerns.
    pub token: Option<TokenId>,
    /// The id of the actor that caused the event.
    pub actor: Option<String>,
    /// The resource that the event concerns.
    pub resource: Option<ResourceId>,
    /// A `target_service`, in any equivalent spelling.
    pub target: Option<String>,
    /// Matches events whose scopes cover this scope.
    pub scope: Option<String>,
    /// Matches events about calls to this tool.
    pub tool: Option<String>,
    /// The request that caused the event.
    pub request_id: Option<String>,
    /// Earliest time, in milliseconds since the Unix epoch.
    pub from_ms: Option<u64>,
    /// End of the time range (exclusive), in milliseconds since the Unix epoch.
    pub to_ms: Option<u64>,
    /// Matches events after this sequence number. The query fails if any of them was pruned.
    pub after_seq: Option<u64>,
}

impl Filter {
    /// Translates the filter into conditions on `chain`'s posting lists.
    fn conditions(&self, chain: &Chain) -> Result<Vec<Vec<Key>>, AuditError> {
        let tags: [Vec<Vec<u8>>; 9] = [
            self.events.iter().copied().map(name_tag).collect(),
            self.agent.into_iter().map(agent_tag).collect(),
            self.about.as_deref().map_or_default(about_tags),
            self.actor.iter().map(|actor| actor_tag(actor)).collect(),
            self.resource.map_or_default(|id| about_tags(&id.to_string())),
            self.target.iter().map(|target| target_tag(target)).collect(),
            self.scope.as_deref().map_or_default(scope_tags),
            self.tool.iter().map(|tool| tool_tag(tool)).collect(),
            self.request_id.iter().map(|id| request_tag(id)).collect(),
        ];

        let mut conditions: Vec<_> = tags
            .into_iter()
            .filter(|tags| !tags.is_empty())
            .map(|tags| tags.into_iter().map(Key::Tag).collect())
            .collect();
        if let Some(token) = self.token {
            let near = first_seq_at(chain, token.minted_at_ms())?;
            conditions.extend(issuance::conditions(chain, token, near)?);
        }
        Ok(conditions)
    }

    /// Whether a page can spend its whole budget on events that do not match.
    pub(super) fn is_costly(&self) -> bool {
        let texts =
            [&self.about, &self.actor, &self.target, &self.scope, &self.tool, &self.request_id];
        let conditions = texts.into_iter().flatten().count()
            + usize::from(self.agent.is_some())
            + usize::from(self.resource.is_some())
            + usize::from(!self.events.is_empty());
        self.token.is_some() || conditions > 1
    }

    /// The time range of possible matches: inclusive start, exclusive end.
    fn times(&self) -> (Option<u64>, Option<u64>) {
        let Some(token) = self.token else { return (self.from_ms, self.to_ms) };

        let slack_ms = AUDIT_TOKEN_SLACK_S * 1_000;
        let earliest = token.minted_at_ms().saturating_sub(slack_ms);
        let latest = token.minted_at_ms() + TTL_MAX_S * 1_000 + slack_ms;

        let from = self.from_ms.map_or(earliest, |from| from.max(earliest));
        let to = self.to_ms.map_or(latest, |to| to.min(latest));
        (Some(from), Some(to))
    }
}

/// One page of events.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Page {
    /// In the requested order.
    pub events: Vec<Entry>,
    /// The total number of matches, or `None` if they were not counted.
    pub total: Option<u64>,
    /// The cursor for the next page, or `None` after the last match. A page may be short if it
    /// reaches [`PAGE_MAX_BYTES`], or even empty if it hits the scan limit.
    pub next_seq: Option<u64>,
    /// The chain's first retained event.
    pub first_seq: u64,
}

/// Why a query failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum QueryError {
    /// The audit log could not be read.
    #[error(transparent)]
    Audit(#[from] AuditError),
    /// Skipping to the offset would exceed the scan limit.
    #[error("the offset is too large for this filter")]
    OffsetTooDeep,
}

/// Returns the matches in `span`, whose ids are sequence numbers.
pub fn page(
    chain: Chain,
    filter: &Filter,
    order: Order,
    span: Span<u64>,
) -> Result<Page, QueryError> {
    let first_seq = chain.state.first_seq();
    let mut filter = filter.clone();
    if let Some(cursor) = span.after {
        chain.check_kept_after(cursor)?;
        if order == Order::Ascending {
            // Clients resend `after_seq` with each page. That position may have been pruned since
            // the first page, which is harmless because the cursor is already past it.
            filter.after_seq = filter.after_seq.map(|after| after.max(first_seq - 1));
        }
    }

    let mut search = Search::for_page(chain, &filter, order, &span)?;
    let total = match search.total {
        Total::Selected => search.selection.total()?,
        Total::Known(total) => Some(total),
        Total::Unknown => None,
    };
    search.selection.start(order, span.after);
    if order == Order::Descending && filter.token.is_some() {
        search.read_together = READ_TOGETHER_RECORDS;
    }

    let mut budget = AUDIT_SCAN_MAX_RECORDS;
    if !search.skip(span.offset as u64, &mut budget)? {
        return Err(QueryError::OffsetTooDeep);
    }
    let (events, stopped) = search.take(span.limit, PAGE_MAX_BYTES, &mut budget)?;

    let last = search.last_examined;
    let has_more = match stopped {
        _ if search.gap.is_some() => true,
        Some(SearchStep::End) => false,
        Some(_) => true,
        None => search.has_more(&mut budget)?,
    };
    Ok(Page { events, total, next_seq: has_more.then_some(last), first_seq })
}

/// How to count a search's matches.
#[derive(Clone, Copy)]
enum Total {
    Selected,
    Known(u64),
    Unknown,
}

/// Iterates over the events that match a filter, up to the head of its [`Chain`].
pub struct Search {
    pub reader: EventReader,
    selection: Selection,
    total: Total,
    /// The gap that cuts the search short.
    pub(super) gap: Option<Gap>,
    /// How many selected events to read per batch.
    read_together: usize,
    /// Events read but not yet examined, in reverse order so that `pop` returns the next one.
    unexamined: Vec<Entry>,
    token: Option<String>,
    /// Sequence number of the last examined event.
    last_examined: u64,
}

/// The result of [`Search::next`].
pub enum SearchStep {
    /// The next match.
    Match(Entry),
    /// No match is left.
    End,
    /// The budget ran out before a match was found.
    BudgetSpent,
}

impl Search {
    /// Starts before the first match.
    pub fn new(chain: Chain, filter: &Filter) -> Result<Self, AuditError> {
        Self::for_page(chain, filter, Order::Ascending, &Span::new(0, 0))
    }

    /// Selects the matches up to the first gap that a page starting at `span` would reach.
    fn for_page(
        chain: Chain,
        filter: &Filter,
        order: Order,
        span: &Span<u64>,
    ) -> Result<Self, AuditError> {
        let (from, to) = filter.times();
        let mut after = filter.after_seq.unwrap_or(chain.state.pruned.seq);
        chain.check_kept_after(after)?;
        if let Some(from) = from {
            after = after.max(first_seq_at(&chain, from)? - 1);
        }
        let mut last = match to {
            Some(to) => last_seq_before(&chain, to)?,
            None => chain.state.head.seq,
        };
        let conditions = filter.conditions(&chain)?;

        let is_unfiltered = conditions.is_empty() && filter.token.is_none();
        // The index counts one condition, but the matches of several have to be visited.
        let is_recount = span.after.is_some() && conditions.len() > 1;
        let total = if is_unfiltered {
            Total::Known(last.saturating_sub(after))
        } else if is_recount || filter.token.is_some() || chain.check_intact(after, last).is_err() {
            Total::Unknown
        } else {
            Total::Selected
        };

        // Only an unfiltered query can use its offset to skip a gap. With a filter, there is no way
        // to know how many of the lost events would have matched.
        let skipped = if is_unfiltered { span.offset as u64 } else { 0 };
        let gap = match order {
            Order::Ascending => {
                let start = after.max(span.after.unwrap_or(0)).saturating_add(skipped);
                let gap = chain.gaps_in(start, last).next();
                last = gap.map_or(last, |gap| after.max(gap.first - 1));
                gap
            }
            Order::Descending => {
                let start = span.after.map_or(last, |cursor| last.min(cursor.saturating_sub(1)));
                let gap = chain.gaps_in(after, start.saturating_sub(skipped)).next_back();
                after = gap.map_or(after, |gap| last.min(gap.last));
                gap
            }
        };

        Ok(Self {
            reader: EventReader::new(chain.clone()),
            selection: Selection::new(chain, conditions, after, last)?,
            total,
            gap,
            read_together: 1,
            unexamined: Vec::new(),
            token: filter.token.map(|id| id.to_string()),
            last_examined: after,
        })
    }

    /// Returns the next match. Subtracts the records that it reads from `budget`.
    fn next(&mut self, budget: &mut u64) -> Result<SearchStep, AuditError> {
        loop {
            if *budget == 0 {
                return Ok(SearchStep::BudgetSpent);
            }
            if self.unexamined.is_empty()
                && let Some(through) = self.read(budget)?
            {
                self.last_examined = through;
                return Ok(SearchStep::BudgetSpent);
            }

            let Some(entry) = self.unexamined.pop() else { return Ok(SearchStep::End) };
            let seq = entry.seq;
            self.last_examined = seq;
            if self.matches(&entry).map_err(|what| self.reader.chain.damaged(seq, what))? {
                return Ok(SearchStep::Match(entry));
            }
        }
    }

    /// Reads the next selected events into `unexamined`. Returns `None`, unless the budget runs out
    /// before any event is found. In that case, returns the last position that was scanned.
    fn read(&mut self, budget: &mut u64) -> Result<Option<u64>, AuditError> {
        let mut seqs = Vec::new();
        while seqs.len() < self.read_together {
            match self.selection.next(budget)? {
                Step::At(seq) => seqs.push(seq),
                Step::Paused(through) if seqs.is_empty() => return Ok(Some(through)),
                Step::Paused(_) | Step::End => break,
            }
        }

        let before = self.reader.records_read;
        for seq in seqs.into_iter().rev() {
            self.unexamined.push(self.reader.entry(seq)?);
        }
        *budget = budget.saturating_sub(self.reader.records_read - before);
        Ok(None)
    }

    /// Returns up to `records_max` matches, stopping once `bytes_max` is reached. If the search
    /// stopped before either limit, also returns the step that stopped it. Fails if the search
    /// reaches a gap without finding a match.
    pub fn take(
        &mut self,
        records_max: usize,
        bytes_max: usize,
        budget: &mut u64,
    ) -> Result<(Vec<Entry>, Option<SearchStep>), AuditError> {
        let mut entries = Vec::new();
        let mut bytes = 0;

        while entries.len() < records_max && bytes < bytes_max {
            match self.next(budget)? {
                SearchStep::Match(entry) => {
                    bytes += entry.text.len();
                    entries.push(entry);
                }
                SearchStep::End
                    if entries.is_empty()
                        && let Some(gap) = self.gap =>
                {
                    return Err(AuditError::Lost(gap));
                }
                stopped => return Ok((entries, Some(stopped))),
            }
        }
        Ok((entries, None))
    }

    /// Returns whether another match follows, or true if the budget runs out first.
    fn has_more(&mut self, budget: &mut u64) -> Result<bool, AuditError> {
        if self.token.is_none() {
            return Ok(self.selection.next(budget)? != Step::End);
        }
        Ok(!matches!(self.next(budget)?, SearchStep::End))
    }

    /// Skips the given number of matches. Returns false if the budget runs out first.
    fn skip(&mut self, matches: u64, budget: &mut u64) -> Result<bool, AuditError> {
        if self.token.is_none() {
            return self.selection.skip(matches, budget);
        }

        for _ in 0..matches {
            match self.next(budget)? {
                SearchStep::Match(_) => {}
                SearchStep::End => break,
                SearchStep::BudgetSpent => return Ok(false),
            }
        }
        Ok(true)
    }

    fn matches(&self, entry: &Entry) -> Result<bool, String> {
        Ok(self.token.is_none() || entry.fields()?.token_id == self.token)
    }
}

/// Returns the chain's first event at or after `at_ms`, or the position after the head if there is
/// none. If that might be a lost event, returns the start of its gap.
pub(super) fn first_seq_at(chain: &Chain, at_ms: u64) -> Result<u64, AuditError> {
    let mut reader = EventReader::new(chain.clone());
    let mut low = chain.state.first_seq();
    let mut high = chain.state.head.seq + 1;

    while low < high {
        let middle = low + (high - low) / 2;
        if time_of(&mut reader, middle)? < at_ms {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    Ok(low)
}

/// Returns the last event older than `at_ms`. If that might be a lost event, returns the end of its
/// gap.
pub(super) fn last_seq_before(chain: &Chain, at_ms: u64) -> Result<u64, AuditError> {
    let next = first_seq_at(chain, at_ms)?;
    Ok(chain.gap_at(next).map_or(next - 1, |gap| gap.last.min(chain.state.head.seq)))
}

/// Returns the timestamp of event `seq`, in milliseconds since the Unix epoch. For a lost event,
/// returns an upper bound.
pub(super) fn time_of(reader: &mut EventReader, mut seq: u64) -> Result<u64, AuditError> {
    let entry = loop {
        match reader.entry(seq) {
            Err(AuditError::Lost(gap)) if gap.last < reader.chain.state.head.seq => {
                seq = gap.last + 1;
            }
            Err(AuditError::Lost(_)) => return Ok(reader.chain.clock),
            entry => break entry?,
        }
    };

    let at = entry.fields().map_err(|what| reader.chain.damaged(seq, what))?.at;
    rfc3339::parse_ms(&at).ok_or_else(|| reader.chain.damaged(seq, format!("its time is {at:?}")))
}
