//! URL and host configuration values. Each type accepts only forms that work everywhere, and
//! normalizes them.

use std::net::{IpAddr, SocketAddr};

use authrai_core::limits;
use authrai_net::outbound::PrivateHosts;
use ipnet::IpNet;
use secrecy::SecretString;
use url::Url;

use super::setting::Setting;

/// Parses an http or https URL that has no query or fragment.
fn http_url(text: &str) -> Option<Url> {
    let url = Url::parse(text).ok()?;
    let is_plain = url.query().is_none() && url.fragment().is_none();
    (matches!(url.scheme(), "http" | "https") && is_plain).then_some(url)
}

/// Normalizes a URL (RFC 3986, section 6.2) and strips any trailing slash. Returns `None` if it
/// contains userinfo.
fn normal_form(url: &Url) -> Option<String> {
    let has_user = !url.username().is_empty() || url.password().is_some();
    (!has_user).then(|| url.as_str().trim_end_matches('/').to_owned())
}

/// Undoes the parser's escape of `^`, for a setting whose text others store and compare.
pub(super) fn with_carets_of(text: &str, url: String) -> String {
    if text.contains('^') { url.replace("%5E", "^") } else { url }
}

fn has_path(url: &Url) -> bool {
    url.path().bytes().any(|byte| byte != b'/')
}

fn is_host_name(text: &str) -> bool {
    (1..=limits::DOMAIN_NAME_MAX_BYTES).contains(&text.len())
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte))
}

/// The API's URL, without a trailing slash.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PublicUrl(pub String);

impl Setting for PublicUrl {
    const EXPECTED: &'static str = "an http or https URL without a path, user, query or fragment, \
                                    such as https://auth.example.com";

    fn parse(text: &str) -> Option<Self> {
        let url = http_url(text)?;
        if has_path(&url) {
            return None;
        }
        normal_form(&url).map(Self)
    }
}

/// The prefix of the `iss` claim, without a trailing slash. The tenant's path is appended to it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Issuer(pub String);

impl Setting for Issuer {
    const EXPECTED: &'static str = "a URL without a user, query or fragment, or a name without \
                                    spaces, of at most 200 characters";

    fn parse(text: &str) -> Option<Self> {
        let issuer = if text.contains("://") {
            with_carets_of(text, normal_form(&http_url(text)?)?)
        } else {
            text.trim_end_matches('/').to_owned()
        };

        if issuer.contains(|c: char| c.is_control() || c.is_whitespace() || matches!(c, '?' | '#'))
        {
            return None;
        }
        (1..=200).contains(&issuer.chars().count()).then_some(Self(issuer))
    }
}

/// An HTTP proxy URL, which may contain a password.
#[derive(Debug, Clone)]
pub struct ProxyUrl(pub SecretString);

impl Setting for ProxyUrl {
    const EXPECTED: &'static str = "an http URL without a path, such as \
        `http://user:password@proxy.example.com:3128`, with special characters in the password \
        percent-encoded";
    const SECRET: bool = true;

    fn parse(text: &str) -> Option<Self> {
        let url = http_url(text).filter(|url| url.scheme() == "http" && !has_path(url))?;
        // The HTTP client would silently ignore a proxy URL that it cannot parse.
        url.as_str().parse::<hyper::Uri>().ok()?;
        Some(Self(url.as_str().into()))
    }
}

/// Host names, IP addresses and networks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hosts(pub Vec<String>);

impl Setting for Hosts {
    const EXPECTED: &'static str = "host names without a port or `*`, IP addresses or networks, \
                                    separated by commas, such as corp.example,10.0.0.0/8";

    fn parse(text: &str) -> Option<Self> {
        let mut hosts = Vec::new();
        for host in text.split(',').map(str::trim).filter(|host| !host.is_empty()) {
            let is_address = host.parse::<IpNet>().is_ok() || host.parse::<IpAddr>().is_ok();
            if !is_address && !is_host_name(host) {
                return None;
            }
            hosts.push(host.to_ascii_lowercase());
        }
        Some(Self(hosts))
    }
}

impl Setting for PrivateHosts {
    const EXPECTED: &'static str = "`*`, or exact host names without a port, IP addresses or \
                                    networks, separated by commas, such as \
                                    idp.corp.example,10.1.0.0/16";

    fn parse(text: &str) -> Option<Self> {
        match text.trim() {
            "*" => Some(Self::All),
            list => {
                let Hosts(hosts) = Hosts::parse(list)?;
                Some(Self::listed(hosts.iter().map(String::as_str)))
            }
        }
    }
}

/// An address that other machines can connect to, as `host:port`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostPort(pub String);

impl Setting for HostPort {
    const EXPECTED: &'static str = "a host name or a specific IP address, with a port, such as \
                                    node-1.example.com:7600";

    fn parse(text: &str) -> Option<Self> {
        let (host, port) = text.rsplit_once(':')?;
        let is_host = match text.parse::<SocketAddr>() {
            Ok(address) => !address.ip().is_unspecified(),
            Err(_) => is_host_name(host),
        };
        let is_port = !port.starts_with('+') && port.parse::<u16>().is_ok_and(|port| port != 0);
        (is_host && is_port).then(|| Self(text.to_owned()))
    }
}
