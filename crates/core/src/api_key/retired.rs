//! Secrets that stopped working, remembered for a while.
//!
//! A node proposes a command again if its outcome is unknown. If a key was deleted or rotated in
//! between, the command must not bring the secret back, so the state remembers the secret's hash
//! (for an agent its public key) longer than any proposal lives. An organisation can always retire
//! a secret; at the limit it gets no new one. This module must not know the resource of a secret.

use crate::{
    Hash, Millis,
    collections::{Counts, Expiring},
    id::OrgId,
};

/// The remembered secrets, each until the time given.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RetiredSecrets {
    /// The organisation of each secret. Those of operators have [`OrgId::SYSTEM`].
    pub(crate) secrets: Expiring<Hash, (OrgId, Millis)>,
    pub(crate) of_org: Counts<OrgId>,
}

impl RetiredSecrets {
    /// Returns whether this secret stopped working recently.
    pub(crate) fn contains(&self, secret: &Hash) -> bool {
        self.secrets.get(secret).is_some()
    }

    pub(crate) fn insert(&mut self, secret: Hash, org: OrgId, until: Millis) {
        self.remove(&secret);
        self.secrets.insert(secret, (org, until));
        self.of_org.add(org, 1);
    }

    pub(crate) fn remove(&mut self, secret: &Hash) {
        if let Some((org, _)) = self.secrets.remove(secret) {
            self.of_org.subtract(org, 1);
        }
    }
}
