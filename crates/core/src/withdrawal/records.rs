//! The records of withdrawn access.

use std::sync::Arc;

use authrai_codec::Sha256;
use imbl::{OrdMap, OrdSet};
use serde::{Deserialize, Serialize};

use crate::{
    Millis,
    codec::{self, stored_tags},
    collections::Counts,
    id::Tenant,
};

/// Maximum terms remembered per object. No object has this many at once.
pub(super) const TERMS_MAX: usize = 2_048;

/// Memory per record, excluding its terms.
const RECORD_BYTES: u64 = 200;

/// The capacity of an eviction pool for agents. Each tenant has one pool for existing agents and
/// one for removed agents.
const AGENT_POOL_MAX_BYTES: u64 = 4 * 1024 * 1024;

/// The capacity of an eviction pool for any other kind of object.
const POOL_MAX_BYTES: u64 = 1024 * 1024;

/// A truncated hash. An accidental collision only causes a spurious conflict. A deliberate
/// collision gains nothing, because the attacker would already need permission to change the
/// object.
pub type Fingerprint = [u8; 8];

pub(super) fn fingerprint(value: &impl Serialize) -> Fingerprint {
    let hash = Sha256::digest(codec::encode(value));
    std::array::from_fn(|index| hash[index])
}

stored_tags! {
    /// A kind of object that configuration files can describe. An agent includes its identities.
    pub enum ObjectKind {
        1 => Settings = "settings",
        2 => Agent = "agent",
        3 => Resource = "resource",
        4 => Policy = "policy",
        5 => Webhook = "webhook",
        6 => TrustedIssuer = "trusted issuer",
    }
}

/// Identifies an object within its tenant, by the name or URL used for it in configuration files.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ObjectKey {
    pub kind: ObjectKind,
    name: Fingerprint,
}

impl ObjectKey {
    pub fn new(kind: ObjectKind, name: &str) -> Self {
        Self { kind, name: fingerprint(&name) }
    }
}

/// The access that was withdrawn from one object.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Withdrawal {
    pub(crate) object: ObjectKey,
    /// The permits that were removed and the restrictions that were added, oldest first.
    pub(super) terms: Vec<Fingerprint>,
    /// Whether the object was deleted, revoked or renamed.
    pub(super) is_gone: bool,
    pub(super) updated_at: Millis,
}

/// An eviction pool. Separate pools keep short-lived agents from evicting the records of existing
/// agents or other objects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Pool {
    kind: ObjectKind,
    is_gone: bool,
}

impl Withdrawal {
    pub(crate) fn is_well_formed(&self) -> bool {
        (1..=TERMS_MAX).contains(&self.terms.len())
    }

    const fn pool(&self) -> Pool {
        Pool { kind: self.object.kind, is_gone: self.is_gone }
    }

    fn bytes(&self) -> u64 {
        RECORD_BYTES + self.terms.as_flattened().len() as u64
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct TenantWithdrawals {
    records: OrdMap<ObjectKey, Arc<Withdrawal>>,
    by_age: OrdSet<(Pool, Millis, Fingerprint)>,
    bytes: Counts<Pool>,
}

impl TenantWithdrawals {
    fn remove(&mut self, object: ObjectKey) {
        if let Some(old) = self.records.remove(&object) {
            self.by_age.remove(&(old.pool(), old.updated_at, object.name));
            self.bytes.subtract(old.pool(), old.bytes());
        }
    }

    fn add(&mut self, record: Arc<Withdrawal>) {
        let pool = record.pool();
        let room =
            if pool.kind == ObjectKind::Agent { AGENT_POOL_MAX_BYTES } else { POOL_MAX_BYTES };
        while self.bytes.get(&pool) + record.bytes() > room
            && let Some(&(oldest_pool, _, name)) = self.by_age.range((pool, 0, [0; 8])..).next()
            && oldest_pool == pool
        {
            self.remove(ObjectKey { kind: pool.kind, name });
        }

        self.by_age.insert((pool, record.updated_at, record.object.name));
        self.bytes.add(pool, record.bytes());
        self.records.insert(record.object, record);
    }
}

/// Every tenant's withdrawn access. A revocation must never fail for lack of room, so a full pool
/// drops its oldest records.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Withdrawals {
    tenants: OrdMap<Tenant, TenantWithdrawals>,
    /// Memory used per tenant.
    pub(crate) bytes: Counts<Tenant>,
}

impl Withdrawals {
    pub(super) fn get(&self, tenant: Tenant, object: ObjectKey) -> Option<&Withdrawal> {
        self.tenants.get(&tenant)?.records.get(&object).map(AsRef::as_ref)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (Tenant, Arc<Withdrawal>)> {
        self.tenants.iter().flat_map(|(tenant, withdrawals)| {
            withdrawals.records.values().map(move |record| (*tenant, Arc::clone(record)))
        })
    }

    /// Replaces an object's record. If the new record has no terms, the old one is simply removed.
    pub(crate) fn insert(&mut self, tenant: Tenant, record: Arc<Withdrawal>) {
        let withdrawals = self.tenants.entry(tenant).or_default();
        self.bytes.subtract(tenant, withdrawals.bytes.total());
        withdrawals.remove(record.object);
        if !record.terms.is_empty() {
            withdrawals.add(record);
        }

        self.bytes.add(tenant, withdrawals.bytes.total());
        if withdrawals.records.is_empty() {
            self.tenants.remove(&tenant);
        }
    }

    pub(crate) fn remove_tenant(&mut self, tenant: Tenant) {
        if let Some(withdrawals) = self.tenants.remove(&tenant) {
            self.bytes.subtract(tenant, withdrawals.bytes.total());
        }
    }
}
