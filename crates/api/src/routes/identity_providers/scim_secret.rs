//! Routes for the secret that an identity provider uses to call its SCIM service.

use authrai_api_base::{
    auth::{Caller, perm},
    extract::{Id, Reply, WriteResult},
    schema,
};
use authrai_api_types::{Deleted, identity_provider::scim_secret::ScimSecret};
use authrai_core::{id::ProviderId, identity_provider::SetScimSecret};
use authrai_secrets::{KeyKind, Secret};

use crate::endpoint::{Endpoint, Retry, Routes, Urgency, routes};

pub(crate) fn router() -> Routes {
    Routes::new()
        .route(routes!(create), Endpoint::write(Urgency::Urgent, Retry::WithKey))
        .route(routes!(delete), Endpoint::write(Urgency::Urgent, Retry::Safe))
}

/// Create a SCIM secret
///
/// Creates the secret that an identity provider uses to deprovision people over SCIM, and returns
/// it with the SCIM URL. The secret appears only in this response and is valid only for SCIM. The
/// provider's previous secret stops working immediately.
///
/// Requires all permissions in the live environment.
#[utoipa::path(
    post, path = "/v1/identity-providers/{id}/scim-secret", tag = "Identity Providers",
    operation_id = "createScimSecret",
    params(("id" = schema::ProviderId, Path, description = "The provider's ID.")),
    responses((status = 201, description = "The new secret.", body = ScimSecret)),
    security(("api_key" = ["*"])),
)]
async fn create(caller: Caller<perm::All>, Id(id): Id<ProviderId>) -> WriteResult<ScimSecret> {
    let app = &caller.app;
    let secret = Secret::mint(KeyKind::Scim);
    let command = SetScimSecret { id, secret_hash: Some(secret.hash()) };
    let context = caller.idempotent_context();
    let completed = app.requests.propose_with_secret(context, command, &secret).await?;
    Ok(Reply::created(completed.map(|created| ScimSecret::new(&created, &app.public_url))))
}

/// Delete a SCIM secret
///
/// Deletes an identity provider's SCIM secret, so it can no longer deprovision people. Its SCIM
/// users and the suspensions it caused remain.
///
/// Requires all permissions in the live environment.
#[utoipa::path(
    delete, path = "/v1/identity-providers/{id}/scim-secret", tag = "Identity Providers",
    operation_id = "deleteScimSecret",
    params(("id" = schema::ProviderId, Path, description = "The provider's ID.")),
    responses((status = 200, description = "The SCIM secret was deleted.", body = Deleted)),
    security(("api_key" = ["*"])),
)]
async fn delete(caller: Caller<perm::All>, Id(id): Id<ProviderId>) -> WriteResult<Deleted> {
    Ok(Deleted::reply(caller.propose(SetScimSecret { id, secret_hash: None }).await?, id))
}
