//! Identifies the client whose share of node capacity a request consumes.

use std::net::{IpAddr, Ipv6Addr, SocketAddr};

use authrai_core::id::{OrgId, Tenant};
use authrai_net::address::network;
use axum::{
    extract::ConnectInfo,
    http::{Extensions, HeaderName, request::Parts},
};

/// The original client's address, on requests that a learner forwards.
pub static FORWARDED_FOR: HeaderName = HeaderName::from_static("authrai-forwarded-for");

/// The client of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Client {
    /// The API key's organization. All operator keys share [`OrgId::SYSTEM`].
    Organization(OrgId),
    /// An organization's urgent requests, which have a separate share.
    Urgent(OrgId),
    /// Tool calls made with an organization's access tokens. They have a separate share, so that
    /// they cannot crowd out the organization's administrators.
    Calls(OrgId),
    /// An organization's requests to plan a configuration. They have a separate share, because they
    /// hold large bodies in memory while queued.
    Plans(OrgId),
    /// An organization's requests to apply a configuration. Like plans, they hold large bodies.
    Applies(OrgId),
    /// An unauthenticated client's subnet. See [`network`].
    Anonymous(IpAddr),
    /// A learner forwarding unauthenticated requests.
    Node(u64),
}

/// The share of an organization's capacity that a route consumes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Share {
    /// The share that most routes use.
    Common,
    /// See [`Client::Plans`].
    Plans,
    /// See [`Client::Applies`].
    Applies,
}

/// Marks a request that a learner forwarded over mutual TLS. No address or header can spoof it.
#[derive(Debug, Clone, Copy)]
pub struct ForwardedBy(pub u64);

/// The client's address according to the learner that forwarded its request.
#[derive(Debug, Clone, Copy)]
pub struct ForwardedFor(pub IpAddr);

/// Returns the address of the original client, behind any trusted proxy or learner.
pub fn address(extensions: &Extensions) -> Option<IpAddr> {
    if let Some(ConnectInfo(peer)) = extensions.get::<ConnectInfo<SocketAddr>>() {
        return Some(peer.ip().to_canonical());
    }
    extensions.get::<ForwardedFor>().map(|ForwardedFor(ip)| ip.to_canonical())
}

/// Identifies who is charged for checking a credential or reading a body.
///
/// Many clients can share an address. To limit their effect on each other, each authorization
/// server is counted separately, and so are revocations.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RateLimitKey {
    pub client: Client,
    /// The tenant whose authorization server is being called or configured, if any.
    pub server: Option<Tenant>,
    /// Whether the request revokes access.
    pub is_urgent: bool,
}

impl From<Client> for RateLimitKey {
    fn from(client: Client) -> Self {
        Self { client, server: None, is_urgent: matches!(client, Client::Urgent(_)) }
    }
}

impl From<Tenant> for RateLimitKey {
    fn from(tenant: Tenant) -> Self {
        Self { client: Client::Organization(tenant.org), server: Some(tenant), is_urgent: false }
    }
}

impl Client {
    /// Identifies the client by address, ignoring any key. A forwarded request is attributed to the
    /// forwarding node.
    pub fn anonymous(extensions: &Extensions) -> Self {
        if let Some(ConnectInfo(peer)) = extensions.get::<ConnectInfo<SocketAddr>>() {
            return Self::Anonymous(network(peer.ip()));
        }
        let unknown = Self::Anonymous(Ipv6Addr::UNSPECIFIED.into());
        extensions.get::<ForwardedBy>().map_or(unknown, |ForwardedBy(node)| Self::Node(*node))
    }

    /// Like `anonymous`, but returns the original client behind a learner. This trusts the learner,
    /// so use it only for limits that protect another server.
    pub fn first_sender(parts: &Parts) -> Self {
        let direct = Self::anonymous(&parts.extensions);
        address(&parts.extensions).map_or(direct, |ip| Self::Anonymous(network(ip)))
    }

    /// Returns the client to charge for a route that consumes `share`.
    #[must_use]
    pub fn in_share(self, share: Share) -> Self {
        match (self, share) {
            (Self::Organization(org), Share::Plans) => Self::Plans(org),
            (Self::Organization(org), Share::Applies) => Self::Applies(org),
            _ => self,
        }
    }

    /// Returns whether this is a forwarding node.
    pub fn is_node(self) -> bool {
        matches!(self, Self::Node(_))
    }

    /// Returns `organization` if the client is authenticated, and `anonymous` otherwise.
    pub fn choose<T>(self, organization: T, anonymous: T) -> T {
        match self {
            Self::Organization(_)
            | Self::Urgent(_)
            | Self::Calls(_)
            | Self::Plans(_)
            | Self::Applies(_) => organization,
            Self::Anonymous(_) | Self::Node(_) => anonymous,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_address_makes_a_client_a_node() {
        for address in ["0:0:0:1::", "::1", "192.0.2.7", "64:ff9b:1::7", "2001:db8::1", "fe80::1"] {
            let mut extensions = Extensions::new();
            extensions.insert(ConnectInfo(SocketAddr::new(address.parse().unwrap(), 0)));
            assert!(!Client::anonymous(&extensions).is_node(), "{address}");
        }
    }
}
