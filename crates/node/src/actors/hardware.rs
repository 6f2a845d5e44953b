//! Reports this voter's memory and disk, from which the core derives the cluster's capacity.
//!
//! Only changes are reported, so an idle cluster writes nothing.

use authrai_core::capacity::{DiskLevel, Hardware, ReportHardware};

use super::{CommandError, NodeContext};
use crate::{host::HostStatus, limits::DISK_RESERVE_BYTES};

/// Proposes a report if this node's recorded hardware or the recorded voter list is out of date.
pub(super) async fn report(node: &NodeContext) -> Result<(), CommandError> {
    if let Some(report) = due_report(node) {
        node.propose(report).await?;
    }
    Ok(())
}

fn due_report(node: &NodeContext) -> Option<ReportHardware> {
    if !node.handle.is_voter(node.id) {
        return None;
    }

    let view = node.views.load();
    let voters = &view.state.capacity.voters;
    let previous = voters.get(&node.id).copied();

    let hardware = hardware_to_report(&node.host.status(), previous, view.state.memory_used())?;
    let departed = voters.keys().copied().find(|id| !node.handle.is_voter(*id));
    let is_outdated = previous != Some(hardware) || departed.is_some();
    is_outdated.then_some(ReportHardware { hardware, departed })
}

/// Returns the hardware to report, or `None` if the measurement failed. Ignores small differences
/// from the `previous` report, because sizes fluctuate on ZFS and with memory ballooning.
fn hardware_to_report(
    host: &HostStatus,
    previous: Option<Hardware>,
    state_bytes: u64,
) -> Option<Hardware> {
    let memory_bytes = host.memory_bytes?;
    let mut disk_bytes = host.disk_total_bytes;
    if disk_bytes == 0 {
        return None;
    }

    let disk_level = disk_level(host, previous.map(|previous| previous.disk_level), state_bytes);

    // In a shared storage pool, a volume shrinks as other volumes grow. Keep the old size, so that
    // one full disk does not reduce the whole cluster's capacity.
    if disk_level == DiskLevel::AlmostFull
        && let Some(previous) = previous
    {
        disk_bytes = previous.disk_bytes;
    }

    Some(Hardware {
        memory_bytes: ignore_small_change(
            memory_bytes,
            previous.map(|previous| previous.memory_bytes),
        ),
        disk_bytes: ignore_small_change(disk_bytes, previous.map(|previous| previous.disk_bytes)),
        disk_level,
    })
}

/// Classifies the disk. Leaving the `previous` level takes extra space, so that it does not flap.
fn disk_level(host: &HostStatus, previous: Option<DiskLevel>, state_bytes: u64) -> DiskLevel {
    // Cap the reserve at 5% of the disk. Operators are alerted at 10% free space, so they get a
    // warning before the disk is reported as almost full.
    let mut reserve = (DISK_RESERVE_BYTES + state_bytes).min(host.disk_total_bytes / 20);
    let mut half = host.disk_total_bytes / 2;
    match previous {
        Some(DiskLevel::AlmostFull) => reserve += reserve / 4,
        Some(DiskLevel::HalfFull) => half += half / 32,
        Some(DiskLevel::Ample) | None => {}
    }

    if host.disk_free_bytes < reserve {
        DiskLevel::AlmostFull
    } else if host.disk_free_bytes < half {
        DiskLevel::HalfFull
    } else {
        DiskLevel::Ample
    }
}

/// Returns `previous` if `measured` is within about 3% of it, and `measured` otherwise.
fn ignore_small_change(measured: u64, previous: Option<u64>) -> u64 {
    previous.filter(|previous| previous.abs_diff(measured) < previous / 32).unwrap_or(measured)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_significant_changes_are_reported() {
        let mut known = None;
        for (disk_total_bytes, disk_free_bytes, expected) in [
            (2_000, 1_000, (2_000, DiskLevel::Ample)),
            (2_000, 999, (2_000, DiskLevel::HalfFull)),
            (2_000, 1_010, (2_000, DiskLevel::HalfFull)),
            (2_010, 100, (2_000, DiskLevel::HalfFull)),
            (100, 0, (2_000, DiskLevel::AlmostFull)),
            (1_990, 110, (2_000, DiskLevel::AlmostFull)),
            (4_000, 2_000, (4_000, DiskLevel::Ample)),
        ] {
            let host = HostStatus {
                disk_total_bytes,
                disk_free_bytes,
                memory_bytes: Some(1),
                ..HostStatus::default()
            };
            known = hardware_to_report(&host, known, 0);
            assert_eq!(known.map(|known| (known.disk_bytes, known.disk_level)), Some(expected));
        }
        assert_eq!(hardware_to_report(&HostStatus::default(), known, 0), None);
    }
}
