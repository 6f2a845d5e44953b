//! Recognizes a revoked or paused host by its redirect URI. A host can choose a new `client_id` at
//! will, but it needs its own address to receive a code.

use std::sync::Arc;

use authrai_core::{State, agent::Agent, id::Tenant};
use percent_encoding::percent_decode_str;
use url::Url;

use super::plain_url::is_native_app_loopback;

/// Returns the agent of the blocked host that receives codes at `redirect_uri`.
pub fn blocked_host<'a>(
    state: &'a State,
    tenant: Tenant,
    redirect_uri: &str,
) -> Option<&'a Arc<Agent>> {
    let target = recipient(redirect_uri)?;
    state.agents.blocked_hosts(tenant).find(|host| {
        let client = &host.client;
        if client.redirect_uris.is_empty() && host.document_redirects.is_empty() {
            // The host was blocked before anyone connected it, so it has no known redirect URIs.
            // Compare its metadata URL instead.
            return client.metadata_url.as_deref().and_then(recipient).as_ref() == Some(&target);
        }

        client
            .redirect_uris
            .iter()
            .chain(&host.document_redirects)
            .any(|uri| recipient(uri).as_ref() == Some(&target))
    })
}

/// Identifies who receives a code at `uri`: a website or an app. All local programs share loopback,
/// so only the path tells them apart.
fn recipient(uri: &str) -> Option<String> {
    let url = Url::parse(uri).ok()?;
    let path = if is_native_app_loopback(&url) { url.path().trim_end_matches('/') } else { "" };
    let path = percent_decode_str(path).decode_utf8_lossy();
    let host = url.host_str().unwrap_or_default();
    Some(format!("{}://{host}{path}", url.scheme()).to_lowercase())
}
