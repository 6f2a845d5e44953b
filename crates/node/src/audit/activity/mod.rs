//! Activity: the tool calls in the audit log, whichever entry point they used.
//!
//! The `scan` module selects a page from the summary files and computes the totals in the same
//! pass, so the page and the totals always agree. The `reader` module reads only that page's events
//! from the journal. For each call, it adds how the approval ended (`approval`) and the deciding
//! rule as it was at the time (`rules`).

mod approval;
mod event;
mod reader;
mod rules;
mod scan;

use authrai_core::{
    collections::Span,
    id::{EventId, Tenant},
};

use super::{log::AuditLog, query::QueryError, source::AuditError, stats::STEP_COST};
use crate::limits::{ACTIVITY_OFFSET_MAX, AUDIT_CHUNK_MAX_RECORDS, AUDIT_SCAN_MAX_RECORDS};
use reader::CallReader;
use scan::{Progress, Scan};

pub use approval::{ApprovalEnd, ApprovalOutcome};
pub use event::{CallData, CallEvent, Decision};
pub use reader::{RecordedCall, StatusOf};
pub use rules::{DecidingRule, RuleText};
pub use scan::{Activity, ActivityError, CallFilter, Totals};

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
        let _memory = self.counting.take(tenant.org, 1).await;

        loop {
            let reader = CallReader::new(self, tenant, status_of.clone());
            let chain = reader.chain().clone();
            match self.scan(reader, filter.clone(), span).await {
                // Restart if the events were pruned during the scan.
                Err(_) if self.pruned_since(&chain).is_some() => {}
                result => return result,
            }
        }
    }

    async fn scan(
        &self,
        reader: CallReader,
        filter: CallFilter,
        span: Span<EventId>,
    ) -> Result<Activity, ActivityError> {
        let tenant = reader.chain().tenant;
        let mut scan =
            self.run(tenant, STEP_COST, move || Scan::new(reader, filter, span)).await??;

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
