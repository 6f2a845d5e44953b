//! Routes for protected resources: the services that accept tokens.

use authrai_api_base::{
    app::App,
    auth::{Anyone, Caller, perm},
    extract::{Id, Json, List, Page, PathId, Query, Reply, WriteResult, body_limits::BodyLimit},
    freshness::{
        catch_up::{catch_up, find},
        last_known::Stale,
    },
    problem::{ApiResult, Problem, error::not_found},
};
use authrai_api_types::{
    Deleted,
    policy::warning::UpdatedResource,
    resource::{CreateResource, PatchResource, Resource, ResourceMetadata},
};
use authrai_core::{
    State,
    collections::Span,
    id::{OrgId, ResourceId},
    protected_resource,
};
use authrai_sys::mint;
use axum::{
    extract::State as AppState,
    http::{HeaderName, header},
    middleware::from_fn,
    response::Response,
};

use super::{checked::CheckedWrite, upstream_settings};
use crate::{
    endpoint::{Endpoint, Retry, Routes, Urgency, routes},
    oauth::{allow_browsers, is_of_another},
};

pub(crate) fn router() -> Routes {
    let for_browsers =
        Routes::new().route(routes!(metadata), Endpoint::READ).layer(from_fn(allow_browsers));

    Routes::new()
        .route(
            routes!(create),
            Endpoint::write(Urgency::Ordinary, Retry::WithKey)
                .with_body_limit(BodyLimit::CONFIGURATION),
        )
        .route(routes!(list), Endpoint::READ)
        .route(routes!(get), Endpoint::READ)
        .route(
            routes!(update),
            Endpoint::write(Urgency::IfRestricting, Retry::Safe)
                .with_body_limit(BodyLimit::CONFIGURATION),
        )
        .route(
            routes!(delete),
            Endpoint::write(Urgency::Urgent, Retry::Safe).with_body_limit(BodyLimit::CONFIGURATION),
        )
        .merge(for_browsers)
        .merge(upstream_settings::router())
}

/// Register a resource
///
/// Registers an API or MCP server that accepts tokens. OAuth clients can then request
/// tokens for it by URL, limited to its scopes. It is closed to people until you set
/// `allowed_people`.
///
/// Earlier tokens and approvals for the URL are revoked, because no rule of the resource saw them.
///
/// Fails with 409 `already_exists` if the environment already has a resource with this URL. Setting
/// `agent_id` also requires the `agents:write` permission, because that agent can exchange the
/// resource's tokens. Setting `upstream` requires all permissions in the live environment.
#[utoipa::path(
    post, path = "/v1/resources", tag = "Resources", operation_id = "createResource",
    responses((status = 201, description = "The new resource.", body = Resource)),
    security(("api_key" = ["resources:write", "policies:write"])),
)]
async fn create(
    caller: Caller<(perm::ResourcesWrite, perm::PoliciesWrite)>,
    Json(body): Json<CreateResource>,
) -> WriteResult<Resource> {
    caller.check_unread_responses()?;
    let id = ResourceId::from_ulid(mint::ulid());
    let upstream = body.upstream.as_ref().map(|new| upstream_settings::seal(&caller.app, id, new));
    let create = body.into_command(id, upstream.transpose()?, caller.view().state.version);
    check_identifier(&caller.view().state, caller.org(), &create.key)?;

    let completed = CheckedWrite::once(&caller).propose(create).await?;
    Ok(Reply::created(
        completed
            .map(|resource| Resource::new(&resource, caller.version(), &caller.app.public_url)),
    ))
}

/// Rejects a normalized URL that `org` may not register.
pub(super) fn check_identifier(state: &State, org: OrgId, key: &str) -> ApiResult<()> {
    if is_of_another(state, org, key) {
        let message = "belongs to another organization's verified domain";
        return Err(Problem::invalid_field("identifier", message));
    }
    Ok(())
}

/// List resources
///
/// Returns the environment's resources, newest first.
#[utoipa::path(
    get, path = "/v1/resources", tag = "Resources", operation_id = "listResources",
    params(Page),
    responses((status = 200, description = "A page of resources.", body = List<Resource>)),
    security(("api_key" = ["resources:read"])),
)]
async fn list(
    caller: Caller<perm::ResourcesRead>,
    Query(span): Query<Span<ResourceId>>,
) -> ApiResult<Response> {
    let tenant = caller.tenant();
    let public_url = caller.app.public_url.clone();

    caller
        .list(move |state| {
            let page = state.resources.page(&[tenant], span);
            List::of(&span, page, |resource| Resource::new(&resource, state.version, &public_url))
        })
        .await
}

/// Get a resource
///
/// Returns the resource. Fails with 404 `not_found` if the environment has no such resource.
#[utoipa::path(
    get, path = "/v1/resources/{id}", tag = "Resources", operation_id = "getResource",
    responses((status = 200, description = "The resource.", body = Resource)),
    security(("api_key" = ["resources:read"])),
)]
async fn get(
    caller: Caller<perm::ResourcesRead>,
    Id(id): Id<ResourceId>,
) -> ApiResult<Json<Resource>> {
    let resource = caller
        .find(ResourceId::KIND, |state| state.resources.find(caller.tenant(), id).cloned())
        .await?;
    Ok(Json(Resource::new(&resource, caller.version(), &caller.app.public_url)))
}

/// Update a resource
///
/// Updates the fields that the request contains and returns the resource. Changes apply to new
/// tokens, except that a new `identifier` revokes all earlier tokens, grants and approvals for both
/// URLs. Fails with 422 `validation_failed` if the change would break an active rule. If it may
/// weaken one, the response includes `warnings`.
///
/// Changing `name`, `identifier` or `tools` also requires the `policies:write` permission, unless it
/// only hides tools. Changing `agent_id`, or moving a resource that has one, requires `agents:write`.
/// Changing `upstream` requires all permissions in the live environment.
#[utoipa::path(
    patch, path = "/v1/resources/{id}", tag = "Resources", operation_id = "updateResource",
    responses((status = 200, description = "The updated resource.", body = UpdatedResource)),
    security(("api_key" = ["resources:write"])),
)]
async fn update(
    caller: Caller<perm::ResourcesWrite>,
    Id(id): Id<ResourceId>,
    Json(body): Json<PatchResource>,
) -> WriteResult<UpdatedResource> {
    caller.check_unread_responses()?;
    let upstream = match &body.upstream {
        Some(Some(new)) => Some(upstream_settings::seal(&caller.app, id, new)?),
        Some(None) | None => None,
    };
    let caller = caller.at_revision(body.revision);
    let update = body.into_update(id, upstream, caller.view().state.version);
    if let Some(identifier) = &update.identifier {
        check_identifier(&caller.view().state, caller.org(), &identifier.key)?;
    }

    let (completed, warnings) = CheckedWrite::new(&caller).propose_with_warnings(update).await?;
    Ok(Reply::ok(completed.map(|resource| UpdatedResource {
        resource: Resource::new(&resource, caller.version(), &caller.app.public_url),
        warnings,
    })))
}

/// Delete a resource
///
/// Deletes a resource, and revokes its tokens, grants and approvals. Fails with 422
/// `validation_failed` if an active rule or a webhook's filter names it.
#[utoipa::path(
    delete, path = "/v1/resources/{id}", tag = "Resources", operation_id = "deleteResource",
    responses((status = 200, description = "The resource was deleted.", body = Deleted)),
    security(("api_key" = ["resources:write", "policies:write"])),
)]
async fn delete(
    caller: Caller<(perm::ResourcesWrite, perm::PoliciesWrite)>,
    Id(id): Id<ResourceId>,
) -> WriteResult<Deleted> {
    if blocks_deletion(&caller, id).is_some() {
        // The webhook's filter may have just been changed through another node.
        catch_up(&caller.app, caller.client()).await?;
        if let Some(message) = blocks_deletion(&caller, id) {
            return Err(Problem::invalid_field("id", message));
        }
    }

    let delete = protected_resource::DeleteResource(id);
    let completed = CheckedWrite::new(&caller).propose(delete).await?;
    Ok(Deleted::reply(completed, id))
}

fn blocks_deletion<P>(caller: &Caller<P>, id: ResourceId) -> Option<String> {
    let state = &caller.view().state;
    super::webhooks::blocks_deletion(state, state.resources.find(caller.tenant(), id)?)
}

/// Get a resource's public metadata
///
/// Returns the document that tells OAuth clients where to get tokens for the resource (RFC 9728).
/// The resource must serve it at `/.well-known/oauth-protected-resource` followed by its URL's
/// path; a reverse proxy can forward that path to this route. Requires no API key.
#[utoipa::path(
    get, path = "/v1/resources/{id}/metadata", tag = "Resources",
    operation_id = "getResourceMetadata",
    responses((status = 200, description = "The metadata.", body = ResourceMetadata)),
    security(()),
)]
async fn metadata(
    Anyone(client): Anyone,
    AppState(app): AppState<App>,
    Id(id): Id<ResourceId>,
) -> ApiResult<(Stale, [(HeaderName, &'static str); 1], Json<ResourceMetadata>)> {
    let stale = Stale::of(&app);
    let resource = find(&app, client, || {
        let state = &app.views.without_lease().state;
        let resource = state.resources.get(&id).cloned();
        Ok(resource.filter(|resource| state.organizations.is_open(resource.tenant.org)))
    })
    .await?
    .ok_or_else(|| not_found(ResourceId::KIND))?;

    let issuer = app.issuer_of(&app.views.without_lease().state, resource.tenant);
    let headers = [(header::CACHE_CONTROL, "max-age=300")];
    Ok((stale, headers, Json(ResourceMetadata::new(&resource, issuer))))
}
