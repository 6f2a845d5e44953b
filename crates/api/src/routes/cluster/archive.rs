//! Reports archive status on every node, although only the leader uploads.

use std::time::Duration;

use authrai_api_base::{app::App, peers::handover::ARCHIVE_REPORT};
use authrai_cluster::{QueryFuture, QueryHandler};
use authrai_core::codec;
use authrai_node::actors::{ArchiveReport, ArchiveReports};

use crate::limits::ARCHIVE_REPORT_WAIT_MS;

/// Returns the leader's report if it arrives in time. If the leader reports no failure, this node's
/// own failure is used.
pub(super) async fn report(app: &App) -> ArchiveReport {
    let local = ArchiveReport::clone(&app.archive.newest());
    if app.handle.leads() {
        return local;
    }

    let wait = Duration::from_millis(ARCHIVE_REPORT_WAIT_MS);
    let response = app.handle.query_voter(vec![ARCHIVE_REPORT], wait).await.ok();
    let leader: ArchiveReport =
        response.and_then(|response| codec::decode(&response).ok()).unwrap_or_default();
    ArchiveReport { failure: leader.failure.or(local.failure), ..leader }
}

/// Serves the leader's archive report to other nodes.
pub struct ArchiveQueries(pub ArchiveReports);

impl QueryHandler for ArchiveQueries {
    fn respond(&self, _from: u64, _query: Vec<u8>) -> QueryFuture {
        let report = codec::encode(&*self.0.newest());
        Box::pin(async move { Some(report) })
    }
}
