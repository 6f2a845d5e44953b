//! Keeps a node's summaries nearly up to date, so that queries have few events left to read.
//!
//! Chains are served round-robin, one summary per turn.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use authrai_core::{State, audit::ChainState, id::Tenant, organization::Organizations};
use imbl::OrdMap;
use tracing::warn;

use crate::{
    audit::{
        log::AuditLog,
        source::{AuditError, Chain},
        summary::file::stretch_of,
    },
    limits::{SUMMARY_BEHIND_MAX_RECORDS, SUMMARY_STRETCH_RECORDS},
};

/// Summarizes new events, and deletes the summaries of pruned events and removed chains.
pub struct Summarizer {
    log: AuditLog,
    progress: BTreeMap<Tenant, Progress>,
    /// The chains still to be visited in this round.
    due: VecDeque<Tenant>,
    /// The number of removed organizations as of the latest sweep.
    removed: u64,
    /// Set while a sweep is due. A sweep deletes the summaries of removed organizations.
    sweep: Option<Organizations>,
    /// A snapshot of the chains, taken when no work was due. As long as they are unchanged, they
    /// need not be scanned again.
    settled: OrdMap<Tenant, Arc<ChainState>>,
}

#[derive(Clone, Copy, Default)]
struct Progress {
    /// The last pruned event whose summaries were removed, or `None` before the first turn.
    pruned: Option<u64>,
    /// The first position of the incomplete summary.
    open: u64,
    /// The last event that needs no more work.
    done: u64,
}

impl Progress {
    fn is_behind(self, head: u64) -> bool {
        head.saturating_sub(self.done) >= SUMMARY_BEHIND_MAX_RECORDS
    }
}

impl Summarizer {
    /// Creates a summarizer that resumes from the existing files.
    pub fn new(log: AuditLog) -> Self {
        Self {
            log,
            progress: BTreeMap::new(),
            due: VecDeque::new(),
            removed: 0,
            sweep: None,
            settled: OrdMap::new(),
        }
    }

    /// Returns whether any work is due. After each round, rescans `state` for chains that need
    /// more.
    pub fn has_work(&mut self, state: &State) -> bool {
        if self.due.is_empty() && !self.settled.ptr_eq(&state.chains) {
            self.plan_round(state);
        }
        !self.due.is_empty() || self.sweep.is_some()
    }

    fn plan_round(&mut self, state: &State) {
        for (tenant, chain) in &state.chains {
            let progress = self.progress.get(tenant).copied().unwrap_or_default();
            let was_pruned = progress.pruned.unwrap_or(0) != chain.pruned.seq;
            if was_pruned || progress.is_behind(chain.head.seq) {
                self.due.push_back(*tenant);
            }
        }
        if self.due.is_empty() {
            self.settled = state.chains.clone();
        }

        let removed = state.organizations.deletions.removed_count();
        if self.removed != removed {
            self.removed = removed;
            self.sweep = Some(state.organizations.clone());
        }
    }

    /// Processes the next chain. Blocks.
    pub fn take_turn(&mut self) {
        if let Some(organizations) = self.sweep.take() {
            self.progress.retain(|tenant, _| !organizations.is_removed(tenant.org));
            self.log.summaries.remove_chains(|tenant| organizations.is_removed(tenant.org));
        }

        let Some(tenant) = self.due.pop_front() else { return };
        let chain = self.log.chain(tenant);
        let progress = self.progress.entry(tenant).or_default();
        let pruned = chain.state.pruned.seq;
        if progress.pruned != Some(pruned) {
            self.log.summaries.remove_pruned(&chain);
            *progress = Progress { pruned: Some(pruned), open: pruned + 1, done: pruned };
        }

        if progress.is_behind(chain.state.head.seq) {
            advance(&self.log, &chain, progress);
        }
    }
}

/// Writes the next missing summary, or updates the newest one. An unreadable stretch is skipped;
/// queries will report the error.
fn advance(log: &AuditLog, chain: &Chain, progress: &mut Progress) {
    let head = chain.state.head.seq;
    while next_stretch(progress.open) <= head
        && log.summaries.has(chain, progress.open)
        && log.summaries.has(chain, next_stretch(progress.open))
    {
        progress.open = next_stretch(progress.open);
    }

    match log.summaries.get(chain, progress.open) {
        Ok(summary) => {
            progress.done = summary.bounds.last;
            if summary.bounds.is_complete {
                progress.open = summary.bounds.last + 1;
            }
        }
        Err(error) => {
            if !matches!(error, AuditError::Pruned { .. } | AuditError::Closed) {
                warn!(%error, tenant = ?chain.tenant, "failed to write an audit log summary");
            }
            progress.open = next_stretch(progress.open);
            progress.done = progress.open - 1;
        }
    }
}

/// Returns the first position of the stretch after the one that contains `seq`.
const fn next_stretch(seq: u64) -> u64 {
    stretch_of(seq) + SUMMARY_STRETCH_RECORDS
}
