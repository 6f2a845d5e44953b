//! Finds who is closest to each limit, so that operators are warned before anyone is rejected.

use std::{collections::BTreeMap, fmt::Display};

use super::{CapacityKind, ShareOwner, Writer, admission::Write};
use crate::{Millis, State, approval::Requester, collections::Record, id::Tenant, limits};

const APPROVALS: &str = "open_approvals";

/// One party's usage of a limit.
#[derive(Debug, Clone, Default)]
pub struct LimitUsage {
    /// The id of the agent, person or organization, or `None` for the cluster.
    pub holder: Option<String>,
    /// How much is in use. From about 100, requests are rejected.
    pub percent: u64,
}

/// The highest usage of each limit, by the limit's name.
struct Fullest(BTreeMap<&'static str, LimitUsage>);

impl Fullest {
    fn offer(&mut self, limit: &'static str, holder: Option<&dyn Display>, used: u64, max: u64) {
        let percent = used.saturating_mul(100) / max.max(1);
        let fullest = self.0.entry(limit).or_default();
        if percent > fullest.percent {
            *fullest = LimitUsage { holder: holder.map(ToString::to_string), percent };
        }
    }
}

impl State {
    /// Returns the highest usage of each limit, by name. This visits every organization, and every
    /// agent and person that is active, so do not call it on a request thread.
    pub fn fullest_limits(&self, at: Millis) -> BTreeMap<&'static str, LimitUsage> {
        // A limit that nobody uses must still be reported, so that its metric returns to zero.
        let names = CapacityKind::ALL.map(CapacityKind::as_str).into_iter().chain([APPROVALS]);
        let mut fullest = Fullest(names.map(|name| (name, LimitUsage::default())).collect());

        for org in self.organizations.values() {
            self.offer_shares(&mut fullest, Tenant::live(org.id), None, at);
            for (limit, used, max) in
                org.id.tenants().into_iter().flat_map(|tenant| self.counts(tenant))
            {
                fullest.offer(limit, Some(&org.id), used as u64, max as u64);
            }
        }

        // A writer that is being rejected has no events, but still holds its tokens.
        let holders = self.tokens.memory.of_writer.iter().map(|(writer, _)| writer);
        for writer in self.usage.writer_events.keys().chain(holders) {
            let of_agent = writer.agent().and_then(|agent| self.agents.tenant_of(agent));
            let person = writer.person().and_then(|person| self.people.get(&person));
            if let Some(tenant) = of_agent.or(person.map(|person| Tenant::live(person.org))) {
                self.offer_shares(&mut fullest, tenant, Some(*writer), at);
            }
        }

        let organizations = self.organizations.len() as u64;
        fullest.offer("organizations", None, organizations, limits::ORGANIZATIONS_MAX as u64);
        for (requester, open) in self.approvals.open_counts.iter() {
            let holder: &dyn Display = match requester {
                Requester::Agent(agent) | Requester::Delegate(agent) => agent,
                Requester::Person(person) => person,
                Requester::Tenant(tenant) => &tenant.org,
            };
            fullest.offer(APPROVALS, Some(holder), open, requester.open_max());

            let sizes = self.approvals.open_of(*requester).map(|approval| approval.quota());
            if let Some((org, bytes)) = sizes.reduce(|(org, sum), (_, bytes)| (org, sum + bytes)) {
                fullest.offer(APPROVALS, Some(holder), bytes, requester.bytes_max(self, org));
            }
        }
        fullest.0
    }

    fn offer_shares(
        &self,
        fullest: &mut Fullest,
        tenant: Tenant,
        writer: Option<Writer>,
        at: Millis,
    ) {
        let write = Write::of(tenant, writer);
        let agent = writer.and_then(Writer::agent);
        let person = writer.and_then(Writer::person);

        for kind in CapacityKind::ALL {
            for share in write.shares(kind, self, at) {
                let holder: Option<&dyn Display> = match share.owner {
                    ShareOwner::Agent => agent.as_ref().map(|id| id as _),
                    ShareOwner::Person => person.as_ref().map(|id| id as _),
                    ShareOwner::Organization => Some(&tenant.org),
                    ShareOwner::Cluster => None,
                };
                fullest.offer(kind.as_str(), holder, share.used, share.limit);
            }
        }
    }

    /// Returns each limit on a number of objects: its name, `tenant`'s usage and the maximum.
    fn counts(&self, tenant: Tenant) -> [(&'static str, usize, usize); 9] {
        let org = tenant.org;
        [
            ("api_keys", self.api_keys.count_of(org), limits::API_KEYS_PER_ORGANIZATION_MAX),
            ("domains", self.domains.count(&org), limits::DOMAINS_PER_ORGANIZATION_MAX),
            ("hosts", self.agents.count_hosts(tenant), limits::HOSTS_PER_TENANT_MAX),
            (
                "issuers",
                self.trusted_issuers.count(&tenant),
                limits::TRUSTED_ISSUERS_PER_TENANT_MAX,
            ),
            ("people", self.people.count_all(org), limits::PEOPLE_PER_ORGANIZATION_MAX),
            ("policies", self.policies.count(&tenant), limits::POLICIES_PER_TENANT_MAX),
            (
                "providers",
                self.identity_providers.count(&org),
                limits::PROVIDERS_PER_ORGANIZATION_MAX,
            ),
            ("resources", self.resources.count(&tenant), limits::RESOURCES_PER_TENANT_MAX),
            ("webhooks", self.webhooks.count_of(org), limits::WEBHOOKS_PER_ORGANIZATION_MAX),
        ]
    }
}
