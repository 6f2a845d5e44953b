//! Live token lists for the API. Not used for verification.
//!
//! A token is *listed* from its issuance until it expires or is revoked. There is one list for each
//! combination of signing key and agent, so revoking a key or an agent drops whole lists instead of
//! individual tokens. All of a key's lists are stored together and removed in one step. Paging
//! through a tenant's list costs the same at any offset, because [`LiveIds`] supports lookup by
//! position.
//!
//! A token that is revoked indirectly, through an ancestor or a person, stays listed until it
//! expires. This keeps the cost of a revocation independent of the number of descendants. To get
//! correct totals, the lists count tokens per [`Dependency`], and readers subtract the tokens whose
//! dependency is no longer valid.

use std::{cmp::Reverse, collections::BTreeMap, sync::Arc};

use imbl::OrdMap;

use super::{
    LiveToken, TokenContext, TokenRecord,
    live_ids::{self, LiveIds},
    memory::bytes_of,
};
use crate::{
    collections::{Counts, TreeBuilder, merge},
    id::{AgentId, Tenant, TokenId},
    person::OnBehalfOf,
};

/// An agent's or tenant's live tokens from one signing key, and the bytes charged for them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct List {
    tokens: LiveIds,
    bytes: u64,
}

/// The part of a [`TokenContext`] that a token's validity depends on. Tokens with equal
/// dependencies are invalidated together.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Dependency {
    /// The tokens' parent.
    pub(super) parent: Option<TokenId>,
    /// The tokens' authority to act on behalf of a person.
    pub(super) on_behalf_of: Option<OnBehalfOf>,
}

impl Dependency {
    pub(super) fn of(context: Option<&TokenContext>) -> Option<Self> {
        let context = context?;
        let parent = context.parent();
        let on_behalf_of = context.on_behalf_of;
        (parent.is_some() || on_behalf_of.is_some()).then_some(Self { parent, on_behalf_of })
    }
}

/// The lists of one signing key.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct KeyLists {
    agents: OrdMap<AgentId, List>,
    tenants: OrdMap<Tenant, List>,
    dependent: OrdMap<(Tenant, AgentId), Counts<Dependency>>,
    total_tokens: u64,
}

/// Builds the lists from tokens that arrive in id order.
#[derive(Default)]
pub(super) struct ListsBuilder {
    /// Indexed by agent position, with one list per signing key.
    agents: Vec<Vec<AgentList>>,
    tenants: BTreeMap<(u32, Tenant), TreeBuilder<TokenId>>,
}

struct AgentList {
    first: LiveToken,
    tenant: Tenant,
    ids: TreeBuilder<TokenId>,
    bytes: u64,
}

impl ListsBuilder {
    /// Adds a token, which counts as `bytes` toward the storage quota. `agent` is its agent's index
    /// among all agents.
    pub(super) fn push(&mut self, agent: usize, tenant: Tenant, token: LiveToken, bytes: u64) {
        if self.agents.len() <= agent {
            self.agents.resize_with(agent + 1, Vec::new);
        }

        let lists = &mut self.agents[agent];
        let existing = lists.iter().rposition(|list| list.first.signing_key == token.signing_key);
        let index = existing.unwrap_or_else(|| {
            lists.push(AgentList { first: token, tenant, ids: TreeBuilder::default(), bytes: 0 });
            lists.len() - 1
        });

        lists[index].bytes += bytes;
        // `push` only fails if the ids are not ascending, which the caller has already checked.
        let _ = lists[index].ids.push(token.id);
        let _ = self.tenants.entry((token.signing_key, tenant)).or_default().push(token.id);
    }

    pub(super) fn finish(self) -> TokenLists {
        let mut keys: BTreeMap<u32, KeyLists> = BTreeMap::new();
        for AgentList { first, tenant, ids, bytes } in self.agents.into_iter().flatten() {
            let key_lists = keys.entry(first.signing_key).or_default();
            let tokens = LiveIds::from(ids.finish());
            key_lists.total_tokens += tokens.len() as u64;
            key_lists.tenants.entry(tenant).or_default().bytes += bytes;
            key_lists.agents.insert(first.agent, List { tokens, bytes });
        }
        for ((signing_key, tenant), ids) in self.tenants {
            let key_lists = keys.entry(signing_key).or_default();
            key_lists.tenants.entry(tenant).or_default().tokens = ids.finish().into();
        }

        TokenLists {
            keys: keys.into_iter().map(|(number, lists)| (number, Arc::new(lists))).collect(),
        }
    }
}

/// All token lists, by signing key number. The map is small, because only active and recently
/// retired keys have live tokens.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TokenLists {
    keys: OrdMap<u32, Arc<KeyLists>>,
}

impl TokenLists {
    /// Returns the bytes charged for `tenant`'s live tokens. O(signing keys).
    pub fn bytes_of_tenant(&self, tenant: Tenant) -> u64 {
        self.of_tenant(tenant).map(|list| list.bytes).sum()
    }

    /// Returns the number of live tokens in the cluster. O(signing keys).
    pub fn total(&self) -> u64 {
        self.keys.values().map(|key_lists| key_lists.total_tokens).sum()
    }

    /// Returns the number of live tokens of `tenant`.
    pub fn live_of_tenant(&self, tenant: Tenant) -> u64 {
        self.of_tenant(tenant).map(|list| list.tokens.len() as u64).sum()
    }

    /// Returns the number of live tokens of `agent`. O(signing keys).
    pub fn live_of_agent(&self, agent: AgentId) -> u64 {
        self.of_agent(agent).map(|ids| ids.len() as u64).sum()
    }

    /// Returns the oldest live token of `agent` for each signing key, and its newest.
    pub(crate) fn ends_of(&self, agent: AgentId) -> impl Iterator<Item = TokenId> {
        let newest = live_ids::newest(self.of_agent(agent).collect(), None, 0).next();
        self.of_agent(agent).filter_map(|ids| ids.iter().next()).chain(newest)
    }

    /// Whether the token is listed.
    pub fn contains(&self, token: &LiveToken) -> bool {
        self.keys
            .get(&token.signing_key)
            .and_then(|key_lists| key_lists.agents.get(&token.agent))
            .is_some_and(|list| list.tokens.contains(&token.id))
    }

    /// Returns the id of every live token, in ascending order.
    pub fn iter(&self) -> impl Iterator<Item = TokenId> {
        let lists = self.keys.values().flat_map(|key_lists| key_lists.tenants.values());
        merge(lists.map(|list| list.tokens.iter().map(Reverse))).map(|Reverse(id)| id)
    }

    /// Returns the ids of tokens older than `after`, newest first, skipping the first `offset`. If
    /// `agent` is set, only that agent's tokens are returned. Otherwise all of `tenant`'s are.
    pub(super) fn newest(
        &self,
        tenant: Tenant,
        agent: Option<AgentId>,
        after: Option<TokenId>,
        offset: usize,
    ) -> impl Iterator<Item = TokenId> {
        let lists = match agent {
            Some(agent) => self.of_agent(agent).collect(),
            None => self.of_tenant(tenant).map(|list| &list.tokens).collect(),
        };
        live_ids::newest(lists, after, offset)
    }

    /// Returns the dependencies of a tenant's or agent's tokens, each with its token count.
    pub(super) fn dependencies(
        &self,
        tenant: Tenant,
        agent: Option<AgentId>,
    ) -> impl Iterator<Item = (&Dependency, u64)> {
        let first = (tenant, agent.unwrap_or(AgentId([0; 16])));
        let last = (tenant, agent.unwrap_or(AgentId([u8::MAX; 16])));

        self.keys
            .values()
            .flat_map(move |key_lists| key_lists.dependent.range(first..=last))
            .flat_map(|(_, counts)| counts.iter())
    }

    fn of_tenant(&self, tenant: Tenant) -> impl Iterator<Item = &List> {
        self.keys.values().filter_map(move |key_lists| key_lists.tenants.get(&tenant))
    }

    fn of_agent(&self, agent: AgentId) -> impl Iterator<Item = &LiveIds> {
        self.keys
            .values()
            .filter_map(move |key_lists| key_lists.agents.get(&agent))
            .map(|list| &list.tokens)
    }

    /// Adds a token that is not listed.
    pub(crate) fn insert(&mut self, tenant: Tenant, record: &TokenRecord) {
        let token = &record.live;
        let bytes = bytes_of(record);
        let key_lists = Arc::make_mut(self.keys.entry(token.signing_key).or_default());
        let of_agent = key_lists.agents.entry(token.agent).or_default();
        let of_tenant = key_lists.tenants.entry(tenant).or_default();
        for list in [of_agent, of_tenant] {
            list.tokens.insert(token.id);
            list.bytes += bytes;
        }

        key_lists.total_tokens += 1;
        if let Some(dependency) = Dependency::of(record.context.as_deref()) {
            key_lists.dependent.entry((tenant, token.agent)).or_default().add(dependency, 1);
        }
    }

    /// Removes a listed token.
    pub(crate) fn remove(&mut self, tenant: Tenant, record: &TokenRecord) {
        let token = &record.live;
        let bytes = bytes_of(record);
        let Some(key_lists) = self.keys.get_mut(&token.signing_key).map(Arc::make_mut) else {
            return;
        };
        let Some(list) = key_lists.agents.get_mut(&token.agent) else { return };

        list.tokens.remove(&token.id);
        list.bytes -= bytes;
        if list.tokens.len() == 0 {
            key_lists.agents.remove(&token.agent);
        }
        if let Some(of_tenant) = key_lists.tenants.get_mut(&tenant) {
            of_tenant.tokens.remove(&token.id);
        }

        if let Some(dependency) = Dependency::of(record.context.as_deref())
            && let Some(counts) = key_lists.dependent.get_mut(&(tenant, token.agent))
        {
            counts.subtract(&dependency, 1);
            if counts.total() == 0 {
                key_lists.dependent.remove(&(tenant, token.agent));
            }
        }

        self.subtract(tenant, token.signing_key, 1, bytes);
    }

    /// Removes all tokens of `agent`: O(signing keys).
    pub(crate) fn remove_agent(&mut self, tenant: Tenant, agent: AgentId) {
        let numbers: Vec<u32> = self
            .keys
            .iter()
            .filter(|(_, key_lists)| key_lists.agents.contains_key(&agent))
            .map(|(number, _)| *number)
            .collect();

        for number in numbers {
            let Some(key_lists) = self.keys.get_mut(&number).map(Arc::make_mut) else { continue };
            let Some(list) = key_lists.agents.remove(&agent) else { continue };

            key_lists.dependent.remove(&(tenant, agent));
            let tokens = list.tokens.len() as u64;
            if let Some(of_tenant) = key_lists.tenants.get_mut(&tenant) {
                of_tenant.tokens.remove_all(list.tokens);
            }
            self.subtract(tenant, number, tokens, list.bytes);
        }
    }

    /// Removes all tokens of a signing key, in one step.
    pub(crate) fn remove_signing_key(&mut self, signing_key: u32) {
        self.keys.remove(&signing_key);
    }

    /// Subtracts removed tokens from the counts and drops empty lists.
    fn subtract(&mut self, tenant: Tenant, signing_key: u32, tokens: u64, bytes: u64) {
        let Some(key_lists) = self.keys.get_mut(&signing_key).map(Arc::make_mut) else { return };
        let Some(of_tenant) = key_lists.tenants.get_mut(&tenant) else { return };
        key_lists.total_tokens -= tokens;
        of_tenant.bytes -= bytes;

        // No token is free, and counting them would visit every set of tombstones.
        if of_tenant.bytes == 0 {
            key_lists.tenants.remove(&tenant);
        }
        if key_lists.agents.is_empty() {
            self.keys.remove(&signing_key);
        }
    }
}
