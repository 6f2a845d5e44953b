//! Indexes API keys by the people and keys on which they depend.

use imbl::OrdSet;

use crate::{Millis, Party, collections::Expiring, id::ApiKeyId, limits};

/// An index entry: a party, its epoch when the dependent key was created, and that key's id.
pub(super) type Dependency = (Party, u64, ApiKeyId);

/// The keys that depend directly on each party.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Dependents {
    index: OrdSet<Dependency>,
    /// The parties whose keys were revoked, and when those keys are removed.
    pub(crate) due: Expiring<Party, Millis>,
}

impl Dependents {
    /// Returns the epochs and ids of the keys that depend on `party`, oldest epoch first.
    pub(super) fn of(&self, party: Party) -> impl Iterator<Item = (u64, ApiKeyId)> {
        let all = (party, 0, ApiKeyId([0; 16]))..=(party, u64::MAX, ApiKeyId([u8::MAX; 16]));
        self.index.range(all).map(|(_, epoch, id)| (*epoch, *id))
    }

    /// Updates the index when `new` replaces `old`.
    pub(super) fn replace(&mut self, old: &[Dependency], new: &[Dependency]) {
        for entry in old {
            self.index.remove(entry);
        }
        self.index.extend(new.iter().copied());

        for &(party, ..) in old {
            if self.of(party).next().is_none() {
                self.due.remove(&party);
            }
        }
    }

    /// Records that the keys that depend on `party` were revoked at `at`, and schedules their
    /// removal for the end of the retention period.
    pub(crate) fn orphan(&mut self, party: Party, at: Millis) {
        self.schedule(party, at.saturating_add(limits::REVOKED_API_KEY_RETENTION_S * 1000));
    }

    pub(super) fn schedule(&mut self, party: Party, due_at: Millis) {
        if self.of(party).next().is_some() {
            self.due.insert(party, due_at);
        }
    }
}
