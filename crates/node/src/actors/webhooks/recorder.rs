//! The recorder briefly buffers results from all endpoints and commits them in one command.
//!
//! With one command per delivery, each delivery would cost the log as much as issuing a token. The
//! buffer is bounded, and a fair queue limits each organization to one command's worth of results.
//! Failed commands are retried, which is safe because the core counts each result only once.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use authrai_core::{
    id::{OrgId, WebhookId},
    limits,
    webhook::{DeliveryAttempt, EndpointProgress, RecordDeliveries},
};
use authrai_scheduling::Slot;
use tokio::{
    sync::mpsc,
    time::{Instant, sleep, timeout_at},
};
use tokio_util::task::task_tracker::TaskTrackerToken;
use tracing::warn;

use crate::actors::NodeContext;

const PAUSE_AFTER_FAILURE: Duration = Duration::from_millis(500);

/// An endpoint's progress report.
pub(super) struct Report {
    pub(super) webhook: WebhookId,
    pub(super) position: u64,
    /// The attempt's result, or `None` if the report is not about an attempt.
    pub(super) attempt: Option<DeliveryAttempt>,
    pub(super) wants_checkpoint: bool,
    /// Called once the report is committed.
    pub(super) on_recorded: Box<dyn FnOnce() + Send>,
    /// Dropped, along with the slot, once the report is committed.
    pub(super) _in_progress: Option<TaskTrackerToken>,
    pub(super) _slot: Slot<OrgId>,
}

/// Records the received reports until the channel is closed.
pub(super) async fn run(node: Arc<NodeContext>, mut received: mpsc::Receiver<Report>) {
    while let Some(first) = received.recv().await {
        let mut reports = vec![first];
        let until = Instant::now() + Duration::from_millis(crate::limits::WEBHOOK_GATHER_MS);
        while reports.len() < limits::WEBHOOK_RECORD_ATTEMPTS_MAX
            && let Ok(Some(report)) = timeout_at(until, received.recv()).await
        {
            reports.push(report);
        }

        let command = build_command(&reports);
        while let Err(error) = node.propose(command.clone()).await {
            warn!(%error, "failed to record webhook results; retrying");
            sleep(PAUSE_AFTER_FAILURE).await;
        }

        for report in reports {
            (report.on_recorded)();
        }
    }
}

fn build_command(reports: &[Report]) -> RecordDeliveries {
    let mut endpoints = BTreeMap::new();
    for Report { webhook, position, attempt, wants_checkpoint, .. } in reports {
        let progress = endpoints.entry(*webhook).or_insert_with(|| EndpointProgress {
            webhook: *webhook,
            position: *position,
            attempts: Vec::new(),
            wants_checkpoint: false,
        });
        progress.position = progress.position.max(*position);
        progress.wants_checkpoint |= wants_checkpoint;
        progress.attempts.extend(attempt.clone());
    }

    RecordDeliveries { endpoints: endpoints.into_values().collect() }
}
