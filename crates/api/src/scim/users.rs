//! Reads a provider's SCIM users (RFC 7644, section 3.4).

use authrai_api_base::{extract::Json, problem::ApiResult, request::client::Client};
use authrai_core::{
    State,
    collections::Span,
    id::ProviderId,
    scim_user::{ScimStatus, ScimUser},
};
use authrai_protocol::scim::{self, Search, User};
use axum::{
    body::Body,
    response::{IntoResponse, Response},
};
use serde_json::Value;

use super::provider::Provider;

pub fn get(provider: &Provider) -> ApiResult<Json<Value>> {
    let deactivates = false;
    provider.count(deactivates)?;
    Ok(Json(provider.show(&*provider.user()?)))
}

pub async fn list(provider: Provider) -> ApiResult<Response> {
    let deactivates = false;
    provider.count(deactivates)?;
    run_search(&provider, &provider.query()).await
}

/// Searches with the parameters in the body.
pub async fn search(provider: Provider, body: Body) -> ApiResult<Response> {
    let deactivates = false;
    provider.count(deactivates)?;
    run_search(&provider, &provider.read(body).await?).await
}

/// Runs a search. Indexed lookups run inline, and all other searches run on the CPU pool. Even an
/// unfiltered page can be slow, because it skips over all preceding users.
async fn run_search(provider: &Provider, parameters: &Value) -> ApiResult<Response> {
    let search = Search::read(parameters)?;
    let is_indexed = search.id().is_some() || search.key().is_some();
    let is_filtered = search.is_filtered();

    let view = provider.view();
    let id = provider.id;
    let url = provider.url();
    let work = move || Json(page(&view.state, id, &url, &search)).into_response();
    if is_indexed {
        return Ok(work());
    }

    let queue = &provider.app.input_queue;
    let limit_key = Client::Organization(provider.org).into();
    if is_filtered {
        queue.run(limit_key, work).await
    } else {
        queue.run_unmetered(limit_key, work).await
    }
}

fn page(state: &State, provider: ProviderId, url: &str, search: &Search) -> Value {
    let users = &state.scim_users;
    let offset = search.offset;
    let lists = [ScimStatus::Active, ScimStatus::Inactive].map(|status| (provider, status));
    let show = |user: &ScimUser| search.selection.of(User::show(user, url));

    let mut matches: Vec<_> = match (search.id(), search.key()) {
        (Some(id), _) => {
            id.parse().ok().and_then(|id| users.of(provider, id)).into_iter().collect()
        }
        (None, Some(key)) => users.with(provider, key).into_iter().collect(),
        (None, None) if search.is_filtered() => {
            lists.iter().flat_map(|list| users.list(list)).collect()
        }
        (None, None) => {
            let all = users.page(&lists, Span::new(offset, search.count));
            let total = lists.iter().map(|list| users.count(list) as u64).sum();
            return scim::list(
                all.page.iter().map(|(_, user)| show(user)).collect(),
                offset,
                total,
            );
        }
    };

    matches.retain(|user| search.accepts(&User::show(user, url)));
    matches.sort_by_key(|user| user.id);
    let page = matches.iter().skip(offset).take(search.count).map(|user| show(user));
    scim::list(page.collect(), offset, matches.len() as u64)
}
