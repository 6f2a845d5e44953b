//! Finds objects by part of their name, address or ID, ranked by relevance.
//!
//! There is no index, since maintaining one would slow down every write. A search scans every
//! object, which takes a few milliseconds per 10,000.
//! Tokens have no searchable text, so a text search does not scan them.

use std::cmp::Reverse;

use authrai_api_base::objects::Object;
use authrai_api_types::search::{SearchKind, SearchResults};
use authrai_core::{
    SearchTerms,
    agent::AgentStatus,
    approval::{Approval, ApprovalStatus},
    collections::{Record, Span, Table},
    grant::Grant,
    id::{Tenant, TokenId},
    person::PersonStatus,
    protected_resource::{ProtectedResource, Tool},
    token::TokenSearch,
};

use super::results::CallerView;
use crate::limits::ID_PART_MIN_CHARS;

/// Match quality, best first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum MatchQuality {
    Whole,
    Start,
    StartOfWord,
    Inside,
    InAddress,
    /// Every word is somewhere in the name, the address or an agent's owner.
    AllWords,
    InId,
}

#[derive(Clone, Copy)]
enum Candidate<'a> {
    Object(Object<'a>),
    Tool(&'a ProtectedResource, &'a Tool),
    Grant(&'a Grant),
    Approval(&'a Approval),
    Token(TokenId),
}

/// Orders matches, best first. Fields are compared in declaration order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    quality: MatchQuality,
    /// Revoked agents and hidden tools come last.
    is_inactive: bool,
    name_len: usize,
    /// Newest first, since IDs start with a timestamp.
    id: Reverse<[u8; 16]>,
}

/// The candidates that match so far.
struct Matches<'a> {
    caller: CallerView<'a>,
    /// The query, in lowercase.
    query: String,
    terms: SearchTerms,
    /// The resource whose normalized URL equals the query.
    resource: Option<Object<'a>>,
    /// The best matches so far, up to twice `limit`.
    best: Vec<(Rank, Candidate<'a>)>,
    limit: usize,
    /// The maximum number of objects to scan per list.
    scan_limit: usize,
    is_truncated: bool,
}

/// Returns the `limit` best matches for `text`. An empty query matches everything, newest first.
pub fn find(
    caller: CallerView<'_>,
    text: &str,
    kind: Option<SearchKind>,
    limit: usize,
) -> SearchResults {
    let mut matches = Matches {
        caller,
        query: text.to_lowercase(),
        terms: SearchTerms::new(text),
        resource: Object::with_url(caller.state, caller.reader.tenant, text),
        best: Vec::new(),
        limit,
        scan_limit: if text.is_empty() { limit } else { usize::MAX },
        is_truncated: false,
    };

    for listed in SearchKind::ALL {
        let is_selected = match (kind, listed) {
            (Some(kind), _) => kind == listed,
            // Tokens and approvals are so numerous that they would crowd out all other results.
            (None, SearchKind::Token | SearchKind::Approval) => false,
            (None, SearchKind::Tool) => !text.is_empty(),
            (None, _) => true,
        };
        if is_selected && caller.can_list(listed) {
            matches.examine_kind(listed);
        }
    }

    matches.into_results()
}

impl<'a> Matches<'a> {
    fn into_results(mut self) -> SearchResults {
        self.keep_best();

        let caller = self.caller;
        let data = self.best.iter().filter_map(|(_, candidate)| match *candidate {
            Candidate::Object(object) => caller.object(object),
            Candidate::Tool(resource, tool) => caller.tool(resource, tool),
            Candidate::Grant(grant) => caller.grant(grant),
            Candidate::Approval(approval) => caller.approval(approval),
            Candidate::Token(id) => caller.token(caller.token_record(id)?),
        });
        SearchResults {
            data: data.collect(),
            truncated: self.is_truncated,
            ..SearchResults::default()
        }
    }

    fn examine_kind(&mut self, kind: SearchKind) {
        let CallerView { state, reader, at } = self.caller;
        let tenant = reader.tenant;
        let org = tenant.org;

        match kind {
            SearchKind::Agent => {
                let lists = AgentStatus::ALL.map(|status| (tenant, status));
                self.scan_table(&state.agents, &lists, Object::Agent);
            }
            SearchKind::Person => {
                let lists =
                    [PersonStatus::Active, PersonStatus::Suspended].map(|status| (org, status));
                self.scan_table(&state.people, &lists, Object::Person);
            }
            SearchKind::ApiKey => {
                let mut lists = org.tenants().to_vec();
                lists.retain(|list| *list == tenant || tenant == Tenant::live(org));
                self.scan_table(&state.api_keys, &lists, Object::ApiKey);
            }
            SearchKind::Policy => self.scan_table(&state.policies, &[tenant], Object::Policy),
            SearchKind::Resource => self.scan_table(&state.resources, &[tenant], Object::Resource),
            SearchKind::Tool => {
                let newest = state.resources.list(&tenant).rev();
                self.examine(newest.flat_map(|resource| {
                    resource.tools.iter().flatten().map(|tool| Candidate::Tool(resource, tool))
                }));
            }
            SearchKind::Webhook => self.scan_table(&state.webhooks, &[tenant], Object::Webhook),
            SearchKind::Domain => self.scan_table(&state.domains, &[org], Object::Domain),
            SearchKind::IdentityProvider => {
                self.scan_table(&state.identity_providers, &[org], Object::IdentityProvider);
            }
            SearchKind::TrustedIssuer => {
                self.scan_table(&state.trusted_issuers, &[tenant], Object::TrustedIssuer);
            }
            SearchKind::Organization if reader.is_operator() => {
                self.scan_table(&state.organizations, &[()], Object::Organization);
            }
            SearchKind::Organization => {
                let organization = state
                    .organizations
                    .get(&org)
                    .map(|organization| Candidate::Object(Object::Organization(organization)));
                self.examine(organization.into_iter());
            }
            SearchKind::Grant => {
                let live =
                    state.grants.list(&tenant).rev().filter(|grant| state.is_live(grant, at));
                self.examine(live.map(|grant| Candidate::Grant(grant)));
            }
            SearchKind::Approval => {
                for status in ApprovalStatus::ALL {
                    let newest = state.approvals.list(&(tenant, status)).rev();
                    self.examine(newest.map(|approval| Candidate::Approval(approval)));
                }
            }
            SearchKind::Token if self.query.is_empty() => {
                let all = TokenSearch::default();
                let newest = state.tokens_page(tenant, &all, at / 1000, Span::new(0, self.limit));
                self.is_truncated |= newest.next.is_some();
                self.examine(newest.page.iter().map(|(id, _)| Candidate::Token(*id)));
            }
            // Tokens have no text.
            SearchKind::Token => {}
        }
    }

    fn scan_table<R: Record>(
        &mut self,
        table: &'a Table<R>,
        lists: &[R::List],
        object: fn(&'a R) -> Object<'a>,
    ) {
        for list in lists {
            self.examine(table.list(list).rev().map(|record| Candidate::Object(object(record))));
        }
    }

    fn examine(&mut self, mut newest: impl Iterator<Item = Candidate<'a>>) {
        for candidate in newest.by_ref().take(self.scan_limit) {
            if let Some(rank) = self.rank(candidate) {
                self.best.push((rank, candidate));
            }
            if self.best.len() >= 2 * self.limit {
                self.keep_best();
            }
        }

        self.is_truncated |= newest.next().is_some();
    }

    /// Sorts the matches and drops those beyond the limit.
    fn keep_best(&mut self) {
        self.best.sort_unstable_by_key(|(rank, _)| *rank);
        self.is_truncated |= self.best.len() > self.limit;
        self.best.truncate(self.limit);
    }

    fn rank(&self, candidate: Candidate<'_>) -> Option<Rank> {
        let (id, is_inactive) = match candidate {
            Candidate::Object(Object::Agent(agent)) => {
                (agent.id.0, agent.status == AgentStatus::Revoked)
            }
            Candidate::Object(object) => (object.ulid(), false),
            Candidate::Tool(resource, tool) => (resource.id.0, tool.hidden),
            Candidate::Grant(grant) => (grant.id.0, false),
            Candidate::Approval(approval) => (approval.id.0, false),
            Candidate::Token(id) => (id.0, false),
        };
        let id = Reverse(id);
        if self.query.is_empty() {
            return Some(Rank {
                quality: MatchQuality::Whole,
                is_inactive: false,
                name_len: 0,
                id,
            });
        }

        let (quality, name_len) = match candidate {
            Candidate::Object(object) => {
                (self.match_object(object)?, object.label().map_or(0, |name| name.len()))
            }
            Candidate::Tool(resource, tool) => (self.match_tool(resource, tool)?, tool.name.len()),
            Candidate::Grant(grant) => {
                (self.match_text(&grant.client.name)?, grant.client.name.len())
            }
            Candidate::Approval(approval) => {
                let agent = self.caller.state.agents.get(&approval.agent)?;
                (self.match_text(&agent.name)?, 0)
            }
            Candidate::Token(_) => return None,
        };
        Some(Rank { quality, is_inactive, name_len, id })
    }

    fn match_object(&self, object: Object<'_>) -> Option<MatchQuality> {
        if self.resource.is_some_and(|resource| resource.ulid() == object.ulid()) {
            return Some(MatchQuality::Whole);
        }

        let by_name = object.name().and_then(|name| self.match_text(&name));
        let by_address = match object.address().and_then(|address| self.match_text(&address)) {
            Some(MatchQuality::Whole) => Some(MatchQuality::Whole),
            Some(_) => Some(MatchQuality::InAddress),
            None => None,
        };
        if let Some(quality) = [by_name, by_address].into_iter().flatten().min() {
            return Some(quality);
        }

        let owner = match object {
            Object::Agent(agent) => Some(agent.owner.as_str().into()),
            _ => None,
        };
        if self.terms.are_in([object.name(), object.address(), owner].into_iter().flatten()) {
            return Some(MatchQuality::AllWords);
        }

        let is_in_id =
            self.query.len() >= ID_PART_MIN_CHARS && self.match_text(&object.id()).is_some();
        is_in_id.then_some(MatchQuality::InId)
    }

    fn match_tool(&self, resource: &ProtectedResource, tool: &Tool) -> Option<MatchQuality> {
        let names = [Some(tool.name.as_str()), tool.title.as_deref()].into_iter().flatten();
        if let Some(quality) = names.clone().filter_map(|name| self.match_text(name)).min() {
            return Some(quality);
        }

        // Some of the words may match the resource's name, but not all of them. Otherwise a search
        // for a resource would return every one of its tools.
        let has_words = self.terms.are_in(names.chain([resource.name.as_str()]))
            && !self.terms.are_in([resource.name.as_str()]);
        has_words.then_some(MatchQuality::AllWords)
    }

    fn match_text(&self, text: &str) -> Option<MatchQuality> {
        let text = text.to_lowercase();
        // Return early, because `match_indices` preprocesses the query even if the text is too
        // short to contain it.
        if text.len() < self.query.len() {
            return None;
        }

        text.match_indices(&self.query)
            .map(|(start, _)| match start {
                0 if text.len() == self.query.len() => MatchQuality::Whole,
                0 => MatchQuality::Start,
                _ if text[..start].ends_with(char::is_alphanumeric) => MatchQuality::Inside,
                _ => MatchQuality::StartOfWord,
            })
            .min()
    }
}
