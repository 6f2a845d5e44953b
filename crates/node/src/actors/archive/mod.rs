//! The archive actor, which uploads audit events to the archive and prunes old ones from the nodes.
//!
//! - Each voter probes its access to the archive (`access`).
//! - The leader uploads new events (`upload`) and prunes old ones (`pruning`). The two run
//!   concurrently, so a hung store does not delay pruning events that are already archived. Each is
//!   scheduled round-robin across chains (`scheduler`).
//! - Each full scan of the chains (`scan`) produces a report for metrics and the cluster status
//!   (`report`).
//!
//! All positions are kept in the replicated state, so a new leader resumes where the old one
//! stopped.

mod access;
mod pruning;
mod report;
mod scan;
mod scheduler;
mod upload;

use std::{sync::Arc, time::Duration};

use authrai_sys::clock::{Instant, sleep_until};
use ractor::ActorProcessingErr;

use self::{access::ArchiveProber, pruning::Pruning, upload::Upload};
use super::NodeContext;
use crate::actors::archive::scheduler::JobScheduler;

pub use report::{ARCHIVE_FAILURES_METRIC, ArchiveReport, ArchiveReports, PruningHold};

const ROUND: Duration = Duration::from_millis(500);

struct ArchiveState {
    node: Arc<NodeContext>,
    /// `Some` while the cluster has an archive.
    access: Option<ArchiveProber>,
    /// `Some` while this node is the leader and can access the archive.
    uploads: Option<JobScheduler<Upload>>,
    /// `Some` while this node is the leader.
    prunings: Option<JobScheduler<Pruning>>,
}

/// Archives and prunes in rounds. A learner has nothing to do.
pub(super) async fn run(
    node: Arc<NodeContext>,
    reports: ArchiveReports,
) -> Result<(), ActorProcessingErr> {
    if !node.voter {
        return Ok(());
    }
    let mut state = ArchiveState { node, access: None, uploads: None, prunings: None };
    let mut rounds = 0_usize;

    loop {
        let end = Instant::now() + ROUND;
        state.follow_cluster();
        let (uploaded, pruned, ()) = tokio::join!(
            work_until(state.uploads.as_mut(), end),
            work_until(state.prunings.as_mut(), end),
            sleep_until(end),
        );
        uploaded?;
        pruned?;

        // Building a report reads every chain, so build only one per full scan.
        rounds = rounds.wrapping_add(1);
        if rounds.is_multiple_of(scan::rounds_per_scan(&state.node.views.load().state)) {
            reports.publish(state.report());
        }
    }
}

async fn work_until<J: scheduler::LeaderJob>(
    scheduler: Option<&mut JobScheduler<J>>,
    end: Instant,
) -> Result<(), tokio::task::JoinError> {
    match scheduler {
        Some(scheduler) => scheduler.work_until(end).await,
        None => Ok(()),
    }
}

impl ArchiveState {
    /// Starts or cancels work to match the cluster's archive settings and this node's role.
    fn follow_cluster(&mut self) {
        let node = &self.node;
        let url = node.views.load().state.audit.archive_url.clone();
        if self.access.as_ref().map(|access| &access.url) != url.as_ref() {
            self.access = url.map(|url| ArchiveProber::watch(url, node.archive.client.clone()));
            self.uploads = None;
        }

        if !node.handle.leads() {
            self.uploads = None;
            self.prunings = None;
            return;
        }

        self.prunings.get_or_insert_with(|| JobScheduler::new(Arc::clone(node), Pruning));
        if self.uploads.is_none()
            && let Some(Ok(archive)) = self.access.as_ref().and_then(ArchiveProber::newest)
        {
            self.uploads = Some(JobScheduler::new(Arc::clone(node), Upload::new(archive, node)));
        }
    }

    fn report(&self) -> ArchiveReport {
        let view = self.node.views.load();
        let state = &view.state;
        let now = self.node.proposals.now_ms();
        let uploads = self.uploads.as_ref();
        let prunings = self.prunings.as_ref();

        let access_error =
            self.access.as_ref().and_then(ArchiveProber::newest).and_then(Result::err);
        let failure = access_error
            .map(|error| error.to_string())
            .or_else(|| uploads?.failure(state, now))
            .or_else(|| prunings?.failure(state, now));

        ArchiveReport {
            failure: failure.map(|failure| format!("node {}: {failure}", self.node.id)),
            backlog_since: uploads.and_then(|uploads| uploads.backlog_since(state)),
            holds: prunings.map_or_default(|prunings| prunings.holds(state, now)),
        }
    }
}
