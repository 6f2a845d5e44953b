//! Routes that list tool calls. An auditor can list all calls, and any person can list the calls
//! made on their behalf.

use std::{sync::Arc, time::Duration};

use authrai_api_base::{
    auth::{Caller, perm},
    extract::{Page, Query},
    freshness::{catch_up::catch_up, serving::now_ms},
    problem::{ApiResult, Code, Problem},
    schema,
};
use authrai_api_types::{
    activity::{
        Audience, Call, CallList,
        filter::{ActivityFilter, AuditorFilter},
    },
    limits::STATS_MAX_MS,
    resource::ResourceFilter,
};
use authrai_core::{
    collections::Span,
    id::{EventId, PersonId},
};
use authrai_node::audit::activity::{ActivityError, CallFilter, StatusOf};
use axum::{
    extract::{Path, rejection::PathRejection},
    response::Response,
};
use tokio::time::timeout;

use crate::{
    endpoint::{Endpoint, Routes, routes},
    limits::AUDIT_RETRY_AFTER_S,
};

type Filters = (ActivityFilter, ResourceFilter);

pub(crate) fn router() -> Routes {
    Routes::new()
        .route(routes!(list), Endpoint::READ)
        .route(routes!(get), Endpoint::READ)
        .route(routes!(list_own), Endpoint::READ)
        .route(routes!(get_own), Endpoint::READ)
}

/// List calls
///
/// Returns the tool calls that match all filters, newest first, with exact totals. A held call is
/// listed once: where it was allowed, or else where it was held.
///
/// A search by `argument` reads a part of the log per request, as does a later page filtered by
/// `result`. Follow `next_starting_after` until `has_more` is false, even through empty pages.
#[utoipa::path(
    get, path = "/v1/activity", tag = "Calls", operation_id = "listActivity",
    params(ActivityFilter, ResourceFilter, AuditorFilter, Page),
    responses((status = 200, description = "A page of calls.", body = CallList)),
    security(("api_key" = ["audit:read"])),
)]
async fn list(
    caller: Caller<perm::AuditRead>,
    Query((span, filters)): Query<(Span<EventId>, (Filters, AuditorFilter))>,
) -> ApiResult<Response> {
    let ((filter, resource), auditor_filter) = filters;
    let filter = CallFilter {
        person: auditor_filter.person_id,
        policy: auditor_filter.policy_id,
        ..filter.into()
    };
    render_page(&caller, Audience::Auditor, filter, &resource, span).await
}

/// Get a call
///
/// Returns a tool call, with the reason for its decision.
#[utoipa::path(
    get, path = "/v1/activity/{id}", tag = "Calls", operation_id = "getActivity",
    params(("id" = schema::EventId, Path, description = "The call's ID.")),
    responses((status = 200, description = "The call.", body = Call)),
    security(("api_key" = ["audit:read"])),
)]
async fn get(
    caller: Caller<perm::AuditRead>,
    id: Result<Path<String>, PathRejection>,
) -> ApiResult<Response> {
    render_call(&caller, event_id(id)?, None).await
}

/// List your calls
///
/// Returns the tool calls that agents made for you in this environment, newest first. They say no
/// more about policies than the agent was told.
#[utoipa::path(
    get, path = "/v1/me/activity", tag = "Sessions", operation_id = "listMyActivity",
    params(ActivityFilter, ResourceFilter, Page),
    responses((status = 200, description = "A page of calls.", body = CallList)),
    security(("session" = [])),
)]
async fn list_own(
    caller: Caller<perm::AnyPerson>,
    Query((span, filters)): Query<(Span<EventId>, Filters)>,
) -> ApiResult<Response> {
    let (filter, resource) = filters;
    let filter = CallFilter { person: Some(caller.signed_in().person.id), ..filter.into() };
    render_page(&caller, Audience::Caller, filter, &resource, span).await
}

/// Get one of your calls
///
/// Returns a tool call that an agent made for you.
#[utoipa::path(
    get, path = "/v1/me/activity/{id}", tag = "Sessions", operation_id = "getMyActivity",
    params(("id" = schema::EventId, Path, description = "The call's ID.")),
    responses((status = 200, description = "The call.", body = Call)),
    security(("session" = [])),
)]
async fn get_own(
    caller: Caller<perm::AnyPerson>,
    id: Result<Path<String>, PathRejection>,
) -> ApiResult<Response> {
    render_call(&caller, event_id(id)?, Some(caller.signed_in().person.id)).await
}

async fn render_page<P>(
    caller: &Caller<P>,
    audience: Audience,
    mut filter: CallFilter,
    resource: &ResourceFilter,
    span: Span<EventId>,
) -> ApiResult<Response> {
    if filter.argument.is_some() && span.offset > 0 {
        let rule = "cannot be used with `argument`. Continue a search with `starting_after`";
        return Err(Problem::invalid_field("offset", rule));
    }

    let app = &caller.app;
    catch_up(app, caller.client()).await?;

    filter.resources = super::history::resources(app, resource, &caller.reader()).await?;
    let listing = app.audit.activity(caller.tenant(), &filter, span, status_of(caller).await);
    let calls = match timeout(Duration::from_millis(STATS_MAX_MS), listing).await {
        Ok(Ok(calls)) => calls,
        Ok(Err(ActivityError::Query(error))) => return Err(error.into()),
        Ok(Err(ActivityError::TooManyHeldCalls)) | Err(_) => return Err(too_long()),
    };

    caller.render(move |state, reader| CallList::new(state, reader, audience, span, &calls)).await
}

/// Renders a call. If `person` is set, only a call made on their behalf is found.
async fn render_call<P>(
    caller: &Caller<P>,
    id: EventId,
    person: Option<PersonId>,
) -> ApiResult<Response> {
    let app = &caller.app;
    catch_up(app, caller.client()).await?;

    let call = app
        .audit
        .call(caller.tenant(), id, status_of(caller).await)
        .await?
        .filter(|call| person.is_none() || call.event.person == person)
        .ok_or_else(no_such_call)?;

    let audience = if person.is_some() { Audience::Caller } else { Audience::Auditor };
    caller.render(move |state, reader| Call::named(state, reader, audience, &call)).await
}

async fn status_of<P>(caller: &Caller<P>) -> StatusOf {
    let now = now_ms(&caller.app, &caller.view().state);
    let forecaster = caller.app.policies.forecaster(caller.tenant(), now).await;
    Arc::new(move |state, approval| forecaster.status(state, approval, now))
}

fn event_id(path: Result<Path<String>, PathRejection>) -> ApiResult<EventId> {
    let id = path.ok().and_then(|Path(text)| text.parse().ok());
    id.ok_or_else(|| Code::NOT_FOUND.problem("A call's ID is evt_ followed by 26 characters."))
}

fn no_such_call() -> Problem {
    Code::NOT_FOUND.problem("There is no call with this ID in this environment.")
}

fn too_long() -> Problem {
    let detail = "This node could not count the calls in this period: there are too many, or it is \
                  still summarizing its audit log. Choose a shorter period, or retry.";
    Code::OVERLOADED.problem(detail).retry_after(AUDIT_RETRY_AFTER_S)
}
