//! Operator settings for all outbound requests: trusted CAs and the proxy.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use hyper_util::client::proxy::matcher::Matcher;
use reqwest::{NoProxy, Proxy};
use rustls::{
    ClientConfig, RootCertStore,
    pki_types::{CertificateDer, pem::PemObject},
};
use rustls_platform_verifier::Verifier;
use secrecy::{ExposeSecret, SecretString};
use tracing::warn;
use url::Url;

/// Settings for all outbound requests.
#[derive(Debug, Clone, Default)]
pub struct NetworkOptions {
    /// A PEM file with CAs to trust in addition to the system's.
    pub ca_file: Option<PathBuf>,
    /// The URL of an HTTP proxy, which may include credentials.
    pub proxy: Option<SecretString>,
    /// Hosts that bypass the proxy, in the syntax of `NO_PROXY`.
    pub no_proxy: Vec<String>,
}

/// `outbound.ca_file` cannot be used.
#[derive(Debug, thiserror::Error)]
#[error(
    "outbound.ca_file: cannot use {}: {why}. The file must contain CA certificates in PEM format",
    path.display()
)]
pub struct CaFileError {
    path: PathBuf,
    why: String,
}

/// The trusted CAs and the proxy. Shared between clones.
#[derive(Clone)]
pub struct Network {
    pub(super) tls: Arc<ClientConfig>,
    pub(super) proxy: Option<Proxy>,
    /// The same proxy, restricted to https URLs that do not match `outbound.no_proxy`.
    pub(super) https_proxy: Option<Proxy>,
    /// Decides which URLs use the proxy.
    matcher: Arc<Matcher>,
}

impl Network {
    /// Loads the system CAs and the configured ones. Environment variables such as `HTTPS_PROXY`
    /// are ignored.
    ///
    /// # Errors
    ///
    /// Fails if the configured file has no usable certificates.
    pub fn new(options: &NetworkOptions) -> Result<Self, CaFileError> {
        let extra_cas = match &options.ca_file {
            Some(path) => read_cas(path)?,
            None => Vec::new(),
        };
        let verifier =
            Verifier::new_with_extra_roots(extra_cas, Arc::new(crate::crypto_provider()));
        if let Err(error) = &verifier {
            warn!(
                %error,
                "this machine has no CA certificates, so requests to https URLs will fail: install the \
                 package ca-certificates and restart the node"
            );
        }

        let proxy_url = options.proxy.as_ref().map(ExposeSecret::expose_secret);
        let no_proxy = options.no_proxy.join(",");
        let matcher = Matcher::builder()
            .all(proxy_url.unwrap_or_default().to_owned())
            .no(no_proxy.clone())
            .build_lossy();

        // Parsing cannot fail, because the URL was validated when the configuration was loaded.
        let https_proxy = proxy_url
            .and_then(|url| Proxy::https(url).ok())
            .map(|proxy| proxy.no_proxy(NoProxy::from_string(&no_proxy)));
        let proxy = proxy_url.and_then(|url| Proxy::all(url).ok());
        Ok(Self { tls: tls(verifier.ok()), proxy, https_proxy, matcher: Arc::new(matcher) })
    }

    /// Returns whether requests to `url` go through the proxy.
    pub(super) fn is_behind_proxy(&self, url: &Url) -> bool {
        url.as_str().parse().is_ok_and(|uri| self.matcher.intercept(&uri).is_some())
    }
}

/// Builds a client's TLS configuration. Without a verifier, no certificate is trusted.
fn tls(verifier: Option<Verifier>) -> Arc<ClientConfig> {
    let builder = ClientConfig::builder_with_provider(Arc::new(crate::crypto_provider()))
        .with_safe_default_protocol_versions()
        .expect("AWS-LC supports the default versions of TLS");
    let builder = match verifier {
        Some(verifier) => builder.dangerous().with_custom_certificate_verifier(Arc::new(verifier)),
        None => builder.with_root_certificates(RootCertStore::empty()),
    };

    let mut config = builder.with_no_client_auth();
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    Arc::new(config)
}

fn read_cas(path: &Path) -> Result<Vec<CertificateDer<'static>>, CaFileError> {
    let unusable = |why: String| CaFileError { path: path.to_owned(), why };
    let pem = authrai_text::read_file(path).map_err(|error| unusable(error.to_string()))?;
    let certificates = CertificateDer::pem_slice_iter(pem.as_bytes())
        .collect::<Result<Vec<_>, _>>()
        .map_err(|error| unusable(error.to_string()))?;

    let (valid, malformed) =
        RootCertStore::empty().add_parsable_certificates(certificates.iter().cloned());
    if malformed > 0 {
        return Err(unusable("a certificate in it is malformed".into()));
    }
    if valid == 0 {
        return Err(unusable("it has no certificate".into()));
    }

    Ok(certificates)
}

/// No trusted CA and no proxy.
#[cfg(any(test, feature = "testing"))]
impl Default for Network {
    fn default() -> Self {
        Self {
            tls: tls(None),
            proxy: None,
            https_proxy: None,
            matcher: Arc::new(Matcher::builder().build_lossy()),
        }
    }
}
