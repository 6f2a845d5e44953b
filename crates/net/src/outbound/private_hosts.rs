//! The operator's exceptions to the SSRF guard.

use std::{net::IpAddr, sync::Arc};

use ipnet::IpNet;

/// The private destinations that requests to tenant-supplied URLs may reach.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PrivateHosts {
    /// Allows only the listed names and networks, and only over HTTPS.
    Listed {
        /// Lowercase names without a trailing dot, which may resolve to any address.
        names: Arc<[String]>,
        /// Networks that any name may resolve to.
        networks: Arc<[IpNet]>,
    },
    /// Allows every address, even over plain HTTP. Intended for development.
    All,
}

impl PrivateHosts {
    /// Allows no private destination.
    pub fn none() -> Self {
        Self::listed([])
    }

    /// Allows each entry: a network, an IP address, or else an exact host name.
    pub fn listed<'a>(entries: impl IntoIterator<Item = &'a str>) -> Self {
        let mut names = Vec::new();
        let mut networks = Vec::new();
        for entry in entries {
            match entry.parse().or_else(|_| entry.parse::<IpAddr>().map(IpNet::from)) {
                Ok(network) => networks.push(network),
                Err(_) => names.push(entry.trim_end_matches('.').to_ascii_lowercase()),
            }
        }

        Self::Listed { names: names.into(), networks: networks.into() }
    }

    /// Whether every address and plain HTTP are allowed.
    pub fn allows_all(&self) -> bool {
        *self == Self::All
    }

    pub(super) fn allows_name(&self, name: &str) -> bool {
        let Self::Listed { names, .. } = self else { return true };
        names.iter().any(|listed| listed.eq_ignore_ascii_case(name.trim_end_matches('.')))
    }

    pub(super) fn allows_address(&self, address: IpAddr) -> bool {
        let Self::Listed { networks, .. } = self else { return true };
        networks.iter().any(|network| network.contains(&address))
    }
}
