//! The search for objects, for every caller with a credential.

use axum::{
    Extension,
    response::{IntoResponse, Response},
};
use utoipa_axum::{router::OpenApiRouter, routes};

use crate::api::{
    App,
    admission::budget::ChangesNothing,
    extract::{Answer, Json, Query, auth::AnyCaller},
    problem::Problem,
    search::{Question, answer},
    wire::search::{SearchBody, SearchQuery, SearchResults},
};

pub(crate) fn router() -> OpenApiRouter<App> {
    OpenApiRouter::new().routes(routes!(search, search_secret))
}

/// Search
///
/// Finds objects by a part of their name, email address or URL, or by their ids. The results contain only what the
/// caller can read, in the caller's environment. An operator finds organisations, and events of the cluster.
///
/// With the permission `audit:read`, an id also finds an event, a token that has expired, and an object that was
/// deleted. Fails with 403 `missing_permission` if the caller cannot read the `kind`, and with 422 if `q` contains a
/// secret: URLs end up in logs, so send it with `POST /v1/search`.
#[utoipa::path(
    get, path = "/v1/search", tag = "Search", operation_id = "search",
    params(SearchQuery),
    responses((status = 200, description = "The objects that match.", body = SearchResults)),
    security(("api_key" = []), ("operator_key" = []), ("session" = [])),
)]
async fn search(caller: AnyCaller, Query(query): Query<SearchQuery>) -> Answer<Response> {
    let question = read(&query.q.unwrap_or_default())?;
    if let Question::Secret(_) = question {
        return Err(Problem::invalid_field(
            "q",
            "contains a secret, and proxies log URLs; send it in the body of POST /v1/search, and \
             consider revoking it",
        ));
    }
    answer(caller.app.clone(), caller.reader(), question, query.kind, query.limit).await
}

/// Search for a secret
///
/// Finds the object to which a pasted secret belongs, and says whether the secret still works. The secret is neither
/// used nor logged, and nothing changes. A secret of another environment or organisation, or one that was altered,
/// finds nothing. A text without a secret is answered like `GET /v1/search`.
#[utoipa::path(
    post, path = "/v1/search", tag = "Search", operation_id = "searchSecret",
    request_body = SearchBody,
    responses((status = 200, description = "The objects that match.", body = SearchResults)),
    security(("api_key" = []), ("operator_key" = []), ("session" = [])),
)]
async fn search_secret(caller: AnyCaller, Json(body): Json<SearchBody>) -> Answer<Response> {
    let found = answer(caller.app.clone(), caller.reader(), read(&body.q)?, None, None).await?;
    Ok((Extension(ChangesNothing), found).into_response())
}

fn read(text: &str) -> Answer<Question> {
    Question::read(text).map_err(|message| Problem::invalid_field("q", message))
}
