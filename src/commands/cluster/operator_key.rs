//! `authrai cluster replace-operator-key`: replaces a lost operator key.
//!
//! The command needs no credential other than access to a voter's data directory. Anyone who has
//! that directory and the node's certificate can write to the log anyway. The command runs the node
//! without its API, so the regular node process must be stopped.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use authrai_cli::{
    Exit, Failure,
    confirm::Confirm,
    output::print_once,
    styled::{joined, shown_once},
};
use authrai_core::{
    id::OperatorKeyId,
    operator_key::{OperatorKey, OperatorRole},
};
use authrai_node::requests::setup;
use authrai_secrets::Secret;

use crate::commands::exit;
use crate::{
    commands::{
        NodeFlags,
        run::{logging, serve::has_no_node},
    },
    server::{BootstrapMode, Server},
};

/// How long to wait for a quorum. This leaves enough time for a leader election.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Runs `authrai cluster replace-operator-key`.
///
/// # Errors
/// If the node is running, is not a voter or has no quorum, or if the lost key is ambiguous.
pub async fn run(
    lost: Option<OperatorKeyId>,
    confirm: Confirm,
    node: NodeFlags,
) -> Result<(), Failure> {
    let mut config = node.config()?;
    let _log = logging::start(&config)?;

    if has_no_node(&config.data_dir) {
        let message = format!("the data directory {} holds no node", config.data_dir.display());
        return Err(Failure::new(Exit::Config, message));
    }
    if !config.peers.voter {
        let message = "this node is not a voter. Run the command on a voter";
        return Err(Failure::new(Exit::Config, message));
    }
    confirm.ask("This deletes the lost operator key and creates a new one.")?;

    // This command serves no clients, so bind any free port instead of the configured ones.
    config.listen = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
    config.metrics.listen = None;

    let server = Server::start(&config, BootstrapMode::Forbidden).await?;
    let replaced = replace_key(&server, lost).await;
    server.stop().await.map_err(exit::stopped)?;
    replaced
}

async fn replace_key(server: &Server, lost: Option<OperatorKeyId>) -> Result<(), Failure> {
    let app = server.app();

    // Catch up first, so that the node has the latest keys.
    app.handle.read_index(TIMEOUT).await.map_err(|error| {
        let message = format!(
            "the node cannot reach a quorum: {error}. No changes were made. Start the other \
             nodes, then run this command again"
        );
        Failure::new(Exit::Unavailable, message)
    })?;
    let mut keys: Vec<_> =
        app.requests.views().load().state.operator_keys.values().cloned().collect();
    // The replacement is an admin key. An admin can replace a backup key through the API.
    keys.retain(|key| key.role == OperatorRole::Admin);
    let lost = find_lost(&keys, lost)?;

    let result =
        setup::replace_operator_key(&app.requests, lost.id, |new| print_once(&text(new, lost)))
            .await;
    result.map_err(|error| {
        let message = format!(
            "the key may or may not have been replaced: {error}. Start the node and try the new \
             key, if one was printed. If it does not work, run this command again"
        );
        Failure::new(Exit::Unavailable, message)
    })
}

/// Returns the key with ID `lost`, or the only key.
fn find_lost(
    keys: &[Arc<OperatorKey>],
    lost: Option<OperatorKeyId>,
) -> Result<&OperatorKey, Failure> {
    let key = match (lost, keys) {
        (Some(id), _) => keys.iter().find(|key| key.id == id),
        (None, [only]) => Some(only),
        (None, _) => None,
    };
    if let Some(key) = key {
        return Ok(key);
    }

    let mut message = "specify the lost key; the cluster has these admin keys:".to_owned();
    for key in keys {
        message += &format!("\n  --lost {}  {}, ends with {}", key.id, key.name, key.last_four);
    }
    Err(Failure::new(Exit::Usage, message))
}

fn text(new: &Secret, lost: &OperatorKey) -> String {
    let OperatorKey { id, name, .. } = lost;
    format!(
        "Once this command succeeds, the key below replaces {id} ({name}). Then start the node \
         again.\n{}",
        joined(&shown_once("operator key", new.expose())),
    )
}
