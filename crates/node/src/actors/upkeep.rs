//! The upkeep actor, which proposes commands triggered by time rather than by a request.
//!
//! - Expired records are removed by a command, so every replica removes the same ones. Only the
//!   leader proposes it, since duplicates would just slow down the log.
//! - Once a minute, each node reports when its API keys were last used.

use std::{sync::Arc, time::Duration};

use arc_swap::ArcSwap;
use authrai_core::{Millis, Tick, api_key::TouchApiKeys, id::ApiKeyId, limits};
use authrai_sys::clock;
use imbl::OrdMap;
use ractor::{Actor, ActorProcessingErr, ActorRef};
use tracing::warn;

use super::{CommandError, NodeContext};

const ROUND_EVERY: Duration = Duration::from_secs(1);
/// Rounds between API key usage reports.
const ROUNDS_PER_REPORT: u32 = 60;

/// Buffers each API key's last use on this node until the next report. Shared between clones.
#[derive(Debug, Clone, Default)]
pub struct KeyUse(Arc<ArcSwap<OrdMap<ApiKeyId, Millis>>>);

impl KeyUse {
    /// Records only a key's first use in each second, to avoid contended writes. Drops the update
    /// if [`limits::KEY_USES_REMEMBERED_MAX`] other keys are already buffered.
    pub fn note(&self, key: ApiKeyId, at: Millis) {
        let uses = self.0.load();
        let needs_update = match uses.get(&key) {
            Some(last) => last / 1000 != at / 1000,
            None => uses.len() < limits::KEY_USES_REMEMBERED_MAX,
        };
        drop(uses);

        if needs_update {
            self.0.rcu(|uses| uses.update(key, at));
        }
    }

    fn drain(&self) -> Vec<(ApiKeyId, Millis)> {
        self.0.swap(Arc::default()).iter().map(|(key, at)| (*key, *at)).collect()
    }
}

/// Proposes the commands that are due. Sent every second.
pub(super) struct RunRound;

pub(super) struct UpkeepState {
    node: Arc<NodeContext>,
    key_use: KeyUse,
    rounds: u32,
}

pub(super) struct UpkeepActor;

impl Actor for UpkeepActor {
    type Msg = RunRound;
    type State = UpkeepState;
    type Arguments = (Arc<NodeContext>, KeyUse);

    async fn pre_start(
        &self,
        myself: ActorRef<RunRound>,
        (node, key_use): (Arc<NodeContext>, KeyUse),
    ) -> Result<UpkeepState, ActorProcessingErr> {
        myself.send_interval(ROUND_EVERY, || RunRound);
        Ok(UpkeepState { node, key_use, rounds: 0 })
    }

    async fn handle(
        &self,
        _myself: ActorRef<RunRound>,
        RunRound: RunRound,
        state: &mut UpkeepState,
    ) -> Result<(), ActorProcessingErr> {
        state.rounds = state.rounds.wrapping_add(1);
        if let Err(error) = state.sweep().await {
            warn!(%error, "failed to remove expired records; retrying in a second");
        }

        if !state.node.can_serve() {
            return Ok(());
        }
        if state.rounds.is_multiple_of(ROUNDS_PER_REPORT)
            && let Err(error) = state.report_key_use().await
        {
            warn!(%error, "failed to record when some API keys were last used");
        }
        Ok(())
    }
}

impl UpkeepState {
    async fn report_key_use(&self) -> Result<(), CommandError> {
        for uses in self.key_use.drain().chunks(limits::KEY_USES_PER_COMMAND_MAX) {
            self.node.propose(TouchApiKeys(uses.to_vec())).await?;
        }
        Ok(())
    }

    /// Removes expired records. Each command removes a bounded number, so this may take several.
    async fn sweep(&self) -> Result<(), CommandError> {
        let NodeContext { handle, views, .. } = &*self.node;
        let mut at = clock::now_ms();
        while handle.leads() && views.load().state.is_tick_due(at) {
            self.node.propose(Tick).await?;
            // The command expires records by log time, which may lag the wall clock.
            at = views.load().state.clock;
        }
        Ok(())
    }
}
