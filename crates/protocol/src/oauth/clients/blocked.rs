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
    let wanted = recipient(redirect_uri)?;
    let is_wanted = |uri: &String| recipient(uri).as_ref() == Some(&wanted);
    state.agents.blocked_hosts(tenant).find(|host| {
        let mut known = host.client.redirect_uris.iter().chain(&host.document_redirects).peekable();
        match known.peek() {
            Some(_) => known.any(is_wanted),
            // The host was blocked before anyone connected it.
            None => host.client.metadata_url.iter().any(is_wanted),
        }
    })
}

/// Identifies who receives a code at `uri`: a website or an app. All local programs share loopback,
/// so only the path tells them apart.
fn recipient(uri: &str) -> Option<String> {
    let url = Url::parse(uri).ok()?;
    let path = if is_native_app_loopback(&url) { url.path().trim_end_matches('/') } else { "" };
    let (host, path) =
        (url.host_str().unwrap_or_default(), percent_decode_str(path).decode_utf8_lossy());
    Some(format!("{}://{host}{path}", url.scheme()).to_lowercase())
}
