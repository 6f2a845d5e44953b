//! Searches for tokens by their relations, for lists and counts.

use std::str::FromStr;

use super::{IssuedToken, OriginStatus, TokenDetails, kin::Kin};
use crate::{
    domain::{AgentId, Hash, PersonId, Seconds, State, Tenant, TokenId},
    limits,
};

/// The party on whose behalf a token acts: the `sub` of the token.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TokenSubject {
    /// An agent.
    Agent(AgentId),
    /// A person.
    Person(PersonId),
}

impl FromStr for TokenSubject {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let agent = text.parse().map(Self::Agent);
        agent.or_else(|_| text.parse().map(Self::Person))
    }
}

/// The conditions of a search for tokens; `None` stands for any.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct TokenSearch {
    /// The agent that holds the token.
    pub agent: Option<AgentId>,
    /// The token from which it derives directly.
    pub parent: Option<TokenId>,
    /// The first token of the chain.
    pub root: Option<TokenId>,
    /// The party on whose behalf it acts.
    pub subject: Option<TokenSubject>,
}

impl State {
    /// Returns a page of the live tokens of a tenant that meet all conditions, the newest first, their
    /// number, and the number of examined records if there are older ones.
    pub fn search_tokens(
        &self,
        tenant: Tenant,
        search: &TokenSearch,
        offset: usize,
        limit: usize,
    ) -> (Vec<TokenDetails>, u64, Option<u64>) {
        let most = limits::SEARCHED_MAX_ITEMS;
        let mut ids = self.candidates(tenant, search, most + 1);
        let searched = (ids.len() > most).then_some(most as u64);
        ids.truncate(most);
        let tokens = ids.iter().filter_map(|id| self.token(tenant, *id));
        let mut found = tokens.filter(|token| self.meets(token, search));
        let page: Vec<_> = found.by_ref().skip(offset).take(limit).collect();
        // An empty page does not show how many tokens were skipped.
        let total = match page.len() {
            0 => ids
                .iter()
                .filter_map(|id| self.token(tenant, *id))
                .filter(|token| self.meets(token, search))
                .count(),
            taken => offset + taken + found.count(),
        };
        (page, total as u64, searched)
    }

    /// Returns the newest tokens with the rarest of the properties.
    fn candidates(&self, tenant: Tenant, search: &TokenSearch, most: usize) -> Vec<TokenId> {
        let related = |relation| self.tokens.kin.newest(relation).take(most).collect();
        match (search.parent, search.root, search.subject, search.agent) {
            (Some(parent), ..) => {
                let parent = self.tokens.by_id(&parent);
                parent.map(|(hash, _)| related(Kin::Parent(*hash))).unwrap_or_default()
            }
            (None, Some(root), ..) => related(Kin::Root(root)),
            (None, None, Some(TokenSubject::Person(id)), _) => related(Kin::Person(tenant, id)),
            (None, None, _, Some(agent)) => self.tokens.lists.page_of_agent(agent, 0, most),
            (None, None, _, None) => self.tokens.lists.page_of_tenant(tenant, 0, most),
        }
    }

    fn meets(&self, token: &TokenDetails, search: &TokenSearch) -> bool {
        let Some(record) = self.tokens.issued(&token.hash) else { return false };
        let lineage = self.lineage(record);
        let is = |wanted: Option<TokenId>, found: Option<&TokenId>| {
            wanted.is_none_or(|wanted| found == Some(&wanted))
        };
        let is_for = match search.subject {
            None => true,
            Some(TokenSubject::Person(id)) => {
                lineage.person.as_ref().is_some_and(|person| person.id == id)
            }
            Some(TokenSubject::Agent(agent)) => {
                lineage.person.is_none() && lineage.holders.first() == Some(&agent)
            }
        };
        is_for
            && search.agent.is_none_or(|agent| agent == token.agent)
            && is(search.parent, lineage.ancestors.last())
            && is(search.root, lineage.ancestors.first())
    }

    /// Returns the number of live tokens that derive from the one whose bytes have this hash, up to
    /// `most`. There are none if that token has ended through its own origin.
    pub fn count_derived(&self, hash: Hash, now: Seconds, most: usize) -> usize {
        if !self.has_valid_origin(&hash) {
            return 0;
        }
        let is_live = |token: &IssuedToken| {
            u64::from(token.live.expires_at) > now
                && self.status_apart(&token.live) != OriginStatus::Ended
        };
        let (mut open, mut found, mut left) = (vec![hash], 0, limits::SEARCHED_MAX_ITEMS);
        while let Some(parent) = open.pop() {
            for id in self.tokens.kin.newest(Kin::Parent(parent)).take(left) {
                left -= 1;
                let Some((hash, _)) = self.tokens.by_id(&id) else { continue };
                if !self.tokens.issued(hash).is_some_and(is_live) {
                    continue;
                }
                found += 1;
                if found >= most {
                    return found;
                }
                open.push(*hash);
            }
        }
        found
    }
}
