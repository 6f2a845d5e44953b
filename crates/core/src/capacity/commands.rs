//! Commands that determine the cluster's capacity.

use serde::{Deserialize, Serialize};

use super::{CapacityEvent, CapacityOverrides, Hardware};
use crate::{
    Decide, Decided, Decision, Millis, Rejection, State, authority::caller::Caller, id::Tenant,
    limits, text::invalid,
};

/// Records the calling voter's memory and disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportHardware {
    pub hardware: Hardware,
    /// A former voter whose report should be removed.
    pub departed: Option<u64>,
}

impl Decide for ReportHardware {
    type Reply = ();

    fn decide(&self, state: &State, _at: Millis, caller: Caller<'_>) -> Decided<()> {
        let Caller::Node(node) = caller else {
            return Err(Rejection::forbidden("only a node can report its own hardware"));
        };
        let voters = &state.capacity.voters;

        let mut facts = Vec::new();
        if let Some(departed) = self.departed.filter(|id| *id != node && voters.contains_key(id)) {
            facts.push(CapacityEvent::Departed(departed).into());
        } else if !voters.contains_key(&node) {
            Rejection::check_room(voters.len(), limits::HARDWARE_REPORTS_MAX, "voters")?;
        }
        if voters.get(&node) != Some(&self.hardware) {
            facts.push(CapacityEvent::Reported(node, self.hardware).into());
        }
        Ok(Decision::all(Tenant::SYSTEM, facts, ()))
    }
}

/// Overrides the derived capacity. `None` leaves a limit unchanged; `Some(None)` removes its
/// override.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetCapacity {
    pub memory_bytes: Option<Option<u64>>,
    pub disk_bytes_per_day: Option<Option<u64>>,
}

impl Decide for SetCapacity {
    type Reply = ();

    fn decide(&self, state: &State, _at: Millis, _caller: Caller<'_>) -> Decided<()> {
        let old = state.capacity.overrides;
        let new = CapacityOverrides {
            memory_bytes: self.memory_bytes.unwrap_or(old.memory_bytes),
            disk_bytes_per_day: self.disk_bytes_per_day.unwrap_or(old.disk_bytes_per_day),
        };
        check_size("memory_capacity", new.memory_bytes)?;
        check_size("daily_disk_capacity", new.disk_bytes_per_day)?;

        if new == old {
            return Ok(Decision::unchanged(()));
        }
        Ok(Decision::one(Tenant::SYSTEM, CapacityEvent::Overridden(new), ()))
    }
}

fn check_size(field: &'static str, bytes: Option<u64>) -> Result<(), Rejection> {
    if bytes.is_some_and(|bytes| !limits::CAPACITY_OVERRIDE_BYTES.contains(&bytes)) {
        return Err(invalid(field, "must be between 1 MiB and 1 PiB"));
    }
    Ok(())
}
