//! Resolves host names with the system's resolver, so that a node finds the same addresses as every
//! other program on its machine.
//!
//! `getaddrinfo` blocks for as long as a remote name server takes, and cannot be canceled. So each
//! lookup has a thread of its own, apart from the pool that disk I/O uses, and counts against its
//! tenant's share until it returns. Concurrent lookups of one name share a thread. Nothing is
//! cached.

use std::{collections::HashMap, net::IpAddr, sync::Arc, thread};

use authrai_scheduling::Limiter;
use authrai_sys::log_limit::log_limited;
use dns_lookup::LookupErrorKind;
use futures_util::{FutureExt, future::Shared};
use parking_lot::Mutex;
use tokio::sync::oneshot;

use crate::limits;

/// An organization's ID.
type TenantId = [u8; 16];
type LookupResult = Result<Vec<IpAddr>, ResolveError>;
type PendingLookup = Shared<oneshot::Receiver<LookupResult>>;

tokio::task_local! {
    /// The HTTP client passes only the name to its resolver, so the task carries the tenant.
    static TENANT: TenantId;
}

/// Charges the lookups that `work` starts to `tenant`. All other lookups use one common share.
pub fn on_behalf_of<F: Future>(tenant: TenantId, work: F) -> impl Future<Output = F::Output> {
    TENANT.scope(tenant, work)
}

/// Resolves host names to addresses. Clones share their limit.
#[derive(Debug, Clone)]
pub struct HostLookup {
    query: fn(&str) -> LookupResult,
    threads: Limiter<Option<TenantId>>,
    pending: Arc<Mutex<HashMap<String, PendingLookup>>>,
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
    /// The tenant has used its share of lookups, so this one did not start.
    #[error("too many other lookups are waiting for DNS servers")]
    TooManyLookups,
}

impl Default for HostLookup {
    fn default() -> Self {
        Self {
            query: query_system,
            threads: Limiter::new(limits::HOST_LOOKUPS),
            pending: Arc::default(),
        }
    }
}

impl HostLookup {
    /// Returns all IPv4 and IPv6 addresses of `host`, in the system's order of preference.
    ///
    /// # Errors
    ///
    /// Fails if the host has no addresses or the lookup fails.
    pub async fn find(&self, host: &str) -> LookupResult {
        if let Ok(address) = host.parse() {
            return Ok(vec![address]);
        }

        // RFC 6761 reserves these domains, but not every system keeps them from its DNS servers.
        let lookup = match host.trim_end_matches('.').rsplit('.').next() {
            Some("invalid") => return Err(ResolveError::Unknown),
            Some("localhost") => self.start_or_join("localhost")?,
            _ => self.start_or_join(host)?,
        };
        lookup.await.unwrap_or(Err(ResolveError::DnsFailed))
    }

    fn start_or_join(&self, host: &str) -> Result<PendingLookup, ResolveError> {
        let mut pending = self.pending.lock();
        if let Some(lookup) = pending.get(host) {
            return Ok(lookup.clone());
        }

        let tenant = TENANT.try_get().ok();
        let permit = self.threads.enter(tenant).map_err(|_| ResolveError::TooManyLookups)?;
        let (sender, receiver) = oneshot::channel();
        let this = self.clone();
        let name = host.to_owned();
        let spawned = thread::Builder::new().name("dns".into()).spawn(move || {
            let result = (this.query)(&name);
            this.pending.lock().remove(&name);
            drop(permit);
            // Every caller may have timed out by now.
            let _ = sender.send(result);
        });
        if let Err(error) = spawned {
            log_limited!(warn, &error, "cannot start a thread to resolve a host name", %error);
            return Err(ResolveError::TooManyLookups);
        }

        let lookup = receiver.shared();
        pending.insert(host.to_owned(), lookup.clone());
        Ok(lookup)
    }
}

fn query_system(host: &str) -> LookupResult {
    let addresses = dns_lookup::lookup_host(host).map_err(|error| {
        tracing::debug!(%error, host, "host not found");
        match error.kind() {
            LookupErrorKind::NoName | LookupErrorKind::NoData => ResolveError::Unknown,
            _ => ResolveError::DnsFailed,
        }
    })?;
    Ok(addresses.collect())
}

#[cfg(test)]
mod tests {
    use parking_lot::RwLock;

    use super::*;

    #[tokio::test]
    async fn localhost_resolves_without_a_dns_server() {
        let lookup = HostLookup::default();
        for host in ["localhost", "localhost.", "app.localhost"] {
            let found = lookup.find(host).await.expect(host);
            assert!(found.iter().all(IpAddr::is_loopback) && !found.is_empty(), "{found:?}");
        }
        for address in ["192.0.2.7", "2001:db8::1"] {
            assert_eq!(lookup.find(address).await, Ok(vec![address.parse().unwrap()]));
        }
    }

    #[tokio::test]
    async fn an_invalid_name_has_no_address() {
        let long = "a".repeat(64);
        for host in ["", "a..b", &long, "nowhere.invalid", "nowhere.invalid."] {
            let found = HostLookup::default().find(host).await;
            assert_eq!(found, Err(ResolveError::Unknown), "{host:?}");
        }
    }

    #[test]
    fn abandoned_lookups_use_up_only_their_own_tenants_share_until_they_return() {
        static OUTAGE: RwLock<()> = RwLock::new(());
        fn query(host: &str) -> LookupResult {
            if host.starts_with("hung") {
                drop(OUTAGE.read());
            }
            Ok(vec![[192, 0, 2, 7].into()])
        }

        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        let lookup = HostLookup { query, ..HostLookup::default() };
        let find = |tenant, host: &str| runtime.block_on(on_behalf_of(tenant, lookup.find(host)));
        let abandon = |host: &str| on_behalf_of([1; 16], lookup.find(host)).now_or_never();

        let outage = OUTAGE.write();
        let hosts: Vec<_> =
            (0..limits::HOST_LOOKUPS.per_key).map(|number| format!("hung{number}")).collect();
        for host in &hosts {
            assert_eq!(abandon(host), None);
            assert_eq!(abandon(host), None, "the same name needs no second thread");
        }
        assert_eq!(find([1; 16], "quick"), Err(ResolveError::TooManyLookups));
        assert!(find([2; 16], "quick").is_ok());

        drop(outage);
        assert!(hosts.iter().all(|host| find([2; 16], host).is_ok()));
        assert!(find([1; 16], "quick").is_ok());
    }
}
