//! Errors for when the cluster is full, or a caller has used up its share of the capacity.

use authrai_core::{
    billing::rest_of_day_s,
    capacity::{CapacityExceeded, CapacityKind, ShareOwner},
};
use authrai_node::host::CAPACITY_REJECTIONS_METRIC;
use authrai_sys::clock;

use crate::problem::{Code, Problem};

const RETRY_AFTER_S: u64 = 60;

pub(super) fn exceeded(exceeded: CapacityExceeded) -> Problem {
    let CapacityExceeded { kind, owner, used_bytes, limit_bytes } = exceeded;
    count(owner);

    let (what, enlarge) = match kind {
        CapacityKind::Memory | CapacityKind::Objects | CapacityKind::Nonces => {
            ("the cluster's memory", "ask the operator to add memory")
        }
        CapacityKind::DiskPerDay => {
            ("the cluster's daily disk space for audit events", "ask the operator for larger disks")
        }
        CapacityKind::StateQuota => ("the organization's storage quota", "use more agents"),
        CapacityKind::EventQuota => ("the organization's daily audit quota", "use more agents"),
    };
    let (wait, retry_after_s) = match kind {
        CapacityKind::Memory
        | CapacityKind::Objects
        | CapacityKind::Nonces
        | CapacityKind::StateQuota => (
            "Tokens count until they expire, even if revoked. Reuse them, request shorter lifetimes",
            RETRY_AFTER_S,
        ),
        CapacityKind::DiskPerDay | CapacityKind::EventQuota => {
            ("Wait until the next day (UTC)", rest_of_day_s(clock::now_ms()))
        }
    };
    let (code, cause) = match owner {
        ShareOwner::Cluster => (Code::CLUSTER_FULL, format!("There is no room left in {what}")),
        ShareOwner::Agent | ShareOwner::Person | ShareOwner::Organization => {
            (Code::LIMIT_REACHED, format!("This {}'s share of {what} is exhausted", owner.as_str()))
        }
    };

    code.unchanged(
        &format!("{cause}: {used_bytes} bytes are in use, and the capacity is {limit_bytes}."),
        &format!("{wait}, or {enlarge}. Verification and revocation still work."),
    )
    .retry_after(retry_after_s)
}

pub(super) fn disks_full() -> Problem {
    count(ShareOwner::Cluster);
    Code::CLUSTER_FULL
        .unchanged(
            "The cluster's disks are almost full.",
            "The operator must add space or shorten the audit retention. Verification and \
             revocation still work.",
        )
        .retry_after(RETRY_AFTER_S)
}

fn count(owner: ShareOwner) {
    metrics::counter!(CAPACITY_REJECTIONS_METRIC, "limit" => owner.as_str()).increment(1);
}
