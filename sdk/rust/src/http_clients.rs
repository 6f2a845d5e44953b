//! HTTP client setup: TLS, proxies, and when plain HTTP is allowed.

use std::{fmt::Display, path::Path, sync::Arc};

use reqwest::{Client, redirect::Policy};
use rustls::{
    ClientConfig,
    crypto::{CryptoProvider, aws_lc_rs},
    pki_types::{
        CertificateDer,
        pem::{self, PemObject},
    },
};
use rustls_platform_verifier::Verifier;
use url::{Host, Url};

use crate::{error::Error, text::decode};

/// A transport's HTTP clients.
#[derive(Clone)]
pub(crate) struct Clients {
    /// The client for loopback addresses. It bypasses proxies, so that plaintext never leaves this
    /// machine.
    loopback: Client,
    remote: Client,
}

impl Clients {
    /// Creates clients that do not follow redirects, and that trust the system roots plus
    /// `ca_file`.
    pub fn new(ca_file: Option<&Path>) -> Result<Self, Error> {
        let extra_roots = match ca_file {
            Some(path) => certificates(path)?,
            None => Vec::new(),
        };
        let tls = tls(extra_roots)?;

        let builder =
            || Client::builder().redirect(Policy::none()).tls_backend_preconfigured(tls.clone());
        Ok(Self {
            loopback: builder().no_proxy().build().map_err(no_tls)?,
            remote: builder().build().map_err(no_tls)?,
        })
    }

    /// Uses the caller's client for every server.
    pub fn given(client: Client) -> Self {
        Self { loopback: client.clone(), remote: client }
    }

    pub fn of(&self, url: &Url) -> &Client {
        if is_loopback(url) { &self.loopback } else { &self.remote }
    }
}

/// Sets up TLS without installing a process-wide crypto provider, because choosing that provider is
/// up to the application.
fn tls(roots: Vec<CertificateDer<'static>>) -> Result<ClientConfig, Error> {
    let provider = CryptoProvider::get_default()
        .cloned()
        .unwrap_or_else(|| Arc::new(aws_lc_rs::default_provider()));
    let verifier = Verifier::new_with_extra_roots(roots, provider.clone()).map_err(no_tls)?;

    let mut config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(no_tls)?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier))
        .with_no_client_auth();
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    Ok(config)
}

fn no_tls(error: impl Display) -> Error {
    Error::configuration(format!(
        "cannot set up TLS: {error}. Install the system CA certificates, or set AUTHRAI_CA_FILE"
    ))
}

fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, Error> {
    let pem = std::fs::read(path).and_then(|bytes| decode(&bytes)).map_err(pem::Error::Io);
    let parsed: Result<Vec<_>, _> =
        pem.and_then(|pem| CertificateDer::pem_slice_iter(pem.as_bytes()).collect());
    let why = match parsed {
        Ok(certificates) if !certificates.is_empty() => return Ok(certificates),
        Ok(_) => "it contains no PEM certificate".to_owned(),
        Err(error) => error.to_string(),
    };
    Err(Error::configuration(format!("cannot use the CA file {}: {why}", path.display())))
}

/// Returns whether a URL's host is `localhost` or a loopback address, so that requests to it stay
/// on this machine. `*.localhost` does not count, because some resolvers send it to DNS.
pub fn is_loopback(url: &Url) -> bool {
    match url.host() {
        Some(Host::Domain(name)) => name == "localhost",
        Some(Host::Ipv4(ip)) => ip.is_loopback(),
        Some(Host::Ipv6(ip)) => ip.is_loopback(),
        None => false,
    }
}

/// Parses the URL of a server that will receive secrets. Errors refer to the server as `what`. They
/// never echo the input, in case it is a key that was put in the wrong variable.
pub(crate) fn parse_url(what: &str, text: &str, allow_http: bool) -> Result<Url, Error> {
    check_url(text, allow_http)
        .map_err(|why| Error::configuration(format!("the URL of {what} {why}")))
}

fn check_url(text: &str, allow_http: bool) -> Result<Url, String> {
    if !text.starts_with("http://") && !text.starts_with("https://") {
        return Err("must begin with http:// or https://".to_owned());
    }

    let url = Url::parse(text).map_err(|error| format!("is not valid: {error}"))?;
    if text.contains(['?', '#']) || url.authority().contains('@') {
        return Err("must have no user, query or fragment".to_owned());
    }
    if url.scheme() == "http" && !allow_http && !is_loopback(&url) {
        let why = "would send secrets over the network in plain text. Use https, or set allow_http";
        return Err(why.to_owned());
    }

    Ok(url)
}

/// Returns whether `url` has the same origin as `resource`, and a path at or below it.
pub(crate) fn belongs_to(url: &Url, resource: &Url) -> bool {
    if url.origin() != resource.origin() {
        return false;
    }
    let Some(rest) = url.path().strip_prefix(resource.path().trim_end_matches('/')) else {
        return false;
    };

    // Some servers decode a path before resolving dot segments.
    let rest = rest
        .to_ascii_lowercase()
        .replace("%25", "%")
        .replace("%2e", ".")
        .replace("%2f", "/")
        .replace("%5c", "/");
    let has_traversal = rest.split(['/', ';']).any(|segment| segment == "..");
    rest.is_empty() || (rest.starts_with('/') && !has_traversal)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_travel_in_plain_text_only_on_loopback() {
        for good in ["https://a.example", "http://localhost:1", "http://127.0.0.2", "http://[::1]"]
        {
            assert!(parse_url("x", good, false).is_ok(), "{good}");
        }
        for bad in [
            "",
            "hunter2",
            "http://a.example",
            "http://localhost.a.example",
            "https://u:hunter2@a.example",
            "https://a.example?hunter2",
        ] {
            let error = parse_url("x", bad, false).unwrap_err();
            assert!(!format!("{error:?}").contains("hunter2"), "{error}");
        }
        assert!(parse_url("x", "http://a.example", true).is_ok());
    }

    #[test]
    fn a_resource_is_bounded_by_its_origin_and_path() {
        let resource = "https://a.example/mcp".parse().unwrap();
        for (url, belongs) in [
            ("https://a.example/mcp", true),
            ("https://A.example:443/mcp/x%2Fy?z", true),
            ("https://a.example/mcp-of-others", false),
            ("https://a.example/mcp/../admin", false),
            ("https://a.example/mcp/%2E.%2Fadmin", false),
            ("https://a.example/mcp/%252e%252e%252fadmin", false),
            ("https://a.example:8443/mcp", false),
            ("http://a.example/mcp", false),
            ("https://a.example@b.example/mcp", false),
        ] {
            assert_eq!(belongs_to(&url.parse().unwrap(), &resource), belongs, "{url}");
        }
    }
}
