//! Runs a key file rotation.
//!
//! A single log entry activates the new key. It is proposed only after a majority of voters has the
//! key on disk, so every quorum can supply the key. A crash before that entry is committed leaves
//! only an unused key behind. After a later crash, the keys actors complete the rotation.

use std::{sync::Arc, time::Duration};

use authrai_core::{
    Millis, Rejection,
    key_file::{ActivateKeyVersion, ReserveKeyVersion},
    signing_key::{RetireSigningKey, SigningKey},
};
use futures_util::future::join_all;

use super::{distribution, reseal};
use crate::{
    actors::{CommandError, Completed, NodeContext, RequestContext},
    limits,
};

const STEP_TIMEOUT: Duration = Duration::from_millis(limits::KEY_ROTATION_STEP_MS);

/// A completed rotation.
#[derive(Debug)]
pub struct Rotation {
    /// The active key version.
    pub version: u32,
    pub at: Millis,
    pub voters: Voters,
}

/// Which voters have stored a new key.
#[derive(Debug)]
pub struct Voters {
    pub updated: Vec<u64>,
    /// Voters that did not respond. They fetch the key when they come back.
    pub absent: Vec<u64>,
}

/// Why a rotation did not complete.
#[derive(Debug)]
pub enum RotationError {
    /// This voter cannot store the key, for the given reason. The old key is still active.
    NotStored(u64, String),
    /// These voters did not respond, and the rest do not form a majority. The old key is still
    /// active.
    NoMajority(Vec<u64>),
    /// Another rotation started in the meantime.
    Superseded,
    /// The new key is active, but a later step failed.
    Unfinished(CommandError),
    /// Reserving or activating the version failed.
    Command(CommandError),
}

impl From<CommandError> for RotationError {
    fn from(error: CommandError) -> Self {
        Self::Command(error)
    }
}

/// Rotates the key file on behalf of the operator in `context`.
pub async fn rotate(
    node: &NodeContext,
    context: RequestContext,
) -> Result<Completed<Rotation>, RotationError> {
    let version = reserve(node, context.clone()).await?;
    let key = distribution::with_file(node, move |file| file.generate(version))
        .await
        .map_err(|error| RotationError::NotStored(node.id, error.to_string()))?;
    let voters = distribute(node, version).await?;

    let log_key = node.log_signer.new_key(&node.views.load().state, &key);
    let activate = ActivateKeyVersion { version, log_key };
    let activated = node.proposals.propose(context.clone(), activate).await?;
    if activated.value.active != version {
        return Err(RotationError::Superseded);
    }
    let at = activated.value.rotated_at.ok_or(RotationError::Superseded)?;
    let rotation = Rotation { version, at, voters };

    let finish = async {
        wait_applied(node, activated.index).await?;
        retire_signing_keys(node, context, &rotation).await?;
        reseal::all(node).await
    };
    finish.await.map_err(RotationError::Unfinished)?;
    Ok(activated.map(|_| rotation))
}

async fn reserve(node: &NodeContext, context: RequestContext) -> Result<u32, CommandError> {
    let above = node.key_file.newest().version();
    let reserved = node.proposals.propose(context, ReserveKeyVersion { above }).await?;
    wait_applied(node, reserved.index).await?;
    // Fail if this node lacks the active key. A file that contains the new key must also contain
    // every previously active key.
    node.key_file.active()?;
    Ok(reserved.value.reserved)
}

async fn wait_applied(node: &NodeContext, index: u64) -> Result<(), CommandError> {
    node.handle
        .wait_applied(index, STEP_TIMEOUT)
        .await
        .map_err(|_| CommandError::NotReady("it is lagging behind the leader"))
}

async fn distribute(node: &NodeContext, version: u32) -> Result<Voters, RotationError> {
    let others = node.handle.other_voters();
    let offers = others.iter().map(|voter| distribution::offer(node, *voter, version));
    let results = join_all(offers).await;

    let mut updated = vec![node.id];
    let mut absent = Vec::new();
    for (voter, result) in others.into_iter().zip(results) {
        let is_stored = result.map_err(|cause| RotationError::NotStored(voter, cause))?;
        if is_stored {
            updated.push(voter);
        } else {
            absent.push(voter);
        }
    }
    updated.sort_unstable();
    absent.sort_unstable();

    if updated.len() <= absent.len() {
        return Err(RotationError::NoMajority(absent));
    }
    Ok(Voters { updated, absent })
}

/// Retires the signing keys that are encrypted on disk with the old key. Running voters first get
/// time to rotate their own signing keys, so they can keep issuing tokens.
async fn retire_signing_keys(
    node: &NodeContext,
    context: RequestContext,
    rotation: &Rotation,
) -> Result<(), CommandError> {
    let mut applied = node.handle.applied_watch();
    let replaced = applied.wait_for(|_| {
        !old_signing_keys(node, rotation)
            .iter()
            .any(|key| rotation.voters.updated.contains(&key.node))
    });
    // A timeout is harmless: a slow voter replaces its key once it sees that the key was retired.
    let _ = tokio::time::timeout(STEP_TIMEOUT, replaced).await;

    for key in old_signing_keys(node, rotation) {
        match node.proposals.propose(context.clone(), RetireSigningKey(key.id)).await {
            Ok(_) | Err(CommandError::Rejected(Rejection::NotFound(_))) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

/// Returns the keys that can still sign, but predate the rotation.
fn old_signing_keys(node: &NodeContext, rotation: &Rotation) -> Vec<Arc<SigningKey>> {
    let view = node.views.load();
    view.state
        .signing_keys
        .values()
        .filter(|key| key.can_sign() && key.created_at <= rotation.at)
        .cloned()
        .collect()
}
