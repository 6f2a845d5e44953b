//! Activity: the tool calls in the audit log, whichever entry point they used.
//!
//! The `scan` module selects a page from the summary files and computes the totals in the same
//! pass, so the page and the totals always agree. The `reader` module reads only that page's events
//! from the journal. For each call, it adds how the approval ended (`approval`), the deciding rule
//! as it was at the time (`rules`), and the result (`results`). Summaries have no arguments, so the
//! `search` module reads the journal instead.

mod approval;
mod event;
mod filter;
mod page;
mod reader;
mod resources;
mod results;
mod rules;
mod scan;
mod search;
#[cfg(test)]
mod tests;

use authrai_core::{
    approval::{Approval, ApprovalStatus},
    collections::Span,
    id::{EventId, Tenant},
};

use super::{
    log::AuditLog,
    query::QueryError,
    source::{AuditError, EventReader},
    stats::STEP_COST,
};
use crate::limits::{
    ACTIVITY_OFFSET_MAX, ACTIVITY_RESULT_MAX_STRETCHES, ACTIVITY_SEARCH_MAX_BYTES,
    AUDIT_CHUNK_MAX_RECORDS, AUDIT_SCAN_MAX_RECORDS,
};
use page::Progress;
use reader::CallReader;
use results::ResultReader;
use scan::Scan;
use search::Search;

pub use approval::{ApprovalEnd, ApprovalOutcome};
pub use event::{CallData, CallEvent, Decision};
pub use filter::{CallFilter, ResultFilter};
pub use page::{Activity, Searched, Totals};
pub use reader::{RecordedCall, StatusOf};
pub use resources::DeletedResource;
pub use results::RecordedResult;
pub use rules::{DecidingRule, RuleText};
pub use scan::ActivityError;

/// The fair queue cost of reading a page of calls. An audit query with several filters costs the
/// same.
const READ_COST: u64 = 1 + AUDIT_SCAN_MAX_RECORDS / AUDIT_CHUNK_MAX_RECORDS as u64;

impl AuditLog {
    /// Lists `tenant`'s calls. Dropping the future cancels the work.
    pub async fn activity(
        &self,
        tenant: Tenant,
        filter: &CallFilter,
        span: Span<EventId>,
        status_of: StatusOf,
    ) -> Result<Activity, ActivityError> {
        if span.offset > ACTIVITY_OFFSET_MAX {
            return Err(QueryError::OffsetTooDeep.into());
        }

        let _permit = self.waiting_permit(tenant)?;
        // A client that passes an offset relies on full pages.
        let may_end_early = filter.result.is_some() && span.offset == 0;
        let stretches_max = if may_end_early { ACTIVITY_RESULT_MAX_STRETCHES } else { usize::MAX };
        loop {
            let reader = CallReader::new(self, tenant, status_of.clone());
            let chain = reader.chain().clone();
            let page = if filter.argument.is_some() {
                self.search(reader, filter.clone(), span, ACTIVITY_SEARCH_MAX_BYTES).await
            } else {
                self.scan(reader, filter.clone(), span, stretches_max).await
            };
            match page {
                // Restart if the events were pruned during the scan.
                Err(_) if self.pruned_since(&chain).is_some() => {}
                result => return result,
            }
        }
    }

    /// Scans the whole period for a first page, and at most `stretches_max` after a cursor.
    async fn scan(
        &self,
        reader: CallReader,
        filter: CallFilter,
        span: Span<EventId>,
        stretches_max: usize,
    ) -> Result<Activity, ActivityError> {
        let tenant = reader.chain().tenant;
        let _memory = self.counting.take(tenant.org, 1).await;
        let start = move || Scan::new(reader, filter, span, stretches_max);
        let mut scan = self.run(tenant, STEP_COST, start).await??;

        loop {
            let log = self.clone();
            let step = self.run(tenant, STEP_COST, move || {
                let progress = scan.advance(&log.summaries);
                log.remove_recreated_summaries(scan.chain());
                progress.map(|progress| (progress, scan))
            });
            let (progress, rest) = step.await??;

            if progress == Progress::Done {
                return Ok(self.run(tenant, READ_COST, move || rest.finish()).await??);
            }
            scan = rest;
        }
    }

    /// Searches until the page is full, or about `bytes_max` of events have been read.
    async fn search(
        &self,
        reader: CallReader,
        filter: CallFilter,
        span: Span<EventId>,
        bytes_max: usize,
    ) -> Result<Activity, ActivityError> {
        let tenant = reader.chain().tenant;
        let start = move || Search::new(reader, filter, span, bytes_max);
        let mut search = self.run(tenant, STEP_COST, start).await??;

        loop {
            let step = move || search.advance().map(|progress| (progress, search));
            let (progress, rest) = self.run(tenant, STEP_COST, step).await??;
            if progress == Progress::Done {
                return Ok(rest.finish());
            }
            search = rest;
        }
    }

    /// Returns the result of the call that consumed an approval, if one was reported.
    pub async fn result_of_approval(
        &self,
        approval: &Approval,
    ) -> Result<Option<RecordedResult>, AuditError> {
        if approval.is_for_token() || approval.status != ApprovalStatus::Consumed {
            return Ok(None);
        }

        let Approval { id, tenant, .. } = *approval;
        let _permit = self.waiting_permit(tenant)?;
        self.read(tenant, STEP_COST, move |chain| {
            let all = chain.state.first_seq()..chain.state.head.seq + 1;
            let end = approval::end_of(&mut EventReader::new(chain.clone()), id, all)?;
            let Some(ApprovalEnd::Consumed(seq)) = end else { return Ok(None) };
            ResultReader::new(chain).result_of(seq)
        })
        .await
    }

    /// Returns `tenant`'s most recently deleted resources, newest first.
    pub async fn deleted_resources(
        &self,
        tenant: Tenant,
    ) -> Result<Vec<DeletedResource>, AuditError> {
        let _permit = self.waiting_permit(tenant)?;
        self.read(tenant, STEP_COST, |chain| resources::deleted(&chain)).await
    }

    /// Returns the call with this ID. A held call that has since been allowed has a new ID, but
    /// is still found by its old one.
    pub async fn call(
        &self,
        tenant: Tenant,
        id: EventId,
        status_of: StatusOf,
    ) -> Result<Option<RecordedCall>, AuditError> {
        let _permit = self.waiting_permit(tenant)?;
        let log = self.clone();
        self.read(tenant, READ_COST, move |_| {
            CallReader::new(&log, tenant, status_of.clone()).find(id)
        })
        .await
    }
}
