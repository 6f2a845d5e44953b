//! The settings of a listener that apply to every connection. This module must not know how
//! connections work.

use std::sync::Arc;

use super::{connection_limiter::ConnectionLimiter, forwarded::TrustedProxies, tls::Tls};

/// How a listener treats its connections.
pub struct Transport {
    /// The limits on connections.
    pub limiter: Arc<ConnectionLimiter>,
    /// The certificate, unless the listener takes plain HTTP.
    pub tls: Option<Tls>,
    /// The proxies whose statements about clients count.
    pub proxies: TrustedProxies,
}

impl Transport {
    /// Returns the transport of a listener for plain HTTP without proxies.
    pub fn plain(limiter: Arc<ConnectionLimiter>) -> Self {
        Self { limiter, tls: None, proxies: TrustedProxies::default() }
    }
}
