//! Scans a time range of a chain in reverse, reading only events with given names.
//!
//! The journal is only fast to read forward, so each step reads one window forward and returns it
//! reversed.

use authrai_audit::record::Entry;
use authrai_cluster::Direction;
use authrai_core::{Millis, audit::tags::name_tag, id::Tenant};

use super::{
    log::AuditLog,
    query::{first_seq_at, last_seq_before, time_of},
    source::{AuditError, Chain, EventReader},
};
use crate::limits::{AUDIT_CHUNK_MAX_RECORDS, AUDIT_WINDOW_RECORDS};

/// The cost of one step in the readers' fair queue.
const STEP_COST: u64 = (AUDIT_WINDOW_RECORDS / AUDIT_CHUNK_MAX_RECORDS) as u64;

/// The unread part of a time range: positions `after + 1..=last`.
#[derive(Debug, Clone, Copy)]
pub struct ReverseScan {
    tenant: Tenant,
    names: &'static [&'static str],
    after: u64,
    last: u64,
    /// Where the chain starts, if events in the range may have been pruned.
    pub pruned: Option<RetainedFrom>,
}

/// The first retained event of a pruned chain.
#[derive(Debug, Clone, Copy)]
pub struct RetainedFrom {
    /// Its sequence number.
    pub seq: u64,
    /// Its timestamp.
    pub at: Millis,
}

impl AuditLog {
    /// Starts a reverse scan of `tenant`'s events with these names in `from..to`. Also returns
    /// previews of the denials in that range that are not in the chain yet, newest first.
    pub async fn backwards(
        &self,
        tenant: Tenant,
        names: &'static [&'static str],
        (from, to): (Millis, Millis),
    ) -> Result<(ReverseScan, Vec<Entry>), AuditError> {
        self.read(tenant, STEP_COST, move |chain| {
            let first = first_seq_at(&chain, from)?;
            let last = last_seq_before(&chain, to)?;
            let pruned = if first == chain.state.first_seq() { kept_from(&chain)? } else { None };
            let unwritten = chain.unwritten(from..to).rev().collect();
            Ok((ReverseScan { tenant, names, after: first - 1, last, pruned }, unwritten))
        })
        .await
    }

    /// Advances `scan` and returns the next events, newest first. An empty batch does not mean the
    /// end. Returns `None` at the start of the time range or of the retained range.
    pub async fn earlier(&self, scan: &mut ReverseScan) -> Result<Option<Vec<Entry>>, AuditError> {
        if scan.last <= scan.after {
            return Ok(None);
        }

        let before = *scan;
        let (entries, rest) =
            self.read(scan.tenant, STEP_COST, move |chain| before.step(chain)).await?;
        *scan = rest;
        Ok(Some(entries))
    }
}

impl ReverseScan {
    fn step(mut self, chain: Chain) -> Result<(Vec<Entry>, Self), AuditError> {
        // Part of the range may have been pruned since the previous step.
        if chain.state.pruned.seq > self.after {
            self.after = chain.state.pruned.seq;
            self.pruned = kept_from(&chain)?;
        }
        let after = self.last.saturating_sub(AUDIT_WINDOW_RECORDS as u64).max(self.after);
        chain.check_intact(after, self.last)?;

        let mut seqs = Vec::new();
        for name in self.names {
            let tag = name_tag(name);
            let window = after + 1..self.last + 1;
            seqs.extend(chain.seqs(&tag, window, Direction::Forward, 0, AUDIT_WINDOW_RECORDS)?);
        }
        seqs.sort_unstable();

        let mut reader = EventReader::new(chain);
        let mut entries: Vec<Entry> =
            seqs.into_iter().map(|seq| reader.entry(seq)).collect::<Result<_, _>>()?;
        entries.reverse();
        Ok((entries, Self { last: after, ..self }))
    }
}

/// Returns the first retained event, or `None` if the chain was never pruned. A pruned chain is
/// never empty, because pruning appends an event.
fn kept_from(chain: &Chain) -> Result<Option<RetainedFrom>, AuditError> {
    if chain.state.pruned.seq == 0 {
        return Ok(None);
    }

    let seq = chain.state.first_seq();
    let at = time_of(&mut EventReader::new(chain.clone()), seq)?;
    Ok(Some(RetainedFrom { seq, at }))
}
