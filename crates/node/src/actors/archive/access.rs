//! Probes this node's access to the archive, at startup and then periodically.
//!
//! This reveals a wrong bucket or bad credentials right after startup, even on a voter that is not
//! yet the leader.

use std::time::Duration;

use authrai_audit::archive::{Archive, ArchiveError};
use authrai_sys::clock::sleep;
use metrics::counter;
use tokio::sync::watch;
use tokio_util::task::AbortOnDropHandle;
use tracing::{error, info};

use super::report::ARCHIVE_FAILURES_METRIC;
use crate::{actors::archive::scheduler::pause_after, limits::ARCHIVE_PROBE_EVERY_S};

type ProbeResult = Result<Archive, ArchiveError>;

/// Periodic probes of one archive. Dropping this value stops them.
pub(super) struct ArchiveProber {
    pub url: String,
    newest: watch::Receiver<Option<ProbeResult>>,
    _task: AbortOnDropHandle<()>,
}

impl ArchiveProber {
    /// Starts probing.
    pub fn watch(url: String, client: reqwest::Client) -> Self {
        let (results, newest) = watch::channel(None);
        let task = tokio::spawn(probe_forever(Archive::open_through(&url, client), results));
        Self { url, newest, _task: AbortOnDropHandle::new(task) }
    }

    /// Returns the latest probe result, or `None` until the first probe finishes.
    pub fn newest(&self) -> Option<ProbeResult> {
        self.newest.borrow().clone()
    }
}

async fn probe_forever(opened: ProbeResult, results: watch::Sender<Option<ProbeResult>>) {
    let mut failures = 0;
    loop {
        let result = match opened.clone() {
            Ok(archive) => archive.probe().await.map(|()| archive),
            Err(error) => Err(error),
        };

        let was_reachable = results.borrow().as_ref().map(Result::is_ok);
        match &result {
            Ok(archive) if was_reachable != Some(true) => {
                info!(url = archive.url(), "the archive is reachable");
            }
            Err(error) if was_reachable != Some(false) => {
                error!(%error, "the archive is unavailable; the nodes will keep all unarchived events");
            }
            Ok(_) | Err(_) => {}
        }

        let pause = if result.is_ok() {
            failures = 0;
            Duration::from_secs(ARCHIVE_PROBE_EVERY_S)
        } else {
            counter!(ARCHIVE_FAILURES_METRIC).increment(1);
            failures += 1;
            pause_after(failures)
        };
        results.send_replace(Some(result));
        sleep(pause).await;
    }
}
