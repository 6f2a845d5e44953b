//! Filters and sorts a tenant's agents.

use std::{collections::BTreeMap, fmt, str::FromStr, sync::Arc};

use super::{Agent, AgentStatus, Agents};
use crate::{
    SearchTerms, characters,
    codec::stored_tags,
    collections::{Found, Span},
    id::{AgentId, Tenant},
};

/// A filter for agents. All conditions must match, ignoring case except in metadata.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AgentConditions {
    pub status: Option<AgentStatus>,
    pub owner: Option<String>,
    /// A name prefix.
    pub name: Option<String>,
    /// Search text. Matches words in the agent's name or owner, or the agent's exact id.
    pub text: Option<String>,
    /// Required metadata entries.
    pub metadata: BTreeMap<String, String>,
}

impl AgentConditions {
    /// Whether the filter is on status alone, which is indexed.
    fn only_status(&self) -> bool {
        *self == Self { status: self.status, ..Self::default() }
    }

    /// Returns the lists that hold the agents with the required status.
    fn lists(&self, tenant: Tenant) -> Vec<(Tenant, AgentStatus)> {
        AgentStatus::ALL
            .into_iter()
            .filter(|status| self.status.is_none_or(|required| required == *status))
            .map(|status| (tenant, status))
            .collect()
    }

    #[expect(clippy::disallowed_methods, reason = "a search decides nothing")]
    fn matcher(&self) -> impl Fn(&Agent) -> bool {
        let owner = self.owner.as_deref().map(str::to_lowercase);
        let prefix = self.name.as_deref().map(str::to_lowercase);
        let terms = self.text.as_deref().map(SearchTerms::new);
        let id: Option<AgentId> =
            self.text.as_deref().and_then(|text| characters::trim(text).parse().ok());

        move |agent| {
            let has_terms =
                terms.as_ref().is_none_or(|terms| terms.are_in([&agent.name, &agent.owner]));
            (has_terms || id == Some(agent.id))
                && owner.as_ref().is_none_or(|owner| agent.owner.to_lowercase() == *owner)
                && prefix
                    .as_ref()
                    .is_none_or(|prefix| agent.name.to_lowercase().starts_with(prefix))
                && self.metadata.iter().all(|(key, value)| agent.metadata.get(key) == Some(value))
        }
    }
}

stored_tags! {
    /// A field to sort agents by. Ties are broken by creation time.
    pub enum AgentSort {
        1 => CreatedAt = "created_at",
        2 => Name = "name",
        3 => Owner = "owner",
        4 => Status = "status",
        5 => LastTokenAt = "last_token_at",
    }
}

/// A position in a sorted list of agents, written as `ID` or `ID.RANK`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct AgentCursor {
    /// The agent's status or last token time when it was listed. The cursor stores this value
    /// because it may change before the next page is requested.
    rank: Option<u64>,
    id: AgentId,
}

type SortKey = (String, AgentCursor);

impl From<AgentId> for AgentCursor {
    fn from(id: AgentId) -> Self {
        Self { rank: None, id }
    }
}

impl fmt::Display for AgentCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.id.fmt(f)?;
        if let Some(rank) = self.rank {
            write!(f, ".{rank}")?;
        }
        Ok(())
    }
}

impl FromStr for AgentCursor {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let (id, rank) = match text.split_once('.') {
            Some((id, rank)) => (id, Some(rank.parse().map_err(drop)?)),
            None => (text, None),
        };
        Ok(Self { id: id.parse().map_err(drop)?, rank })
    }
}

impl Agents {
    /// Returns a page of the tenant's matching agents, in creation order or its reverse.
    fn list_by_creation(
        &self,
        tenant: Tenant,
        conditions: &AgentConditions,
        is_descending: bool,
        span: Span<AgentId>,
    ) -> Found<AgentId, Arc<Agent>> {
        let lists = conditions.lists(tenant);
        if !is_descending {
            return self.search_from_oldest(&lists, span, conditions.matcher());
        }
        if conditions.only_status() {
            return self.page(&lists, span);
        }
        (**self).search(&lists, span, conditions.matcher())
    }

    /// Returns a page of the tenant's matching agents, or `None` if the order depends on the
    /// cursor's agent and that agent no longer exists.
    pub fn search(
        &self,
        tenant: Tenant,
        conditions: &AgentConditions,
        (sort, is_descending): (AgentSort, bool),
        span: Span<AgentCursor>,
    ) -> Option<Found<AgentCursor, Arc<Agent>>> {
        if sort == AgentSort::CreatedAt {
            let span = Span {
                after: span.after.map(|cursor| cursor.id),
                offset: span.offset,
                limit: span.limit,
            };
            let Found { page, next, total } =
                self.list_by_creation(tenant, conditions, is_descending, span);
            let page = page.into_iter().map(|(id, agent)| (id.into(), agent)).collect();
            return Some(Found { page, next: next.map(Into::into), total });
        }

        let lists = conditions.lists(tenant);
        let is_match = conditions.matcher();
        let all = lists.iter().flat_map(|list| self.list(list)).filter(|agent| is_match(agent));
        let mut agents: Vec<_> = all.map(|agent| (self.sort_key(sort, agent), agent)).collect();
        let total = agents.len() as u64;

        let order = |a: &SortKey, b: &SortKey| if is_descending { b.cmp(a) } else { a.cmp(b) };
        if let Some(after) = span.after {
            let agent = self.get(&after.id).filter(|agent| agent.tenant == tenant)?;
            let (text, current) = self.sort_key(sort, agent);
            let cursor = (text, AgentCursor { rank: after.rank.or(current.rank), ..current });
            agents.retain(|(key, _)| order(key, &cursor).is_gt());
        }

        // Sort only the page, and one more agent that shows whether another page follows.
        let end = span.offset.saturating_add(span.limit);
        if end < agents.len() {
            agents.select_nth_unstable_by(end, |(a, _), (b, _)| order(a, b));
            agents.truncate(end + 1);
        }
        agents.sort_unstable_by(|(a, _), (b, _)| order(a, b));

        let rest = agents.into_iter().map(|((_, cursor), agent)| (cursor, Arc::clone(agent)));
        Some(span.cut(rest, Some(total)))
    }

    #[expect(clippy::disallowed_methods, reason = "a search decides nothing")]
    fn sort_key(&self, sort: AgentSort, agent: &Agent) -> SortKey {
        let (text, rank) = match sort {
            AgentSort::CreatedAt => ("", None),
            AgentSort::Name => (agent.name.as_str(), None),
            AgentSort::Owner => (agent.owner.as_str(), None),
            AgentSort::Status => ("", Some(agent.status as u64)),
            AgentSort::LastTokenAt => ("", Some(self.last_token_at(agent.id).unwrap_or(0))),
        };
        (text.to_lowercase(), AgentCursor { rank, id: agent.id })
    }
}
