//! Configuration value types, each with a parser and a description of valid values.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;

use authrai_core::RootOrganization;
use authrai_net::dns::DnsServer;
use authrai_net::limits::DNS_SERVERS_MAX;
use authrai_net::server::ForwardedHeader;
use ipnet::IpNet;
use secrecy::SecretString;
use serde::Deserialize;
use tracing::Level;

use crate::limits::{TRUSTED_PROXIES_MAX, WEBHOOK_RETRY_STEP_MAX_S, WEBHOOK_RETRY_STEPS_MAX};

/// The type of a configuration value.
pub trait Setting: Sized {
    /// A description of valid values that completes "it must be …".
    const EXPECTED: &'static str;
    /// Whether the value is a string in TOML.
    const QUOTED: bool = true;
    /// Whether the value is redacted in output.
    const SECRET: bool = false;

    /// Parses a value. Returns `None` if it is invalid.
    fn parse(text: &str) -> Option<Self>;
}

/// Parses a comma-separated list of up to `max_items` items.
fn parse_list<T>(
    text: &str,
    max_items: usize,
    parse: impl Fn(&str) -> Option<T>,
) -> Option<Vec<T>> {
    if text.is_empty() {
        return Some(Vec::new());
    }

    let items: Vec<T> = text.split(',').map(str::trim).map(parse).collect::<Option<_>>()?;
    (items.len() <= max_items).then_some(items)
}

impl Setting for u64 {
    const EXPECTED: &'static str = "a whole number";
    const QUOTED: bool = false;

    fn parse(text: &str) -> Option<Self> {
        text.parse().ok()
    }
}

impl Setting for bool {
    const EXPECTED: &'static str = "`true` or `false`";
    const QUOTED: bool = false;

    fn parse(text: &str) -> Option<Self> {
        text.parse().ok()
    }
}

/// The delay before each delivery retry, in seconds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RetrySchedule(pub Vec<u64>);

impl Setting for RetrySchedule {
    const EXPECTED: &'static str =
        "up to 32 whole numbers of seconds, 30 days at most, separated by commas, such as `5,300`";

    fn parse(text: &str) -> Option<Self> {
        let delays = parse_list(text.trim(), WEBHOOK_RETRY_STEPS_MAX, |step| {
            step.parse().ok().filter(|delay_s| *delay_s <= WEBHOOK_RETRY_STEP_MAX_S)
        })?;
        Some(Self(delays))
    }
}

impl Setting for RootOrganization {
    const EXPECTED: &'static str =
        "`first`, or an organization id (`org_` followed by 26 characters)";

    fn parse(text: &str) -> Option<Self> {
        match text {
            "" => Some(Self::None),
            "first" => Some(Self::First),
            "org_system" => None,
            id => id.parse().ok().map(Self::Named),
        }
    }
}

impl Setting for PathBuf {
    const EXPECTED: &'static str = "a path that does not begin with `~`";

    fn parse(text: &str) -> Option<Self> {
        // Only shells expand `~`.
        let is_path = !text.is_empty() && !text.contains('\0') && !text.starts_with('~');
        is_path.then(|| PathBuf::from(text))
    }
}

impl Setting for SocketAddr {
    const EXPECTED: &'static str = "an IP address with a port, such as 127.0.0.1:8080; `:8080` \
        means all IPv4 interfaces";

    fn parse(text: &str) -> Option<Self> {
        let (host, port) = text.rsplit_once(':')?;
        let ip = match host {
            "" => Ipv4Addr::UNSPECIFIED,
            "localhost" => Ipv4Addr::LOCALHOST,
            _ => return text.parse().ok(),
        };
        Some(Self::from((ip, port.parse().ok()?)))
    }
}

impl Setting for IpAddr {
    const EXPECTED: &'static str = "an IP address, such as 10.0.0.2";

    fn parse(text: &str) -> Option<Self> {
        text.parse().ok()
    }
}

impl<T: Setting> Setting for Option<T> {
    const EXPECTED: &'static str = T::EXPECTED;
    const QUOTED: bool = T::QUOTED;
    const SECRET: bool = T::SECRET;

    fn parse(text: &str) -> Option<Self> {
        if text.is_empty() { Some(None) } else { T::parse(text).map(Some) }
    }
}

impl Setting for SecretString {
    const EXPECTED: &'static str = "a secret";
    const SECRET: bool = true;

    fn parse(text: &str) -> Option<Self> {
        (!text.is_empty()).then(|| Self::from(text))
    }
}

/// DNS servers, in the order they are tried.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DnsServers(pub Vec<DnsServer>);

impl Setting for DnsServers {
    const EXPECTED: &'static str =
        "up to 8 DNS servers as host:port, separated by commas, such as 9.9.9.9:53,1.1.1.1:53";

    fn parse(text: &str) -> Option<Self> {
        parse_list(text, DNS_SERVERS_MAX, DnsServer::parse).map(Self)
    }
}

/// IP networks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Networks(pub Vec<IpNet>);

impl Setting for Networks {
    const EXPECTED: &'static str = "up to 100 IP addresses or networks, separated by commas, such as \
                                    10.0.0.0/8,192.0.2.7";

    fn parse(text: &str) -> Option<Self> {
        let networks = parse_list(text.trim(), TRUSTED_PROXIES_MAX, |item| {
            item.parse().ok().or_else(|| item.parse::<IpAddr>().ok().map(IpNet::from))
        })?;
        Some(Self(networks))
    }
}

impl Setting for ForwardedHeader {
    const EXPECTED: &'static str = "`x-forwarded-for` or `forwarded`";

    fn parse(text: &str) -> Option<Self> {
        serde_json::from_value(text.to_ascii_lowercase().into()).ok()
    }
}

/// The format of log lines.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    /// Human-readable text.
    Text,
    /// One JSON object per line.
    Json,
}

impl Setting for LogFormat {
    const EXPECTED: &'static str = "`text` or `json`";

    fn parse(text: &str) -> Option<Self> {
        serde_json::from_value(text.into()).ok()
    }
}

impl Setting for Level {
    const EXPECTED: &'static str = "`error`, `warn`, `info`, `debug` or `trace`";

    fn parse(text: &str) -> Option<Self> {
        // The library's parser also accepts uppercase and numbers, which we reject.
        text.parse().ok().filter(|level: &Self| level.as_str().to_lowercase() == text)
    }
}
