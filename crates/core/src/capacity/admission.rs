//! Admits a write only if it fits within the cluster's capacity, its organization's share of that
//! capacity, and its writer's share.
//!
//! Revocations skip these checks.

use super::{
    CapacityExceeded, CapacityKind, ShareOwner, Writer,
    memory::Within,
    shares::{self, Excess},
};
use crate::{Millis, Rejection, State, billing::Allowance, id::OrgId};

/// A non-urgent command that has been decided and must now pass the capacity checks.
pub(crate) struct Write {
    pub(crate) org: OrgId,
    /// The agent or person to charge. `None` for an administrative change made with an API key or
    /// through SCIM.
    pub(crate) writer: Option<Writer>,
    pub(crate) allowance: Allowance,
    /// Whether it records a token request or a call, whatever the outcome.
    pub(crate) is_request: bool,
    /// Whether it adds or enlarges a record that counts toward the storage quota.
    pub(crate) grows: bool,
    pub(crate) is_audited: bool,
}

/// A limit and how much of it is used, in bytes.
#[derive(Clone, Copy)]
struct Pool {
    kind: CapacityKind,
    used: u64,
    limit: u64,
}

impl Pool {
    fn to_rejection(self, owner: ShareOwner) -> Rejection {
        let Self { kind, used: used_bytes, limit: limit_bytes } = self;
        Rejection::CapacityExceeded(CapacityExceeded { kind, owner, used_bytes, limit_bytes })
    }

    fn check(self, owner: ShareOwner) -> Result<(), Rejection> {
        if self.used < self.limit { Ok(()) } else { Err(self.to_rejection(owner)) }
    }
}

impl Write {
    /// Checks that the write fits.
    pub(crate) fn check(&self, state: &State, at: Millis) -> Result<(), Rejection> {
        if self.is_request || self.grows {
            self.check_records(state)?;
        }
        if self.is_audited {
            self.check_events(state, at)?;
        }
        Ok(())
    }

    fn check_records(&self, state: &State) -> Result<(), Rejection> {
        let held = |writer| state.writer_memory(writer);

        let limit = state.capacity.memory_bytes();
        let cluster = Pool { kind: CapacityKind::Memory, used: state.memory_used(), limit };
        let objects = state.object_memory(Within::Organization(self.org));
        let requests = state.request_memory(Within::Organization(self.org));
        let org = self.check_cluster(cluster, objects + requests, held)?;

        // Objects such as agents and policies never expire. Limit them to three quarters of the
        // organization's share, so that there is room left for tokens.
        if !self.is_request {
            Pool { used: objects, limit: org.limit / 4 * 3, ..org }
                .check(ShareOwner::Organization)?;
        }

        if !self.is_request {
            return Ok(());
        }
        let Some(plan) = state.plan_of(self.org) else { return Ok(()) };

        let limit = self.allowance.limit(plan.limits.state_bytes());
        // Calls and denials do not count toward the storage quota, so they are still accepted when
        // other records have filled it.
        let used = if self.grows { state.state_bytes(self.org) } else { 0 };
        self.check_writer(Pool { kind: CapacityKind::StateQuota, used, limit }, held)
    }

    fn check_events(&self, state: &State, at: Millis) -> Result<(), Rejection> {
        if state.capacity.are_disks_full() {
            return Err(Rejection::DisksFull(()));
        }
        let usage = &state.usage;
        let org = usage.events_of_org(self.org, at);

        if let Some(limit) = state.disk_capacity_per_day() {
            let used = usage.disk_bytes_today(at);
            let cluster = Pool { kind: CapacityKind::DiskPerDay, used, limit };
            self.check_cluster(cluster, org.disk_bytes, |writer| {
                usage.events_of_writer(writer, at).disk_bytes
            })?;
        }

        let Some(plan) = state.plan_of(self.org) else { return Ok(()) };
        let limit = self.allowance.limit(plan.limits.event_bytes_per_day());
        let quota = Pool { kind: CapacityKind::EventQuota, used: org.bytes, limit };
        self.check_writer(quota, |writer| usage.events_of_writer(writer, at).bytes)
    }

    /// Checks a cluster-wide limit at three levels: the cluster, the organization and the writer.
    /// Returns the organization's share.
    fn check_cluster(
        &self,
        cluster: Pool,
        org_used: u64,
        held: impl Fn(Writer) -> u64,
    ) -> Result<Pool, Rejection> {
        cluster.check(ShareOwner::Cluster)?;

        let share = shares::of_organization(cluster.limit, cluster.used.saturating_sub(org_used));
        let org = Pool { used: org_used, limit: self.allowance.limit(share), ..cluster };
        match org.check(ShareOwner::Organization).and_then(|()| self.check_writer(org, held)) {
            Ok(()) => Ok(org),
            // The cluster is nearly full, so blame it rather than the requester.
            Err(_) if cluster.used >= cluster.limit / 10 * 9 => {
                Err(cluster.to_rejection(ShareOwner::Cluster))
            }
            Err(rejection) => Err(rejection),
        }
    }

    fn check_writer(&self, org: Pool, held: impl Fn(Writer) -> u64) -> Result<(), Rejection> {
        let Some(writer) = self.writer else { return Ok(()) };
        shares::check_writer(writer, org.used, org.limit, held).map_err(
            |Excess { owner, used, limit }| Pool { used, limit, ..org }.to_rejection(owner),
        )
    }
}

/// Checks the memory limit for an urgent command that adds a record and can be run repeatedly.
///
/// Only the organization's own long-lived objects are counted. The command therefore cannot be
/// blocked by a flood of requests or by another organization.
pub(crate) fn check_urgent(state: &State, org: OrgId) -> Result<(), Rejection> {
    let limit = state.capacity.memory_bytes();
    let used = state.object_memory(Within::Organization(org));
    Pool { kind: CapacityKind::Memory, used, limit }.check(ShareOwner::Organization)
}

impl State {
    /// Returns the disk space that audit events may take per day, in bytes, or `None` before the
    /// first voter's report.
    pub fn disk_capacity_per_day(&self) -> Option<u64> {
        self.capacity.disk_bytes_per_day(self.audit.retention.seconds())
    }
}
