//! A tenant's allowlists for client metadata documents and for registered clients' redirect URIs.
//!
//! Each entry is a URL, and allows any URL with the same origin whose path starts with the entry's
//! segments. Entries for known MCP hosts are stricter, because their sites also serve user-created
//! pages.

use authrai_core::{
    agent::Agent, grant::GrantClient, limits::REDIRECT_URIS_MAX, organization::Clients,
};
use url::Url;

use super::{
    plain_url::{is_native_app_loopback, plain_url},
    redirect::{Redirect, redirect_url},
};

/// The prefix of every registered client's id.
pub const REGISTERED_PREFIX: &str = "dcr_";

/// The wildcard entry, which allows every document.
pub const ANY_DOCUMENT: &str = "*";

/// The metadata documents of Claude.ai, Claude Code, ChatGPT with Codex, and VS Code.
const KNOWN_DOCUMENTS: [&str; 4] = [
    "https://claude.ai/oauth/mcp-oauth-client-metadata",
    "https://claude.ai/oauth/claude-code-client-metadata",
    "https://chatgpt.com/oauth/",
    "https://vscode.dev/oauth/client-metadata.json",
];

/// Loopback, and the redirect URIs of Claude.ai, ChatGPT, VS Code and Cursor.
pub(super) const KNOWN_REDIRECTS: [&str; 9] = [
    "http://127.0.0.1/",
    "http://[::1]/",
    "http://localhost/",
    "https://claude.ai/api/mcp/auth_callback",
    "https://chatgpt.com/connector_platform_oauth_redirect",
    "https://chatgpt.com/connector/oauth/",
    "https://vscode.dev/redirect",
    "cursor://anysphere.cursor-mcp/oauth/callback",
    "https://www.cursor.com/agents/mcp/oauth/callback",
];

/// A tenant's `clients` setting, with defaults filled in for the lists it has not set.
pub struct AllowedClients {
    pub documents: Vec<String>,
    pub dynamic_registration: bool,
    pub redirects: Vec<String>,
}

impl AllowedClients {
    /// Fills in the defaults. With `any_document`, the default allows every document.
    pub fn of(chosen: &Clients, any_document: bool) -> Self {
        let default_documents: &[&str] =
            if any_document { &[ANY_DOCUMENT] } else { &KNOWN_DOCUMENTS };
        Self {
            documents: list_or_default(chosen.documents.as_deref(), default_documents),
            dynamic_registration: chosen.dynamic_registration,
            redirects: list_or_default(chosen.redirects.as_deref(), &KNOWN_REDIRECTS),
        }
    }

    /// Returns whether the setting still allows a grant's client, which acts as `agent`.
    pub fn allows(&self, client: &GrantClient, agent: &Agent) -> bool {
        if client.id.starts_with(REGISTERED_PREFIX) {
            return self.dynamic_registration && is_allowed(&self.redirects, &client.redirect_uri);
        }

        // An agent's own redirect URIs override the allowlists.
        match agent.client.redirect_uris.as_slice() {
            [] => {
                client.id.contains(':')
                    && is_allowed(&self.documents, &client.id)
                    && may_be_from_document(&client.redirect_uri, agent)
            }
            registered => Redirect::among(registered, &client.redirect_uri).is_some(),
        }
    }
}

fn list_or_default(list: Option<&[String]>, default: &[&str]) -> Vec<String> {
    match list {
        Some(list) => list.to_vec(),
        None => default.iter().map(|&entry| entry.to_owned()).collect(),
    }
}

/// Whether `redirect_uri` may have come from the client's metadata document, rather than from a
/// list of redirect URIs that has since been removed from the agent. The agent stores only the
/// document's newest URIs. If that storage is full, older URIs may have been dropped, so any URI is
/// accepted.
fn may_be_from_document(redirect_uri: &str, agent: &Agent) -> bool {
    let seen = &agent.document_redirects;
    seen.len() == REDIRECT_URIS_MAX || Redirect::among(seen, redirect_uri).is_some()
}

/// Checks that a URL is a valid entry.
///
/// # Errors
///
/// The error completes a sentence that starts with the entry's name.
pub fn check_entry(text: &str) -> Result<(), String> {
    match redirect_url(text)?.query() {
        Some(_) => Err("must not have a query: only the origin and the path are compared".into()),
        None => Ok(()),
    }
}

/// Returns whether any entry allows the URL.
pub fn is_allowed(entries: &[impl AsRef<str>], text: &str) -> bool {
    let Ok(url) = plain_url(text) else { return false };
    entries.iter().map(AsRef::as_ref).any(|entry| {
        entry == ANY_DOCUMENT || Url::parse(entry).is_ok_and(|entry| covers(&entry, &url))
    })
}

fn covers(entry: &Url, url: &Url) -> bool {
    let mut segments = url.path().split('/');
    (entry.scheme(), entry.host()) == (url.scheme(), url.host())
        && (entry.port() == url.port() || is_native_app_loopback(entry))
        && entry
            .path()
            .trim_end_matches('/')
            .split('/')
            .all(|segment| segments.next() == Some(segment))
        && fits_known_host(entry, url)
}

/// Restricts a known host's entry to its exact endpoint. A callback must not have a query, because
/// a query could be used to forward the code elsewhere. If a callback entry ends with a slash, the
/// URL must add exactly one path segment, which holds an id.
fn fits_known_host(entry: &Url, url: &Url) -> bool {
    let rest = url.path().strip_prefix(entry.path());
    let is_folder = entry.path().ends_with('/');

    if KNOWN_REDIRECTS.contains(&entry.as_str()) && !is_native_app_loopback(entry) {
        return url.query().is_none()
            && if is_folder { rest.is_some_and(is_id) } else { rest == Some("") };
    }
    !KNOWN_DOCUMENTS.contains(&entry.as_str()) || is_folder || rest == Some("")
}

fn is_id(segment: &str) -> bool {
    !segment.is_empty()
        && segment.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_known_hosts_are_allowed_by_default() {
        for entry in KNOWN_DOCUMENTS.into_iter().chain(KNOWN_REDIRECTS) {
            assert_eq!(check_entry(entry), Ok(()), "{entry}");
        }
        for document in [
            "https://claude.ai/oauth/mcp-oauth-client-metadata",
            "https://claude.ai/oauth/claude-code-client-metadata",
            "https://chatgpt.com/oauth/client.json",
            "https://chatgpt.com/oauth/codex/a1/client.json?token_endpoint_auth_method=none",
            "https://vscode.dev/oauth/client-metadata.json",
        ] {
            assert!(is_allowed(&KNOWN_DOCUMENTS, document), "{document}");
        }
        for redirect in [
            "https://claude.ai/api/mcp/auth_callback",
            "http://localhost:53124/callback",
            "https://chatgpt.com/connector_platform_oauth_redirect",
            "https://chatgpt.com/connector/oauth/Ab3-x_9",
            "http://127.0.0.1:33418/",
            "http://127.0.0.1:33418",
            "http://[::1]:6274/oauth/callback",
            "https://vscode.dev/redirect",
            "cursor://anysphere.cursor-mcp/oauth/callback",
            "https://www.cursor.com/agents/mcp/oauth/callback",
        ] {
            assert!(is_allowed(&KNOWN_REDIRECTS, redirect), "{redirect}");
        }
    }

    #[test]
    fn the_defaults_allow_only_the_endpoints_of_known_hosts() {
        for redirect in [
            "https://chatgpt.com/",
            "https://chatgpt.com/share/x",
            "https://chatgpt.com/connector/oauth",
            "https://chatgpt.com/connector/oauth/",
            "https://chatgpt.com/connector/oauth/a/b",
            "https://chatgpt.com/connector/oauth/a?next=/share/x",
            "https://claude.ai/api/mcp/auth_callback/x",
            "https://vscode.dev/redirect?url=https://evil.example",
            "cursor://anysphere.cursor-mcp/oauth/callback/x",
        ] {
            assert!(!is_allowed(&KNOWN_REDIRECTS, redirect), "{redirect}");
        }
        for document in
            ["https://chatgpt.com/share/x", "https://vscode.dev/oauth/client-metadata.json/x"]
        {
            assert!(!is_allowed(&KNOWN_DOCUMENTS, document), "{document}");
        }
    }

    #[test]
    fn entries_match_by_origin_and_segments_not_by_string_prefix() {
        for entry in ["https://a.example/apps", "https://A.example:443/apps/"] {
            for text in ["https://a.example/apps", "https://a.example/apps/one.json"] {
                assert!(is_allowed(&[entry], text), "{entry} {text}");
            }
            for text in [
                "https://a.example/",
                "https://a.example/apps-of-others/x",
                "https://a.example/Apps/x",
                "https://a.example//apps/x",
                "https://a.example/apps/../uploads/x",
                "https://a.example/apps/%2e%2e/uploads/x",
                "https://a.example/apps/..%2Fuploads/x",
                "https://a.example:8443/apps/x",
                "http://a.example/apps/x",
                "https://a.example./apps/x",
                "https://b.a.example/apps/x",
                "https://a.example.evil.example/apps/x",
                "https://a.example@evil.example/apps/x",
                "https://evil.example/?https://a.example/apps/x",
            ] {
                assert!(!is_allowed(&[entry], text), "{entry} {text}");
            }
        }
        assert!(!is_allowed(&KNOWN_REDIRECTS, "cursor://other.extension/oauth/callback"));
        assert!(!is_allowed(&KNOWN_REDIRECTS, "other://anysphere.cursor-mcp/oauth/callback"));
        assert!(is_allowed(&[ANY_DOCUMENT], "https://a.example/x"));
    }
}
