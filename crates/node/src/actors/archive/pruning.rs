//! Prunes a chain's events once their retention period has passed.
//!
//! Pruning itself appends an `audit.pruned` event, which could keep an idle chain in an endless
//! cycle of pruning and uploading. To prevent that, pruning runs are spaced apart, and
//! `audit.pruned` events are only pruned along with other events.
//!
//! A deleted organization's last events are not pruned here. They are removed by the same `Tick`
//! command that removes the organization.

use authrai_core::{
    Millis, State,
    audit::{ChainState, PruneAudit},
    id::Tenant,
};

use super::report::PruningHold;
use crate::{
    actors::{
        NodeContext,
        archive::scheduler::{JobScheduler, LeaderJob, TurnError},
    },
    audit::{AuditError, Gap},
    limits::{
        AUDIT_CHUNK_MAX_BYTES, PRUNING_HELD_AFTER_S, PRUNING_HOLDS_SHOWN_MAX, PRUNING_PAUSE_MAX_S,
        PRUNINGS_PER_RETENTION_MAX,
    },
};

const PRUNED: &str = "audit.pruned";
/// How many events one turn reads while looking for one that is not `audit.pruned`.
const SEARCH_MAX_RECORDS: usize = 32;

/// The pruning job.
#[derive(Clone)]
pub(super) struct Pruning;

#[derive(Default, Clone, Copy)]
pub(super) struct ChainProgress {
    /// All retained events up to this position are `audit.pruned`.
    searched: u64,
    /// The timestamp of the event after `searched`. Set once that event is known to be something
    /// other than `audit.pruned`.
    next_at: Option<Millis>,
    /// When the chain was last pruned.
    pruned_at: Millis,
}

impl ChainProgress {
    /// Returns the position and timestamp of the oldest event worth pruning, if one has been found.
    fn oldest(&self, chain: &ChainState) -> Option<(u64, Millis)> {
        if self.searched < chain.pruned.seq {
            return None;
        }
        Some((self.searched + 1, self.next_at?))
    }
}

fn retention_ms(state: &State, tenant: Tenant) -> Option<Millis> {
    state.retention(tenant.org).seconds().map(|seconds| seconds * 1_000)
}

/// Returns the minimum interval between pruning runs on a chain.
fn pause_ms(retention_ms: Millis) -> Millis {
    (retention_ms / PRUNINGS_PER_RETENTION_MAX).clamp(1_000, PRUNING_PAUSE_MAX_S * 1_000)
}

impl LeaderJob for Pruning {
    type ChainProgress = ChainProgress;

    fn is_due(&self, state: &State, tenant: Tenant, progress: &ChainProgress, now: Millis) -> bool {
        let Some(retention_ms) = retention_ms(state, tenant) else { return false };
        let chain = state.chain(tenant);
        let Some((seq, at)) = progress.oldest(&chain) else {
            return progress.searched < chain.head.seq;
        };

        at + retention_ms <= now
            && progress.pruned_at + pause_ms(retention_ms) <= now
            && seq <= state.prunable_seq(tenant)
    }

    async fn turn(
        &self,
        node: &NodeContext,
        tenant: Tenant,
        progress: &mut ChainProgress,
    ) -> Result<(), TurnError> {
        let view = node.views.load_full();
        let chain = view.state.chain(tenant);
        let retention_ms = retention_ms(&view.state, tenant);
        let prunable = view.state.prunable_seq(tenant);
        drop(view);

        let Some(retention_ms) = retention_ms else {
            return find_oldest_prunable(node, tenant, &chain, progress).await;
        };
        let Some((oldest, _)) = progress.oldest(&chain) else {
            return find_oldest_prunable(node, tenant, &chain, progress).await;
        };

        let now = node.proposals.now_ms();
        let first_retained =
            node.audit.first_seq_at(tenant, now.saturating_sub(retention_ms) + 1).await?;
        let mut last = prunable.min(first_retained - 1);
        if last != chain.head.seq {
            // Pruning needs the Merkle tree's right edge at `last`, which cannot be computed inside
            // a gap of lost events. If `last` is in a gap, stop before the gap.
            let provable = Gap::around(&node.audit.unprovable(tenant), 1..=last);
            last = provable.last().map_or(0, |seqs| *seqs.end());
        }

        if last >= oldest {
            let through = node.audit.head_at(tenant, last).await?;
            let newest_at = node.audit.time_of(tenant, last).await?;
            // Bootstrap events have no timestamp, so they are pruned with the first event that has
            // one.
            if newest_at > 0 {
                node.propose(PruneAudit { chain: tenant, through, newest_at }).await?;
            }
        }

        progress.pruned_at = now;
        Ok(())
    }
}

/// Continues the search for the oldest event that is not `audit.pruned`.
async fn find_oldest_prunable(
    node: &NodeContext,
    tenant: Tenant,
    chain: &ChainState,
    progress: &mut ChainProgress,
) -> Result<(), TurnError> {
    progress.searched = progress.searched.max(chain.pruned.seq);
    progress.next_at = None;

    let read =
        node.audit.few_after(tenant, progress.searched, SEARCH_MAX_RECORDS, AUDIT_CHUNK_MAX_BYTES);
    let entries = match read.await {
        Err(AuditError::Lost(gap)) => {
            progress.next_at = Some(node.audit.time_of(tenant, gap.last).await?);
            return Ok(());
        }
        entries => entries?,
    };

    for entry in entries {
        let fields = entry.fields().map_err(TurnError::NeedsOperator)?;
        if fields.event != PRUNED {
            progress.next_at = Some(node.audit.time_of(tenant, entry.seq).await?);
            break;
        }
        progress.searched = entry.seq;
    }
    Ok(())
}

impl JobScheduler<Pruning> {
    /// Returns the webhooks that are blocking expired events from being pruned, furthest behind
    /// first.
    pub fn holds(&self, state: &State, now: Millis) -> Vec<PruningHold> {
        let mut holds = Vec::new();
        for (tenant, progress) in self.progress() {
            let Some(retention_ms) = retention_ms(state, tenant) else { continue };
            let Some((seq, oldest_at)) = progress.oldest(&state.chain(tenant)) else { continue };
            let prune_by = oldest_at + retention_ms + pause_ms(retention_ms);
            if now < prune_by + PRUNING_HELD_AFTER_S * 1_000 {
                continue;
            }

            for webhook in state.webhooks.list(&tenant) {
                if webhook.disabled.is_none()
                    && let Some(outbox) = state.webhooks.outbox(&webhook.id)
                    && outbox.prunable_through() < seq
                {
                    holds.push(PruningHold { oldest_at, tenant, webhook: webhook.id });
                }
            }
        }

        holds.sort_unstable();
        holds.truncate(PRUNING_HOLDS_SHOWN_MAX);
        holds
    }
}
