//! Targets whose earlier tokens and approvals are revoked.
//!
//! Creating, moving or deleting a resource changes the rules that protect its URL, so earlier
//! decisions for that URL are no longer valid. Tokens and approvals carry the policy epoch in which
//! they were decided, so a single record can revoke any number of them.

use std::sync::Arc;

use authrai_token::target::normalized;
use imbl::OrdSet;
use serde::{Deserialize, Serialize};

use crate::{
    Millis,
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
    by_time: OrdSet<(Tenant, Millis, Arc<str>)>,
    pub(crate) counts: Counts<Tenant>,
}

impl RevokedTargets {
    /// Whether no tenant has a revoked target.
    pub(crate) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// Whether the tokens and approvals that `tenant` issued for `target` during `policy_epoch`
    /// have been revoked.
    pub fn revokes(&self, tenant: Tenant, target: &str, policy_epoch: u64) -> bool {
        if self.counts.get(&tenant) == 0 {
            return false;
        }

        let latest = self.all.get(&(tenant, normalized(target).as_ref().into()));
        latest.is_some_and(|revocation| policy_epoch < revocation.policy_epoch)
    }

    /// Returns the time of `tenant`'s latest revocation.
    pub(crate) fn latest(&self, tenant: Tenant) -> Option<Millis> {
        let of_tenant = (tenant, 0, Arc::from(""))..(tenant, Millis::MAX, Arc::from(""));
        self.by_time.range(of_tenant).next_back().map(|(_, at, _)| *at)
    }

    pub(crate) fn insert(&mut self, tenant: Tenant, key: Arc<str>, revocation: TargetRevocation) {
        self.remove(tenant, &key);
        self.by_time.insert((tenant, revocation.at, Arc::clone(&key)));
        self.counts.add(tenant, 1);
        self.all.insert((tenant, key), revocation);
    }

    pub(super) fn remove(&mut self, tenant: Tenant, key: &Arc<str>) {
        if let Some(old) = self.all.remove(&(tenant, Arc::clone(key))) {
            self.by_time.remove(&(tenant, old.at, Arc::clone(key)));
            self.counts.subtract(&tenant, 1);
        }
    }
}
