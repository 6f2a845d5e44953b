//! Fetches small JSON documents from URLs that tenants choose.

use std::{sync::Arc, time::Duration};

use reqwest::{Client, header};
use serde_json::Value;

use super::{Guard, check_url, guarded_client};
use crate::{json, limits};

/// Why a document was not fetched.
#[derive(Debug, thiserror::Error)]
pub enum FetchError {
    /// The URL leads to a private address, or is not https.
    #[error("the URL {0}")]
    Url(String),
    /// There was no complete answer within [`limits::FETCH_TIMEOUT_S`].
    #[error("there was no answer in time: {0}")]
    Unreachable(#[from] reqwest::Error),
    /// The server answered with this status.
    #[error("the server answered with the status {0}")]
    Status(u16),
    /// The document is too long, or not JSON.
    #[error("the answer is not a JSON document of at most {} bytes", limits::FETCHED_MAX_BYTES)]
    Document,
}

/// A document.
#[derive(Debug)]
pub struct Fetched {
    /// The document.
    pub document: Value,
    /// The seconds for which the server allows to keep it, if it says so (RFC 9111, section 5.2.2.1).
    pub max_age_s: Option<u64>,
}

/// Fetches documents. Clones share their connections.
#[derive(Clone)]
pub struct Fetcher {
    client: Client,
    allow_private: bool,
}

impl Fetcher {
    /// Creates a fetcher that only connects to addresses that `guard` allows.
    ///
    /// # Errors
    ///
    /// If TLS cannot be set up.
    pub fn new(guard: Guard) -> Result<Self, reqwest::Error> {
        let allow_private = guard.allows_private();
        let timeout = Duration::from_secs(limits::FETCH_TIMEOUT_S);
        let client =
            guarded_client(&Arc::new(guard), timeout, |client| client.pool_max_idle_per_host(0))?;
        Ok(Self { client, allow_private })
    }

    /// Returns whether private addresses and http URLs are allowed.
    pub fn allows_private(&self) -> bool {
        self.allow_private
    }

    /// Fetches the document at `url`.
    ///
    /// # Errors
    ///
    /// [`FetchError`] if there is no usable one.
    pub async fn get(&self, url: &str) -> Result<Fetched, FetchError> {
        // An IP address in the URL is never resolved, so the guard does not see it.
        let url = check_url(url, self.allow_private).map_err(FetchError::Url)?;
        let request = self.client.get(url).header(header::ACCEPT, "application/json");
        let mut response = request.send().await?;
        if response.status() != 200 {
            return Err(FetchError::Status(response.status().as_u16()));
        }
        let cache_control = response.headers().get(header::CACHE_CONTROL);
        let max_age_s = cache_control.and_then(|value| max_age_s(value.to_str().ok()?));
        let mut body = Vec::new();
        while let Some(chunk) = response.chunk().await? {
            body.extend_from_slice(&chunk);
            if body.len() > limits::FETCHED_MAX_BYTES {
                return Err(FetchError::Document);
            }
        }
        let document =
            json::parse(&body, limits::FETCHED_JSON).map_err(|_| FetchError::Document)?;
        Ok(Fetched { document, max_age_s })
    }
}

/// Returns the seconds for which a `Cache-Control` header allows to use a document without another fetch.
fn max_age_s(cache_control: &str) -> Option<u64> {
    let cache_control = cache_control.to_ascii_lowercase();
    let ages = cache_control.split(',').filter_map(|directive| match directive.trim() {
        "no-cache" | "no-store" => Some(0),
        other => other.strip_prefix("max-age=")?.parse().ok(),
    });
    ages.min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_strictest_directive_limits_the_age_of_a_document() {
        for (header, expected) in [
            ("public, Max-Age=300", Some(300)),
            ("max-age=86400, no-cache", Some(0)),
            ("no-store", Some(0)),
            ("public, max-age=x", None),
        ] {
            assert_eq!(max_age_s(header), expected, "{header}");
        }
    }
}
