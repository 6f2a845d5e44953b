//! Searches the audit log for items that the state does not hold: events, expired tokens and
//! deleted objects.

use authrai_api_base::{limits::PAGE_MAX, problem::ApiResult};
use authrai_api_types::search::{SearchKind, SearchResult, SearchResults};
use authrai_core::{
    collections::Span,
    event_names,
    id::{AgentId, EventId, TokenId},
    rfc3339,
};
use authrai_node::{
    audit::{AuditError, AuditLog, Filter, Order, Page, QueryError},
    limits::{
        AUDIT_CHUNK_MAX_RECORDS, AUDIT_EVENT_USUAL_BYTES, AUDIT_ISSUANCE_MAX_RECORDS,
        PAGE_MAX_BYTES,
    },
};
use serde_json::Value;

use super::results::CallerView;
use crate::limits::SEARCH_LOG_MAX_RECORDS;

/// The kinds of objects that can be deleted, with their ID prefixes.
const DELETABLE: [(&str, SearchKind); 11] = [
    ("agent", SearchKind::Agent),
    ("usr", SearchKind::Person),
    ("key", SearchKind::ApiKey),
    ("pol", SearchKind::Policy),
    ("res", SearchKind::Resource),
    ("grt", SearchKind::Grant),
    ("apr", SearchKind::Approval),
    ("wh", SearchKind::Webhook),
    ("dom", SearchKind::Domain),
    ("idp", SearchKind::IdentityProvider),
    ("tis", SearchKind::TrustedIssuer),
];

/// Event data fields that can serve as the object's name, in order of preference.
const NAMES: [&str; 5] = ["name", "domain", "identifier", "issuer", "url"];

/// One search's queries against the caller's chain.
pub struct History<'a> {
    caller: CallerView<'a>,
    log: &'a AuditLog,
    /// How many more records the search may read. Large records count several times.
    budget: u64,
}

impl<'a> History<'a> {
    /// Starts with a full budget.
    pub const fn new(caller: CallerView<'a>, log: &'a AuditLog) -> Self {
        Self { caller, log, budget: SEARCH_LOG_MAX_RECORDS }
    }

    /// Whether the budget is spent, so [`History::find`] may have missed something.
    pub const fn is_spent(&self) -> bool {
        self.budget == 0
    }

    /// Returns the `limit` newest events, for a caller who can list them.
    pub async fn newest(&mut self, limit: usize) -> ApiResult<SearchResults> {
        self.list(Filter::default(), limit).await
    }

    /// Returns up to `limit` events that the request with this `X-Request-Id` caused.
    pub async fn of_request(&mut self, id: String, limit: usize) -> ApiResult<SearchResults> {
        let filter = Filter { request_id: Some(id), ..Filter::default() };
        self.list(filter, limit).await
    }

    async fn list(&mut self, filter: Filter, limit: usize) -> ApiResult<SearchResults> {
        let (events, next) = self.read_page(filter, Order::Descending, Span::new(0, limit)).await?;
        let data = events.iter().map(event_to_result).collect();
        Ok(SearchResults { data, truncated: next.is_some(), ..SearchResults::default() })
    }

    /// Looks up an ID that is not in the state.
    pub async fn find(&mut self, id: &str) -> ApiResult<Option<SearchResult>> {
        if self.is_spent() || !self.caller.can_list(SearchKind::Event) {
            return Ok(None);
        }

        if let Ok(event) = id.parse() {
            return self.find_event(event).await;
        }
        if let Ok(token) = id.parse()
            && self.caller.can_list(SearchKind::Token)
        {
            return self.find_token(token).await;
        }
        match deletable_kind(id) {
            Some(kind) if self.caller.can_list(kind) => self.find_deleted(kind, id).await,
            _ => Ok(None),
        }
    }

    /// Finds an event by the timestamp that its ID encodes.
    async fn find_event(&mut self, id: EventId) -> ApiResult<Option<SearchResult>> {
        let at = id.minted_at_ms();
        let id = id.to_string();
        let filter = Filter { from_ms: Some(at), to_ms: Some(at + 1), ..Filter::default() };

        let mut span = Span::new(0, PAGE_MAX as usize);
        loop {
            let (events, next) = self.read_page(filter.clone(), Order::Ascending, span).await?;
            let event = events.iter().find(|event| event["id"] == id);
            if event.is_some() || next.is_none() || self.is_spent() {
                return Ok(event.map(event_to_result));
            }
            span.after = next;
        }
    }

    async fn find_token(&mut self, id: TokenId) -> ApiResult<Option<SearchResult>> {
        let events = vec!["token.issued", "token.revoked"];
        let span = Span::new(0, events.len());
        let filter = Filter { token: Some(id), events, ..Filter::default() };
        let (events, _) = self.read_page(filter, Order::Ascending, span).await?;

        let named = |name: &str| events.iter().find(|event| event["event"] == name);
        let issued = named("token.issued").and_then(|event| {
            let agent = text(&event["agent_id"]).parse().ok()?;
            Some((event, agent))
        });
        let Some((issued, agent)) = issued else {
            // A token that is not found causes a long scan, so charge the budget for it.
            self.budget = self.budget.saturating_sub(AUDIT_ISSUANCE_MAX_RECORDS);
            return Ok(None);
        };

        let status = match named("token.revoked") {
            Some(_) => "revoked",
            None if self.has_revoked_all(agent, issued).await? => "revoked",
            None => "expired",
        };
        let scope: Vec<_> = issued["data"]["scope"]
            .as_array()
            .into_iter()
            .flatten()
            .map(|scope| text(scope).to_owned())
            .collect();

        let target = text(&issued["data"]["target_service"]);
        let resource = text(&issued["data"]["resource_id"]).parse().ok();
        Ok(Some(SearchResult {
            detail: Some(self.caller.access(&scope, target, resource)),
            status: Some(status),
            seq: issued["seq"].as_u64(),
            ..self.caller.of_agent(SearchKind::Token, id, agent)
        }))
    }

    /// Whether all of the agent's tokens were revoked during the lifetime of the token in `issued`.
    async fn has_revoked_all(&mut self, agent: AgentId, issued: &Value) -> ApiResult<bool> {
        let filter = Filter {
            events: vec!["agent.tokens_revoked", "agent.revoked"],
            agent: Some(agent),
            after_seq: issued["seq"].as_u64(),
            to_ms: rfc3339::parse_ms(text(&issued["data"]["expires_at"])),
            ..Filter::default()
        };

        let (revocations, _) = self.read_page(filter, Order::Ascending, Span::new(0, 1)).await?;
        Ok(!revocations.is_empty())
    }

    /// Describes a deleted object from its last event, such as the last `policy.*` event for a
    /// policy.
    async fn find_deleted(
        &mut self,
        kind: SearchKind,
        id: &str,
    ) -> ApiResult<Option<SearchResult>> {
        let noun = kind.as_str();
        let events =
            event_names().iter().copied().filter(|name| name.split('.').next() == Some(noun));
        let filter =
            Filter { events: events.collect(), about: Some(id.into()), ..Filter::default() };
        let (last, _) = self.read_page(filter, Order::Descending, Span::new(0, 1)).await?;
        let Some(event) = last.first() else { return Ok(None) };

        // Check that the event is about this object. An API key's history also includes the changes
        // that it made to other keys.
        let member = format!("{noun}_id");
        if event[&member] != id && event["data"][&member] != id {
            return Ok(None);
        }

        let name = NAMES.iter().find_map(|name| event["data"][name].as_str()).unwrap_or(id);
        Ok(Some(SearchResult {
            status: Some(final_status(kind, text(&event["data"]["status"]))),
            seq: event["seq"].as_u64(),
            ..SearchResult::new(kind, id, name)
        }))
    }

    /// Returns one page of events and the cursor for the next.
    async fn read_page(
        &mut self,
        filter: Filter,
        order: Order,
        span: Span<u64>,
    ) -> ApiResult<(Vec<Value>, Option<u64>)> {
        self.budget = self.budget.saturating_sub(AUDIT_CHUNK_MAX_RECORDS as u64);
        let tenant = self.caller.reader.tenant;
        let page = match self.log.page(tenant, filter, order, span).await {
            Err(QueryError::Audit(AuditError::Lost(gap))) => {
                // Report a truncated result, so that the rest of the search still works.
                self.budget = 0;
                return Ok((Vec::new(), Some(gap.last)));
            }
            page => page?,
        };

        let bytes: usize = page.events.iter().map(|event| event.text.len()).sum();
        self.budget = self.budget.saturating_sub(bytes as u64 / AUDIT_EVENT_USUAL_BYTES);
        if page.next_seq.is_some() && page.events.len() < span.limit && bytes < PAGE_MAX_BYTES {
            // The scan stopped early, so the search may miss something.
            self.budget = 0;
        }
        if page.events.is_empty() {
            return Ok((Vec::new(), page.next_seq));
        }

        // Parsing a page of several megabytes must not block other requests.
        let next_seq = page.next_seq;
        let events = self.log.run(tenant, 1, move || parse_events(&page)).await?;
        Ok((events, next_seq))
    }
}

/// Returns the status of an object that has left the state, given the status in its last event.
fn final_status(kind: SearchKind, last_status: &str) -> &'static str {
    match (kind, last_status) {
        (SearchKind::Grant, _) => "ended",
        (SearchKind::Approval, "denied") => "denied",
        (SearchKind::Approval, "consumed") => "consumed",
        (SearchKind::Approval, "canceled") => "canceled",
        (SearchKind::Approval, _) => "expired",
        _ => "deleted",
    }
}

fn deletable_kind(id: &str) -> Option<SearchKind> {
    let id_prefix = id.split('_').next()?;
    DELETABLE.iter().find(|(prefix, _)| *prefix == id_prefix).map(|(_, kind)| *kind)
}

fn parse_events(page: &Page) -> Vec<Value> {
    page.events.iter().filter_map(|event| serde_json::from_str(&event.text).ok()).collect()
}

fn event_to_result(event: &Value) -> SearchResult {
    let result = SearchResult::new(SearchKind::Event, text(&event["id"]), text(&event["event"]));
    SearchResult { detail: Some(text(&event["at"]).into()), seq: event["seq"].as_u64(), ..result }
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use authrai_core::approval::ApprovalStatus;

    use super::*;

    #[test]
    fn a_pruned_approval_has_expired_only_if_it_was_left_open() {
        for last in ApprovalStatus::ALL {
            let is_open = last.is_open() || last == ApprovalStatus::Stale;
            let expected = if is_open { ApprovalStatus::Expired } else { last };
            assert_eq!(final_status(SearchKind::Approval, last.as_str()), expected.as_str());
        }
    }
}
