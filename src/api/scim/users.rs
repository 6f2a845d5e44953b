//! Reading the SCIM users of a provider (RFC 7644, section 3.4).

use authrai_core::{State, collections::Span, id::ProviderId, scim_user::ScimStatus};
use axum::{
    body::Body,
    response::{IntoResponse, Response},
};
use serde_json::Value;

use super::provider::Provider;
use crate::{
    api::extract::{Answer, Client, Json},
    scim::{self, Search, User},
};

pub async fn get(provider: Provider) -> Answer<Json<Value>> {
    provider.count(false)?;
    Ok(Json(provider.show(&*provider.user()?)))
}

pub async fn list(provider: Provider) -> Answer<Response> {
    provider.count(false)?;
    answer(&provider, &provider.query()).await
}

/// Does the same with the parameters in the body.
pub async fn search(provider: Provider, body: Body) -> Answer<Response> {
    provider.count(false)?;
    answer(&provider, &provider.read(body).await?).await
}

/// Answers a search. A page of all users is long work, because it passes over all users before it.
async fn answer(provider: &Provider, parameters: &Value) -> Answer<Response> {
    let (search, app) = (Search::read(parameters)?, &provider.app);
    let (view, id, url) = (app.views.without_lease(), provider.id, provider.url());
    let is_short = search.key.is_some();
    let work = move || Json(page(&view.state, id, &url, search)).into_response();
    match is_short {
        true => Ok(work()),
        false => app.long_work.run_paid(Client::Organization(provider.org).into(), work).await,
    }
}

fn page(state: &State, provider: ProviderId, url: &str, search: Search) -> Value {
    let (Search { key, offset, count, selection }, users) = (search, &state.scim_users);
    let (page, total): (Vec<_>, _) = match key.map(|key| users.with(provider, key)) {
        Some(user) => {
            (user.into_iter().skip(offset).take(count).cloned().collect(), user.is_some().into())
        }
        None => {
            let lists = [ScimStatus::Active, ScimStatus::Inactive].map(|status| (provider, status));
            let found = users.page(&lists, Span::new(offset, count));
            (found.page.into_iter().map(|(_, user)| user).collect(), found.total)
        }
    };
    scim::list(page.iter().map(|user| selection.of(User::show(user, url))).collect(), offset, total)
}
