//! DTOs for a restore and its suspensions.

use std::ops::Bound;

use authrai_api_base::extract::{Fields, FromFields, rules};
use authrai_core::{
    State,
    cluster::{Suspension, TrustAnchor},
    id::{AgentId, ApiKeyId, Tenant},
};
use serde::Serialize;
use utoipa::ToSchema;

use crate::{AN_AGENT_ID, schema, time};

/// The restore that created this cluster.
#[derive(Debug, Serialize, ToSchema)]
pub struct Restored {
    /// When the cluster was restored.
    pub restored_at: schema::Timestamp,
    /// The ID of the cluster that created the backup, in hex.
    #[schema(examples("0d94a1e2c7f84b3a9d5e6f708192a3b4"))]
    pub backup_cluster_id: String,
    /// The log index up to which the backup contains all writes.
    pub backup_index: u64,
    /// The point in time that the backup covers.
    pub backup_made_at: schema::Timestamp,
    /// The number of API keys that are still suspended. They are invalid until an operator lifts
    /// their suspension.
    pub suspended_api_keys: u64,
    /// The number of agents that are still suspended. They cannot get tokens until an operator
    /// lifts their suspension.
    pub suspended_agents: u64,
    /// The number of trust anchors that are still suspended: trusted issuers, identities, resources
    /// with an agent or upstream, domains, webhooks, identity providers and local people.
    pub suspended_trust_anchors: u64,
}

impl Restored {
    /// Returns the cluster's restore, or `None` if it was not restored.
    pub fn of(state: &State) -> Option<Self> {
        let restored = state.restored.as_ref()?;
        let (suspended_api_keys, suspended_agents) = state.suspended();
        Some(Self {
            restored_at: time(restored.at),
            backup_cluster_id: hex::encode(restored.backup.cluster),
            backup_index: restored.backup.index,
            backup_made_at: time(restored.backup.at),
            suspended_api_keys,
            suspended_agents,
            suspended_trust_anchors: state.suspended_anchors.len() as u64,
        })
    }
}

/// A suspended API key, agent or trust anchor.
#[derive(Debug, Serialize, ToSchema)]
pub struct Suspended {
    /// The kind of resource.
    pub kind: schema::SuspendedKind,
    /// The ID to use when lifting this suspension.
    #[schema(examples("key_01j1qz4zk8e6m2v7x9c3b5n0ah"))]
    pub id: String,
    /// Its name, URL or host. For an identity, the IDs of its agent and its issuer.
    pub name: String,
    /// The organization that owns the suspended resource.
    pub organization_id: schema::OrganizationId,
    /// The environment it belongs to.
    pub environment: schema::Environment,
}

/// The ID of an item in the list of suspensions.
#[derive(Debug, Clone, Copy)]
pub enum SuspendedId {
    ApiKey(ApiKeyId),
    Agent(AgentId),
    /// The ID of a trust anchor.
    Anchor(TrustAnchor),
}

impl SuspendedId {
    fn kind(self) -> &'static str {
        let [api_key, agent, issuer, identity, resource, domain, webhook, provider, person] =
            schema::SUSPENDED_KINDS;

        match self {
            Self::ApiKey(_) => api_key,
            Self::Agent(_) => agent,
            Self::Anchor(TrustAnchor::Issuer(_)) => issuer,
            Self::Anchor(TrustAnchor::Identity(_)) => identity,
            Self::Anchor(TrustAnchor::Resource(_)) => resource,
            Self::Anchor(TrustAnchor::Domain(_)) => domain,
            Self::Anchor(TrustAnchor::Webhook(_)) => webhook,
            Self::Anchor(TrustAnchor::Provider(_)) => provider,
            Self::Anchor(TrustAnchor::Person(_)) => person,
        }
    }
}

impl std::str::FromStr for SuspendedId {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        text.parse()
            .map(Self::ApiKey)
            .or_else(|_| text.parse().map(Self::Agent))
            .or_else(|_| text.parse().map(Self::Anchor))
    }
}

impl std::fmt::Display for SuspendedId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::ApiKey(id) => id.fmt(f),
            Self::Agent(id) => id.fmt(f),
            Self::Anchor(id) => id.fmt(f),
        }
    }
}

impl Suspended {
    /// Iterates over the suspensions that follow `after`: API keys, then agents (each newest
    /// first), then trust anchors.
    pub fn after(
        state: &State,
        after: Option<SuspendedId>,
    ) -> impl Iterator<Item = (SuspendedId, Self)> {
        const MIN_ID: [u8; 16] = [0; 16];
        const MAX_ID: [u8; 16] = [u8::MAX; 16];

        let (below_key, below_agent, from_anchor) = match after {
            None => (ApiKeyId(MAX_ID), AgentId(MAX_ID), Bound::Unbounded),
            Some(SuspendedId::ApiKey(id)) => (id, AgentId(MAX_ID), Bound::Unbounded),
            Some(SuspendedId::Agent(id)) => (ApiKeyId(MIN_ID), id, Bound::Unbounded),
            Some(SuspendedId::Anchor(id)) => {
                (ApiKeyId(MIN_ID), AgentId(MIN_ID), Bound::Excluded(id))
            }
        };

        let keys = state.api_keys.suspended.range(..below_key).rev().filter_map(move |id| {
            let key = state.api_keys.get(id)?;
            Some(Self::entry(SuspendedId::ApiKey(*id), &key.name, key.tenant))
        });
        let agents = state.agents.suspended.range(..below_agent).rev().filter_map(move |id| {
            let agent = state.agents.get(id)?;
            Some(Self::entry(SuspendedId::Agent(*id), &agent.name, agent.tenant))
        });
        let anchors = state
            .suspended_anchors
            .range::<_, TrustAnchor>((from_anchor, Bound::Unbounded))
            .filter_map(move |anchor| {
                let (tenant, name) = state.find_anchor(*anchor).ok()?;
                Some(Self::entry(SuspendedId::Anchor(*anchor), &name, tenant))
            });

        keys.chain(agents).chain(anchors)
    }

    fn entry(id: SuspendedId, name: &str, tenant: Tenant) -> (SuspendedId, Self) {
        let suspended = Self {
            kind: schema::SuspendedKind(id.kind()),
            id: id.to_string(),
            name: name.to_owned(),
            organization_id: schema::OrganizationId(tenant.org.to_string()),
            environment: schema::Environment(tenant.environment.as_str()),
        };
        (id, suspended)
    }
}

/// The suspensions to lift. Set exactly one field.
#[derive(ToSchema)]
#[serde(deny_unknown_fields)]
#[expect(dead_code, reason = "describes the body that the command of the core reads")]
pub struct LiftSuspension {
    /// Lifts all suspensions.
    #[schema(required = false)]
    all: schema::True,
    /// Lifts the suspension of this API key.
    #[schema(required = false)]
    api_key_id: schema::ApiKeyId,
    /// Lifts the suspension of this agent.
    #[schema(required = false)]
    agent_id: schema::AgentId,
    /// Lifts the suspension of this trusted issuer, identity, resource, domain, webhook, identity provider
    /// or local person.
    #[schema(required = false)]
    trust_anchor_id: schema::TrustAnchorId,
}

/// A parsed [`LiftSuspension`].
pub struct Lift(pub Suspension);

impl FromFields for Lift {
    fn read(fields: &mut Fields) -> Option<Self> {
        let an_api_key = rules::parsed("an API key ID (key_ followed by 26 characters)");
        let all = fields.optional("all", rules::boolean);
        let api_key = fields.optional("api_key_id", an_api_key);
        let agent = fields.optional("agent_id", rules::parsed(AN_AGENT_ID));
        let an_anchor = "the ID of a trusted issuer, identity, resource, domain, webhook, \
                         identity provider or local person";
        let anchor = fields.optional("trust_anchor_id", rules::parsed(an_anchor));

        match (all, api_key, agent, anchor) {
            (Some(true), None, None, None) => return Some(Self(Suspension::All)),
            (None, Some(id), None, None) => return Some(Self(Suspension::ApiKey(id))),
            (None, None, Some(id), None) => return Some(Self(Suspension::Agent(id))),
            (None, None, None, Some(id)) => return Some(Self(Suspension::Anchor(id))),
            _ if fields.has_no_errors() => {
                let message = "must contain exactly one of all (true), api_key_id, agent_id and trust_anchor_id";
                fields.add_error("body", message);
            }
            _ => {}
        }
        None
    }
}

/// The number of suspensions lifted and remaining.
#[derive(Debug, Serialize, ToSchema)]
pub struct SuspensionsLifted {
    /// The number of API keys whose suspension was lifted.
    pub api_keys: u64,
    /// The number of agents whose suspension was lifted.
    pub agents: u64,
    /// The number of trust anchors whose suspension was lifted.
    pub trust_anchors: u64,
    /// The number of API keys that are still suspended.
    pub suspended_api_keys: u64,
    /// The number of agents that are still suspended.
    pub suspended_agents: u64,
    /// The number of trust anchors that are still suspended.
    pub suspended_trust_anchors: u64,
}

impl From<authrai_core::reply::SuspensionsLifted> for SuspensionsLifted {
    fn from(lifted: authrai_core::reply::SuspensionsLifted) -> Self {
        Self {
            api_keys: lifted.api_keys,
            agents: lifted.agents,
            suspended_api_keys: lifted.api_keys_left,
            suspended_agents: lifted.agents_left,
            trust_anchors: lifted.trust_anchors,
            suspended_trust_anchors: lifted.trust_anchors_left,
        }
    }
}
