//! The summaries actor, which maintains the rollup files used for statistics.
//!
//! It runs on a low-priority thread, so token requests and verifications take precedence.

use std::{sync::Arc, time::Duration};

use authrai_scheduling::Lane;
use ractor::ActorProcessingErr;
use tokio::time::sleep;

use super::NodeContext;
use crate::{audit::stats::Summarizer, limits::SUMMARY_LOOK_EVERY_MS};

/// Writes the summaries that are due, one at a time.
pub(super) async fn run(node: Arc<NodeContext>) -> Result<(), ActorProcessingErr> {
    let mut summarizer = Summarizer::new(node.audit.clone());

    loop {
        while !summarizer.has_work(&node.views.load().state) {
            sleep(Duration::from_millis(SUMMARY_LOOK_EVERY_MS)).await;
        }

        let turn = node.scheduler.run(Lane::Long, "summaries", move || {
            summarizer.take_turn();
            summarizer
        });
        summarizer = turn.await?;
    }
}
