//! Admits a write only if it fits within the cluster's capacity, its organization's share of that
//! capacity, and its writer's share.
//!
//! Revocations skip these checks.

use super::{CapacityExceeded, CapacityKind, ShareOwner, Writer, memory::Within, shares::Share};
use crate::{
    Millis, Rejection, Seconds, State,
    billing::{Allowance, PlanLimits, rest_of_day_s},
    id::{OrgId, Tenant},
};

/// Whose shares a write counts against.
#[derive(Clone, Copy)]
pub(crate) struct Write {
    pub(crate) org: OrgId,
    /// The agent or person to charge. `None` for an administrative change made with an API key or
    /// through SCIM.
    pub(crate) writer: Option<Writer>,
    pub(crate) allowance: Allowance,
    /// Whether it adds or enlarges a record that counts toward the storage quota.
    pub(crate) grows: bool,
}

impl Write {
    /// Returns an ordinary write in `tenant`, which may add a record.
    pub(crate) const fn of(tenant: Tenant, writer: Option<Writer>) -> Self {
        Self { org: tenant.org, writer, allowance: Allowance::of(tenant.environment), grows: true }
    }

    /// Checks that there is room for the record of a token request or a call, whatever its outcome.
    pub(crate) fn check_request(self, state: &State, at: Millis) -> Result<(), Rejection> {
        self.check(CapacityKind::Memory, state, at)?;
        self.check(CapacityKind::StateQuota, state, at)
    }

    /// Checks that there is room for a new or larger object, such as an agent.
    pub(crate) fn check_object(self, state: &State, at: Millis) -> Result<(), Rejection> {
        self.check(CapacityKind::Memory, state, at)?;
        self.check(CapacityKind::Objects, state, at)
    }

    /// Checks that there is room for an audit event.
    pub(crate) fn check_event(self, state: &State, at: Millis) -> Result<(), Rejection> {
        if state.capacity.are_disks_full() {
            return Err(Rejection::DisksFull);
        }
        self.check(CapacityKind::DiskPerDay, state, at)?;
        self.check(CapacityKind::EventQuota, state, at)
    }

    /// Checks that none of the write's shares of `kind` is exceeded.
    pub(crate) fn check(
        self,
        kind: CapacityKind,
        state: &State,
        at: Millis,
    ) -> Result<(), Rejection> {
        let shares = self.shares(kind, state, at);
        let Some(exceeded) = shares.iter().find(|share| share.is_exceeded()) else { return Ok(()) };

        // If the cluster is nearly full, blame it rather than the requester.
        let full_cluster = shares
            .iter()
            .find(|share| share.owner == ShareOwner::Cluster && share.used >= share.limit / 10 * 9);
        let share = *full_cluster.unwrap_or(exceeded);
        Err(rejection(kind, share, self.retry_after_s(kind, share, state, at)))
    }

    /// Returns the shares of `kind` that the write counts against, widest first.
    pub(super) fn shares(self, kind: CapacityKind, state: &State, at: Millis) -> Vec<Share> {
        let org = Within::Organization(self.org);
        let memory = || state.capacity.memory_bytes();
        let plan = || state.plan_of(self.org).map(|plan| &plan.limits);
        let of_cluster = |used, limit| Share { owner: ShareOwner::Cluster, used, limit };
        let events_of = |writer| state.usage.events_of_writer(writer, at);

        match kind {
            CapacityKind::Memory => {
                let cluster = of_cluster(state.memory_used(), memory());
                self.divide(cluster, state.memory_of(org), |writer| state.writer_memory(writer))
            }
            // Objects outlast tokens. They get three quarters of the organization's share, so that
            // there is room left for tokens.
            CapacityKind::Objects => {
                let cluster = of_cluster(state.memory_used(), memory());
                let share = cluster.of_organization(state.memory_of(org), self.allowance);
                let used = state.object_memory(org);
                vec![Share { used, limit: share.limit / 4 * 3, ..share }]
            }
            // Even a rejected request or a revocation consumes a nonce. So nonces have memory of
            // their own, where they neither displace tokens nor are displaced by them.
            CapacityKind::Nonces => {
                let cluster = of_cluster(state.nonce_memory(Within::Cluster), memory() / 4);
                self.divide(cluster, state.nonce_memory(org), |writer| {
                    state.writer_nonce_memory(writer)
                })
            }
            CapacityKind::DiskPerDay => {
                let Some(limit) = state.disk_capacity_per_day() else { return Vec::new() };
                let cluster = of_cluster(state.usage.disk_bytes_today(at), limit);
                let used = state.usage.events_of_org(self.org, at).disk_bytes;
                self.divide(cluster, used, |writer| events_of(writer).disk_bytes)
            }
            CapacityKind::StateQuota => {
                let Some(quota) = plan().and_then(PlanLimits::state_bytes) else {
                    return Vec::new();
                };
                // Calls and denials do not count toward the storage quota, so they are still
                // accepted when other records have filled it.
                let used = if self.grows { state.state_bytes(self.org) } else { 0 };
                self.divide_quota(used, quota, |writer| state.writer_memory(writer))
            }
            CapacityKind::EventQuota => {
                let Some(quota) = plan().and_then(PlanLimits::event_bytes_per_day) else {
                    return Vec::new();
                };
                let used = state.usage.events_of_org(self.org, at).bytes;
                let limit = self.allowance.max(quota);
                let mut shares = vec![Share { owner: ShareOwner::Organization, used, limit }];
                shares.extend(self.divide_quota(used, quota, |writer| events_of(writer).bytes));
                shares
            }
        }
    }

    /// Returns `cluster`, the share of an organization that accounts for `used`, and the writer's.
    fn divide(self, cluster: Share, used: u64, held: impl Fn(Writer) -> u64) -> Vec<Share> {
        let org = cluster.of_organization(used, self.allowance);
        let of_writer = self.writer.map(|writer| org.of_writer(writer, held));
        [cluster, org].into_iter().chain(of_writer.into_iter().flatten()).collect()
    }

    /// Returns the writer's shares of a plan's quota.
    fn divide_quota(self, used: u64, quota: u64, held: impl Fn(Writer) -> u64) -> Vec<Share> {
        let limit = self.allowance.limit(quota);
        let org = Share { owner: ShareOwner::Organization, used, limit };
        self.writer.map_or_else(Vec::new, |writer| org.of_writer(writer, held))
    }
}

const fn rejection(kind: CapacityKind, share: Share, retry_after_s: Option<Seconds>) -> Rejection {
    let Share { owner, used: used_bytes, limit: limit_bytes } = share;
    Rejection::CapacityExceeded(CapacityExceeded {
        kind,
        owner,
        used_bytes,
        limit_bytes,
        retry_after_s,
    })
}

/// Checks the capacity for an urgent command that can be run repeatedly.
///
/// Only the organization's own usage is counted, against the whole capacity. The command therefore
/// cannot be blocked by a flood of requests or by another organization.
pub(crate) fn check_urgent(write: Write, state: &State, at: Millis) -> Result<(), Rejection> {
    let own = |used, limit| Share { owner: ShareOwner::Organization, used, limit };

    let objects =
        own(state.object_memory(Within::Organization(write.org)), state.capacity.memory_bytes());
    if write.grows && objects.is_exceeded() {
        return Err(rejection(CapacityKind::Objects, objects, None));
    }

    let Some(limit) = state.disk_capacity_per_day() else { return Ok(()) };
    let events = own(state.usage.events_of_org(write.org, at).disk_bytes, limit);
    if events.is_exceeded() {
        return Err(rejection(CapacityKind::DiskPerDay, events, Some(rest_of_day_s(at))));
    }
    Ok(())
}

impl State {
    /// Returns the disk space that audit events may take per day, in bytes, or `None` until a
    /// voter's disk is half full.
    pub fn disk_capacity_per_day(&self) -> Option<u64> {
        self.capacity.disk_bytes_per_day(self.audit.retention.seconds())
    }
}
