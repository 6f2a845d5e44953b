//! Signs checkpoints with the log keys, whose private keys are stored in the state, encrypted with
//! the key file.
//!
//! Heads come from a published view, so a node only signs trees whose events are all committed.
//! Ed25519 is deterministic, so all nodes produce the same note for the same tree.

use std::sync::Arc;

use authrai_core::{
    Head, State,
    audit::{self, LogKey, RegisterLogKey},
    id::Tenant,
    key_file::SecretOwner,
};
use authrai_secrets::{Key, KeyFile};
use authrai_tlog::Checkpoint;
use ed25519_dalek::SigningKey;

/// Why a node cannot sign a checkpoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SignError {
    #[error("the cluster has no log key yet; it will create one as soon as it accepts writes")]
    NoKey,
    #[error(
        "this node's secrets.key_file cannot decrypt the log key. Copy the key file from another \
         voter. If that file is lost, run `authrai cluster rotate-log-key`"
    )]
    Sealed,
}

/// Signs one cluster's checkpoints. Shared between clones.
#[derive(Clone)]
pub struct Signer {
    cluster: [u8; 16],
    key_file: Arc<KeyFile>,
}

impl Signer {
    /// Creates a signer for the cluster with this id.
    pub const fn new(cluster: [u8; 16], key_file: Arc<KeyFile>) -> Self {
        Self { cluster, key_file }
    }

    /// Returns the checkpoint for `tenant`'s chain at `head`, as a signed note (C2SP
    /// `tlog-checkpoint`). A key that has been replaced also signs until its overlap period ends,
    /// as measured by the log's clock.
    pub fn checkpoint(
        &self,
        state: &State,
        tenant: Tenant,
        head: &Head,
    ) -> Result<String, SignError> {
        let (newest, replaced) = state.log_keys.keys.split_first().ok_or(SignError::NoKey)?;
        let mut keys = vec![self.open(newest).ok_or(SignError::Sealed)?];
        // Skip keys that cannot be decrypted, such as one that was replaced because the key file
        // was lost.
        let still_signing = replaced.iter().filter(|key| key.signs_at(state.clock));
        keys.extend(still_signing.filter_map(|key| self.open(key)));

        let origin = audit::origin(&self.cluster, tenant);
        let checkpoint = Checkpoint { origin, size: head.seq, root: head.root() };
        Ok(checkpoint.sign(&state.log_keys.name, &keys))
    }

    /// Returns whether the cluster needs a new log key, either because it has none or because it
    /// was restored without the backup's key file. If decryption fails for any other reason, the
    /// problem is with this node, and the key is not replaced.
    pub fn needs_key(&self, state: &State) -> bool {
        let Some(key) = state.log_keys.keys.first() else { return true };
        let Some(restore) = &state.restored else { return false };
        key.created_at < restore.at && self.open(key).is_none()
    }

    /// Generates a key and returns the command that registers it as the successor to the latest key
    /// in `state`.
    pub fn new_key(&self, state: &State, sealed_by: &Key) -> RegisterLogKey {
        let seed = authrai_secrets::random();
        let public_key = SigningKey::from_bytes(&seed).verifying_key().to_bytes();
        RegisterLogKey {
            cluster: self.cluster,
            public_key,
            sealed: sealed_by.seal(&associated_data(&public_key), seed.as_slice()),
            replaces: state.log_keys.keys.first().map(|key| key.public_key),
        }
    }

    fn open(&self, key: &LogKey) -> Option<SigningKey> {
        let seed = self.key_file.open(&associated_data(&key.public_key), &key.sealed).ok()?;
        SigningKey::try_from(seed.as_slice()).ok()
    }
}

/// Returns the associated data for an encrypted key, so that no other secret can be substituted for
/// it.
fn associated_data(public_key: &[u8; 32]) -> Vec<u8> {
    SecretOwner::LogKey(*public_key).associated_data()
}

#[cfg(test)]
mod tests {
    use authrai_core::{
        limits::LOG_KEY_OVERLAP_S,
        testing::{samples::new_restore, world::*},
    };
    use authrai_tlog::VerifierKey;

    use super::*;

    fn signer() -> Signer {
        Signer::new([7; 16], Arc::new(KeyFile::in_memory()))
    }

    /// Returns whether each log key, newest first, signed the current checkpoint.
    fn signatures(signer: &Signer, state: &State) -> Vec<bool> {
        let note = signer.checkpoint(state, Tenant::SYSTEM, &Head::START).unwrap();
        let has_signed = |key: &LogKey| {
            let key = VerifierKey::new(&state.log_keys.name, key.public_key);
            Checkpoint::open(&note, &[key]).is_ok()
        };
        state.log_keys.keys.iter().map(has_signed).collect()
    }

    #[test]
    fn a_replaced_key_signs_for_ninety_days() {
        let (mut world, signer) = (World::new(), signer());
        for _ in 0..2 {
            world.events(NODE, signer.new_key(&world.state, &signer.key_file.newest()).into());
        }
        world.state.clock += LOG_KEY_OVERLAP_S * 1_000 - 1;
        assert_eq!(signatures(&signer, &world.state), [true, true]);
        world.state.clock += 1;
        assert_eq!(signatures(&signer, &world.state), [true, false]);
    }

    #[test]
    fn undecryptable_key_is_replaced_only_after_a_restore() {
        let (mut world, signer, stranger) = (World::new(), signer(), signer());
        assert!(signer.needs_key(&world.state));
        world.events(NODE, signer.new_key(&world.state, &signer.key_file.newest()).into());
        let signed = stranger.checkpoint(&world.state, Tenant::SYSTEM, &Head::START);
        assert_eq!((signed, stranger.needs_key(&world.state)), (Err(SignError::Sealed), false));
        world.state.clock += 1;
        world.events(SETUP, new_restore(1).into());
        assert!(stranger.needs_key(&world.state) && !signer.needs_key(&world.state));
        world.events(NODE, stranger.new_key(&world.state, &stranger.key_file.newest()).into());
        assert_eq!(signatures(&stranger, &world.state), [true, false]);
        assert!(!signer.needs_key(&world.state));
    }
}
