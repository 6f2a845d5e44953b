//! People, who belong to the whole organisation. Both environments read them, and only a live caller changes
//! them.

use authrai_core::{
    collections::Span,
    id::PersonId,
    person::{self, PersonStatus},
};
use axum::response::Response;
use utoipa_axum::{router::OpenApiRouter, routes};

use crate::{
    actors::Completed,
    api::{
        App,
        extract::{Answer, Caller, Id, Json, List, Page, PathId, Query, Reply, Written, perm},
        openapi::schema,
        wire::{
            Deleted,
            person::{
                CreatePerson, PatchPerson, Person, PersonFilter, PersonTokensRevoked,
                PersonWithLink, UpdatedPerson,
            },
        },
    },
    limits::pages::PEOPLE_SEARCHED_MAX,
    requests::WithSecret,
};

pub(crate) fn router() -> OpenApiRouter<App> {
    OpenApiRouter::new()
        .routes(routes!(create, list))
        .routes(routes!(get, update, erase))
        .routes(routes!(revoke_tokens))
        .routes(routes!(create_link))
        .routes(routes!(unblock))
}

/// Create a local person
///
/// Creates a person who signs in with links instead of an identity provider: the first administrator, or a
/// member of a team without a provider. `sign_in_url` appears only in this response, and works once, for an
/// hour.
///
/// Whoever has the link can become the person, so the request needs every permission in the live environment.
#[utoipa::path(
    post, path = "/v1/people", tag = "People", operation_id = "createPerson",
    responses((status = 201, description = "The new person, with a sign-in link.", body = PersonWithLink)),
    security(("api_key" = ["*"])),
)]
async fn create(
    caller: Caller<perm::All>,
    Json(body): Json<CreatePerson>,
) -> Written<PersonWithLink> {
    let (app, new) = (&caller.app, body.into_new(caller.org()));
    let completed = app.requests.create_person(caller.idempotent_context(), new).await?;
    with_link(&caller, completed).await
}

/// List people
///
/// Returns the people of the organisation, newest first. `status=erased` lists the blocks that erased people
/// have left, which no other list contains.
#[utoipa::path(
    get, path = "/v1/people", tag = "People", operation_id = "listPeople",
    params(PersonFilter, Page),
    responses((status = 200, description = "A page of people.", body = List<Person>)),
    security(("api_key" = ["people:read"])),
)]
async fn list(
    caller: Caller<perm::PeopleRead>,
    Query((filter, span)): Query<(PersonFilter, Span<PersonId>)>,
) -> Answer<Response> {
    let lists = match filter.status {
        Some(status) => vec![(caller.org(), status)],
        None => [PersonStatus::Active, PersonStatus::Suspended].map(|it| (caller.org(), it)).into(),
    };
    caller
        .list(move |state| {
            let found = match filter.role.is_some() || filter.q.is_some() {
                true => {
                    state.people.search(&lists, PEOPLE_SEARCHED_MAX, span, filter.matcher(state))
                }
                false => state.people.page(&lists, span),
            };
            List::of(&span, found, |person| Person::new(state, &person))
        })
        .await
}

/// Get a person
///
/// Returns the person with this id. Fails with 404 `not_found` if there is none, or the person was erased.
#[utoipa::path(
    get, path = "/v1/people/{id}", tag = "People", operation_id = "getPerson",
    params(("id" = schema::PersonId, Path, description = "The person's id.")),
    responses((status = 200, description = "The person.", body = Person)),
    security(("api_key" = ["people:read"])),
)]
async fn get(caller: Caller<perm::PeopleRead>, Id(id): Id<PersonId>) -> Answer<Json<Person>> {
    let org = caller.org();
    let found =
        caller.find(PersonId::KIND, |state| Some(Person::new(state, state.people.of(org, id)?)));
    Ok(Json(found.await?))
}

/// Update a person
///
/// Replaces the assigned roles of a person, suspends them, or reactivates them. Once you have the response, no
/// node accepts anything that depends on a lost role or on a suspended person: sessions, grants, tokens, and
/// the keys that the person created. Reactivating revives the keys, but no session, grant or token.
///
/// The response lists the secrets that the person has seen and that outlive them. Rotate these when the person
/// leaves.
///
/// Fails with 403 `forbidden` for a role whose permissions you do not hold yourself.
#[utoipa::path(
    patch, path = "/v1/people/{id}", tag = "People", operation_id = "updatePerson",
    params(("id" = schema::PersonId, Path, description = "The person's id.")),
    responses((status = 200, description = "The updated person.", body = UpdatedPerson)),
    security(("api_key" = ["people:write"])),
)]
async fn update(
    caller: Caller<perm::PeopleWrite>,
    Id(id): Id<PersonId>,
    Json(body): Json<PatchPerson>,
) -> Written<UpdatedPerson> {
    let completed = caller.propose(body.into_update(id)).await?;
    let state = &caller.app.views.without_lease().state;
    Ok(Reply::ok(completed.map(|person| UpdatedPerson::new(state, &person))))
}

/// Revoke the tokens of a person
///
/// Ends all sessions, grants and tokens of a person, in both environments, and an unused sign-in link. Once you
/// have the response, no node accepts any of them. The person can sign in again, and later tokens work.
#[utoipa::path(
    post, path = "/v1/people/{id}/revoke-tokens", tag = "People", operation_id = "revokePersonTokens",
    params(("id" = schema::PersonId, Path, description = "The person's id.")),
    responses((status = 200, description = "The sessions, grants and tokens have ended.", body = PersonTokensRevoked)),
    security(("api_key" = ["tokens:revoke"])),
)]
async fn revoke_tokens(
    caller: Caller<(perm::TokensRevoke, perm::Live)>,
    Id(id): Id<PersonId>,
) -> Written<PersonTokensRevoked> {
    let completed = caller.propose(person::RevokePersonTokens(id)).await?;
    Ok(Reply::ok(completed.map(|person| person.as_ref().into())))
}

/// Erase a person
///
/// Ends all rights of a person, like a suspension, and erases their name, address, groups and subject. This is
/// final. The audit log names the person only by the id, so it stays as it is.
///
/// A person of an identity provider leaves a block, a keyed hash that keeps the same account from signing in
/// again.
#[utoipa::path(
    delete, path = "/v1/people/{id}", tag = "People", operation_id = "deletePerson",
    params(("id" = schema::PersonId, Path, description = "The person's id.")),
    responses((status = 200, description = "The person is erased.", body = Deleted)),
    security(("api_key" = ["people:write"])),
)]
async fn erase(caller: Caller<perm::PeopleWrite>, Id(id): Id<PersonId>) -> Written<Deleted> {
    Ok(Reply::deleted(caller.propose(person::ErasePerson(id)).await?, id))
}

/// Remove the block of an erased person
///
/// Lets the account of an erased person sign in again. It then becomes a new person, with a new id. The
/// request needs every permission in the live environment, because the account gets the roles of its groups.
#[utoipa::path(
    delete, path = "/v1/people/{id}/block", tag = "People", operation_id = "unblockPerson",
    params(("id" = schema::PersonId, Path, description = "The id that the person had.")),
    responses((status = 200, description = "The block is removed.", body = Deleted)),
    security(("api_key" = ["*"])),
)]
async fn unblock(caller: Caller<perm::All>, Id(id): Id<PersonId>) -> Written<Deleted> {
    Ok(Reply::deleted(caller.propose(person::UnblockPerson(id)).await?, id))
}

/// Create a sign-in link
///
/// Gives a local person a new link, which replaces an unused one. `sign_in_url` appears only in this response,
/// and works once, for an hour. The request needs every permission in the live environment.
///
/// Fails with 403 `forbidden` for a person of an identity provider.
#[utoipa::path(
    post, path = "/v1/people/{id}/sign-in-link", tag = "People", operation_id = "createSignInLink",
    params(("id" = schema::PersonId, Path, description = "The person's id.")),
    responses((status = 201, description = "The person, with a new sign-in link.", body = PersonWithLink)),
    security(("api_key" = ["*"])),
)]
async fn create_link(caller: Caller<perm::All>, Id(id): Id<PersonId>) -> Written<PersonWithLink> {
    let app = &caller.app;
    let completed = app.requests.create_sign_in_link(caller.idempotent_context(), id).await?;
    with_link(&caller, completed).await
}

/// Answers with a new link. A stored answer must not show a person who was erased in the meantime.
async fn with_link<P>(
    caller: &Caller<P>,
    completed: Completed<WithSecret<authrai_core::person::Person>>,
) -> Written<PersonWithLink> {
    let (app, id) = (&caller.app, completed.value.value.id);
    if completed.replayed {
        caller.find(PersonId::KIND, |state| state.people.of(caller.org(), id).map(drop)).await?;
    }
    let state = &app.views.without_lease().state;
    Ok(Reply::created(completed.map(|new| PersonWithLink::new(state, &app.public_url, &new))))
}
