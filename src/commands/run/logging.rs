//! A node's logging.

use authrai_cli::Failure;
use authrai_cluster::Handle;
use authrai_logging::{Format, LogGuard};
use authrai_node::{
    config::{Config, LogFormat},
    machine::AuthMachine,
};

/// Starts a node's logging as configured. Call this once, before anything is logged.
///
/// # Errors
/// If the trace export variables are invalid.
pub fn start(config: &Config) -> Result<LogGuard, Failure> {
    let format = match config.log.format {
        LogFormat::Text => Format::Text,
        LogFormat::Json => Format::Json,
    };
    let guard = authrai_logging::start(Some(config.node_id), format, config.log.level)?;

    for warning in crate::commands::config::warnings(config) {
        tracing::warn!("{warning}");
    }
    Ok(guard)
}

/// Keeps the logged term up to date while the node runs.
pub async fn follow_term(handle: Handle<AuthMachine>) {
    let mut term = 0;
    loop {
        term = handle.term_after(term).await;
        authrai_logging::set_term(term);
    }
}
