//! Signing key commands.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::{
    Decide, Decided, Decision, Millis, Rejection, ResourceKind, State,
    authority::caller::Caller,
    id::{SigningKeyId, Tenant},
    limits,
    signing_key::{SigningKey, SigningKeyEvent},
};

const KIND: ResourceKind = ResourceKind::SigningKey;

/// Registers a signing key for the calling node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegisterSigningKey {
    /// A new id, the `kid`.
    pub id: SigningKeyId,
    /// The public key.
    pub public_key: [u8; 32],
}

impl Decide for RegisterSigningKey {
    type Reply = Arc<SigningKey>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let Caller::Node(node) = caller else {
            return Err(Rejection::forbidden("only a node can register its own signing key"));
        };

        let keys = &state.signing_keys;
        if let Some(key) = keys.by_id(self.id) {
            let is_same = key.node == node && key.public_key == self.public_key;
            return Decision::repeated(key, is_same, KIND);
        }
        if keys.by_public_key.contains_key(&self.public_key) {
            return Err(Rejection::IdTaken(KIND));
        }
        if keys.len() >= limits::SIGNING_KEYS_MAX || keys.next_number == u32::MAX {
            let remedy = "Retire keys instead of revoking them, because revoked keys are kept.";
            return Err(Rejection::too_many(
                "signing keys",
                limits::SIGNING_KEYS_MAX as u64,
                remedy,
            ));
        }

        let key = SigningKey {
            id: self.id,
            number: keys.next_number,
            node,
            public_key: self.public_key,
            created_at: at,
            retired_at: None,
            revoked_at: None,
            last_expiry: 0,
        };
        Ok(Decision::storing(Tenant::SYSTEM, key, SigningKeyEvent::Registered))
    }
}

/// Retires a signing key. A node can retire its own keys; an operator can retire any key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RetireSigningKey(pub SigningKeyId);

impl Decide for RetireSigningKey {
    type Reply = Arc<SigningKey>;

    fn decide(&self, state: &State, at: Millis, caller: Caller<'_>) -> Decided<Self::Reply> {
        let old = state.signing_keys.by_id(self.0).ok_or(Rejection::NotFound(KIND))?;
        if matches!(caller, Caller::Node(node) if node != old.node) {
            return Err(Rejection::NotFound(KIND));
        }
        if !old.can_sign() {
            return Ok(Decision::unchanged(Arc::clone(old)));
        }

        let key = SigningKey { retired_at: Some(at), ..SigningKey::clone(old) };
        Ok(Decision::storing(Tenant::SYSTEM, key, SigningKeyEvent::Retired))
    }
}

/// Revokes a signing key and every token it signed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RevokeSigningKey(pub SigningKeyId);

impl Decide for RevokeSigningKey {
    type Reply = Arc<SigningKey>;

    fn decide(&self, state: &State, at: Millis, _caller: Caller<'_>) -> Decided<Self::Reply> {
        let old = state.signing_keys.by_id(self.0).ok_or(Rejection::NotFound(KIND))?;
        if old.revoked_at.is_some() {
            return Ok(Decision::unchanged(Arc::clone(old)));
        }

        let key = SigningKey { revoked_at: Some(at), ..SigningKey::clone(old) };
        Ok(Decision::storing(Tenant::SYSTEM, key, SigningKeyEvent::Revoked))
    }
}
