//! Search routes, open to any authenticated caller.

use authrai_api_base::{
    admission::budget::ChangesNothing,
    auth::caller::AnyCaller,
    extract::{Json, Query},
    problem::{ApiResult, Problem},
};
use authrai_api_types::search::{SearchBody, SearchQuery, SearchResults};

use crate::search::ParsedQuery;
use axum::{
    Extension,
    response::{IntoResponse, Response},
};

use crate::endpoint::{Endpoint, Retry, Routes, routes};

pub(crate) fn router() -> Routes {
    Routes::new()
        .route(routes!(search), Endpoint::READ)
        .route(routes!(search_secret), Endpoint::on_voter(Retry::Safe))
}

/// Find objects by name or ID
///
/// Finds objects by ID, or by part of their name, email address or URL. Results include only what
/// the caller can read in the caller's environment. Operators find organizations.
///
/// For events, expired tokens and deleted objects, use the filters of `GET /v1/audit` instead.
/// Fails with 403 `missing_permission` if the caller cannot read the `kind`, or with 422 if `q`
/// contains a secret. URLs end up in logs, so search for secrets with `POST /v1/search`.
#[utoipa::path(
    get, path = "/v1/search", tag = "Search", operation_id = "search",
    params(SearchQuery),
    responses((status = 200, description = "The matching objects.", body = SearchResults)),
    security(("api_key" = []), ("operator_key" = []), ("session" = [])),
)]
async fn search(caller: AnyCaller, Query(query): Query<SearchQuery>) -> ApiResult<Response> {
    let parsed = read(&query.q.unwrap_or_default())?;
    if let ParsedQuery::Secret(_) = parsed {
        return Err(Problem::invalid_field(
            "q",
            "contains a secret, and proxies log URLs; send it in the body of POST /v1/search, and \
             consider revoking it",
        ));
    }

    crate::search::search(&caller, parsed, query.kind, query.limit).await
}

/// Search for a secret
///
/// Finds the object that a pasted secret belongs to, and reports whether the secret still works.
/// The secret is neither used nor logged, and nothing changes. An altered secret, or one from
/// another environment or organization, finds nothing. A query without a secret behaves like
/// `GET /v1/search`.
#[utoipa::path(
    post, path = "/v1/search", tag = "Search", operation_id = "searchSecret",
    request_body = SearchBody,
    responses((status = 200, description = "The matching objects.", body = SearchResults)),
    security(("api_key" = []), ("operator_key" = []), ("session" = [])),
)]
async fn search_secret(caller: AnyCaller, Json(body): Json<SearchBody>) -> ApiResult<Response> {
    let results = crate::search::search(&caller, read(&body.q)?, None, None).await?;
    Ok((Extension(ChangesNothing), results).into_response())
}

fn read(text: &str) -> ApiResult<ParsedQuery> {
    ParsedQuery::read(text).map_err(|message| Problem::invalid_field("q", message))
}
