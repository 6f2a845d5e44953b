//! Errors for when the cluster is full, or a caller has used up its share of the capacity.

use authrai_core::capacity::{CapacityExceeded, CapacityKind, ShareOwner};
use authrai_node::host::CAPACITY_REJECTIONS_METRIC;

use crate::problem::{Code, Problem};

pub(super) fn exceeded(exceeded: CapacityExceeded) -> Problem {
    let CapacityExceeded { kind, owner, used_bytes, limit_bytes, retry_after_s } = exceeded;
    count(owner);

    let tokens =
        "Tokens count until they expire, even if revoked. Reuse them, request shorter lifetimes";
    let objects = "Stored responses count for a day, and revoked agents and deleted resources for \
                   up to 40. Delete what you no longer need";
    let nonces = "Reuse tokens, give client assertions a shorter lifetime";
    let tomorrow = "Wait until the next day (UTC)";
    let add_memory = "ask the operator to add memory";
    let upgrade = "upgrade the plan";
    let (what, reduce, enlarge) = match kind {
        CapacityKind::Memory => ("the cluster's memory", tokens, add_memory),
        CapacityKind::Objects => ("the cluster's memory for objects", objects, add_memory),
        CapacityKind::Nonces => ("the cluster's memory for signed requests", nonces, add_memory),
        CapacityKind::DiskPerDay => (
            "the cluster's daily disk space for audit events",
            tomorrow,
            "ask the operator to make the disks less than half full",
        ),
        CapacityKind::StateQuota => ("the organization's storage quota", tokens, upgrade),
        CapacityKind::EventQuota => ("the organization's daily audit quota", tomorrow, upgrade),
    };
    let (code, cause) = match owner {
        ShareOwner::Cluster => (Code::CLUSTER_FULL, format!("There is no room left in {what}")),
        ShareOwner::Organization if kind == CapacityKind::EventQuota => {
            (Code::EVENT_QUOTA_REACHED, "The plan's daily audit quota is exhausted".to_owned())
        }
        ShareOwner::Agent | ShareOwner::Person | ShareOwner::Organization => {
            (Code::LIMIT_REACHED, format!("This {}'s share of {what} is exhausted", owner.as_str()))
        }
    };

    code.unchanged(
        &format!("{cause}: {used_bytes} bytes are in use, and the capacity is {limit_bytes}."),
        &format!("{reduce}, or {enlarge}. Verification and revocation still work."),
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
        .retry_after(None)
}

fn count(owner: ShareOwner) {
    metrics::counter!(CAPACITY_REJECTIONS_METRIC, "limit" => owner.as_str()).increment(1);
}
