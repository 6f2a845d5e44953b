//! Tracks deleted organizations until they are removed, and the range of removed ids.

use serde::{Deserialize, Serialize};

use crate::{Millis, audit::Retention, collections::Expiring, id::OrgId};

/// Purge progress for a deleted organization that is still in the state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Deletion {
    /// When the organization was deleted or, if later, when its last audit event was written.
    /// `audit.pruned` events do not count.
    pub(crate) last_event_at: Millis,
    /// When the purge resumes. If `None`, it resumes when the cluster's retention period (which may
    /// change) has passed.
    pub(crate) due_at: Option<Millis>,
}

/// Tracks removed organizations in constant space.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Removed {
    pub(crate) count: u64,
    pub(crate) oldest: OrgId,
    pub(crate) newest: OrgId,
}

/// Deleted organizations, indexed so that a tick never visits one that is not due.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Deletions {
    /// `(last_event_at, due_at)` of deletions that have a due time.
    scheduled: Expiring<OrgId, (Millis, Millis)>,
    /// `last_event_at` of deletions that are waiting for the cluster's retention period.
    retained: Expiring<OrgId, Millis>,
    pub(crate) removed: Option<Removed>,
}

impl Deletions {
    /// Returns how many organizations were ever deleted. Caches use it to notice a deletion.
    pub fn deleted_count(&self) -> u64 {
        self.removed_count() + (self.scheduled.len() + self.retained.len()) as u64
    }

    /// Returns how many deleted organizations have been removed, along with their audit chains.
    pub fn removed_count(&self) -> u64 {
        self.removed.map_or(0, |removed| removed.count)
    }

    /// Returns the highest id of any removed organization. New organizations must have a higher id.
    pub(super) fn highest_spent_id(&self) -> OrgId {
        self.removed.map_or(OrgId::SYSTEM, |removed| removed.newest)
    }

    pub(super) fn get(&self, org: OrgId) -> Option<Deletion> {
        let (last_event_at, due_at) = match self.scheduled.get(&org) {
            Some((last_event_at, due_at)) => (*last_event_at, Some(*due_at)),
            None => (*self.retained.get(&org)?, None),
        };
        Some(Deletion { last_event_at, due_at })
    }

    /// Returns all deletions, ordered by id.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (OrgId, Deletion)> {
        let scheduled = self.scheduled.iter().map(|(org, _)| *org);
        let mut orgs: Vec<_> = scheduled.chain(self.retained.iter().map(|(org, _)| *org)).collect();
        orgs.sort_unstable();
        orgs.into_iter().filter_map(|org| Some((org, self.get(org)?)))
    }

    /// Returns the organizations that are due at `at`, given the cluster's retention.
    pub(super) fn due(&self, at: Millis, retention: Retention) -> impl Iterator<Item = OrgId> {
        let cutoff = retention.seconds().and_then(|period| at.checked_sub(period * 1000));
        let retained = cutoff.into_iter().flat_map(|cutoff| self.retained.expired(cutoff));
        self.scheduled.expired(at).chain(retained).copied()
    }

    pub(crate) fn insert(&mut self, org: OrgId, Deletion { last_event_at, due_at }: Deletion) {
        if let Some(due_at) = due_at {
            self.retained.remove(&org);
            self.scheduled.insert(org, (last_event_at, due_at));
        } else {
            self.scheduled.remove(&org);
            self.retained.insert(org, last_event_at);
        }
    }

    /// Restarts `org`'s retention period at `at` and marks it due.
    pub(super) fn touch(&mut self, org: OrgId, at: Millis) {
        self.insert(org, Deletion { last_event_at: at, due_at: Some(at) });
    }

    pub(super) fn reschedule(&mut self, org: OrgId, due_at: Option<Millis>) {
        if let Some(old) = self.get(org) {
            self.insert(org, Deletion { due_at, ..old });
        }
    }

    pub(super) fn remove(&mut self, org: OrgId) {
        self.scheduled.remove(&org);
        self.retained.remove(&org);

        let old = self.removed.unwrap_or(Removed { count: 0, oldest: org, newest: org });
        self.removed = Some(Removed {
            count: old.count.saturating_add(1),
            oldest: old.oldest.min(org),
            newest: old.newest.max(org),
        });
    }
}
