//! Signing key records. Token records refer to a key by a small number that is never reused.

use std::sync::Arc;

use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use crate::{
    Millis, Seconds,
    collections::{Record, Table, deref_to_table},
    id::SigningKeyId,
    limits,
};

/// A registered signing key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SigningKey {
    /// The id, the `kid` of signed tokens.
    pub id: SigningKeyId,
    /// The number used in token records.
    pub number: u32,
    /// The node that holds the private key.
    pub node: u64,
    /// The public key.
    pub public_key: [u8; 32],
    /// When the key was registered.
    pub created_at: Millis,
    /// When the key stopped signing.
    pub retired_at: Option<Millis>,
    /// When the key was revoked.
    pub revoked_at: Option<Millis>,
    /// The latest `exp` of any token the key signed, or 0 if none.
    pub last_expiry: Seconds,
}

impl SigningKey {
    /// Returns whether tokens can be issued under the key.
    pub fn can_sign(&self) -> bool {
        self.retired_at.is_none() && self.revoked_at.is_none()
    }

    /// Whether the key can be removed at `at`. Revoked keys are rare and kept forever, because
    /// their node may be offline for a long time and must see the revocation when it returns.
    fn is_removable(&self, at: Millis) -> bool {
        let Some(retired_at) = self.retired_at else { return false };
        let last_needed = self.last_expiry.max(retired_at / 1000);
        self.revoked_at.is_none() && last_needed.saturating_add(limits::EXPIRY_MARGIN_S) < at / 1000
    }
}

impl Record for SigningKey {
    type Id = u32;
    /// Whether the key is retired and not revoked.
    type List = bool;

    fn place(&self) -> (Self::List, Self::Id) {
        (self.retired_at.is_some() && self.revoked_at.is_none(), self.number)
    }
}

/// All signing keys, by number.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SigningKeys {
    table: Table<SigningKey>,
    numbers: OrdMap<SigningKeyId, u32>,
    pub(super) by_public_key: OrdMap<[u8; 32], u32>,
    /// The number of the next key.
    pub(crate) next_number: u32,
}

deref_to_table!(SigningKeys, SigningKey);

impl SigningKeys {
    /// Looks up a key by id, including retired and revoked keys.
    pub fn by_id(&self, id: SigningKeyId) -> Option<&Arc<SigningKey>> {
        self.get(self.numbers.get(&id)?)
    }

    /// Returns the keys to publish at `at`: active keys, and keys whose tokens may still be valid.
    pub fn published(&self, at: Millis) -> impl Iterator<Item = &Arc<SigningKey>> {
        self.values().filter(move |key| {
            key.revoked_at.is_none()
                && (key.retired_at.is_none() || key.last_expiry.saturating_mul(1000) > at)
        })
    }

    /// Returns the retired keys that can be removed at `at`.
    pub(crate) fn removable(&self, at: Millis) -> impl Iterator<Item = SigningKeyId> {
        let is_retired = true;
        self.list(&is_retired).filter(move |key| key.is_removable(at)).map(|key| key.id)
    }

    /// Records that the key signed a token that expires at `expires_at`.
    pub(crate) fn note_expiry(&mut self, number: u32, expires_at: Seconds) {
        if self.get(&number).is_some_and(|key| key.last_expiry < expires_at) {
            self.table.amend(&number, |key| key.last_expiry = expires_at);
        }
    }

    /// Inserts a key, or replaces the one with its number.
    pub fn insert(&mut self, key: Arc<SigningKey>) {
        self.next_number = self.next_number.max(key.number.saturating_add(1));
        self.numbers.insert(key.id, key.number);
        self.by_public_key.insert(key.public_key, key.number);
        self.table.insert(key);
    }

    pub(crate) fn remove(&mut self, id: SigningKeyId) {
        let Some(number) = self.numbers.remove(&id) else { return };
        if let Some(key) = self.table.remove(&number) {
            self.by_public_key.remove(&key.public_key);
        }
    }
}
