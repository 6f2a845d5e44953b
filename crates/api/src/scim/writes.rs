//! Creates, updates and deletes SCIM users (RFC 7644, sections 3.3, 3.5 and 3.6).
//!
//! A deactivation is never lost. It runs first, as its own command, so no other part of the request
//! can block it. It is proposed even if this node has already applied it, because the request may
//! be a retry of a deactivation that has not reached every node yet. Proposing the command again
//! makes the response wait for all nodes.

use std::sync::Arc;

use authrai_api_base::{
    extract::Json,
    freshness::catch_up::catch_up,
    problem::{ApiResult, Code, Problem},
    request::client::Client,
};
use authrai_core::{
    Rejection, Since,
    id::ScimUserId,
    scim_user::{EndScimSubject, EndScimUser, PutScimUser, ScimKey, ScimStatus, ScimUser},
    spelling::current::user_name_key,
};
use authrai_node::actors::CommandError;
use authrai_protocol::scim::{Changes, Stored, User};
use authrai_sys::mint;
use axum::{
    body::Body,
    http::{StatusCode, header},
    response::IntoResponse,
};
use serde_json::Value;

use super::{
    provider::{Provider, no_such_user, wrong_secret},
    same_email,
};
use crate::limits;

pub async fn create(provider: Provider, body: Body) -> ApiResult<impl IntoResponse> {
    let changes = read(&provider, body, Changes::of_user).await?;
    let stored = store(&provider, &changes, || Ok(None)).await;
    let user = or_end_subject(&provider, &changes, stored).await?;

    let location = [(header::LOCATION, format!("{}/Users/{}", provider.url(), user.id))];
    Ok((StatusCode::CREATED, location, Json(provider.show(&user))))
}

pub async fn replace(provider: Provider, body: Body) -> ApiResult<Json<Value>> {
    let changes = read(&provider, body, Changes::of_user).await?;
    update(&provider, &changes).await
}

pub async fn patch(provider: Provider, body: Body) -> ApiResult<Json<Value>> {
    let changes = read(&provider, body, Changes::of_patch).await?;
    update(&provider, &changes).await
}

pub async fn delete(provider: Provider) -> ApiResult<StatusCode> {
    let deactivates = true;
    provider.count(deactivates)?;

    let deletes = true;
    end_user(&provider, deletes).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Parses the changes in the body and applies the rate limit.
async fn read(provider: &Provider, body: Body, parse: fn(&Value) -> Changes) -> ApiResult<Changes> {
    let changes = provider.read(body).await.map(|body| parse(&body));
    provider.count(changes.as_ref().is_ok_and(Changes::deactivates))?;
    changes
}

async fn update(provider: &Provider, changes: &Changes) -> ApiResult<Json<Value>> {
    let updated = end_and_store(provider, changes).await;
    or_end_subject(provider, changes, updated).await
}

/// Passes `result` through. If the request was a deactivation and it failed, first locks out the
/// account that has the request's `externalId`.
async fn or_end_subject<T>(
    provider: &Provider,
    changes: &Changes,
    result: ApiResult<T>,
) -> ApiResult<T> {
    let Err(problem) = result else { return result };
    let subject = match changes.external_id() {
        Some(subject) if changes.deactivates() => subject,
        _ => return Err(problem),
    };

    let command = EndScimSubject(provider.link_mac(&subject));
    provider.app.requests.propose(provider.context(), command).await.map_err(explain)?;

    let detail =
        format!("{} The account with this externalId is locked out regardless.", problem.detail);
    Err(Problem { detail: detail.into(), ..problem })
}

async fn end_and_store(provider: &Provider, changes: &Changes) -> ApiResult<Json<Value>> {
    if changes.deactivates() {
        let deletes = false;
        end_user(provider, deletes).await?;
    }

    match store(provider, changes, || provider.user().map(Some)).await {
        Ok(user) => Ok(Json(provider.show(&user))),
        Err(problem) if changes.deactivates() => {
            let detail = format!(
                "The user was deactivated, but the other changes failed: {}",
                problem.detail
            );
            Err(Problem { detail: detail.into(), ..problem })
        }
        Err(problem) => Err(problem),
    }
}

/// Deactivates or deletes the user in the path.
async fn end_user(provider: &Provider, deletes: bool) -> ApiResult<()> {
    let id = provider.user_id()?;
    catch_up(&provider.app, Client::Urgent(provider.org)).await?;
    let same_email = match provider.user() {
        Ok(user) => same_email::find(provider, &user.user_name, &user.attributes).await?,
        Err(_) => Since::default(),
    };

    let command = EndScimUser { id, deletes, same_email };
    provider.app.requests.propose(provider.context(), command).await.map(drop).map_err(explain)
}

/// Applies the changes to the user that `old` finds, or to a new one. Retries if a concurrent
/// request changed the user.
async fn store(
    provider: &Provider,
    changes: &Changes,
    old: impl Fn() -> ApiResult<Option<Arc<ScimUser>>>,
) -> ApiResult<Arc<ScimUser>> {
    catch_up(&provider.app, Client::Organization(provider.org)).await?;

    for _ in 0..limits::ATTEMPTS_MAX {
        let old = old()?;
        let mut command = command_for(provider, old.as_deref(), changes)?;
        if !command.active && old.is_none_or(|old| old.status == ScimStatus::Active) {
            command.same_email =
                same_email::find(provider, &command.user_name, &command.attributes).await?;
        }

        match provider.app.requests.propose_if_it_changes(provider.context(), command.clone()).await
        {
            Err(CommandError::Rejected(Rejection::Exists(_))) => {
                return Err(conflict(provider, &command));
            }
            Err(CommandError::Rejected(Rejection::Stale)) => {}
            result => return result.map_err(explain),
        }
    }

    Err(Code::OVERLOADED.problem("Other requests keep changing this user. Retry shortly."))
}

fn command_for(
    provider: &Provider,
    old: Option<&ScimUser>,
    changes: &Changes,
) -> ApiResult<PutScimUser> {
    let user = old.map_or_default(User::from).changed(changes)?;
    let Stored { user_name, external_id, active, attributes } = user;
    let external_id = external_id.map(|subject| {
        let link = provider.link_mac(&subject);
        (subject, link)
    });

    Ok(PutScimUser {
        id: old.map_or_else(|| ScimUserId::from_ulid(mint::ulid()), |old| old.id),
        replaces: old.map(|old| old.version),
        user_name_key: user_name_key(&user_name, provider.view().state.version),
        user_name,
        external_id,
        active,
        attributes,
        same_email: Since::default(),
    })
}

/// Returns the error for an attribute that another user already has.
fn conflict(provider: &Provider, command: &PutScimUser) -> Problem {
    let users = &provider.view().state.scim_users;
    let namesake = users.with(provider.id, ScimKey::UserName(&command.user_name));
    let attribute =
        if namesake.is_some_and(|user| user.id != command.id) { "userName" } else { "externalId" };

    Code::ALREADY_EXISTS.problem(format!(
        "Another user, possibly an inactive one, has this {attribute}. Change or delete that user."
    ))
}

/// Maps a failed command to a SCIM problem.
fn explain(error: CommandError) -> Problem {
    match error {
        CommandError::Rejected(Rejection::NotFound(_)) => no_such_user(),
        CommandError::Rejected(Rejection::CallerUnknown) => wrong_secret(),
        CommandError::Rejected(Rejection::CallerSuspended) => Code::FORBIDDEN.problem(
            "The cluster was restored from a backup, so this provider can only read, deactivate \
             and delete users. An operator must lift the suspension; see \
             docs/runbooks/restore.md.",
        ),
        other => other.into(),
    }
}
