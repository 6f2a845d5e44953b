//! Open throttle windows.
//!
//! Windows are keyed by rule digest rather than position. A deleted policy's windows remain until a
//! tick removes them.

use imbl::OrdSet;
use serde::{Deserialize, Serialize};

use super::{Amount, schedule::Bounds};
use crate::{
    Hash, Millis,
    codec::stored_enum,
    collections::{Counts, Expires, Expiring},
    id::{AgentId, PersonId, PolicyId, Tenant},
};

stored_enum! {
    /// Whose requests a window counts.
    #[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
    pub enum Counted {
        /// One agent.
        1 => Agent(AgentId),
        /// The agents of one owner.
        2 => Owner(String),
        /// All agents of the tenant.
        3 => Organization,
        /// All agents, when they act for this person.
        4 => Person(PersonId),
    }
}

/// Identifies a window.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ThrottleKey {
    pub policy: PolicyId,
    /// [`super::Rule::digest`] of the throttle.
    pub rule: Hash,
    /// Whose requests the window counts.
    pub counted: Counted,
}

impl ThrottleKey {
    /// Encodes the key so that the bytes sort in the same order as the keys.
    pub fn to_sorted_bytes(&self) -> Vec<u8> {
        let (kind, counted): (u8, &[u8]) = match &self.counted {
            Counted::Agent(id) => (1, &id.0),
            Counted::Owner(owner) => (2, owner.as_bytes()),
            Counted::Organization => (3, &[]),
            Counted::Person(id) => (4, &id.0),
        };
        [&self.policy.0, self.rule.as_slice(), &[kind], counted].concat()
    }
}

/// An open window.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Window {
    pub ends_at: Millis,
    /// The number of tokens issued, or the total cost of the calls admitted, in the window.
    pub count: Amount,
    /// The time of the latest charge.
    pub charged_at: Millis,
}

impl Window {
    /// Returns the window if it is still open at time `at`. If the budget's schedule was edited
    /// after the latest charge, the window ends at the earlier of its old and new end times.
    pub(super) fn if_open_at(self, bounds: Bounds, at: Millis) -> Option<Self> {
        let latest_end = match bounds {
            Bounds::Length(length) => self.charged_at.saturating_add(length),
            Bounds::Period { starts_at, .. } if self.charged_at < starts_at => return None,
            // New time zone data has moved this midnight, which must not reset the budget twice.
            Bounds::Period { ends_at, slack, .. } if ends_at.abs_diff(self.ends_at) <= slack => {
                return Some(Self { ends_at, ..self });
            }
            Bounds::Period { ends_at, .. } => ends_at,
        };
        let ends_at = self.ends_at.min(latest_end);
        (at < ends_at).then_some(Self { ends_at, ..self })
    }

    /// Returns the window that a charge at time `at` counts toward. This continues the `open`
    /// window if there is one, so the amount already spent carries over even if the calendar was
    /// edited.
    pub(super) fn for_charge(open: Option<Self>, bounds: Bounds, at: Millis) -> Self {
        let ends_at = match (bounds, open) {
            (Bounds::Period { ends_at, .. }, _)
            | (Bounds::Length(_), Some(Self { ends_at, .. })) => ends_at,
            (Bounds::Length(length), None) => at.saturating_add(length),
        };
        Self { ends_at, count: open.map_or_default(|open| open.count), charged_at: at }
    }
}

impl Expires for Window {
    fn expires_at(&self) -> Millis {
        self.ends_at
    }
}

/// All open windows.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Windows {
    pub(crate) open: Expiring<ThrottleKey, Window>,
    of_policy: Counts<PolicyId>,
    pub(crate) of_tenant: Counts<Tenant>,
    /// Deleted policies that still have windows.
    orphaned: OrdSet<PolicyId>,
}

impl Windows {
    /// Inserts a window. `tenant` is the owner of the window's policy, or `None` if the policy has
    /// been deleted.
    pub(super) fn insert(&mut self, tenant: Option<Tenant>, key: &ThrottleKey, window: Window) {
        if self.open.insert(key.clone(), window).is_some() {
            return;
        }

        self.of_policy.add(key.policy, 1);
        match tenant {
            Some(tenant) => self.of_tenant.add(tenant, 1),
            None => {
                self.orphaned.insert(key.policy);
            }
        }
    }

    pub(super) fn remove(&mut self, tenant: Option<Tenant>, key: &ThrottleKey) {
        if self.open.remove(key).is_none() {
            return;
        }

        self.of_policy.subtract(&key.policy, 1);
        if let Some(tenant) = tenant {
            self.of_tenant.subtract(&tenant, 1);
        } else if self.of_policy.get(&key.policy) == 0 {
            self.orphaned.remove(&key.policy);
        }
    }

    /// Counts any windows that already exist for a newly inserted policy toward its tenant's usage.
    pub(super) fn adopt(&mut self, tenant: Tenant, policy: PolicyId) {
        self.orphaned.remove(&policy);
        self.of_tenant.add(tenant, self.of_policy.get(&policy));
    }

    /// Stops counting a deleted policy's windows toward its tenant's usage.
    pub(super) fn orphan(&mut self, tenant: Tenant, policy: PolicyId) {
        let number = self.of_policy.get(&policy);
        self.of_tenant.subtract(&tenant, number);
        if number > 0 {
            self.orphaned.insert(policy);
        }
    }

    /// Returns the window keys of deleted policies.
    pub(crate) fn orphans(&self) -> impl Iterator<Item = &ThrottleKey> {
        self.orphaned
            .iter()
            .flat_map(|policy| self.between(*policy, [0; 32], [u8::MAX; 32]))
            .map(|(key, _)| key)
    }

    /// Returns the windows of `policy`'s rules whose digests are in `first..=last`.
    pub(super) fn between(
        &self,
        policy: PolicyId,
        first: Hash,
        last: Hash,
    ) -> impl Iterator<Item = (&ThrottleKey, &Window)> {
        self.open.range(
            ThrottleKey { policy, rule: first, counted: Counted::Agent(AgentId([0; 16])) },
            ThrottleKey { policy, rule: last, counted: Counted::Person(PersonId([u8::MAX; 16])) },
        )
    }
}
