//! Counts wrong secrets and signatures per agent.
//!
//! Anyone can cause these failures, so they are never written to the replicated log. Each node
//! counts them in memory, and a report adds up the counts from all voters.

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
    time::Duration,
};

use authrai_cluster::{Handle, QueryFuture, QueryHandler};
use authrai_core::{
    Millis,
    agent::Agent,
    codec,
    id::{AgentId, Tenant},
};
use authrai_node::machine::AuthMachine;
use authrai_sys::clock;
use parking_lot::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize};

use super::handover::WRONG_SECRETS;
use crate::limits::{FAILING_AGENTS_PER_TENANT_MAX, FAILURE_COUNTS_WAIT_MS};

const HOUR_MS: u64 = 3_600_000;
const HOURS: usize = 24;

/// An agent's failed authentications in the last 24 hours.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub struct Failures {
    pub count: u64,
    pub last_at: Millis,
}

/// The failures in one tenant, across the cluster.
pub struct Report {
    pub agents: BTreeMap<AgentId, Failures>,
    /// Whether every voter responded.
    pub is_complete: bool,
}

/// Hourly failure counts, newest first. `hours[0]` is the hour that contains `last_at`.
#[derive(Default)]
struct History {
    hours: [u32; HOURS],
    last_at: Millis,
}

impl History {
    fn idle_hours(&self, now: Millis) -> usize {
        (now / HOUR_MS).saturating_sub(self.last_at / HOUR_MS).min(HOURS as u64) as usize
    }

    fn add(&mut self, now: Millis) {
        let idle = self.idle_hours(now);
        self.hours.rotate_right(idle);
        self.hours[..idle].fill(0);
        self.hours[0] = self.hours[0].saturating_add(1);
        self.last_at = self.last_at.max(now);
    }

    fn count(&self, now: Millis) -> u64 {
        self.hours[..HOURS - self.idle_hours(now)].iter().copied().map(u64::from).sum()
    }
}

#[derive(Default)]
struct Tenants {
    by_id: HashMap<Tenant, HashMap<AgentId, History>>,
    swept_hour: u64,
}

impl Tenants {
    /// Once an hour, drops tenants that have no recent failures. This also clears deleted tenants.
    fn sweep(&mut self, now: Millis) {
        let hour = now / HOUR_MS;
        if self.swept_hour != hour {
            self.swept_hour = hour;
            self.by_id.retain(|_, agents| agents.values().any(|history| history.count(now) > 0));
        }
    }
}

/// This node's counts. Clones share them.
#[derive(Clone, Default)]
pub struct WrongSecrets(Arc<Mutex<Tenants>>);

impl WrongSecrets {
    /// Counts a failed attempt to authenticate as `agent`.
    pub fn note(&self, agent: &Agent) {
        self.add(agent.tenant, agent.id, clock::now_ms());
    }

    /// Records a failure. At capacity, evicts the agent with the fewest failures, so noise cannot
    /// hide a sustained attack.
    fn add(&self, tenant: Tenant, agent: AgentId, now: Millis) {
        let mut tenants = self.lock();
        tenants.sweep(now);

        let agents = tenants.by_id.entry(tenant).or_default();
        if agents.len() >= FAILING_AGENTS_PER_TENANT_MAX
            && !agents.contains_key(&agent)
            && let Some((&quietest, _)) =
                agents.iter().min_by_key(|(_, history)| (history.count(now), history.last_at))
        {
            agents.remove(&quietest);
        }
        agents.entry(agent).or_default().add(now);
    }

    fn local(&self, tenant: Tenant, now: Millis) -> Vec<(AgentId, Failures)> {
        let tenants = self.lock();
        let Some(agents) = tenants.by_id.get(&tenant) else { return Vec::new() };
        agents
            .iter()
            .map(|(id, history)| {
                (*id, Failures { count: history.count(now), last_at: history.last_at })
            })
            .filter(|(_, failures)| failures.count > 0)
            .collect()
    }

    /// Adds up the counts from this node and the other voters.
    pub async fn report(&self, handle: &Handle<AuthMachine>, tenant: Tenant) -> Report {
        let request = [vec![WRONG_SECRETS], codec::encode(&tenant)].concat();
        let wait = Duration::from_millis(FAILURE_COUNTS_WAIT_MS);
        let responses = handle.query_other_voters(request, wait).await.into_iter();
        let mut nodes: Vec<_> = responses.map(|bytes| codec::decode(&bytes?).ok()).collect();
        nodes.push(Some(self.local(tenant, clock::now_ms())));

        let mut report =
            Report { agents: BTreeMap::new(), is_complete: nodes.iter().all(Option::is_some) };
        for (agent, Failures { count, last_at }) in nodes.into_iter().flatten().flatten() {
            let sum = report.agents.entry(agent).or_default();
            sum.count = sum.count.saturating_add(count);
            sum.last_at = sum.last_at.max(last_at);
        }
        report
    }

    fn lock(&self) -> MutexGuard<'_, Tenants> {
        self.0.lock()
    }
}

impl QueryHandler for WrongSecrets {
    fn respond(&self, _from: u64, query: Vec<u8>) -> QueryFuture {
        let tenant = codec::decode(&query).ok();
        let counts = tenant.map(|tenant| codec::encode(&self.local(tenant, clock::now_ms())));
        Box::pin(async move { counts })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_count_for_a_day_and_noise_does_not_evict_them() {
        let (counts, target) = (WrongSecrets::default(), AgentId::from_ulid(0));
        for hour in [0, 0, 5] {
            counts.add(Tenant::SYSTEM, target, hour * HOUR_MS);
        }
        for other in 1..500 {
            counts.add(Tenant::SYSTEM, AgentId::from_ulid(other), 6 * HOUR_MS);
        }
        let at = |hour: u64| BTreeMap::from_iter(counts.local(Tenant::SYSTEM, hour * HOUR_MS));
        assert_eq!(at(6).len(), FAILING_AGENTS_PER_TENANT_MAX);
        let found = [23, 24, 29].map(|hour| at(hour).get(&target).map(|it| it.count));
        assert_eq!(found, [Some(3), Some(1), None]);
    }

    #[test]
    fn a_tenant_without_recent_failures_is_dropped() {
        let (counts, agent) = (WrongSecrets::default(), AgentId::from_ulid(0));
        counts.add(Tenant::live(authrai_core::id::OrgId::from_ulid(1)), agent, 0);
        let tenants = [23, 24].map(|hour| {
            counts.add(Tenant::SYSTEM, agent, hour * HOUR_MS);
            counts.lock().by_id.len()
        });
        assert_eq!(tenants, [2, 1]);
    }
}
