//! Searches for objects by partial name, ID or secret.
//!
//! `query` parses the query, `by_text` and `by_secret` search the state, and `history` searches
//! the audit log. `results` describes an object if the caller can read it.

mod by_secret;
mod by_text;
mod history;
mod query;
mod results;

use std::sync::Arc;

use authrai_api_base::{
    admission::page_renderer::PagePermit,
    app::App,
    auth::caller::AnyCaller,
    freshness::{catch_up::catch_up, serving::now_ms},
    limits::{PAGE_DEFAULT, PAGE_MAX},
    objects::{Reader, names::Names},
    problem::{ApiResult, Code, Problem},
    request::client::Client,
};
use authrai_api_types::{
    audit::filter::request_id,
    search::{SearchKind, SearchResults},
};
use authrai_core::{Millis, verify::View};
use axum::response::Response;

use self::{by_secret::SecretMatch, history::History, results::CallerView};

pub use self::query::ParsedQuery;

/// One caller's search against one view.
#[derive(Clone)]
struct Search {
    app: App,
    view: Arc<View>,
    reader: Reader,
    at: Millis,
}

/// Runs a query and returns at most `limit` objects of `kind`.
///
/// # Errors
///
/// If the caller cannot list the kind, the kind is not searchable by text, the audit log cannot be
/// read, or the queue is full.
pub async fn search(
    caller: &AnyCaller,
    query: ParsedQuery,
    kind: Option<SearchKind>,
    limit: Option<u64>,
) -> ApiResult<Response> {
    let app = caller.app.clone();
    let reader = caller.reader();
    let is_text = matches!(query, ParsedQuery::Text(_));
    if !is_text || matches!(kind, None | Some(SearchKind::Event)) {
        // The ID, secret or event may have just been created through another node.
        catch_up(&app, Client::Organization(reader.tenant.org)).await?;
    }

    let view = Arc::clone(&caller.view());
    let search = Search { at: now_ms(&app, &view.state), app, view, reader };
    search.check_kind(kind)?;

    let limit = limit.unwrap_or(if is_text { PAGE_DEFAULT } else { PAGE_MAX }) as usize;
    let has_no_name = matches!(kind, Some(SearchKind::Token | SearchKind::Event));
    let results = match query {
        ParsedQuery::Text(text) if text.is_empty() && kind == Some(SearchKind::Event) => {
            let _permit = search.permit().await?;
            History::new(search.caller(), &search.app.audit).newest(limit).await?
        }
        ParsedQuery::Text(text) if kind == Some(SearchKind::Event) && request_id(&text).is_ok() => {
            search.by_request(&text, limit).await?
        }
        ParsedQuery::Text(text) if !text.is_empty() && has_no_name => {
            return Err(Problem::invalid_field(
                "q",
                "must be IDs for this kind, which has no names; GET /v1/tokens and GET /v1/audit \
                 have filters",
            ));
        }
        ParsedQuery::Text(text) => return search.render_by_text(text, kind, limit).await,
        ParsedQuery::Keys(keys) => search.by_keys(&keys).await?,
        ParsedQuery::Secret(secret) => search.by_secret(secret).await?,
    };

    let mut data = results.data;
    data.retain(|result| kind.is_none_or(|kind| kind == result.kind));
    let truncated = results.truncated || data.len() > limit;
    data.truncate(limit);
    search.render(move |_| SearchResults { data, truncated, ..SearchResults::default() }).await
}

impl Search {
    fn caller(&self) -> CallerView<'_> {
        CallerView { state: &self.view.state, reader: self.reader, at: self.at }
    }

    /// Reserves a page's worth of memory for reading audit events.
    async fn permit(&self) -> ApiResult<PagePermit> {
        self.app.pages.permit(self.reader.tenant.org).await
    }

    /// Returns an error if the caller cannot list `kind`, since an empty result would be
    /// misleading.
    fn check_kind(&self, kind: Option<SearchKind>) -> ApiResult<()> {
        let Some(kind) = kind else { return Ok(()) };
        let Some(permission) = kind.permission() else { return Ok(()) };
        if self.caller().can_list(kind) {
            return Ok(());
        }

        Err(Code::MISSING_PERMISSION.problem(format!(
            "Searching for this kind requires the permission {}. Use a key or role that has it, \
             or omit kind.",
            permission.as_str()
        )))
    }

    /// Renders the results of `find`, with their names.
    async fn render(
        self,
        find: impl FnOnce(CallerView<'_>) -> SearchResults + Send + 'static,
    ) -> ApiResult<Response> {
        let pages = self.app.pages.clone();
        let org = self.reader.tenant.org;

        pages
            .render(org, move || {
                let results = find(self.caller());
                let names = Names::of(&self.view.state, &self.reader, &results.data);
                SearchResults { names, ..results }
            })
            .await
    }

    /// Renders the objects that match `text`, followed by the events of the request with that ID.
    async fn render_by_text(
        self,
        text: String,
        kind: Option<SearchKind>,
        limit: usize,
    ) -> ApiResult<Response> {
        // Clients can choose their own request IDs, so any word could be a request ID.
        let events = match kind {
            None => self.by_request(&text, limit).await?,
            Some(_) => SearchResults::default(),
        };

        self.render(move |caller| {
            let mut results = by_text::find(caller, &text, kind, limit);
            results.data.extend(events.data);
            results.truncated |= events.truncated || results.data.len() > limit;
            results.data.truncate(limit);
            results
        })
        .await
    }

    /// Returns the events of the request whose ID is `text`, if the caller can see them.
    async fn by_request(&self, text: &str, limit: usize) -> ApiResult<SearchResults> {
        let Ok(id) = request_id(text) else { return Ok(SearchResults::default()) };
        if !self.caller().can_list(SearchKind::Event) {
            return Ok(SearchResults::default());
        }

        let _permit = self.permit().await?;
        History::new(self.caller(), &self.app.audit).of_request(id, limit).await
    }

    /// Looks up each key in the state, falling back to the audit log.
    async fn by_keys(&self, keys: &[String]) -> ApiResult<SearchResults> {
        let _permit = self.permit().await?;
        let mut history = History::new(self.caller(), &self.app.audit);

        let mut data = Vec::new();
        for key in keys {
            if let Some(result) = self.caller().with_key(key) {
                data.push(result);
            } else if let Some(result) = history.find(key).await? {
                data.push(result);
            }
        }

        let truncated = history.is_spent();
        Ok(SearchResults { data, truncated, ..SearchResults::default() })
    }

    async fn by_secret(&self, secret: String) -> ApiResult<SearchResults> {
        let search = self.clone();
        let owner = self
            .app
            .pages
            .run(self.reader.tenant.org, move || {
                by_secret::find(&search.app, &search.view, search.caller(), &secret)
            })
            .await?;

        let empty = SearchResults::default();
        match owner {
            SecretMatch::Found(result) => Ok(SearchResults { data: vec![result], ..empty }),
            SecretMatch::Gone(id) => self.by_keys(&[id]).await,
            SecretMatch::Unknown => Ok(empty),
        }
    }
}
