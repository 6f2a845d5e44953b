//! Plans a resource's `upstream`.

use std::sync::Arc;

use authrai_api_base::{app::App, problem::ApiResult};
use authrai_api_types::resource::upstream::NewUpstream;
use authrai_core::{Permissions, id::ResourceId, key_file::Sealed, upstream::Upstream};
use authrai_net::outbound::PrivateHosts;
use secrecy::ExposeSecret;
use sha2::{Digest, Sha256};

use super::planner::Planner;
use crate::routes::upstream_settings::{check_urls, seal};

/// Returns the upstream to use in the command for the entry at `path`. The result includes a client
/// secret only if the stored secret must be replaced.
pub(super) fn plan(
    planner: &mut Planner,
    path: &str,
    id: ResourceId,
    new: &NewUpstream,
) -> ApiResult<Arc<Upstream>> {
    let Some(app) = planner.app.clone() else { return check_offline(new) };

    let old = planner.before.resources.get(&id).and_then(|resource| resource.upstream.as_ref());
    if !old.is_some_and(|old| is_unchanged(&app, id, old, new)) {
        return seal(&app, id, new);
    }

    if new.client_secret.is_none() && old.is_some_and(|old| old.client_secret.is_some()) {
        planner.keep_marks(path);
    }
    if new.client_secret.is_none()
        && let Some(variable) = &new.client_secret_env
    {
        planner.skip_secret(
            path,
            "client secret",
            Some(variable.as_str()),
            Permissions::administrative(),
        );
    }
    Ok(Arc::new(Upstream { settings: new.settings.clone(), client_secret: None }))
}

/// Runs the checks that need no node. An offline plan never reads the client secret, so it stores a
/// placeholder.
fn check_offline(new: &NewUpstream) -> ApiResult<Arc<Upstream>> {
    check_urls(&new.settings, &PrivateHosts::All)?;

    let has_secret = new.client_secret.is_some() || new.client_secret_env.is_some();
    let client_secret = has_secret.then(Sealed::default);
    Ok(Arc::new(Upstream { settings: new.settings.clone(), client_secret }))
}

fn is_unchanged(app: &App, id: ResourceId, old: &Upstream, new: &NewUpstream) -> bool {
    if old.settings != new.settings {
        return false;
    }

    match (&old.client_secret, &new.client_secret) {
        (Some(Sealed(sealed)), Some(secret)) => {
            let owner = old.settings.client_secret_owner(id).associated_data();
            // Compare hashes, so that the time taken reveals nothing about the secret.
            app.key_file.open(&owner, sealed).is_ok_and(|stored| {
                Sha256::digest(stored.as_slice()) == Sha256::digest(secret.expose_secret())
            })
        }
        (Some(_), None) => true,
        (None, Some(_)) => false,
        (None, None) => new.client_secret_env.is_none(),
    }
}
