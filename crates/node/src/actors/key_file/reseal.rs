//! Re-encrypts the state's secrets with the active key, so that a retired key cannot decrypt
//! anything in later backups.

use authrai_core::{
    key_file::{KeyVersions, ResealSecrets, Resealed, StoredSecret},
    limits::{PROPOSED_MAX_BYTES, RESEAL_BATCH_MAX},
};
use authrai_secrets::{Key, KeyFile, key_version_of};
use authrai_sys::clock;

use super::distribution::with_file;
use crate::{
    actors::{CommandError, NodeContext},
    limits,
};

/// Re-encrypts every secret that still uses a retired key.
pub(super) async fn all(node: &NodeContext) -> Result<(), CommandError> {
    let view = node.views.load_full();
    let active = node.key_file.active()?;
    let resealed: Vec<Resealed> = with_file(node, move |file| {
        view.state.stored_secrets().filter_map(|secret| reseal(file, &active, secret)).collect()
    })
    .await;

    for batch in resealed.chunks(batch_len(&resealed)) {
        node.propose(ResealSecrets(batch.to_vec())).await?;
    }
    Ok(())
}

/// Returns how many of these secrets are sure to fit in one command.
fn batch_len(secrets: &[Resealed]) -> usize {
    let largest = secrets.iter().map(|secret| secret.old.len() + secret.new.len()).max();
    (PROPOSED_MAX_BYTES / 2 / largest.unwrap_or(1)).clamp(1, RESEAL_BATCH_MAX)
}

/// Re-encrypts `secret` with the active key. Returns `None` if the secret is up to date, or if it
/// cannot be decrypted because the cluster was restored without its key.
fn reseal(file: &KeyFile, active: &Key, secret: StoredSecret) -> Option<Resealed> {
    if key_version_of(&secret.sealed)? >= active.version() {
        return None;
    }

    let aad = secret.owner.associated_data();
    let new = active.seal(&aad, &file.open(&aad, &secret.sealed).ok()?);
    Some(Resealed { location: secret.location, old: secret.sealed, new })
}

/// One pass over all secrets.
#[derive(PartialEq, Eq)]
struct Pass {
    key_version: u32,
    is_final: bool,
}

/// The last pass this node completed as leader.
#[derive(Default)]
pub(in crate::actors) struct ResealProgress {
    completed: Option<Pass>,
}

impl ResealProgress {
    /// Finishes re-encryption after a rotation. Only the leader does this, in two passes.
    ///
    /// The first pass runs immediately, in case the operator's request was interrupted. The final
    /// pass runs after the request timeout, to catch writes that were in flight during the
    /// rotation.
    pub(in crate::actors) async fn resume(
        &mut self,
        node: &NodeContext,
    ) -> Result<(), CommandError> {
        let KeyVersions { active, rotated_at, .. } = node.views.load().state.key_versions;
        let due = rotated_at.map(|at| Pass {
            key_version: active,
            is_final: clock::now_ms().abs_diff(at) > limits::REQUEST_TIMEOUT_S * 1_000,
        });

        if self.completed != due && node.handle.leads() {
            all(node).await?;
            self.completed = due;
        }
        Ok(())
    }
}
