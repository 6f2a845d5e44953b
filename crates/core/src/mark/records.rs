//! The stored marks.

use authrai_codec::Sha256;
use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use crate::{
    Millis, Permission,
    codec::{stored_enum, stored_tags},
    collections::Counts,
    id::Tenant,
    limits,
};

stored_tags! {
    /// A kind of object that configuration files can describe. As in the files, a trusted issuer
    /// includes its identities.
    pub enum ObjectKind {
        1 => Settings = "settings",
        2 => Agent = "agent",
        3 => Resource = "resource",
        4 => Policy = "policy",
        5 => Webhook = "webhook",
        6 => TrustedIssuer = "trusted issuer",
    }
}

impl ObjectKind {
    /// Returns the permission to change such an object, which clearing its mark requires too.
    pub const fn write_permission(self) -> Permission {
        match self {
            Self::Settings | Self::Policy => Permission::PoliciesWrite,
            Self::Agent => Permission::AgentsWrite,
            Self::Resource => Permission::ResourcesWrite,
            Self::Webhook => Permission::WebhooksWrite,
            Self::TrustedIssuer => Permission::TrustedIssuersWrite,
        }
    }
}

/// A hash that gives every ID, name and URL the same size.
pub(super) type Digest = [u8; 16];

pub(super) fn digest(text: &str) -> Digest {
    let hash = Sha256::digest(text.as_bytes());
    std::array::from_fn(|index| hash[index])
}

stored_enum! {
    /// What a mark is on.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
    pub enum MarkTarget {
        /// An existing object, by its ID. Names are not unique, and an entry for one object must
        /// not clear the mark of its namesake.
        1 => Object(Digest),
        /// A name that was freed by hand.
        2 => Name(Digest),
        /// One word of a Bloom filter, which holds the freed names that exceed
        /// [`limits::MARKED_NAMES_MAX`]. A deletion must not fail and must not be forgotten, so the
        /// price of bounded memory is an occasional conflict for a name that was never used.
        3 => Overflow([u8; 2]),
    }
}

/// Identifies a mark within its tenant.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct MarkKey {
    pub kind: ObjectKind,
    pub(super) target: MarkTarget,
}

/// A mark, as a plan saw it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Mark {
    pub key: MarkKey,
    /// A version that every write by hand advances, so that an apply can neither overwrite nor clear
    /// a change that came after its plan. For a word of the Bloom filter, its bits.
    pub(super) value: u64,
}

impl Mark {
    /// Returns the Bloom filter's bit for `name`.
    fn overflow(kind: ObjectKind, name: Digest) -> Self {
        let word = u16::from_le_bytes([name[0], name[1]]) % limits::MARK_FILTER_WORDS;
        let key = MarkKey { kind, target: MarkTarget::Overflow(word.to_be_bytes()) };
        Self { key, value: 1 << (name[2] % 64) }
    }
}

/// Every tenant's marks.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Marks {
    tenants: OrdMap<Tenant, OrdMap<MarkKey, u64>>,
    freed_names: Counts<(Tenant, ObjectKind)>,
    pub(crate) counts: Counts<Tenant>,
}

impl Marks {
    pub(crate) fn get(&self, tenant: Tenant, key: MarkKey) -> Option<Mark> {
        let value = *self.tenants.get(&tenant)?.get(&key)?;
        Some(Mark { key, value })
    }

    /// Returns the mark that keeps an apply from giving `name` to an object.
    pub(super) fn on_name(&self, tenant: Tenant, kind: ObjectKind, name: Digest) -> Option<Mark> {
        self.get(tenant, MarkKey { kind, target: MarkTarget::Name(name) }).or_else(|| {
            let bit = Mark::overflow(kind, name);
            let word = self.get(tenant, bit.key)?;
            (word.value & bit.value != 0).then_some(bit)
        })
    }

    pub fn iter(&self) -> impl Iterator<Item = (Tenant, Mark)> {
        self.tenants.iter().flat_map(|(&tenant, marks)| {
            marks.iter().map(move |(&key, &value)| (tenant, Mark { key, value }))
        })
    }

    /// Sets a mark, or advances its version.
    pub(crate) fn set(&mut self, tenant: Tenant, key: MarkKey, at: Millis) {
        let mark = if let Some(old) = self.get(tenant, key) {
            Mark { key, value: at.max(old.value.saturating_add(1)) }
        } else if let MarkTarget::Name(name) = key.target
            && self.freed_names.get(&(tenant, key.kind)) >= limits::MARKED_NAMES_MAX
        {
            let bit = Mark::overflow(key.kind, name);
            let others = self.get(tenant, bit.key).map_or(0, |word| word.value);
            Mark { value: bit.value | others, ..bit }
        } else {
            Mark { key, value: at }
        };
        self.insert(tenant, mark);
    }

    pub(crate) fn insert(&mut self, tenant: Tenant, Mark { key, value }: Mark) {
        if self.tenants.entry(tenant).or_default().insert(key, value).is_some() {
            return;
        }

        self.counts.add(tenant, 1);
        if matches!(key.target, MarkTarget::Name(_)) {
            self.freed_names.add((tenant, key.kind), 1);
        }
    }

    /// Removes a mark. The Bloom filter's bits stay, because other names may share them.
    pub(crate) fn clear(&mut self, tenant: Tenant, key: MarkKey) {
        let Some(marks) = self.tenants.get_mut(&tenant) else { return };
        if matches!(key.target, MarkTarget::Overflow(_)) || marks.remove(&key).is_none() {
            return;
        }

        if marks.is_empty() {
            self.tenants.remove(&tenant);
        }
        self.counts.subtract(&tenant, 1);
        if matches!(key.target, MarkTarget::Name(_)) {
            self.freed_names.subtract(&(tenant, key.kind), 1);
        }
    }

    pub(crate) fn remove_tenant(&mut self, tenant: Tenant) {
        self.tenants.remove(&tenant);
        self.counts.subtract(&tenant, u64::MAX);
        for kind in ObjectKind::ALL {
            self.freed_names.subtract(&(tenant, kind), u64::MAX);
        }
    }
}
