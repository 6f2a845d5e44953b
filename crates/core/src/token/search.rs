//! Lists and counts live tokens, optionally by relation.

use std::{borrow::Cow, str::FromStr};

use authrai_token::scope;

use super::{EffectiveStatus, TokenContext, TokenDetails, TokenRecord, lists::Dependency};
use crate::{
    Seconds, State,
    agent::Agent,
    collections::{Estimate, Found, Span},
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
            return span.cut(std::iter::empty(), Some(0));
        }

        let live = |id: &TokenId| self.token(tenant, *id).filter(|token| token.expires_at > now);
        if *search != (TokenSearch { agent, ..TokenSearch::default() }) {
            // Moving a resource revokes its tokens, so the live ones have its current identifier.
            let resource = search.resource.and_then(|id| self.resources.get(&id));
            #[expect(clippy::disallowed_methods, reason = "a search decides nothing")]
            let target = search.target.as_deref().map(authrai_token::target::normalized);
            let key = resource.map(|resource| Cow::Borrowed(&*resource.key));
            let targets: Vec<_> = key.into_iter().chain(target).collect();
            return span.search(
                |after| self.candidates(tenant, search, after),
                max,
                |id| if self.token_matches_search(id, search, &targets) { live(id) } else { None },
            );
        }

        // After a cursor, there is a total only if no token has to be examined for it.
        let examined = if span.after.is_some() { 0 } else { max };
        let total = self.count_live(tenant, agent, now, examined, examined).exact();

        // The lists can skip to an offset directly, but the result is only correct if no listed
        // token was revoked through its context.
        let skipped = if total == Some(self.count_listed(tenant, agent)) { span.offset } else { 0 };
        let rest = self.tokens.lists.newest(tenant, agent, span.after, skipped);
        let span = Span { offset: span.offset - skipped, ..span };
        span.cut(rest.filter_map(|id| Some((id, live(&id)?))), total)
    }

    fn count_listed(&self, tenant: Tenant, agent: Option<AgentId>) -> u64 {
        match agent {
            Some(agent) => self.tokens.lists.live_of_agent(agent),
            None => self.tokens.lists.live_of_tenant(tenant),
        }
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
    /// and checks at most [`limits::TOKEN_TARGETS_CHECKED_MAX`] tokens for a revoked target.
    pub(crate) fn count_revocable(&self, agent: &Agent, now: Seconds) -> Estimate {
        self.count_live(
            agent.tenant,
            Some(agent.id),
            now,
            limits::DERIVED_COUNTED_MAX,
            limits::TOKEN_TARGETS_CHECKED_MAX,
        )
    }

    /// Counts the listed tokens that were not invalidated through their context or target. This
    /// reads only data that snapshots contain, so all replicas get the same result.
    pub(super) fn count_live(
        &self,
        tenant: Tenant,
        agent: Option<AgentId>,
        now: Seconds,
        max_contexts: usize,
        max_targets: usize,
    ) -> Estimate {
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

        let live = self.count_listed(tenant, agent).saturating_sub(ended);
        let is_exact = dependencies.next().is_none() && earlier.next().is_none();
        if is_exact { Estimate::Exact(live) } else { Estimate::AtMost(live) }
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
        self.revoked_targets.latest(tenant).into_iter().flat_map(move |latest| {
            // A token id starts with a timestamp from the issuing node, so allow for clock skew.
            let ms = latest.at.saturating_add(2 * limits::ISSUED_AT_SKEW_MAX_S * 1000);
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
            (None, None, None, Some(TokenSubject::Agent(_)) | None) => {
                return Box::new(self.tokens.lists.newest(tenant, search.agent, after, 0));
            }
        };
        Box::new(self.tokens.relations.newest(relation, after))
    }

    /// `targets` are the normal forms of the search's resource and target, as far as it has them.
    fn token_matches_search(
        &self,
        id: &TokenId,
        search: &TokenSearch,
        targets: &[Cow<'_, str>],
    ) -> bool {
        let Some(record) = self.tokens.get(id) else { return false };
        let Some(token) = &record.access else { return false };
        if targets.iter().any(|target| *target != token.target_service.normal()) {
            return false;
        }

        // A rare value makes a page examine every token, so this must not build delegation chains.
        let context = record.context.as_deref();
        let on_behalf_of = context.and_then(|context| context.on_behalf_of);
        let subject = match (on_behalf_of, record.ancestors().first()) {
            (Some(authority), _) => TokenSubject::Person(authority.person),
            (None, Some(root)) => TokenSubject::Agent(root.agent),
            (None, None) => TokenSubject::Agent(record.live.agent),
        };
        let grant = on_behalf_of.and_then(|authority| authority.grant);
        let has_scope = search
            .scope
            .as_ref()
            .is_none_or(|name| token.scope.iter().any(|held| scope::covers(held, name)));

        has_scope
            && search.subject.is_none_or(|wanted| wanted == subject)
            && search.grant.is_none_or(|wanted| grant == Some(wanted))
            && search.agent.is_none_or(|agent| agent == record.live.agent)
            && search.parent.is_none_or(|id| context.and_then(TokenContext::parent) == Some(id))
            && search.root.is_none_or(|id| context.and_then(TokenContext::root) == Some(id))
    }

    /// Counts the token's live descendants, or returns `None` if there are more than `max` or too
    /// many to examine. Zero if the token was itself revoked through its context.
    pub fn count_derived(&self, id: TokenId, now: Seconds, max: usize) -> Option<usize> {
        let Some(token) = self.tokens.get(&id) else { return Some(0) };
        if self.context_status(token) == EffectiveStatus::Ended {
            return Some(0);
        }

        let mut pending = vec![id];
        let mut count = 0;
        let mut budget = limits::SEARCHED_MAX_ITEMS;
        while let Some(parent) = pending.pop() {
            for id in self.tokens.relations.newest(Relation::Parent(parent), None) {
                budget = budget.checked_sub(1)?;
                let is_live = self.tokens.get(&id).is_some_and(|token| {
                    u64::from(token.live.expires_at) > now
                        && self.own_status(&token.live) != EffectiveStatus::Ended
                        && !self.is_target_revoked(token)
                });
                if !is_live {
                    continue;
                }

                count += 1;
                if count > max {
                    return None;
                }
                pending.push(id);
            }
        }
        Some(count)
    }
}
