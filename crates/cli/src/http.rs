//! HTTP support for all commands: the client, proxy selection, and connection error messages.
//!
//! Commands use the proxy in `HTTPS_PROXY` or `HTTP_PROXY`, unless `NO_PROXY` exempts the server or
//! the server is this machine.

use std::{
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket},
    time::Duration,
};

use authrai_client::{ErrorKind, Options, Transport};
use authrai_net::outbound::{FetchError, TransportError, fault};
use authrai_sys::variables;
use authrai_text::untrusted;
use hyper_util::client::proxy::matcher::Matcher;
use reqwest::{Certificate, Client, ClientBuilder, Response, redirect::Policy};
use serde_json::Value;
use url::Url;

use super::{Exit, Failure, output::unreadable, pasted, trust::Trust, verbatim};

/// The connect timeout.
const CONNECT_MAX: Duration = Duration::from_secs(20);
/// The read timeout. A response may stall while the node waits for its disk or the leader.
pub const PAUSE_MAX: Duration = Duration::from_secs(90);
/// The request timeout. It is longer than a node takes to complete any write.
const TIMEOUT: Duration = Duration::from_secs(40);

/// Builds a transport from comma-separated node URLs.
///
/// # Errors
/// As [`client`] and [`Trust::check`].
pub fn transport(urls: &str, trust: &Trust) -> Result<Transport, Failure> {
    trust.check(urls)?;

    // All nodes share one client, so if any node must bypass the proxy, they all bypass it.
    let nodes = urls.split(',').map(str::trim).filter(|url| !url.is_empty());
    let node = nodes.min_by_key(|url| uses_proxy(url)).unwrap_or(urls);
    let client = client(node, trust.ca_file.as_deref())?;

    let options = Options {
        client: Some(client),
        timeout: Some(TIMEOUT),
        allow_http: trust.allow_http,
        fail_fast: true,
        ..Options::default()
    };
    Ok(Transport::new(urls, options)?)
}

impl From<authrai_client::Error> for Failure {
    fn from(error: authrai_client::Error) -> Self {
        let source = std::error::Error::source(&error);
        if let Some(cause) = source.and_then(|source| source.downcast_ref::<reqwest::Error>())
            && let Some(url) = cause.url()
        {
            return no_response(&url.origin().ascii_serialization(), cause);
        }

        let exit = match error.kind() {
            _ if error.status().is_some_and(|status| status.is_client_error()) => Exit::Negative,
            _ if source.is_some_and(<dyn std::error::Error>::is::<std::io::Error>) => Exit::NoInput,
            ErrorKind::Configuration => Exit::Usage,
            _ => Exit::Unavailable,
        };
        let message = match error.code() {
            // These two codes are generic, and the message already has the details.
            None | Some("validation_failed" | "bad_request") => error.to_string(),
            Some(code) => format!("{error} See: authrai explain {code}"),
        };
        Self::new(exit, untrusted::line(&message))
    }
}

/// Returns a client for `url` that also trusts the certificates in `ca_file`.
///
/// # Errors
/// If the URL is invalid or the CA file cannot be read.
pub fn client(url: &str, ca_file: Option<&str>) -> Result<Client, Failure> {
    client_with(url, ca_file, |builder| builder)
}

/// Like [`client`], with additional `options`.
///
/// # Errors
/// As [`client`].
pub fn client_with(
    url: &str,
    ca_file: Option<&str>,
    options: impl FnOnce(ClientBuilder) -> ClientBuilder,
) -> Result<Client, Failure> {
    if url.is_empty() {
        let message =
            "the URL is empty. Specify a node with --url or AUTHRAI_URL, or unset that variable";
        return Err(Failure::new(Exit::Usage, message));
    }
    if !url.starts_with("http://") && !url.starts_with("https://") {
        // Defaulting to http:// could send the key over the network in plaintext.
        return Err(invalid_url(url, "must begin with http:// or https://"));
    }
    let parsed =
        Url::parse(url).map_err(|error| invalid_url(url, &format!("is not valid: {error}")))?;

    // reqwest ignores an invalid proxy and would connect directly.
    if let Err(invalid) = variables::check(variables::PROXIES)
        && !is_local(&parsed)
    {
        return Err(invalid.into());
    }
    if parsed.scheme() == "https" {
        variables::check(variables::CERTIFICATES)?;
    }

    // Following a redirect could send a secret to another server.
    let mut http = Client::builder()
        .redirect(Policy::none())
        .connect_timeout(CONNECT_MAX)
        .read_timeout(PAUSE_MAX);
    if !uses_proxy(url) {
        http = http.no_proxy();
    }
    if let Some(path) = ca_file {
        http = http.tls_certs_merge(certificates(path)?);
    }

    options(http).build().map_err(|error| {
        let message =
            format!("cannot set up TLS: {}. Check the CA certificates", innermost(&error));
        Failure::new(Exit::Config, message)
    })
}

fn invalid_url(url: &str, reason: &str) -> Failure {
    Failure::new(Exit::Usage, format!("the URL {} {reason}", untrusted::quoted(url)))
}

fn certificates(path: &str) -> Result<Vec<Certificate>, Failure> {
    let pem = authrai_text::read_file(path).map_err(|error| unreadable(&path, &error))?;
    match Certificate::from_pem_bundle(pem.as_bytes()) {
        Ok(certificates) if !certificates.is_empty() => Ok(certificates),
        _ => Err(Failure::new(Exit::Data, format!("{path} contains no PEM certificate"))),
    }
}

fn uses_proxy(url: &str) -> bool {
    let Ok(url) = Url::parse(url) else { return false };
    let origin = url.origin().ascii_serialization().parse();
    origin.is_ok_and(|origin| Matcher::from_env().intercept(&origin).is_some()) && !is_local(&url)
}

fn is_local(url: &Url) -> bool {
    url.socket_addrs(|| None).is_ok_and(|addresses| addresses.iter().any(is_this_machine))
}

/// Returns whether `address` belongs to this machine. It does if the OS would pick the same IP as
/// the source address when connecting to it. Sends no packets.
fn is_this_machine(address: &SocketAddr) -> bool {
    let ip = address.ip();
    ip.is_loopback() || ip.is_unspecified() || source_ip(address).is_ok_and(|source| source == ip)
}

fn source_ip(destination: &SocketAddr) -> std::io::Result<IpAddr> {
    let any: IpAddr = if destination.is_ipv4() {
        Ipv4Addr::UNSPECIFIED.into()
    } else {
        Ipv6Addr::UNSPECIFIED.into()
    };
    let socket = UdpSocket::bind((any, 0))?;
    socket.connect(destination)?;
    Ok(socket.local_addr()?.ip())
}

/// Builds the error for a request to `url` that got no complete response.
pub fn no_response(url: &str, error: &reqwest::Error) -> Failure {
    let fault = fault::of(error);
    let remedy = match fault {
        TransportError::UnknownCa => "To trust a private CA, set AUTHRAI_CA_FILE to its PEM file",
        TransportError::WrongName => "Use a host name that is in the node's certificate",
        TransportError::CertificateExpired | TransportError::CertificateNotYetValid => {
            "Renew it, or correct this machine's clock"
        }
        TransportError::CertificateOfCa | TransportError::BadCertificate => {
            "Install a different certificate on the server"
        }
        TransportError::ClientCertificate => "The CLI cannot send one; use curl with --cert",
        TransportError::NotTls => {
            "Check the scheme and port: a node without a certificate needs http://"
        }
        TransportError::NotHttp | TransportError::Closed if url.starts_with("http://") => {
            "Check the scheme and port: a node with a certificate needs https://"
        }
        TransportError::NotHttp => "Check the URL's scheme and port",
        TransportError::Refused if pasted::is_local(url) => {
            "Check the port and that the node is running: `authrai dev` starts one"
        }
        _ if uses_proxy(url) => {
            "The request used a proxy: check HTTPS_PROXY, HTTP_PROXY and NO_PROXY"
        }
        _ => "Check the URL and that the node is running",
    };

    let detail = match fault {
        // The OS error would only restate the cause.
        TransportError::Refused | TransportError::NotTls | TransportError::NotHttp => String::new(),
        _ => format!(" ({})", innermost(error)),
    };
    let cause = fault::cause(fault);
    Failure::new(Exit::Unavailable, format!("no response from {url}: {cause}{detail}. {remedy}"))
}

fn innermost(error: &reqwest::Error) -> String {
    fault::chain(error).last().map_or_default(ToString::to_string)
}

/// Reads the JSON body of a response from `url`, regardless of status.
///
/// # Errors
/// If the response is truncated or not JSON, as when it comes from a proxy or another server.
pub async fn json_of(url: &str, response: Response) -> Result<Value, Failure> {
    let status = response.status();
    let headers = response.headers().clone();
    let body = response.bytes().await.map_err(|error| no_response(url, &error))?;

    let why = match serde_json::from_slice::<Value>(&body) {
        Ok(mut document) if !status.is_redirection() => {
            verbatim::keep_calls(&mut document, &String::from_utf8_lossy(&body));
            return Ok(document);
        }
        Err(error) if status.is_success() => {
            FetchError::of_body(&headers, authrai_json::why_not_json(&body, &error))
        }
        _ => FetchError::of_status(status, &headers),
    };

    let proxy = if uses_proxy(url) { ", and the proxy in HTTPS_PROXY or HTTP_PROXY" } else { "" };
    let exit = if status.is_client_error() { Exit::Negative } else { Exit::Unavailable };
    Err(Failure::new(exit, format!("{url}: {why}. Check the URL and its scheme{proxy}")))
}
