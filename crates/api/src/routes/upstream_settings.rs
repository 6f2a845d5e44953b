//! Checks a resource's `upstream`, and manages its gateway secret.

use std::sync::Arc;

use authrai_api_base::{
    app::App,
    auth::{Caller, perm},
    extract::{Id, Reply, WriteResult, body_limits::BodyLimit},
    problem::{ApiResult, Problem},
};
use authrai_api_types::{
    Deleted,
    resource::upstream::{GatewaySecret, NewUpstream},
};
use authrai_core::{
    id::ResourceId,
    key_file::Sealed,
    upstream::{OAuthSettings, SetGatewaySecret, Upstream, UpstreamSettings},
};
use authrai_net::outbound::{PrivateHosts, check_url};
use authrai_secrets::{KeyKind, Secret};
use secrecy::ExposeSecret;
use url::{Position, Url};

use crate::endpoint::{Endpoint, Retry, Routes, Urgency, routes};

pub(super) fn router() -> Routes {
    Routes::new()
        .route(
            routes!(create_secret),
            Endpoint::write(Urgency::Urgent, Retry::WithKey)
                .with_body_limit(BodyLimit::CONFIGURATION),
        )
        .route(
            routes!(delete_secret),
            Endpoint::write(Urgency::Urgent, Retry::Safe).with_body_limit(BodyLimit::CONFIGURATION),
        )
}

/// Checks the upstream of resource `id`, and encrypts its client secret.
pub(super) fn seal(app: &App, id: ResourceId, new: &NewUpstream) -> ApiResult<Arc<Upstream>> {
    check_urls(&new.settings, app.trusted_keys.private_hosts())?;

    let client_secret = match (&new.client_secret, &new.client_secret_env) {
        (Some(secret), _) => {
            let key = app.key_file.active()?;
            let owner = new.settings.client_secret_owner(id).associated_data();
            Some(Sealed(key.seal(&owner, secret.expose_secret().as_bytes())))
        }
        (None, Some(variable)) => {
            let message = format!(
                "names {variable}, which is not set, and a new or changed upstream needs its client \
                 secret. Set it for `authrai apply`, or send client_secret"
            );
            return Err(Problem::invalid_field("upstream.client_secret_env", message));
        }
        (None, None) => None,
    };
    Ok(Arc::new(Upstream { settings: new.settings.clone(), client_secret }))
}

/// Checks an upstream's URLs. Its OAuth endpoints must be public or `allowed`.
pub(super) fn check_urls(settings: &UpstreamSettings, allowed: &PrivateHosts) -> ApiResult<()> {
    // Only the gateway connects to this URL, possibly inside its own network.
    check_field("url", &settings.url, &PrivateHosts::All)?;

    let Some(oauth) = &settings.oauth else { return Ok(()) };
    check_field("issuer", &oauth.issuer, &PrivateHosts::All)?;
    check_endpoint("authorization_endpoint", &oauth.authorization_endpoint, allowed)?;
    check_endpoint("token_endpoint", &oauth.token_endpoint, allowed)?;
    if let Some(url) = &oauth.registration_endpoint {
        check_endpoint("registration_endpoint", url, allowed)?;
    }
    Ok(())
}

fn check_field(name: &str, url: &str, allowed: &PrivateHosts) -> ApiResult<Url> {
    let field = format!("upstream.{name}");
    let parsed =
        check_url(url, allowed).map_err(|why| Problem::invalid_field(field.clone(), why))?;

    // The consent page shows the host as it is written, so reject alternative spellings that could
    // disguise it.
    let start = &parsed[..Position::AfterHost];
    if !url.to_ascii_lowercase().starts_with(start) {
        return Err(Problem::invalid_field(
            field,
            format!("must start with {start}, the standard spelling of its host"),
        ));
    }
    Ok(parsed)
}

/// Like [`check_field`], but also rejects reserved query parameters. The upstream server might use
/// their values instead of the ones that this node sends.
fn check_endpoint(name: &str, url: &str, allowed: &PrivateHosts) -> ApiResult<()> {
    for (parameter, _) in check_field(name, url, allowed)?.query_pairs() {
        if OAuthSettings::is_reserved(&parameter) {
            let message = format!("has {parameter} in its query, which is reserved; remove it");
            return Err(Problem::invalid_field(format!("upstream.{name}"), message));
        }
    }
    Ok(())
}

/// Create a gateway secret
///
/// Creates the secret with which the resource's gateway exchanges a caller's token for that person's
/// upstream token. It appears only in this response and is valid for nothing else. The resource's
/// previous secret stops working immediately.
///
/// Requires all permissions in the live environment.
#[utoipa::path(
    post, path = "/v1/resources/{id}/gateway-secret", tag = "Resources",
    operation_id = "createGatewaySecret",
    responses((status = 201, description = "The new secret.", body = GatewaySecret)),
    security(("api_key" = ["*"])),
)]
async fn create_secret(
    caller: Caller<perm::All>,
    Id(id): Id<ResourceId>,
) -> WriteResult<GatewaySecret> {
    let secret = Secret::mint(KeyKind::Gateway);
    let command = SetGatewaySecret { id, secret_hash: Some(secret.hash()) };

    let context = caller.idempotent_context();
    let completed = caller.app.requests.propose_with_secret(context, command, &secret).await?;
    Ok(Reply::created(completed.map(GatewaySecret::from)))
}

/// Delete a gateway secret
///
/// Deletes a resource's gateway secret, so that its gateway gets no more upstream tokens. People's
/// accounts stay connected.
///
/// Requires all permissions in the live environment.
#[utoipa::path(
    delete, path = "/v1/resources/{id}/gateway-secret", tag = "Resources",
    operation_id = "deleteGatewaySecret",
    responses((status = 200, description = "The gateway secret was deleted.", body = Deleted)),
    security(("api_key" = ["*"])),
)]
async fn delete_secret(caller: Caller<perm::All>, Id(id): Id<ResourceId>) -> WriteResult<Deleted> {
    Ok(Deleted::reply(caller.propose(SetGatewaySecret { id, secret_hash: None }).await?, id))
}
