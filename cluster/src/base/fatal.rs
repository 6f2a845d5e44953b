//! A node's first fatal error, shared by all its components.
//!
//! Later errors are ignored. Reacting to the error is up to the code that waits for it.

use std::sync::Arc;

use tokio::sync::watch;

use super::error::Fatal;

/// Holds the node's fatal error, once there is one. Clones share it.
#[derive(Clone, Debug, Default)]
pub(crate) struct FatalCell(Arc<watch::Sender<Option<Fatal>>>);

impl FatalCell {
    /// Records `fatal` unless there is already an error. [`Fatal::Closed`] is not recorded, because
    /// it only results from a shutdown.
    pub(crate) fn fail(&self, fatal: Fatal) {
        if fatal == Fatal::Closed {
            return;
        }

        self.0.send_if_modified(|reason| {
            if reason.is_some() {
                return false;
            }
            tracing::error!(error = %fatal, "the node cannot continue");
            *reason = Some(fatal);
            true
        });
    }

    /// Records the error of `result`, if any, and returns `result`.
    pub(crate) fn check<T>(&self, result: Result<T, Fatal>) -> Result<T, Fatal> {
        result.inspect_err(|fatal| self.fail(fatal.clone()))
    }

    pub(crate) fn get(&self) -> Option<Fatal> {
        self.0.borrow().clone()
    }

    /// Waits until there is an error.
    pub(crate) async fn wait(&self) -> Fatal {
        let mut reason = self.0.subscribe();
        let recorded = reason.wait_for(Option::is_some).await;
        // `self` owns the sender, so the wait can only end with a recorded error.
        recorded.ok().and_then(|fatal| fatal.clone()).unwrap_or(Fatal::Closed)
    }
}
