//! Starts a node and runs it until a signal or fatal error. Shared by `serve`, `cluster join` and
//! `dev`, which differ only in how they handle an empty data directory.

use std::time::Duration;

use authrai_cli::{Exit, Failure, signals::StopSignals};
use authrai_cluster::SkipEntry;
use authrai_node::config::Config;
use authrai_sys::log_limit;

use super::logging;
use crate::commands::exit;
use crate::server::{BootstrapMode, SIGNING_KEYS, Server};

const LEASE_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Starts a node. A signal that arrives during startup normally takes effect once startup
/// completes. If the node may be waiting for an operator to admit it, the signal aborts startup
/// immediately.
///
/// # Errors
/// If the node fails to start.
pub async fn start(
    config: &Config,
    mode: BootstrapMode,
    skip: Vec<SkipEntry>,
    signals: &mut StopSignals,
) -> Result<Server, Failure> {
    let can_wait = awaits_admission(config, &mode);
    let server = tokio::select! {
        server = Box::pin(Server::start_skipping(config, mode, skip)) => server?,
        () = signals.next(), if can_wait => {
            return Err(Failure::new(Exit::Interrupted, "stopped before the node joined the cluster"));
        }
    };

    tracing::info!(
        address = %server.address(),
        data_dir = %config.data_dir.display(),
        version = env!("CARGO_PKG_VERSION"),
        "started"
    );
    Ok(server)
}

/// Returns whether startup may block indefinitely because the node is not yet a member or voter.
fn awaits_admission(config: &Config, mode: &BootstrapMode) -> bool {
    let lacks_key_file = config.peers.voter && !config.secrets.key_file.exists();
    match mode {
        BootstrapMode::Allowed => false,
        BootstrapMode::Forbidden => lacks_key_file,
        BootstrapMode::Joining(_) => lacks_key_file || !config.data_dir.join(SIGNING_KEYS).exists(),
    }
}

/// Serves until a signal, then drains. A second signal aborts in-flight requests.
///
/// # Errors
/// If a fatal error stops the node, or it does not shut down cleanly.
pub async fn run(mut server: Server, mut signals: StopSignals) -> Result<(), Failure> {
    server.serve();
    tokio::select! {
        () = signals.next() => {}
        () = logging::follow_term(server.app().handle.clone()) => {}
        () = log_limit::summarize() => {}
        fatal = server.fatal() => return Err(fatal.into()),
    }

    tokio::select! {
        stopped = server.stop() => stopped.map_err(exit::stopped),
        () = signals.next() => {
            Err(Failure::new(Exit::Interrupted, "stopped immediately: in-flight requests were aborted"))
        }
    }
}

/// Logs the configuration keys that differ from the cluster's settings, once the node has caught
/// up.
pub fn warn_of_ignored_keys(config: &Config, server: &Server) {
    let config = config.clone();
    let handle = server.app().handle.clone();
    let views = server.app().requests.views().clone();

    tokio::spawn(async move {
        while !handle.may_serve() {
            tokio::time::sleep(LEASE_POLL_INTERVAL).await;
        }
        for warning in config.ignored_keys(&views.load().state) {
            tracing::warn!("{warning}");
        }
    });
}
