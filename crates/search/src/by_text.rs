//! Finds objects by part of their name, address or ID, ranked by relevance.
//!
//! There is no index, since every write would pay for it. A search scans the newest
//! [`SEARCHED_MAX_ITEMS`] objects in each list, and 10,000 take a few milliseconds. Tokens have no
//! searchable text, so they cost nothing.

use std::cmp::Reverse;

use authrai_core::{
    SearchTerms,
    agent::AgentStatus,
    approval::{Approval, ApprovalStatus},
    collections::{Record, Span, Table},
    grant::Grant,
    id::{Tenant, TokenId},
    limits::SEARCHED_MAX_ITEMS,
    person::PersonStatus,
    protected_resource::{ProtectedResource, Tool},
    token::TokenSearch,
};
use authrai_http::objects::Object;
use authrai_wire::search::{SearchKind, SearchResults};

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

/// The sort key: match quality, then permanently inactive objects last, then shortest name, then
/// newest.
type SortKey = (MatchQuality, bool, usize, Reverse<[u8; 16]>);

/// The candidates that match so far.
struct Matches<'a> {
    sight: CallerView<'a>,
    /// The query, in lowercase.
    wanted: String,
    terms: SearchTerms,
    /// The resource whose normalized URL equals the query.
    resource: Option<Object<'a>>,
    /// The best matches so far, up to twice `limit`.
    found: Vec<(SortKey, Candidate<'a>)>,
    limit: usize,
    /// The maximum number of objects to scan per list.
    most: usize,
    is_cut: bool,
}

/// Returns the `limit` best matches for `text`. An empty query matches everything, newest first.
pub fn find(
    sight: CallerView<'_>,
    text: &str,
    kind: Option<SearchKind>,
    limit: usize,
) -> SearchResults {
    let mut matches = Matches {
        sight,
        wanted: text.to_lowercase(),
        terms: SearchTerms::new(text),
        resource: Object::with_url(sight.state, sight.reader.tenant, text),
        found: Vec::new(),
        limit,
        most: if text.is_empty() { limit } else { SEARCHED_MAX_ITEMS },
        is_cut: false,
    };
    for one in SearchKind::ALL.into_iter().filter(|one| sight.can_list(*one)) {
        // These would crowd out everything else.
        let is_crowd = matches!(one, SearchKind::Token | SearchKind::Approval)
            || one == SearchKind::Tool && text.is_empty();
        if kind.map_or(!is_crowd, |wanted| wanted == one) {
            matches.examine_kind(one);
        }
    }
    matches.keep_best();
    let Matches { found, is_cut: truncated, .. } = matches;
    let data = found.iter().filter_map(|(_, candidate)| match *candidate {
        Candidate::Object(it) => sight.object(it),
        Candidate::Tool(resource, tool) => sight.tool(resource, tool),
        Candidate::Grant(it) => sight.grant(it),
        Candidate::Approval(it) => sight.approval(it),
        Candidate::Token(id) => sight.token(sight.token_record(id)?),
    });
    SearchResults { data: data.collect(), truncated, ..SearchResults::default() }
}

impl<'a> Matches<'a> {
    fn examine_kind(&mut self, kind: SearchKind) {
        let CallerView { state, reader, at } = self.sight;
        let (tenant, org) = (reader.tenant, reader.tenant.org);
        match kind {
            SearchKind::Agent => {
                self.objects(
                    &state.agents,
                    &AgentStatus::ALL.map(|it| (tenant, it)),
                    Object::Agent,
                );
            }
            SearchKind::Person => {
                let lists = [PersonStatus::Active, PersonStatus::Suspended].map(|it| (org, it));
                self.objects(&state.people, &lists, Object::Person);
            }
            SearchKind::ApiKey => {
                let mut lists = org.tenants().to_vec();
                lists.retain(|of| *of == tenant || tenant == Tenant::live(org));
                self.objects(&state.api_keys, &lists, Object::ApiKey);
            }
            SearchKind::Policy => self.objects(&state.policies, &[tenant], Object::Policy),
            SearchKind::Resource => self.objects(&state.resources, &[tenant], Object::Resource),
            SearchKind::Tool => {
                let newest = state.resources.list(&tenant).rev();
                self.examine(newest.flat_map(|resource| {
                    resource.tools.iter().flatten().map(|tool| Candidate::Tool(resource, tool))
                }));
            }
            SearchKind::Webhook => self.objects(&state.webhooks, &[tenant], Object::Webhook),
            SearchKind::Domain => self.objects(&state.domains, &[org], Object::Domain),
            SearchKind::IdentityProvider => {
                self.objects(&state.identity_providers, &[org], Object::IdentityProvider);
            }
            SearchKind::TrustedIssuer => {
                self.objects(&state.trusted_issuers, &[tenant], Object::TrustedIssuer);
            }
            SearchKind::Organization if reader.is_operator() => {
                self.objects(&state.organizations, &[()], Object::Organization);
            }
            SearchKind::Organization => {
                let own = state.organizations.get(&org).into_iter();
                self.examine(own.map(|it| Candidate::Object(Object::Organization(it))));
            }
            SearchKind::Grant => {
                let live = state.grants.list(&tenant).rev().take(SEARCHED_MAX_ITEMS);
                self.is_cut |= state.grants.count(&tenant) > SEARCHED_MAX_ITEMS;
                self.examine(
                    live.filter(|it| state.is_live(it, at)).map(|it| Candidate::Grant(it)),
                );
            }
            SearchKind::Approval => {
                for status in ApprovalStatus::ALL {
                    let newest = state.approvals.list(&(tenant, status)).rev();
                    self.examine(newest.map(|it| Candidate::Approval(it)));
                }
            }
            SearchKind::Token => {
                let (all, span) = (TokenSearch::default(), Span::new(0, self.most));
                let newest = state.tokens_page(tenant, &all, at / 1000, span);
                self.is_cut |= newest.next.is_some();
                self.examine(newest.page.iter().map(|(id, _)| Candidate::Token(*id)));
            }
            // Events are not in the state.
            SearchKind::Event => {}
        }
    }

    fn objects<R: Record>(
        &mut self,
        table: &'a Table<R>,
        lists: &[R::List],
        object: fn(&'a R) -> Object<'a>,
    ) {
        for list in lists {
            self.examine(table.list(list).rev().map(|it| Candidate::Object(object(it))));
        }
    }

    fn examine(&mut self, mut newest: impl Iterator<Item = Candidate<'a>>) {
        for candidate in newest.by_ref().take(self.most) {
            let place = self.place(candidate);
            self.found.extend(place.map(|place| (place, candidate)));
            if self.found.len() >= 2 * self.limit {
                self.keep_best();
            }
        }
        self.is_cut |= newest.next().is_some();
    }

    /// Sorts the matches and drops those beyond the limit.
    fn keep_best(&mut self) {
        self.found.sort_unstable_by_key(|(place, _)| *place);
        self.is_cut |= self.found.len() > self.limit;
        self.found.truncate(self.limit);
    }

    fn place(&self, candidate: Candidate<'_>) -> Option<SortKey> {
        let (id, has_ended) = match candidate {
            Candidate::Object(Object::Agent(it)) => (it.id.0, it.status == AgentStatus::Revoked),
            Candidate::Object(it) => (it.ulid(), false),
            Candidate::Tool(resource, tool) => (resource.id.0, tool.hidden),
            Candidate::Grant(it) => (it.id.0, false),
            Candidate::Approval(it) => (it.id.0, false),
            Candidate::Token(id) => (id.0, false),
        };
        let (fit, length) = match candidate {
            _ if self.wanted.is_empty() => {
                return Some((MatchQuality::Whole, false, 0, Reverse(id)));
            }
            Candidate::Object(it) => (self.fit_of(it)?, it.label().map_or(0, |name| name.len())),
            Candidate::Tool(resource, tool) => (self.fit_of_tool(resource, tool)?, tool.name.len()),
            Candidate::Grant(it) => (self.fit(&it.client.name)?, it.client.name.len()),
            Candidate::Approval(it) => {
                (self.fit(&self.sight.state.agents.get(&it.agent)?.name)?, 0)
            }
            Candidate::Token(_) => return None,
        };
        Some((fit, has_ended, length, Reverse(id)))
    }

    fn fit_of(&self, object: Object<'_>) -> Option<MatchQuality> {
        if self.resource.is_some_and(|it| it.ulid() == object.ulid()) {
            return Some(MatchQuality::Whole);
        }
        let of_address = object.address().and_then(|it| self.fit(&it));
        let of_address = of_address
            .map(|fit| if fit == MatchQuality::Whole { fit } else { MatchQuality::InAddress });
        let of_name = object.name().and_then(|it| self.fit(&it));
        let is_in_id =
            || self.wanted.len() >= ID_PART_MIN_CHARS && self.fit(&object.id()).is_some();
        let has_words = || {
            let owner =
                if let Object::Agent(it) = object { Some(it.owner.as_str().into()) } else { None };
            self.terms.are_in([object.name(), object.address(), owner].into_iter().flatten())
        };
        of_name
            .into_iter()
            .chain(of_address)
            .min()
            .or_else(|| has_words().then_some(MatchQuality::AllWords))
            .or_else(|| is_in_id().then_some(MatchQuality::InId))
    }

    fn fit_of_tool(&self, resource: &ProtectedResource, tool: &Tool) -> Option<MatchQuality> {
        let names = [Some(tool.name.as_str()), tool.title.as_deref()].into_iter().flatten();
        let of_names = names.clone().filter_map(|name| self.fit(name)).min();

        // The resource's name only narrows a search, or it would find all of its tools.
        let has_words = self.terms.are_in(names.chain([resource.name.as_str()]))
            && !self.terms.are_in([resource.name.as_str()]);
        of_names.or(has_words.then_some(MatchQuality::AllWords))
    }

    fn fit(&self, text: &str) -> Option<MatchQuality> {
        let text = text.to_lowercase();
        // Substring search preprocesses the needle even when the haystack is too short.
        if text.len() < self.wanted.len() {
            return None;
        }
        let fits = text.match_indices(&self.wanted).map(|(start, _)| match start {
            0 if text.len() == self.wanted.len() => MatchQuality::Whole,
            0 => MatchQuality::Start,
            _ if text[..start].ends_with(char::is_alphanumeric) => MatchQuality::Inside,
            _ => MatchQuality::StartOfWord,
        });
        fits.min()
    }
}
