//! Requests to an upstream and its authorization server, neither of which is trusted.

use std::{path::PathBuf, time::Duration};

use authrai_cli::{Exit, Failure};
use authrai_gateway::{
    config::{Config, UpstreamConfig, is_loopback},
    http_client,
};
use authrai_net::outbound::{PrivateHosts, check_url, fault};
use authrai_text::untrusted;
use reqwest::{
    Method, RequestBuilder, StatusCode,
    header::{ACCEPT, USER_AGENT},
};
use serde_json::Value;
use url::Url;

use crate::config_text::invalid;

const TIMEOUT: Duration = Duration::from_secs(20);
const BODY_MAX_BYTES: usize = 256 * 1024;
const QUOTE_MAX_CHARS: usize = 300;

pub struct Remote<'a> {
    pub name: &'a str,
    pub upstream: &'a UpstreamConfig,
    pub url: Url,
    ca_file: Option<PathBuf>,
}

impl<'a> Remote<'a> {
    pub fn new(config: &'a Config, name: &'a str) -> Result<Self, Failure> {
        let upstream = &config.upstreams[name];
        let url = upstream
            .plain_url()
            .and_then(|url| Url::parse(url).ok())
            .filter(|url| url.has_host() && !url.authority().contains('@'))
            .ok_or_else(|| {
                failed("url must begin with https://, and have no user or password".to_owned())
            })?;

        let ca_file = upstream.ca_file.as_ref().map(|file| config.folder().join(file));
        Ok(Self { name, upstream, url, ca_file })
    }

    /// Parses and validates a URL that the upstream supplied. An upstream on a public address is
    /// not allowed to point to a private one.
    pub fn endpoint(&self, what: &str, text: &str) -> Result<Url, Failure> {
        let url = Url::parse(text).ok().filter(|url| {
            let is_secure = if is_loopback(url) {
                is_loopback(&self.url) && matches!(url.scheme(), "http" | "https")
            } else {
                url.scheme() == "https" && (is_public(url) || !is_public(&self.url))
            };
            is_secure && !url.authority().contains('@') && url.fragment().is_none()
        });

        url.ok_or_else(|| {
            failed(format!(
                "the {what} of {} is {}, but signing in needs a public https URL without a user or \
                 fragment",
                self.name,
                quote(text)
            ))
        })
    }

    pub fn request(&self, method: Method, url: &Url) -> Result<RequestBuilder, Failure> {
        let client = http_client(url, self.ca_file.as_deref()).map_err(invalid)?;
        let request = client.request(method, url.clone());
        Ok(request.timeout(TIMEOUT).header(USER_AGENT, "authrai-gateway"))
    }
}

/// Sends a request to `url`, and returns the status and JSON body. Any other body is returned as
/// null.
pub async fn exchange(url: &Url, request: RequestBuilder) -> Result<(StatusCode, Value), Failure> {
    let mut response = request
        .header(ACCEPT, "application/json")
        .send()
        .await
        .map_err(|error| no_response(url, &error))?;

    let mut body = Vec::new();
    while body.len() <= BODY_MAX_BYTES
        && let Some(chunk) = response.chunk().await.map_err(|error| no_response(url, &error))?
    {
        body.extend_from_slice(&chunk);
    }
    Ok((response.status(), serde_json::from_slice(&body).unwrap_or_default()))
}

pub fn no_response(url: &Url, error: &reqwest::Error) -> Failure {
    failed(format!(
        "no response from {}: {}. Check that this machine can reach it, and trusts its certificate \
         (--upstream-ca-file)",
        url.origin().ascii_serialization(),
        fault::cause(fault::of(error))
    ))
}

/// Returns the code and description of an OAuth error.
pub fn reason(error: &Value) -> String {
    let members = ["error", "error_description"];
    let parts: Vec<_> = members.into_iter().filter_map(|member| error[member].as_str()).collect();
    if parts.is_empty() { "no reason given".to_owned() } else { parts.join(": ") }
}

pub fn quote(text: &str) -> String {
    untrusted::quoted(&untrusted::shortened(text, QUOTE_MAX_CHARS))
}

pub fn failed(message: String) -> Failure {
    Failure::new(Exit::Config, message)
}

/// Returns whether the URL's host looks public, without resolving it. A public name could resolve
/// to a private address, but the server there would still need a valid certificate for that name.
fn is_public(url: &Url) -> bool {
    check_url(url.as_str(), &PrivateHosts::none()).is_ok()
}
