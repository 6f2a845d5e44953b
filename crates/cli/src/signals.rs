//! The signals that stop a long-running command.

use tokio::signal::unix::{Signal, SignalKind, signal};

use crate::{Exit, Failure};

/// Signals that stop a command. Create this before starting any work, so that no signal is missed.
pub struct StopSignals {
    terminate: Signal,
    interrupt: Signal,
    /// Sent when a file, such as the log, hits the file size limit. Caught so that the write fails
    /// instead of killing the process.
    _file_size: Signal,
}

impl StopSignals {
    /// Catches SIGTERM, SIGINT and SIGXFSZ.
    ///
    /// # Errors
    /// If a handler cannot be installed.
    pub fn catch() -> Result<Self, Failure> {
        Ok(Self {
            terminate: catch(SignalKind::terminate())?,
            interrupt: catch(SignalKind::interrupt())?,
            _file_size: catch(SignalKind::from_raw(libc::SIGXFSZ))?,
        })
    }

    /// Resolves on the next SIGTERM or SIGINT.
    pub async fn next(&mut self) {
        tokio::select! {
            _ = self.terminate.recv() => {}
            _ = self.interrupt.recv() => {}
        }
    }
}

fn catch(kind: SignalKind) -> Result<Signal, Failure> {
    signal(kind)
        .map_err(|error| Failure::new(Exit::Internal, format!("cannot catch signals: {error}")))
}
