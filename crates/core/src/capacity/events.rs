//! Capacity events.

use std::sync::Arc;

use serde_json::json;

use super::{CapacityOverrides, Hardware, stored::Size};
use crate::{
    State,
    audited::{events, object},
};

events! {
    /// A change to the cluster's capacity.
    pub enum CapacityEvent {
        /// An operator changed the limits.
        Overridden(overrides: CapacityOverrides) = "cluster.capacity_changed", object(json!({
            "memory_bytes": overrides.memory_bytes,
            "disk_bytes_per_day": overrides.disk_bytes_per_day,
        }));
    }
    bookkeeping {
        /// This voter reported its hardware.
        Reported(u64, Hardware);
        /// This node is no longer a voter.
        Departed(u64);
    }
}

impl CapacityEvent {
    pub(crate) const fn stored(&self, _state: &State) -> Option<Size> {
        match self {
            Self::Overridden(_) | Self::Reported(..) | Self::Departed(_) => None,
        }
    }

    pub(crate) fn apply(&self, state: &mut State) {
        let capacity = Arc::make_mut(&mut state.capacity);
        match self {
            Self::Overridden(overrides) => capacity.overrides = *overrides,
            Self::Reported(node, hardware) => {
                capacity.voters.insert(*node, *hardware);
            }
            Self::Departed(node) => {
                capacity.voters.remove(node);
            }
        }
    }
}
