//! Per-peer limits on in-flight requests and on their request and response bytes.
//!
//! A request counts until its response is sent, and each peer has its own budget, so a peer that
//! floods this node or stops reading responses delays no one else. Each budget has four
//! independent quotas: consensus and leases, forwarded client requests, data, and membership.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

use super::wire::Rpc;
use crate::{
    base::limits::{
        PEER_HEARTBEAT_REQUESTS_MAX, PEER_IN_PROGRESS_MAX_BYTES, PEER_MESSAGE_MAX,
        PEER_PROPOSE_ROOM_MAX, PEER_REQUESTS_MAX,
    },
    peer::permissions::{RequestRule, is_consensus},
};

/// One peer's quotas.
struct NodeBudget {
    urgent: Quota,
    /// Forwarded client requests, which may be slow.
    forwarded: Quota,
    /// Proposals, reads and journal transfers. Their byte quota is granted in FIFO order.
    data: Quota,
    /// Membership and status requests.
    other: Quota,
}

/// A quota's available requests and bytes.
#[derive(Clone)]
struct Quota {
    requests: Arc<Semaphore>,
    kibibytes: Arc<Semaphore>,
}

impl Quota {
    fn new(requests: usize) -> Quota {
        Quota {
            requests: Arc::new(Semaphore::new(requests)),
            kibibytes: Arc::new(Semaphore::new(PEER_IN_PROGRESS_MAX_BYTES / 1024)),
        }
    }
}

/// The budgets of all peers that have sent requests. Each peer needs a certificate, so the map
/// cannot grow without bound.
#[derive(Default)]
pub(super) struct Budgets(Mutex<BTreeMap<u64, NodeBudget>>);

/// Keeps a request counted until all clones are dropped. Work that outlives the sender's connection
/// must hold a clone, or a peer could start unbounded work by disconnecting.
#[derive(Debug, Clone)]
pub(crate) struct RequestPermit(Arc<Permits>);

#[derive(Debug)]
struct Permits {
    _request: OwnedSemaphorePermit,
    kibibytes: Mutex<OwnedSemaphorePermit>,
}

/// Returns the number of permits for `bytes`. All sizes are far below `u32::MAX`.
fn kibibytes(bytes: usize) -> u32 {
    u32::try_from(bytes.div_ceil(1024)).unwrap_or(u32::MAX)
}

impl Budgets {
    fn quota(&self, node: u64, rpc: Rpc) -> Quota {
        let mut budgets = self.0.lock();
        let budget = budgets.entry(node).or_insert_with(|| NodeBudget {
            urgent: Quota::new(PEER_HEARTBEAT_REQUESTS_MAX),
            forwarded: Quota::new(PEER_REQUESTS_MAX),
            data: Quota::new(PEER_REQUESTS_MAX),
            other: Quota::new(PEER_REQUESTS_MAX),
        });

        let quota = match rpc {
            rpc if is_consensus(rpc) => &budget.urgent,
            Rpc::Lease | Rpc::LeaseReport => &budget.urgent,
            Rpc::Query => &budget.forwarded,
            Rpc::Propose | Rpc::ReadIndex | Rpc::Records | Rpc::Waiting => &budget.data,
            _ => &budget.other,
        };
        quota.clone()
    }

    /// Reserves capacity for a request of `message_bytes` from `node`, and for its response.
    /// Returns `None` if the peer has too many requests in flight, or if not enough bytes become
    /// available in time.
    pub(super) async fn acquire(
        &self,
        node: u64,
        rpc: Rpc,
        message_bytes: usize,
    ) -> Option<RequestPermit> {
        let quota = self.quota(node, rpc);
        let request = quota.requests.try_acquire_owned().ok()?;

        let size = kibibytes(message_bytes + RequestRule::response_expected_bytes(rpc));
        let wait_max = if rpc == Rpc::Propose { PEER_PROPOSE_ROOM_MAX } else { PEER_MESSAGE_MAX };
        let kibibytes =
            timeout(wait_max, quota.kibibytes.acquire_many_owned(size)).await.ok()?.ok()?;

        let permits = Permits { _request: request, kibibytes: Mutex::new(kibibytes) };
        Some(RequestPermit(Arc::new(permits)))
    }
}

impl RequestPermit {
    /// Resizes the reservation to the actual response size. Returns `false` if `bytes` does not
    /// fit.
    pub(super) fn resize(&self, bytes: usize) -> bool {
        let mut permits = self.0.kibibytes.lock();
        let held = permits.num_permits();
        let needed = kibibytes(bytes) as usize;
        if needed <= held {
            drop(permits.split(held - needed));
            return true;
        }

        let semaphore = permits.semaphore().clone();
        let Ok(extra) = semaphore.try_acquire_many_owned((needed - held) as u32) else {
            return false;
        };
        permits.merge(extra);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::limits::{PEER_MESSAGE_MAX_BYTES, PEER_SMALL_MAX_BYTES};

    #[tokio::test(start_paused = true)]
    async fn peer_over_its_byte_quota_delays_no_other_peer() {
        let budgets = Budgets::default();
        let mut held = Vec::new();
        while let Some(permit) = budgets.acquire(7, Rpc::Records, PEER_SMALL_MAX_BYTES).await {
            held.push(permit);
        }
        let each = RequestRule::of(Rpc::Records).response_max_bytes;
        assert!(!held.is_empty() && held.len() * each <= PEER_IN_PROGRESS_MAX_BYTES);
        assert!(budgets.acquire(7, Rpc::Records, 1).await.is_none());
        assert!(budgets.acquire(7, Rpc::Lease, 1).await.is_some(), "leases have a quota");
        assert!(budgets.acquire(7, Rpc::Query, 1).await.is_some(), "forwards have a quota");
        assert!(budgets.acquire(8, Rpc::Records, 1).await.is_some(), "another node");
        held.pop();
        assert!(budgets.acquire(7, Rpc::Records, 1).await.is_some(), "one has completed");
    }

    #[tokio::test(start_paused = true)]
    async fn client_requests_leave_room_for_consensus_and_membership() {
        let budgets = Budgets::default();
        let mut held = Vec::new();
        for rpc in [Rpc::Propose, Rpc::ReadIndex, Rpc::Query] {
            while let Some(permit) = budgets.acquire(7, rpc, 1).await {
                held.push(permit);
            }
        }
        assert!(!held.is_empty());

        for rpc in [Rpc::Append, Rpc::Lease, Rpc::Status, Rpc::Join, Rpc::Change, Rpc::Voters] {
            assert!(budgets.acquire(7, rpc, 1).await.is_some(), "{rpc:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn requests_per_peer_are_bounded() {
        for (rpc, most) in
            [(Rpc::Join, PEER_REQUESTS_MAX), (Rpc::Lease, PEER_HEARTBEAT_REQUESTS_MAX)]
        {
            let budgets = Budgets::default();
            let mut held = Vec::new();
            while let Some(permit) = budgets.acquire(7, rpc, 1).await {
                held.push(permit);
            }
            assert_eq!(held.len(), most, "{rpc:?}");
            assert!(budgets.acquire(8, rpc, 1).await.is_some(), "{rpc:?} of another node");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn response_is_charged_at_its_actual_size() {
        let budgets = Budgets::default();
        let held = budgets.acquire(7, Rpc::Query, 1).await.expect("there is room");
        let left = || budgets.quota(7, Rpc::Query).kibibytes.available_permits();
        let all = PEER_IN_PROGRESS_MAX_BYTES / 1024;
        assert!(held.resize(PEER_MESSAGE_MAX_BYTES));
        assert_eq!(left(), all - PEER_MESSAGE_MAX_BYTES / 1024);
        assert!(held.resize(1));
        assert_eq!(left(), all - 1);
        assert!(!held.resize(PEER_IN_PROGRESS_MAX_BYTES + 1));
        let going_on = held.clone();
        drop(held);
        assert_eq!(left(), all - 1, "the work continues");
        drop(going_on);
        assert_eq!(left(), all);
    }
}
