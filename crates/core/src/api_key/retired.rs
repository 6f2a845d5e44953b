//! Tombstones for recently retired secrets.
//!
//! A node retries a command whose outcome is unknown. If the key was deleted or rotated in the
//! meantime, the retry must not resurrect the old secret. The state therefore keeps the secret's
//! hash (or an agent's public key) for longer than a command can be retried.

use crate::{
    Hash, Millis,
    collections::{Counts, Expiring},
    id::OrgId,
};

/// Retired secrets and when their tombstones expire.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RetiredSecrets {
    /// Each secret's organization. Operator secrets use [`OrgId::SYSTEM`].
    pub(crate) secrets: Expiring<Hash, (OrgId, Millis)>,
    pub(crate) of_org: Counts<OrgId>,
}

impl RetiredSecrets {
    /// Returns whether this secret stopped working recently.
    pub fn contains(&self, secret: &Hash) -> bool {
        self.secrets.get(secret).is_some()
    }

    pub(crate) fn insert(&mut self, secret: Hash, org: OrgId, until: Millis) {
        self.remove(&secret);
        self.secrets.insert(secret, (org, until));
        self.of_org.add(org, 1);
    }

    pub(crate) fn remove(&mut self, secret: &Hash) {
        if let Some((org, _)) = self.secrets.remove(secret) {
            self.of_org.subtract(&org, 1);
        }
    }
}
