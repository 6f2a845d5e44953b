//! Limits requests to upstream authorization servers, so that a slow one cannot delay the others.

use std::{sync::Arc, time::Duration};

use authrai_core::{
    id::{OrgId, PersonId, ResourceId},
    protected_resource::ProtectedResource,
};
use authrai_net::outbound::{Client, Guard, Network};
use authrai_scheduling::{FairQueue, Limiter, Permit, RateLimiter, Slot};
use tokio::time::timeout;
use tokio_util::task::TaskTracker;

use crate::{
    limits,
    problem::{ApiResult, Code, Problem},
};

/// The HTTP client for upstreams, and its limits. Clones share them.
#[derive(Clone)]
pub struct UpstreamRequests {
    pub client: Client,
    /// Running refreshes, which shutdown waits for.
    pub refreshes: TaskTracker,
    by_resource: FairQueue<ResourceId>,
    by_organization: FairQueue<OrgId>,
    waiters: Limiter<OrgId>,
    registrations: Arc<RateLimiter<(PersonId, ResourceId)>>,
}

/// A permit to send one request, released on drop.
pub struct UpstreamSlot {
    _resource: Slot<ResourceId>,
    _organization: Slot<OrgId>,
}

impl UpstreamRequests {
    /// Creates a client that connects only to addresses that `guard` allows.
    pub fn new(guard: Guard, network: &Network) -> Self {
        let time_limit = Duration::from_secs(limits::UPSTREAM_TIMEOUT_S);
        Self {
            client: Client::new(&Arc::new(guard), network, time_limit, None),
            refreshes: TaskTracker::new(),
            by_resource: FairQueue::new(limits::RESOURCE_UPSTREAM_REQUESTS),
            by_organization: FairQueue::new(limits::UPSTREAM_REQUESTS),
            waiters: Limiter::new(limits::REFRESH_WAITERS),
            registrations: Arc::new(RateLimiter::per_hour(limits::UPSTREAM_REGISTRATIONS_PER_HOUR)),
        }
    }

    /// Waits for a slot.
    ///
    /// # Errors
    ///
    /// [`Code::LIMIT_REACHED`] if none becomes free in time.
    pub async fn slot(&self, resource: &ProtectedResource) -> ApiResult<UpstreamSlot> {
        let slot = async {
            UpstreamSlot {
                _resource: self.by_resource.take(resource.id, 1).await,
                _organization: self.by_organization.take(resource.tenant.org, 1).await,
            }
        };

        timeout(Duration::from_secs(limits::UPSTREAM_SLOT_WAIT_S), slot).await.map_err(|_| {
            Code::LIMIT_REACHED.problem(
                "Too many requests are waiting for the upstream's authorization server. Retry shortly.",
            )
        })
    }

    /// Admits a request that must wait for a refresh.
    ///
    /// # Errors
    ///
    /// If too many are waiting.
    pub fn admit_waiter(&self, org: OrgId) -> ApiResult<Permit<OrgId>> {
        self.waiters.enter(org).map_err(|full| {
            Problem::limit_reached(
                full,
                "This node has too many requests waiting for upstream tokens. Retry shortly.",
                "Your organization has too many requests waiting for upstream tokens. Retry shortly.",
            )
        })
    }

    /// Counts a client registration.
    ///
    /// # Errors
    ///
    /// [`Code::RATE_LIMITED`].
    pub fn count_registration(&self, person: PersonId, resource: ResourceId) -> ApiResult<()> {
        self.registrations.take(&(person, resource)).map(drop).map_err(|wait_s| {
            let detail =
                format!("You have started connecting this account too often. Retry in {wait_s} s.");
            Code::RATE_LIMITED.problem(detail).retry_after(wait_s)
        })
    }
}
