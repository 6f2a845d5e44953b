//! The summaries actor, which maintains the rollup files used for statistics.
//!
//! It runs on a low-priority thread, so token requests and verifications take precedence.

use std::{sync::Arc, time::Duration};

use authrai_scheduling::Lane;
use ractor::{Actor, ActorProcessingErr, ActorRef};

use super::NodeContext;
use crate::{audit::stats::Summarizer, limits::SUMMARY_LOOK_EVERY_MS};

/// Runs one step if any work is due. The actor sends this to itself, so steps never overlap.
pub(super) struct TakeTurn(Summarizer);

pub(super) struct SummariesActor {
    pub(super) node: Arc<NodeContext>,
}

impl Actor for SummariesActor {
    type Msg = TakeTurn;
    type State = ();
    type Arguments = ();

    async fn pre_start(
        &self,
        myself: ActorRef<TakeTurn>,
        (): (),
    ) -> Result<(), ActorProcessingErr> {
        myself.send_message(TakeTurn(Summarizer::new(self.node.audit.clone())))?;
        Ok(())
    }

    async fn handle(
        &self,
        myself: ActorRef<TakeTurn>,
        TakeTurn(mut summarizer): TakeTurn,
        (): &mut (),
    ) -> Result<(), ActorProcessingErr> {
        if !summarizer.has_work(&self.node.views.load().state) {
            let pause = Duration::from_millis(SUMMARY_LOOK_EVERY_MS);
            myself.send_after(pause, move || TakeTurn(summarizer));
            return Ok(());
        }

        let next_turn = self
            .node
            .scheduler
            .run(Lane::Long, "summaries", move || {
                summarizer.take_turn();
                TakeTurn(summarizer)
            })
            .await?;
        Ok(myself.send_message(next_turn)?)
    }
}
