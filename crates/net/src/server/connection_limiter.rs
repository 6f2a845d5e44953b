//! Limits open connections, per address and in total.
//!
//! When a limit is reached, a new connection evicts the connection that has been waiting on its
//! client the longest, so idle or slow clients cannot block anyone. An address at its own limit
//! evicts one of its own connections. At the total limit, the victim comes from the address with
//! the most connections, skipping addresses whose connections are all busy.
//!
//! If every connection is busy, the address with the most connections loses one, provided that the
//! new client's address has fewer than half as many. A flood from other addresses therefore cannot
//! lock out a client that needs to revoke access.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BinaryHeap, HashMap},
    net::IpAddr,
    sync::Arc,
};

use authrai_sys::descriptors;
use parking_lot::Mutex;

use super::{connection_state::ConnectionState, request_limiter::RequestLimiter};
use crate::{address::network, server::shed::ShedReason};

#[derive(Debug)]
pub struct ConnectionLimiter {
    total_max: usize,
    address_max: usize,
    open: Mutex<Connections>,
}

#[derive(Debug, Default)]
struct Connections {
    next: u64,
    total: usize,
    by_address: HashMap<IpAddr, BTreeMap<u64, Arc<ConnectionState>>>,
}

/// A connection's permit, released on drop.
#[derive(Debug)]
pub struct ConnectionPermit {
    limiter: Arc<ConnectionLimiter>,
    number: u64,
    pub state: Arc<ConnectionState>,
}

impl ConnectionLimiter {
    /// Creates a limiter, lowering the limits to fit the available file descriptors.
    pub fn within_descriptors(total_max: u64, address_max: u64) -> Arc<Self> {
        let available = descriptors::for_connections();
        let total = usize::try_from(total_max).unwrap_or(usize::MAX).min(available);
        let mut per_address = usize::try_from(address_max).unwrap_or(usize::MAX);

        // If the open file limit determines the total, cap each address at half of that total.
        if total == available {
            per_address = per_address.min(total.div_ceil(2));
        }
        Self::new(total, per_address)
    }

    pub fn new(total_max: usize, address_max: usize) -> Arc<Self> {
        let total_max = total_max.max(1);
        let address_max = address_max.clamp(1, total_max);
        Arc::new(Self { total_max, address_max, open: Mutex::default() })
    }

    pub fn request_limiter(&self) -> RequestLimiter {
        RequestLimiter::new(self.total_max, self.address_max)
    }

    /// Acquires a permit for a connection from `address`. If another connection was evicted to make
    /// room, also returns which limit was hit.
    ///
    /// # Errors
    ///
    /// Fails if a limit is reached, all connections are busy, and `address` already has its share.
    pub fn enter(
        self: &Arc<Self>,
        address: IpAddr,
    ) -> Result<(ConnectionPermit, Option<ShedReason>), ShedReason> {
        let network = network(address);
        let mut open = self.open.lock();
        let address_count = open.by_address.get(&network).map_or(0, BTreeMap::len);

        let reached = if address_count >= self.address_max {
            if !open.evict_from(network) {
                return Err(ShedReason::Address);
            }
            Some(ShedReason::Address)
        } else if open.total >= self.total_max {
            if !open.evict() && !open.evict_busy(2 * (address_count + 1)) {
                return Err(ShedReason::Total);
            }
            Some(ShedReason::Total)
        } else {
            None
        };

        let number = open.next;
        let state = Arc::new(ConnectionState::new(network));
        open.next += 1;
        open.total += 1;
        open.by_address.entry(network).or_default().insert(number, Arc::clone(&state));
        Ok((ConnectionPermit { limiter: Arc::clone(self), number, state }, reached))
    }

    /// Evicts the connection that has been waiting on its client the longest. Returns whether there
    /// was one.
    pub fn evict(&self) -> bool {
        self.open.lock().evict()
    }
}

impl Connections {
    /// Evicts a waiting connection, trying the addresses with the most connections first.
    fn evict(&mut self) -> bool {
        // Break ties in favor of evicting from the address with the oldest connection.
        let mut by_size: BinaryHeap<_> = self
            .by_address
            .iter()
            .map(|(address, states)| {
                (states.len(), Reverse(states.keys().next().copied()), *address)
            })
            .collect();

        while let Some((.., address)) = by_size.pop() {
            if self.evict_from(address) {
                return true;
            }
        }
        false
    }

    fn evict_from(&mut self, address: IpAddr) -> bool {
        let Some(states) = self.by_address.get(&address) else { return false };
        let longest_waiting = states
            .iter()
            .filter_map(|(number, state)| Some((state.waiting_since()?, *number)))
            .min();

        let Some((_, number)) = longest_waiting else { return false };
        self.close(address, number)
    }

    /// Finds the address with the most connections. If it has more than `allowed`, evicts its
    /// newest connection.
    fn evict_busy(&mut self, allowed: usize) -> bool {
        let largest = self.by_address.iter().max_by_key(|(_, states)| states.len());
        let Some((&address, states)) = largest else { return false };
        if states.len() <= allowed {
            return false;
        }

        let Some(&newest) = states.keys().next_back() else { return false };
        self.close(address, newest)
    }

    /// Tells a connection to close immediately. Returns whether it exists.
    fn close(&mut self, address: IpAddr, number: u64) -> bool {
        let Some(state) = self.remove(address, number) else { return false };
        state.evicted.cancel();
        true
    }

    fn remove(&mut self, address: IpAddr, number: u64) -> Option<Arc<ConnectionState>> {
        let states = self.by_address.get_mut(&address)?;
        let state = states.remove(&number)?;
        if states.is_empty() {
            self.by_address.remove(&address);
        }
        self.total -= 1;
        Some(state)
    }
}

impl Drop for ConnectionPermit {
    fn drop(&mut self) {
        let mut open = self.limiter.open.lock();
        // An evicted connection has already been removed.
        open.remove(self.state.address, self.number);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(last: u8) -> IpAddr {
        IpAddr::from([192, 0, 2, last])
    }

    #[tokio::test(start_paused = true)]
    async fn idle_connections_block_nobody() {
        let limiter = ConnectionLimiter::new(4, 3);
        let mut held = Vec::new();
        for _ in 0..3 {
            held.push(limiter.enter(address(1)).expect("a permit").0);
            tokio::time::advance(std::time::Duration::from_millis(10)).await;
        }
        // A fourth connection from the same address evicts the first.
        let (fourth, reached) = limiter.enter(address(1)).expect("a permit");
        assert_eq!(reached, Some(ShedReason::Address));
        let gone: Vec<_> = held.iter().map(|permit| permit.state.evicted.is_cancelled()).collect();
        assert_eq!(gone, [true, false, false]);
        // Another address takes the last permit. The next one evicts from the address with the
        // most.
        let (_other, reached) = limiter.enter(address(2)).expect("a permit");
        assert_eq!(reached, None);
        let (_third, reached) = limiter.enter(address(3)).expect("a permit");
        assert_eq!(reached, Some(ShedReason::Total));
        assert!(held[1].state.evicted.is_cancelled());
        // Released permits are free again, and those of evicted connections are not released twice.
        drop(held);
        drop(fourth);
        assert_eq!(limiter.open.lock().total, 2);
    }

    #[tokio::test]
    async fn connection_with_a_request_in_flight_is_not_evicted() {
        let limiter = ConnectionLimiter::new(2, 1);
        let (busy, _) = limiter.enter(address(1)).expect("a permit");
        busy.state.begin(false);
        assert_eq!(limiter.enter(address(1)).map(|_| ()), Err(ShedReason::Address));
        let (_idle, _) = limiter.enter(address(2)).expect("a permit");
        busy.state.expect_body();
        assert_eq!(limiter.enter(address(1)).expect("a permit").1, Some(ShedReason::Address));
        assert!(busy.state.evicted.is_cancelled());
    }

    #[tokio::test]
    async fn busy_connections_of_one_address_do_not_protect_idle_ones_of_others() {
        let limiter = ConnectionLimiter::new(5, 4);
        let enter = |last| limiter.enter(address(last)).expect("a permit").0;
        let busy = [enter(1), enter(1), enter(1)];
        for permit in &busy {
            permit.state.begin(false);
        }
        let idle = [enter(2), enter(3)];
        let _newcomers = [enter(4), enter(5)];
        assert!(idle.iter().all(|permit| permit.state.evicted.is_cancelled()));
        assert!(busy.iter().all(|permit| !permit.state.evicted.is_cancelled()));
    }

    #[tokio::test]
    async fn busy_connections_of_other_addresses_keep_out_no_newcomer() {
        let limiter = ConnectionLimiter::new(8, 4);
        let busy = |last| limiter.enter(address(last)).inspect(|(it, _)| _ = it.state.begin(false));
        let flood = [1, 1, 1, 1, 2, 2, 2, 2].map(|last| busy(last).expect("a permit").0);
        let _newcomer = busy(3).expect("a permit");
        assert_eq!(flood.iter().filter(|permit| permit.state.evicted.is_cancelled()).count(), 1);
        for last in [1, 2, 3] {
            assert!(busy(last).is_err(), "address {last} has its share");
        }
    }

    #[test]
    fn an_ipv6_network_counts_as_one() {
        let limiter = ConnectionLimiter::new(9, 1);
        let [one, two] = ["2001:db8::1", "2001:db8::2"].map(|text| text.parse().unwrap());
        let (permit, _) = limiter.enter(one).expect("a permit");
        assert_eq!(limiter.enter(two).expect("a permit").1, Some(ShedReason::Address));
        assert!(permit.state.evicted.is_cancelled());
    }
}
