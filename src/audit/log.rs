//! The audit log of a node, for async callers.
//!
//! All disk reads run on blocking threads, and few run at a time. An export or a check of a chain
//! gives its thread back after each chunk, so a slow client holds no thread, and the work ends when
//! the client disconnects. This module does not know HTTP.

use std::sync::Arc;

use authrai_core::{
    Hash, Head,
    collections::Span,
    id::{OrgId, Tenant},
};

use super::{
    check::{ChainCheck, Verdict},
    export::Export,
    offline::Format,
    query::{self, Filter, Page, QueryError, Search},
    record::Entry,
    selection::Order,
    source::{AuditError, Chain, EventReader, Records},
};
use crate::{
    fair::{Capacity, FairQueue, Full, Limiter, Permit},
    limits::{
        audit::{
            AUDIT_CHUNK_MAX_RECORDS, AUDIT_EXPORTS_MAX, AUDIT_EXPORTS_PER_ORGANIZATION_MAX,
            AUDIT_READERS_MAX, AUDIT_READERS_PER_ORGANIZATION_MAX, AUDIT_SCAN_MAX_RECORDS,
            AUDIT_STREAMS_MAX, AUDIT_STREAMS_PER_ORGANIZATION_MAX, AUDIT_VERIFY_TURN_RECORDS,
            AUDIT_WAITING_MAX, AUDIT_WAITING_PER_ORGANIZATION_MAX,
        },
        connections::AUDIT_STREAM_MAX_BYTES,
    },
};

/// The audit log of a node. Clones share it.
#[derive(Clone)]
pub struct AuditLog {
    records: Arc<dyn Records>,
    readers: FairQueue<OrgId>,
    waiting: Limiter<OrgId>,
    exports: Limiter<OrgId>,
    streams: Limiter<OrgId>,
}

/// The cost of a read in the fair queue, given the most records that it reads.
const fn cost(records: u64) -> u64 {
    1 + records / AUDIT_CHUNK_MAX_RECORDS as u64
}

impl AuditLog {
    /// Creates the audit log of the journal `records`.
    pub fn new(records: Arc<dyn Records>) -> Self {
        Self {
            records,
            readers: FairQueue::new(Capacity::new(
                AUDIT_READERS_MAX,
                AUDIT_READERS_PER_ORGANIZATION_MAX,
            )),
            waiting: limiter(AUDIT_WAITING_MAX, AUDIT_WAITING_PER_ORGANIZATION_MAX),
            exports: limiter(AUDIT_EXPORTS_MAX, AUDIT_EXPORTS_PER_ORGANIZATION_MAX),
            streams: limiter(AUDIT_STREAMS_MAX, AUDIT_STREAMS_PER_ORGANIZATION_MAX),
        }
    }

    fn chain(&self, tenant: Tenant) -> Chain {
        Chain::new(self.records.clone(), tenant)
    }

    /// Returns one page of the events that match `filter`. See `audit::query`.
    pub async fn page(
        &self,
        tenant: Tenant,
        filter: Filter,
        order: Order,
        span: Span<u64>,
    ) -> Result<Page, QueryError> {
        let _permit = self.waiting.enter(tenant.org).map_err(AuditError::Busy)?;
        let chain = self.chain(tenant);
        let records = match filter.needs_scan() {
            true => AUDIT_SCAN_MAX_RECORDS,
            false => span.limit as u64,
        };
        self.run(tenant, cost(records), move || query::page(chain, &filter, order, span)).await?
    }

    /// Admits an export or a check of a chain. Hold the result until the work ends.
    pub fn export_permit(&self, tenant: Tenant) -> Result<Permit<OrgId>, Full> {
        self.exports.enter(tenant.org)
    }

    /// Admits a stream. Hold the result until the stream ends.
    pub fn stream_permit(&self, tenant: Tenant) -> Result<Permit<OrgId>, Full> {
        self.streams.enter(tenant.org)
    }

    /// Starts an export of the events that match `filter`.
    pub async fn export(
        &self,
        tenant: Tenant,
        filter: Filter,
        format: Format,
    ) -> Result<Export, AuditError> {
        let chain = self.chain(tenant);
        self.run(tenant, cost(0), move || Export::new(chain, &filter, format)).await?
    }

    /// Returns the next non-empty chunk with the rest of the export, or `None` at the end.
    pub async fn piece(
        &self,
        tenant: Tenant,
        mut export: Export,
    ) -> Result<Option<(Vec<u8>, Export)>, AuditError> {
        loop {
            let cost = cost(export.reads_max);
            let read = self.run(tenant, cost, move || (export.piece(), export));
            let (piece, rest) = read.await?;
            match piece? {
                None => return Ok(None),
                Some(piece) if piece.is_empty() => export = rest,
                Some(piece) => return Ok(Some((piece, rest))),
            }
        }
    }

    /// Checks the chain of `tenant` up to `head`.
    pub async fn check(&self, tenant: Tenant, head: Head) -> Result<Verdict, AuditError> {
        let mut check = ChainCheck::new(self.chain(tenant), head);
        loop {
            let cost = cost(AUDIT_VERIFY_TURN_RECORDS);
            let (result, rest) = self.run(tenant, cost, move || (check.advance(), check)).await?;
            match result? {
                Some(result) => return Ok(result),
                None => check = rest,
            }
        }
    }

    /// Sequence number of the last event of `tenant`; 0 when there is none.
    pub fn head(&self, tenant: Tenant) -> u64 {
        self.chain(tenant).head()
    }

    /// Returns the next events after sequence number `after`, as many as fit into one chunk.
    pub async fn after(&self, tenant: Tenant, after: u64) -> Result<Vec<Entry>, AuditError> {
        self.few_after(tenant, after, AUDIT_CHUNK_MAX_RECORDS, AUDIT_STREAM_MAX_BYTES).await
    }

    /// Returns the next events after sequence number `after`: at most `records_max`, and no further
    /// event once `bytes_max` is reached.
    pub async fn few_after(
        &self,
        tenant: Tenant,
        after: u64,
        records_max: usize,
        bytes_max: usize,
    ) -> Result<Vec<Entry>, AuditError> {
        let chain = self.chain(tenant);
        if chain.head() <= after {
            return Ok(Vec::new());
        }
        let read = move || {
            let filter = Filter { after_seq: after, ..Filter::default() };
            let mut budget = u64::MAX;
            Ok(Search::new(chain, &filter)?.take(records_max, bytes_max, &mut budget)?.0)
        };
        self.run(tenant, cost(records_max as u64), read).await?
    }

    /// Hash of the event with sequence number `seq`; zeros for 0.
    pub async fn hash_at(&self, tenant: Tenant, seq: u64) -> Result<Hash, AuditError> {
        if seq == 0 {
            return Ok(Head::START.hash);
        }
        let mut reader = EventReader::new(self.chain(tenant));
        self.run(tenant, cost(0), move || reader.entry(seq).map(|entry| entry.hash)).await?
    }

    /// Runs `work` on a blocking thread once the fair queue admits the organisation. The queue slot
    /// is held until `work` ends, even if the caller is dropped.
    async fn run<T: Send + 'static>(
        &self,
        tenant: Tenant,
        cost: u64,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, AuditError> {
        let slot = self.readers.take(tenant.org, cost).await;
        let done = tokio::task::spawn_blocking(move || {
            let _slot = slot;
            work()
        });
        match done.await {
            Ok(result) => Ok(result),
            Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
            Err(_) => Err(AuditError::Closed),
        }
    }
}

fn limiter(total: usize, per_organization: usize) -> Limiter<OrgId> {
    Limiter::new(Capacity::new(total, per_organization))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        audit::tests::sample::Memory,
        fair::check::{assert_fair_limiter, assert_fair_queue},
    };

    #[test]
    fn one_organisation_cannot_block_the_audit_log_for_others() {
        let log = AuditLog::new(Arc::new(Memory::sample(1)));
        let [attacker, other] = [1, 2].map(OrgId::from_ulid);
        for limiter in [&log.waiting, &log.exports, &log.streams] {
            assert_fair_limiter(limiter, attacker, other);
        }
        assert_fair_queue(&log.readers, attacker, other);
    }
}
