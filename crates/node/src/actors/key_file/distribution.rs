//! Distributes a new key to the voters.
//!
//! Keys are only sent over mutual TLS between peers. They never enter the log, because a learner or
//! anyone with the old key file could read them there. The receiver always requests the key, so the
//! sender can audit every transfer.

use std::{sync::Arc, time::Duration};

use authrai_cluster::{QueryFuture, QueryHandler};
use authrai_secrets::{KeyFile, KeyFileError};
use zeroize::Zeroizing;

use crate::{actors::NodeContext, limits};

/// Peer message type: requests the key file. Optionally followed by a version that the file must
/// contain.
pub const KEY_FILE: u8 = 2;
/// Peer message type: asks the receiver to fetch a key from the sender. Followed by the version.
/// The response is empty once the key is durable, or explains why it cannot be stored.
pub const FETCH_KEY: u8 = 6;

const TIMEOUT: Duration = Duration::from_millis(limits::KEY_ROTATION_STEP_MS);

/// Why a node could not fetch a key.
#[derive(Debug, thiserror::Error)]
pub(in crate::actors) enum FetchError {
    #[error(
        "secrets.key_file is missing key version {0}, and no reachable voter has it. Start the \
         other voters, or restore a copy of the file made after its latest rotation"
    )]
    NotSent(u32),
    #[error(transparent)]
    File(#[from] KeyFileError),
}

fn encode_message(kind: u8, version: u32) -> Vec<u8> {
    [[kind].as_slice(), &version.to_be_bytes()].concat()
}

/// Runs a key file operation on a blocking thread.
pub(super) async fn with_file<T: Send + 'static>(
    node: &NodeContext,
    work: impl FnOnce(&KeyFile) -> T + Send + 'static,
) -> T {
    let file = Arc::clone(&node.key_file);
    match tokio::task::spawn_blocking(move || work(&file)).await {
        Ok(output) => output,
        Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
        // The runtime is shutting down, and is about to drop this task too.
        Err(_) => std::future::pending().await,
    }
}

/// Fetches the active key if this node has missed a rotation.
pub(in crate::actors) async fn fetch_active(node: &NodeContext) -> Result<(), FetchError> {
    let version = node.views.load().state.key_versions.active;
    fetch(node, version, node.handle.other_voters()).await
}

async fn fetch(node: &NodeContext, version: u32, voters: Vec<u64>) -> Result<(), FetchError> {
    if node.key_file.get(version).is_some() {
        return Ok(());
    }

    // Check that the key can be stored before fetching it. Each fetch is audited, so a node with a
    // read-only key file would otherwise add an audit event on every retry.
    with_file(node, KeyFile::check_writable).await?;
    for voter in voters {
        if let Ok(text) =
            node.handle.query_node(voter, encode_message(KEY_FILE, version), TIMEOUT).await
        {
            let text = Zeroizing::new(text);
            with_file(node, move |file| file.merge(&text)).await?;
            tracing::info!(version, voter, "stored a new key in the key file");
            break;
        }
    }

    if node.key_file.get(version).is_none() {
        return Err(FetchError::NotSent(version));
    }
    Ok(())
}

/// Asks `voter` to fetch a key from this node. Returns whether it did so in time.
///
/// # Errors
///
/// Returns the voter's reason if it cannot store the key.
pub(super) async fn offer(node: &NodeContext, voter: u64, version: u32) -> Result<bool, String> {
    match node.handle.query_node(voter, encode_message(FETCH_KEY, version), TIMEOUT).await {
        Ok(cause) if cause.is_empty() => Ok(true),
        Ok(cause) => Err(String::from_utf8_lossy(&cause).into_owned()),
        Err(_) => Ok(false),
    }
}

/// Handles [`FETCH_KEY`] requests.
pub struct KeyOffers(pub Arc<NodeContext>);

impl QueryHandler for KeyOffers {
    fn respond(&self, from: u64, query: Vec<u8>) -> QueryFuture {
        let node = Arc::clone(&self.0);
        Box::pin(async move {
            let version = u32::from_be_bytes(query.try_into().ok()?);
            if !node.handle.is_voter(from) {
                return None;
            }

            match fetch(&node, version, vec![from]).await {
                Ok(()) => Some(Vec::new()),
                Err(FetchError::File(error)) => Some(error.to_string().into_bytes()),
                Err(FetchError::NotSent(_)) => None,
            }
        })
    }
}
