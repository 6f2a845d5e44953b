//! Targets whose earlier tokens and approvals are revoked.
//!
//! Creating, moving or deleting a resource changes the rules that protect its URL, so earlier
//! decisions for that URL are no longer valid. Tokens and approvals carry the policy epoch in which
//! they were decided, so a single record can revoke any number of them.

use std::sync::Arc;

use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use crate::{
    Millis, Target,
    collections::{Counts, Expires, Expiring},
    id::Tenant,
    limits,
};

/// The latest revocation at a target.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TargetRevocation {
    /// Decisions made before this policy epoch are revoked.
    pub policy_epoch: u64,
    pub at: Millis,
}

impl Expires for TargetRevocation {
    /// Returns a time by which all the revoked tokens and approvals have expired.
    fn expires_at(&self) -> Millis {
        let lifetime_s = limits::APPROVAL_TTL_MAX_S.max(limits::TTL_MAX_S);
        self.at.saturating_add((lifetime_s + 2 * limits::EXPIRY_MARGIN_S) * 1000)
    }
}

/// Revocations that may still apply to an unexpired token or approval.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RevokedTargets {
    /// By tenant and normalized URL.
    pub(crate) all: Expiring<(Tenant, Arc<str>), TargetRevocation>,
    /// Each tenant's newest revocation, which is also its last to expire.
    latest: OrdMap<Tenant, TargetRevocation>,
    pub(crate) counts: Counts<Tenant>,
}

impl RevokedTargets {
    /// Whether the tokens and approvals that `tenant` issued for `target` during `policy_epoch`
    /// have been revoked.
    pub fn revokes(&self, tenant: Tenant, target: &Target, policy_epoch: u64) -> bool {
        if self.latest(tenant).is_none_or(|latest| policy_epoch >= latest.policy_epoch) {
            return false;
        }

        let revocation = self.all.get(&(tenant, target.normal().as_ref().into()));
        revocation.is_some_and(|revocation| policy_epoch < revocation.policy_epoch)
    }

    /// Returns `tenant`'s latest revocation.
    pub(crate) fn latest(&self, tenant: Tenant) -> Option<&TargetRevocation> {
        self.latest.get(&tenant)
    }

    pub(crate) fn insert(&mut self, tenant: Tenant, key: Arc<str>, revocation: TargetRevocation) {
        self.remove(tenant, &key);
        self.counts.add(tenant, 1);
        self.all.insert((tenant, key), revocation);

        // A snapshot lists revocations by URL, not by age.
        if self.latest(tenant).is_none_or(|latest| latest.policy_epoch < revocation.policy_epoch) {
            self.latest.insert(tenant, revocation);
        }
    }

    pub(super) fn remove(&mut self, tenant: Tenant, key: &Arc<str>) {
        if self.all.remove(&(tenant, Arc::clone(key))).is_some() {
            self.counts.subtract(&tenant, 1);
        }
        if self.counts.get(&tenant) == 0 {
            self.latest.remove(&tenant);
        }
    }
}
