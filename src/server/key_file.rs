//! Connects the key file to the running node.

use std::sync::Arc;

use authrai_api_base::{app::App, peers::handover};
use authrai_core::{cluster::ClusterOperation, verify::Views};
use authrai_node::requests::Requests;
use authrai_secrets::KeyFile;
use authrai_sys::log_limit::log_limited;

/// Lets the replicated state choose a voter's active key. Learners take no part in rotations.
pub(super) fn attach(file: KeyFile, is_voter: bool, views: Views) -> Arc<KeyFile> {
    if !is_voter {
        return Arc::new(file);
    }
    Arc::new(file.with_active_version(move || views.load().state.key_versions.active))
}

/// Returns the key file in the form sent to other voters.
pub(super) fn for_peers(app: &App) -> handover::Keys {
    let handle = app.handle.clone();
    let requests = app.requests.clone();

    handover::Keys {
        file: Arc::clone(&app.key_file),
        is_voter: Box::new(move |node| handle.is_voter(node)),
        record: Box::new(move |node| Box::pin(record_transfer(requests.clone(), node))),
    }
}

/// Writes the audit event for sending the key file to `node`. Returns whether it succeeded.
async fn record_transfer(requests: Requests, node: u64) -> bool {
    let operation = ClusterOperation::KeyFileGiven(node);
    let result = requests.record_operation(requests.node_context(), operation).await;

    if let Err(error) = &result {
        log_limited!(
            warn, format_args!("node {node}"),
            "failed to record the key file transfer, so the file was not sent",
            node, %error
        );
    }
    result.is_ok()
}
