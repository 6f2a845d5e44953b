//! Resolves host names asynchronously, using the hosts file and DNS.
//!
//! The system resolver blocks a thread for as long as a remote name server takes, and disk I/O
//! shares those threads. This resolver uses async sockets instead. Each lookup rereads the system
//! configuration, and nothing is cached.

use std::net::IpAddr;

use authrai_sys::{log_limit::log_limited, platform};
use hickory_resolver::{
    TokioResolver,
    config::{LookupIpStrategy, NameServerConfig, ResolveHosts, ResolverConfig, ResolverOpts},
    net::runtime::TokioRuntimeProvider,
    proto::rr::Name,
    system_conf::read_system_conf,
};

/// Resolves host names to addresses.
#[derive(Debug, Clone, Copy)]
pub enum HostLookup {
    /// Treats every name as fully qualified. Use it for untrusted names, which must not resolve to
    /// hosts in the operator's own domain.
    Absolute,
    /// Also tries the system's search domains.
    WithSearchDomains,
}

/// Why a lookup found no address.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ResolveError {
    /// The host has no addresses.
    #[error("the name does not resolve to any address")]
    Unknown,
    /// No DNS server responded.
    #[error("the DNS server failed or did not respond")]
    DnsFailed,
}

impl HostLookup {
    /// Returns all IPv4 and IPv6 addresses of `host`.
    ///
    /// # Errors
    ///
    /// Fails if the host has no addresses or the DNS lookup fails.
    pub async fn find(&self, host: &str) -> Result<Vec<IpAddr>, ResolveError> {
        if let Ok(address) = host.parse() {
            return Ok(vec![address]);
        }

        // Parse leniently, because the hosts file may contain names that DNS does not allow.
        let mut name = Name::from_str_relaxed(host).map_err(|_| ResolveError::Unknown)?;
        if matches!(self, Self::Absolute) {
            name.set_fqdn(true);
        }

        let resolver = system_resolver().map_err(|error| {
            log_limited!(
                warn, &error,
                "host names cannot be resolved: the resolver failed to start",
                %error
            );
            ResolveError::DnsFailed
        })?;
        let lookup = resolver.lookup_ip(name).await.map_err(|error| {
            tracing::debug!(%error, host, "host not found");
            if error.is_no_records_found() {
                ResolveError::Unknown
            } else {
                ResolveError::DnsFailed
            }
        })?;

        let addresses: Vec<IpAddr> = lookup.iter().collect();
        if addresses.is_empty() { Err(ResolveError::Unknown) } else { Ok(addresses) }
    }
}

/// Reads the current system configuration, which may list no DNS servers.
pub(super) fn system_config() -> (ResolverConfig, ResolverOpts) {
    read_system_conf().unwrap_or_else(|_| {
        let servers = platform::fallback_dns_servers()
            .into_iter()
            .map(NameServerConfig::udp_and_tcp)
            .collect();
        (ResolverConfig::from_parts(None, Vec::new(), servers), ResolverOpts::default())
    })
}

/// Creates a resolver for the DNS servers in the current system configuration, or for the hosts
/// file alone if there are none.
fn system_resolver() -> Result<TokioResolver, hickory_resolver::net::NetError> {
    let (config, options) = system_config();
    let mut builder = TokioResolver::builder_with_config(config, TokioRuntimeProvider::default());
    *builder.options_mut() = options;

    let options = builder.options_mut();
    options.cache_size = 0;
    options.use_hosts_file = ResolveHosts::Always;
    // The SSRF guard must see both IPv4 and IPv6 addresses.
    options.ip_strategy = LookupIpStrategy::Ipv4AndIpv6;
    builder.build()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn localhost_resolves_without_a_dns_server() {
        for addresses in [HostLookup::Absolute, HostLookup::WithSearchDomains] {
            for host in ["localhost", "localhost."] {
                let found = addresses.find(host).await.expect(host);
                assert!(found.iter().all(IpAddr::is_loopback) && !found.is_empty(), "{found:?}");
            }
            for (text, address) in [("192.0.2.7", "192.0.2.7"), ("2001:db8::1", "2001:db8::1")] {
                assert_eq!(addresses.find(text).await, Ok(vec![address.parse().unwrap()]));
            }
        }
    }

    #[tokio::test]
    async fn an_invalid_name_has_no_address() {
        let long = "a".repeat(64);
        for host in ["", "a..b", &long] {
            assert_eq!(
                HostLookup::Absolute.find(host).await,
                Err(ResolveError::Unknown),
                "{host:?}"
            );
        }
    }
}
