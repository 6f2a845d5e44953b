//! Reports an allowed call's result to the audit log, once, however the call ends.

use std::{sync::Arc, time::Instant};

use authrai_client::{CallResult, ResultHandle, ResultKind};
use axum::http::StatusCode;
use parking_lot::Mutex;

use crate::upstream::Upstream;

/// A result that is not known yet. The requests of one call share it, and the last to drop it
/// reports what is known by then.
pub struct PendingResult {
    upstream: Arc<Upstream>,
    start: Instant,
    progress: Mutex<Progress>,
}

struct Progress {
    /// `None` once the result has been reported.
    handle: Option<ResultHandle>,
    /// The requests that may have reached the upstream.
    sent: u32,
    status: Option<StatusCode>,
}

impl PendingResult {
    pub fn new(upstream: &Arc<Upstream>, handle: ResultHandle) -> Arc<Self> {
        let progress = Mutex::new(Progress { handle: Some(handle), sent: 0, status: None });
        Arc::new(Self { upstream: Arc::clone(upstream), start: Instant::now(), progress })
    }

    pub fn record_sending(&self) {
        self.progress.lock().sent += 1;
    }

    /// Records that the latest request certainly did not reach the upstream.
    pub fn record_unsent(&self) {
        self.progress.lock().sent -= 1;
    }

    pub fn record_status(&self, status: StatusCode) {
        self.progress.lock().status = Some(status);
    }

    /// Reports the upstream's own verdict.
    pub fn finish(&self, has_failed: bool) {
        self.report(if has_failed { ResultKind::Error } else { ResultKind::Ok });
    }

    fn report(&self, kind: ResultKind) {
        let mut progress = self.progress.lock();
        let Some(handle) = progress.handle.take() else { return };

        let mut result = CallResult::new(kind, self.start.elapsed());
        if let Some(status) = progress.status {
            result = result.http_status(status);
        }
        self.upstream.stream_verifier.report(handle, result);
    }
}

impl Drop for PendingResult {
    fn drop(&mut self) {
        let was_sent = self.progress.lock().sent > 0;
        self.report(if was_sent { ResultKind::Unknown } else { ResultKind::NotSent });
    }
}
