//! The three steps of a key file rotation.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{KeyFileEvent, KeyVersions, Resealed};
use crate::{
    Decide, Decided, Decision, Fact, Millis, Rejection, State,
    audit::{AuditEvent, RegisterLogKey},
    authority::caller::Caller,
    id::Tenant,
    limits, text,
};

/// Reserves a key version. This ensures that two keys never get the same version, even if rotations
/// run concurrently or are interrupted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReserveKeyVersion {
    /// The highest version in the node's key file. After a restore, it can be higher than any
    /// version that the state knows of.
    pub above: u32,
}

impl Decide for ReserveKeyVersion {
    type Reply = KeyVersions;

    fn decide(&self, state: &State, _at: Millis, _caller: Caller<'_>) -> Decided<KeyVersions> {
        let next = self.above.max(state.key_versions.reserved).checked_add(1);
        let reserved = next.ok_or_else(|| {
            Rejection::too_many("key versions", u32::MAX.into(), "Keep the current key.")
        })?;
        let versions = KeyVersions { reserved, ..state.key_versions };
        Ok(Decision::one(Tenant::SYSTEM, KeyFileEvent::Reserved(versions), versions))
    }
}

/// Activates a key that a majority of voters have stored. A no-op if another key file or log key
/// rotation has superseded this one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ActivateKeyVersion {
    pub version: u32,
    /// A new log key. The current one must be replaced, because anyone who has the old key file and
    /// a backup could decrypt it.
    pub log_key: RegisterLogKey,
}

impl Decide for ActivateKeyVersion {
    type Reply = KeyVersions;

    fn decide(&self, state: &State, at: Millis, _caller: Caller<'_>) -> Decided<KeyVersions> {
        let old = state.key_versions;
        let version = self.version;
        if version <= old.active || version < old.reserved || self.log_key.is_outdated(state) {
            return Ok(Decision::unchanged(old));
        }

        let versions = KeyVersions { active: version, reserved: version, rotated_at: Some(at) };
        // No limit may block recovery from a leak, so evict the oldest log key if the list is full.
        let log_keys = Arc::new(self.log_key.keys_after(state, at)?);
        let facts: [Fact; 2] =
            [KeyFileEvent::Rotated(versions).into(), AuditEvent::LogKeyRegistered(log_keys).into()];
        Ok(Decision::all(Tenant::SYSTEM, facts, versions))
    }
}

/// Replaces ciphertexts. Skips secrets that have changed since the node read them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResealSecrets(pub Vec<Resealed>);

impl Decide for ResealSecrets {
    type Reply = ();

    fn decide(&self, _state: &State, _at: Millis, _caller: Caller<'_>) -> Decided<()> {
        let Self(secrets) = self;
        let max = limits::RESEAL_BATCH_MAX;
        let changes_length = secrets.iter().any(|secret| secret.new.len() != secret.old.len());
        if secrets.len() > max || changes_length {
            let message = format!("must have at most {max} ciphertexts of unchanged length");
            return Err(text::invalid("sealed", message));
        }

        let facts = secrets.iter().map(|secret| KeyFileEvent::Resealed(secret.clone()).into());
        Ok(Decision::all(Tenant::SYSTEM, facts, ()))
    }
}
