//! API keys, which give access to one environment of an organisation. A live key can see all keys
//! of its organisation, a test key only those of the test environment.

use std::sync::Arc;

use authrai_core::{api_key, collections::Span, id::ApiKeyId};
use axum::response::Response;
use utoipa_axum::{router::OpenApiRouter, routes};

use crate::api::{
    App,
    extract::{
        Answer, Caller, Id, Json, List, OptionalBody, Page, PathId, Query, Reply, Written, perm,
    },
    freshness::serving::now_ms,
    openapi::schema,
    wire::{
        Deleted,
        api_key::{ApiKey, CreateApiKey, PatchApiKey, RotateKey},
    },
};

pub(crate) fn router() -> OpenApiRouter<App> {
    OpenApiRouter::new()
        .routes(routes!(create, list))
        .routes(routes!(get, update, delete))
        .routes(routes!(rotate))
        .routes(routes!(adopt))
}

/// Create an API key
///
/// Creates an API key for an environment of your organisation. The key itself appears only in this
/// response. A new key works only while the key that created it works, or while the person who
/// created it is active and holds its permissions, until it is adopted.
///
/// A key cannot create a key with more rights than its own. The request fails with 403 `forbidden`
/// for a permission that your key does not have, and for a live key if yours is a test key. It
/// fails with 422 `validation_failed` for a later expiry.
#[utoipa::path(
    post, path = "/v1/api-keys", tag = "API Keys", operation_id = "createApiKey",
    responses((status = 201, description = "The new API key.", body = ApiKey)),
    security(("api_key" = ["api_keys:write"])),
)]
async fn create(
    caller: Caller<perm::ApiKeysWrite>,
    Json(body): Json<CreateApiKey>,
) -> Written<ApiKey> {
    let new = body.into_new(caller.org(), caller.permissions());
    let completed = caller.app.requests.create_api_key(caller.idempotent_context(), new).await?;
    let state = &caller.app.views.without_lease().state;
    Ok(Reply::created(completed.map(|new| ApiKey::with_secret(state, &new))))
}

/// List API keys
///
/// Returns the API keys with masked values, newest first. A live key lists all keys of the
/// organisation, a test key only those of the test environment.
#[utoipa::path(
    get, path = "/v1/api-keys", tag = "API Keys", operation_id = "listApiKeys",
    params(Page),
    responses((status = 200, description = "A page of API keys.", body = List<ApiKey>)),
    security(("api_key" = ["api_keys:read"])),
)]
async fn list(
    caller: Caller<perm::ApiKeysRead>,
    Query(span): Query<Span<ApiKeyId>>,
) -> Answer<Response> {
    let (app, tenant) = (caller.app.clone(), caller.tenant());
    caller
        .list(move |state| {
            let (found, at) = (state.api_keys.page_seen_from(tenant, span), now_ms(&app, state));
            List::of(&span, found, |key| ApiKey::new(state, &key, at))
        })
        .await
}

/// Get an API key
///
/// Returns the API key with its value masked. Fails with 404 `not_found` if there is no such key,
/// or if a test key requests a live key.
#[utoipa::path(
    get, path = "/v1/api-keys/{id}", tag = "API Keys", operation_id = "getApiKey",
    params(("id" = schema::ApiKeyId, Path, description = "The key's id.")),
    responses((status = 200, description = "The API key.", body = ApiKey)),
    security(("api_key" = ["api_keys:read"])),
)]
async fn get(caller: Caller<perm::ApiKeysRead>, Id(id): Id<ApiKeyId>) -> Answer<Json<ApiKey>> {
    let key = find_key(&caller, id).await?;
    Ok(Json(describe(&caller.app, &key)))
}

fn describe(app: &App, key: &api_key::ApiKey) -> ApiKey {
    let state = &app.views.without_lease().state;
    ApiKey::new(state, key, now_ms(app, state))
}

/// Returns the key with this id, if the caller can see it.
async fn find_key<P>(caller: &Caller<P>, id: ApiKeyId) -> Answer<Arc<api_key::ApiKey>> {
    let is_seen = |key: &Arc<api_key::ApiKey>| key.is_seen_from(caller.tenant());
    caller.find(ApiKeyId::KIND, |state| state.api_keys.get(&id).cloned().filter(is_seen)).await
}

/// Update an API key
///
/// Renames, disables or enables an API key. Once a key is disabled, every node rejects it and its
/// descendants: the keys that it created, and the keys that those created. They work again when the
/// key is enabled.
///
/// Fails with 403 `forbidden` unless your key has all permissions of the key that it changes.
#[utoipa::path(
    patch, path = "/v1/api-keys/{id}", tag = "API Keys", operation_id = "updateApiKey",
    params(("id" = schema::ApiKeyId, Path, description = "The key's id.")),
    responses((status = 200, description = "The updated API key.", body = ApiKey)),
    security(("api_key" = ["api_keys:write"])),
)]
async fn update(
    caller: Caller<perm::ApiKeysWrite>,
    Id(id): Id<ApiKeyId>,
    Json(PatchApiKey { name, enabled }): Json<PatchApiKey>,
) -> Written<ApiKey> {
    let completed = caller.propose(api_key::UpdateApiKey { id, name, enabled }).await?;
    Ok(Reply::ok(completed.map(|key| describe(&caller.app, &key))))
}

/// Delete an API key
///
/// Permanently deletes an API key. Every node then rejects the key and its descendants: the keys
/// that it created, and the keys that those created.
///
/// Fails with 403 `forbidden` unless your key has all permissions of the key that it deletes.
#[utoipa::path(
    delete, path = "/v1/api-keys/{id}", tag = "API Keys", operation_id = "deleteApiKey",
    params(("id" = schema::ApiKeyId, Path, description = "The key's id.")),
    responses((status = 200, description = "The API key is deleted.", body = Deleted)),
    security(("api_key" = ["api_keys:write"])),
)]
async fn delete(caller: Caller<perm::ApiKeysWrite>, Id(id): Id<ApiKeyId>) -> Written<Deleted> {
    Ok(Reply::deleted(caller.propose(api_key::DeleteApiKey(id)).await?, id))
}

/// Rotate an API key
///
/// Replaces the secret of an API key, and returns the new key only in this response. The old secret
/// stops working at once, or after `grace_seconds`. During the grace period it cannot create or
/// rotate API keys. The descendants of the key continue to work. The body is optional.
///
/// Send an `Idempotency-Key` and `grace_seconds`, so that you can recover from a lost response:
/// during the grace period, the same request with the old secret returns the first response again.
///
/// Fails with 403 `forbidden` unless the key is your own key or one of its descendants: the keys
/// that it created, and the keys that those created. A person can rotate the keys that depend on them. A caller
/// with every permission can rotate adopted keys, and a person with the role `admin` all keys.
#[utoipa::path(
    post, path = "/v1/api-keys/{id}/rotate", tag = "API Keys", operation_id = "rotateApiKey",
    params(("id" = schema::ApiKeyId, Path, description = "The key's id.")),
    request_body = Option<RotateKey>,
    responses((status = 200, description = "The API key with its new value.", body = ApiKey)),
    security(("api_key" = ["api_keys:write"])),
)]
async fn rotate(
    caller: Caller<perm::ApiKeysWrite>,
    Id(id): Id<ApiKeyId>,
    OptionalBody(body): OptionalBody<RotateKey>,
) -> Written<ApiKey> {
    let key = find_key(&caller, id).await?;
    let (context, grace_s) = (caller.idempotent_context(), body.grace_seconds.unwrap_or(0));
    let completed = caller.app.requests.rotate_api_key(context, &key, grace_s).await?;
    let state = &caller.app.views.without_lease().state;
    Ok(Reply::ok(completed.map(|new| ApiKey::with_secret(state, &new))))
}

/// Adopt an API key
///
/// Moves a key that depends on a person to the organisation, so that it continues to work when the person
/// leaves. The person still knows the secret: rotate the key then. The request needs every permission in the
/// live environment.
///
/// Fails with 403 `forbidden` if the key depends on no person, or is the calling key or one of its descendants.
#[utoipa::path(
    post, path = "/v1/api-keys/{id}/adopt", tag = "API Keys", operation_id = "adoptApiKey",
    params(("id" = schema::ApiKeyId, Path, description = "The key's id.")),
    responses((status = 200, description = "The adopted API key.", body = ApiKey)),
    security(("api_key" = ["*"])),
)]
async fn adopt(caller: Caller<perm::All>, Id(id): Id<ApiKeyId>) -> Written<ApiKey> {
    let completed = caller.propose(api_key::AdoptApiKey(id)).await?;
    Ok(Reply::ok(completed.map(|key| describe(&caller.app, &key))))
}
