//! Runs a node until a signal or a fatal error stops it.

use tokio::signal::unix::{Signal, SignalKind, signal};

use super::logging;
use crate::{
    cli::{Exit, Failure},
    server::Server,
};

/// The signals that stop a node. They are caught from the start, so that an early one counts.
pub struct StopSignals {
    terminate: Signal,
    interrupt: Signal,
    /// Sent when a file, such as the log, reaches the limit on its size. Caught so that the write
    /// fails instead of the process.
    _file_size: Signal,
}

impl StopSignals {
    /// Catches SIGTERM, SIGINT and SIGXFSZ.
    ///
    /// # Errors
    /// If the operating system refuses.
    pub fn catch() -> Result<Self, Failure> {
        let catch = |kind| {
            signal(kind).map_err(|error| {
                Failure::new(Exit::Internal, format!("cannot catch signals: {error}"))
            })
        };
        Ok(Self {
            terminate: catch(SignalKind::terminate())?,
            interrupt: catch(SignalKind::interrupt())?,
            _file_size: catch(SignalKind::from_raw(libc::SIGXFSZ))?,
        })
    }

    /// Resolves at the next SIGTERM or SIGINT.
    pub async fn next(&mut self) {
        tokio::select! {
            _ = self.terminate.recv() => {}
            _ = self.interrupt.recv() => {}
        }
    }
}

/// Serves until a signal, then drains. A second signal cuts off the requests in flight.
///
/// # Errors
/// If a fatal error stops the node, or the node does not close in order.
pub async fn run(mut server: Server, mut signals: StopSignals) -> Result<(), Failure> {
    server.serve();
    tokio::select! {
        () = signals.next() => {}
        () = logging::follow_term(server.app().handle.clone()) => {}
        fatal = server.fatal() => return Err(fatal.into()),
    }
    tokio::select! {
        stopped = server.stop() => Ok(stopped?),
        () = signals.next() => {
            Err(Failure::new(Exit::Interrupted, "stopped at once: requests in flight were cut off"))
        }
    }
}
