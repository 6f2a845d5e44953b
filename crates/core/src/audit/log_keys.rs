//! Registers and rotates the cluster's log key.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{AuditEvent, LogKey, LogKeys};
use crate::{
    Decide, Decided, Decision, Millis, Rejection, State, authority::caller::Caller, id::Tenant,
    limits, text,
};

/// Registers a new log key. The previous key keeps signing for [`limits::LOG_KEY_OVERLAP_S`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegisterLogKey {
    /// The cluster id, from which the first key takes its name.
    pub cluster: [u8; 16],
    pub public_key: [u8; 32],
    /// The private key, sealed with the key file.
    pub sealed: Vec<u8>,
    /// The newest public key known to the caller. The command is a no-op if a newer one exists, so
    /// concurrent callers register only one key.
    pub replaces: Option<[u8; 32]>,
}

impl Decide for RegisterLogKey {
    type Reply = Arc<LogKeys>;

    fn decide(&self, state: &State, at: Millis, _caller: Caller<'_>) -> Decided<Self::Reply> {
        if self.is_outdated(state) {
            return Ok(Decision::unchanged(Arc::clone(&state.log_keys)));
        }

        let keys = self.keys_after(state, at)?;
        let signing = state.log_keys.keys.iter().filter(|key| key.signs_at(at)).count();
        if signing >= limits::LOG_KEYS_MAX {
            let remedy = "Rotate again once a replaced key has ended, 90 days after its rotation.";
            return Err(Rejection::too_many(
                "active log keys",
                limits::LOG_KEYS_MAX as u64,
                remedy,
            ));
        }
        Ok(Decision::storing(Tenant::SYSTEM, keys, AuditEvent::LogKeyRegistered))
    }
}

impl RegisterLogKey {
    /// Returns whether this key or another one was registered since the caller read the state.
    pub(crate) fn is_outdated(&self, state: &State) -> bool {
        let keys = &state.log_keys.keys;
        keys.first().map(|key| key.public_key) != self.replaces
            || keys.iter().any(|key| key.public_key == self.public_key)
    }

    /// Returns the log keys with this one as the newest.
    pub(crate) fn keys_after(&self, state: &State, at: Millis) -> Result<LogKeys, Rejection> {
        if self.sealed.len() > limits::LOG_KEY_SEALED_MAX_BYTES {
            return Err(text::invalid("sealed", "is longer than a sealed key"));
        }

        let LogKeys { name, keys } = &*state.log_keys;
        let name = if keys.is_empty() {
            format!("authrai/{}", hex::encode(self.cluster))
        } else {
            name.clone()
        };

        let new = LogKey {
            public_key: self.public_key,
            sealed: self.sealed.clone(),
            created_at: at,
            replaced_at: None,
        };
        let replaced = keys
            .iter()
            .map(|key| LogKey { replaced_at: key.replaced_at.or(Some(at)), ..key.clone() });
        let keys = std::iter::once(new).chain(replaced).take(limits::LOG_KEYS_MAX).collect();
        Ok(LogKeys { name, keys })
    }
}
