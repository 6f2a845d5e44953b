//! What an editable record remembers about its edits: their number, and any containment.

use serde::{Deserialize, Serialize};

use crate::{Gate, Leak, Millis, Since, Version};

/// The containment that stopped an object, or found it already stopped.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Containment {
    pub leak: Leak,
    pub at: Millis,
}

/// A record's edits. An edit changes a field that an update command can set, so rotating a secret
/// is not one.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Edits {
    count: u64,
    containment: Option<Box<Containment>>,
}

impl Edits {
    /// Returns the revision, which starts at 1, or `None` if `active` does not count edits.
    pub fn revision(&self, active: Version) -> Option<u64> {
        Gate::Revisions.is_open(active).then(|| self.count.saturating_add(1))
    }

    /// Returns the containment, until the object is turned on again.
    pub fn containment(&self) -> Option<Containment> {
        self.containment.as_deref().copied()
    }

    /// Counts one more edit.
    pub(crate) fn next(&self, active: Version) -> Since<2, Self> {
        Since::if_active(active, Self { count: self.count.saturating_add(1), ..self.clone() })
    }

    /// Counts one more edit, which ends the containment if it leaves the object enabled.
    pub(crate) fn next_with_status(&self, active: Version, is_enabled: bool) -> Since<2, Self> {
        let containment = if is_enabled { None } else { self.containment.clone() };
        Self { containment, ..*self }.next(active)
    }

    /// Records a containment. It counts as an edit, so that nobody lifts it without having seen it.
    pub(crate) fn contained(&self, containment: Containment) -> Since<2, Self> {
        if self.containment().is_some_and(|old| old.leak == containment.leak) {
            return Since::new(self.clone());
        }
        Self { containment: Some(Box::new(containment)), ..*self }.next(Gate::Revisions.since())
    }
}
