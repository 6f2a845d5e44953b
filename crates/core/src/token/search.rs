//! Lists and counts live tokens, optionally by relation.

use std::str::FromStr;

use authrai_token::{scope, target::is_same};

use super::{EffectiveStatus, TokenDetails, TokenRecord, lists::Dependency};
use crate::{
    Seconds, State,
    agent::Agent,
    collections::{Found, Span},
    id::{AgentId, GrantId, PersonId, ResourceId, Tenant, TokenId},
    limits,
    token::relations::Relation,
};

/// The bits of an id that follow its timestamp.
const ULID_RANDOM_BITS: u32 = 80;

/// A token's `sub`: the party it acts on behalf of.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TokenSubject {
    Agent(AgentId),
    Person(PersonId),
}

impl FromStr for TokenSubject {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let agent = text.parse().map(Self::Agent);
        agent.or_else(|_| text.parse().map(Self::Person)).map_err(drop)
    }
}

/// A token filter. `None` matches anything.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TokenSearch {
    /// The agent that holds the token.
    pub agent: Option<AgentId>,
    /// The token's direct parent.
    pub parent: Option<TokenId>,
    /// The chain's root token.
    pub root: Option<TokenId>,
    /// The party on whose behalf it acts.
    pub subject: Option<TokenSubject>,
    /// The grant it derives from.
    pub grant: Option<GrantId>,
    /// The resource that it is for.
    pub resource: Option<ResourceId>,
    /// Its target, in any equivalent spelling.
    pub target: Option<String>,
    /// A scope that it grants, even through a wildcard.
    pub scope: Option<String>,
}

impl State {
    /// Returns a page of the tenant's matching tokens that are live at `now`, newest first.
    /// Filtering by another tenant's agent or resource matches nothing.
    pub fn tokens_page(
        &self,
        tenant: Tenant,
        search: &TokenSearch,
        now: Seconds,
        span: Span<TokenId>,
    ) -> Found<TokenId, TokenDetails> {
        let agent = search.agent;
        let max = limits::SEARCHED_MAX_ITEMS;
        let is_foreign = agent.is_some_and(|agent| self.agents.tenant_of(agent) != Some(tenant))
            || search.resource.is_some_and(|id| self.resources.find(tenant, id).is_none());
        if is_foreign {
            return span.cut(std::iter::empty(), 0);
        }

        let live = |id: &TokenId| self.token(tenant, *id).filter(|token| token.expires_at > now);
        if *search != (TokenSearch { agent, ..TokenSearch::default() }) {
            return span.search(
                |after| self.candidates(tenant, search, after),
                max,
                |id| if self.token_matches_search(id, search) { live(id) } else { None },
            );
        }

        let lists = &self.tokens.lists;
        let listed = match agent {
            Some(agent) => lists.live_of_agent(agent),
            None => lists.live_of_tenant(tenant),
        };
        let (ended, is_exact) = self.count_ended(tenant, agent, now, max, max);

        // The lists can skip to an offset directly, but the result is only correct if no listed
        // token was revoked through its context.
        let skipped = if ended == 0 && is_exact { span.offset } else { 0 };
        let rest = lists.newest(tenant, agent, span.after, skipped);
        let span = Span { offset: span.offset - skipped, ..span };

        let mut page = span.scan(rest, max, live, listed.saturating_sub(ended));
        if !is_exact {
            page.searched.get_or_insert(max as u64);
        }
        page
    }

    /// Returns the records of all of the tenant's tokens that are not revoked or expired at `now`.
    pub fn live_tokens(&self, tenant: Tenant, now: Seconds) -> impl Iterator<Item = &TokenRecord> {
        let listed = self.tokens.lists.newest(tenant, None, None, 0);
        listed
            .filter_map(|id| self.tokens.get(&id))
            .filter(move |token| !self.has_ended(token, now))
    }

    /// Counts the agent's tokens that a revocation at `now` would invalidate.
    ///
    /// To bound the work, this examines at most [`limits::DERIVED_COUNTED_MAX`] distinct contexts,
    /// and checks at most [`limits::TOKEN_TARGETS_CHECKED_MAX`] tokens for a revoked target. If
    /// there are more, the count may include tokens that are already revoked.
    pub(crate) fn count_revocable(&self, agent: &Agent, now: Seconds) -> u64 {
        let (ended, _) = self.count_ended(
            agent.tenant,
            Some(agent.id),
            now,
            limits::DERIVED_COUNTED_MAX,
            limits::TOKEN_TARGETS_CHECKED_MAX,
        );
        self.tokens.lists.live_of_agent(agent.id).saturating_sub(ended)
    }

    /// Counts listed tokens that were invalidated through their context or target, and returns
    /// whether the count is exact. This reads only data that snapshots contain, so all replicas get
    /// the same result.
    pub(super) fn count_ended(
        &self,
        tenant: Tenant,
        agent: Option<AgentId>,
        now: Seconds,
        max_contexts: usize,
        max_targets: usize,
    ) -> (u64, bool) {
        let mut dependencies = self.tokens.lists.dependencies(tenant, agent);
        let mut ended = 0;
        for (dependency, tokens) in dependencies.by_ref().take(max_contexts) {
            if self.has_dependency_ended(dependency, now) {
                ended += tokens;
            }
        }

        let mut earlier = self.listed_before_target_revocation(tenant, agent);
        for token in earlier.by_ref().take(max_targets).filter_map(|id| self.tokens.get(&id)) {
            let is_counted = Dependency::of(token.context.as_deref())
                .is_some_and(|dependency| self.has_dependency_ended(&dependency, now));
            if !is_counted && self.is_target_revoked(token) {
                ended += 1;
            }
        }

        (ended, dependencies.next().is_none() && earlier.next().is_none())
    }

    fn has_dependency_ended(&self, dependency: &Dependency, now: Seconds) -> bool {
        dependency.on_behalf_of.is_some_and(|on_behalf_of| !self.holds(&on_behalf_of))
            || dependency.parent.is_some_and(|parent| {
                self.tokens.get(&parent).is_none_or(|parent| self.has_ended(parent, now))
            })
    }

    /// Returns the listed tokens that may be older than the tenant's latest revocation of a target.
    fn listed_before_target_revocation(
        &self,
        tenant: Tenant,
        agent: Option<AgentId>,
    ) -> impl Iterator<Item = TokenId> {
        self.revoked_targets.latest(tenant).into_iter().flat_map(move |at| {
            // A token id starts with a timestamp from the issuing node, so allow for clock skew.
            let ms = at.saturating_add(2 * limits::ISSUED_AT_SKEW_MAX_S * 1000);
            let first_later = TokenId::from_ulid(u128::from(ms) << ULID_RANDOM_BITS);
            self.tokens.lists.newest(tenant, agent, Some(first_later), 0)
        })
    }

    /// Uses the most selective filter in `search` to find tokens that may match. Returns those
    /// older than `after`, newest first.
    fn candidates(
        &self,
        tenant: Tenant,
        search: &TokenSearch,
        after: Option<TokenId>,
    ) -> Box<dyn Iterator<Item = TokenId> + '_> {
        let relation = match (search.parent, search.root, search.grant, search.subject) {
            (Some(parent), ..) => Relation::Parent(parent),
            (None, Some(root), ..) => Relation::Root(root),
            (None, None, Some(grant), _) => Relation::Grant(grant),
            (None, None, None, Some(TokenSubject::Person(id))) => Relation::Person(tenant, id),
            (None, None, None, Some(TokenSubject::Agent(subject))) if search.agent.is_none() => {
                let Some(ids) = self.chains_of(tenant, subject) else {
                    return Box::new(self.tokens.lists.newest(tenant, None, after, 0));
                };
                let older =
                    ids.into_iter().rev().filter(move |id| after.is_none_or(|after| *id < after));
                return Box::new(older);
            }
            (None, None, None, Some(TokenSubject::Agent(_)) | None) => {
                return Box::new(self.tokens.lists.newest(tenant, search.agent, after, 0));
            }
        };
        Box::new(self.tokens.relations.newest(relation, after))
    }

    /// Returns an agent's tokens and the chains rooted at them, oldest first, or `None` if there
    /// are more than the search limit.
    fn chains_of(&self, tenant: Tenant, agent: AgentId) -> Option<Vec<TokenId>> {
        if self.agents.tenant_of(agent) != Some(tenant) {
            return Some(Vec::new());
        }

        let roots = self.tokens.lists.newest(tenant, Some(agent), None, 0);
        let mut chains =
            roots.flat_map(|id| self.tokens.relations.newest(Relation::Root(id), None).chain([id]));
        let mut ids: Vec<TokenId> = chains.by_ref().take(limits::SEARCHED_MAX_ITEMS).collect();
        if chains.next().is_some() {
            return None;
        }

        ids.sort_unstable();
        ids.dedup();
        Some(ids)
    }

    fn token_matches_search(&self, id: &TokenId, search: &TokenSearch) -> bool {
        let Some(record) = self.tokens.get(id) else { return false };
        let Some(token) = &record.access else { return false };
        // Moving a resource revokes its tokens, so the live ones have its current identifier.
        let has_resource = search.resource.is_none_or(|id| {
            self.resources
                .get(&id)
                .is_some_and(|resource| is_same(&resource.key, &token.target_service))
        });
        if !has_resource {
            return false;
        }

        let delegation_chain = record.delegation_chain();
        let has_subject = match search.subject {
            None => true,
            Some(TokenSubject::Person(id)) => {
                delegation_chain.on_behalf_of.is_some_and(|on_behalf_of| on_behalf_of.person == id)
            }
            Some(TokenSubject::Agent(agent)) => {
                delegation_chain.on_behalf_of.is_none()
                    && delegation_chain.holders.first() == Some(&agent)
            }
        };
        let has_scope = search
            .scope
            .as_ref()
            .is_none_or(|name| token.scope.iter().any(|held| scope::covers(held, name)));

        has_subject
            && has_scope
            && search.target.as_ref().is_none_or(|target| is_same(target, &token.target_service))
            && search.grant.is_none_or(|grant| delegation_chain.grant() == Some(grant))
            && search.agent.is_none_or(|agent| agent == record.live.agent)
            && search.parent.is_none_or(|parent| delegation_chain.ancestors.last() == Some(&parent))
            && search.root.is_none_or(|root| delegation_chain.ancestors.first() == Some(&root))
    }

    /// Counts the token's live descendants, up to `max`. Zero if the token was itself revoked
    /// through its context.
    pub fn count_derived(&self, id: TokenId, now: Seconds, max: usize) -> usize {
        let Some(token) = self.tokens.get(&id) else { return 0 };
        if self.context_status(token) == EffectiveStatus::Ended {
            return 0;
        }

        let mut pending = vec![id];
        let mut count = 0;
        let mut budget = limits::SEARCHED_MAX_ITEMS;
        while let Some(parent) = pending.pop() {
            for id in self.tokens.relations.newest(Relation::Parent(parent), None).take(budget) {
                budget -= 1;
                let is_live = self.tokens.get(&id).is_some_and(|token| {
                    u64::from(token.live.expires_at) > now
                        && self.own_status(&token.live) != EffectiveStatus::Ended
                        && !self.is_target_revoked(token)
                });
                if !is_live {
                    continue;
                }

                count += 1;
                if count >= max {
                    return count;
                }
                pending.push(id);
            }
        }
        count
    }
}
