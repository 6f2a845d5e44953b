//! Nodes waiting for an operator to admit or promote them.
//!
//! The leader keeps this list in memory only. Nodes retry their requests, so a new leader soon
//! rebuilds it. A request alone changes nothing: an operator admits a node by its certificate and
//! data directory.

use std::collections::BTreeMap;

use authrai_sys::log_limit::log_limited;
use parking_lot::{Mutex, MutexGuard};
use tokio::time::Instant;

use crate::base::ids::Fingerprint;
use crate::base::limits::{ADDRESS_CHANGE_PAUSE, WAITING_MAX, WAITING_MAX_NODES};
use crate::peer::wire::members::WaitingNode;

#[derive(Default)]
struct State {
    /// Keyed by id and certificate, so that no node can overwrite another's entry.
    nodes: BTreeMap<(u64, Fingerprint), (Instant, WaitingNode)>,
    /// When each member last changed its address.
    moved: BTreeMap<u64, Instant>,
}

/// Nodes that recently sent a join request.
#[derive(Default)]
pub(crate) struct WaitingNodes(Mutex<State>);

impl WaitingNodes {
    fn state(&self) -> MutexGuard<'_, State> {
        let mut state = self.0.lock();
        state.nodes.retain(|_, (requested, _)| requested.elapsed() < WAITING_MAX);
        state
    }

    /// Adds or refreshes a node. If the list is full, evicts the node with the oldest request,
    /// which reappears on its next request.
    pub(crate) fn add(&self, node: WaitingNode) {
        let mut state = self.state();
        let key = (node.id, node.fingerprint);
        if !state.nodes.contains_key(&key) {
            if state.nodes.len() >= WAITING_MAX_NODES {
                let oldest = state.nodes.iter().min_by_key(|(_, (requested, _))| *requested);
                if let Some(oldest) = oldest.map(|(key, _)| *key) {
                    state.nodes.remove(&oldest);
                }
            }

            let WaitingNode { id, directory, voter, .. } = node;
            log_limited!(
                info,
                node = id,
                "a node is waiting for an operator to admit it",
                directory,
                voter
            );
        }

        state.nodes.insert(key, (Instant::now(), node));
    }

    /// Returns the nodes with a recent request.
    pub(crate) fn list(&self) -> Vec<WaitingNode> {
        self.state().nodes.values().map(|(_, node)| node.clone()).collect()
    }

    /// Returns the nodes with a recent request for the id `node`.
    pub(crate) fn with_id(&self, node: u64) -> Vec<WaitingNode> {
        self.list().into_iter().filter(|waiting| waiting.id == node).collect()
    }

    /// Removes a node that is no longer waiting.
    pub(crate) fn remove(&self, node: u64, fingerprint: Fingerprint) {
        self.state().nodes.remove(&(node, fingerprint));
    }

    /// Returns whether a member may change its address now. Changes are rate-limited, because each
    /// one is a log entry.
    pub(crate) fn try_move(&self, node: u64) -> bool {
        let mut state = self.state();
        state.moved.retain(|_, moved| moved.elapsed() < ADDRESS_CHANGE_PAUSE);
        if state.moved.contains_key(&node) {
            return false;
        }
        state.moved.insert(node, Instant::now());
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(id: u64, directory: u64) -> WaitingNode {
        let address = "a:1".into();
        WaitingNode { id, address, directory, fingerprint: [1; 32], voter: true, replaces: false }
    }

    #[tokio::test(start_paused = true)]
    async fn the_list_is_bounded_and_drops_nodes_without_recent_requests() {
        let waiting = WaitingNodes::default();
        for id in 1..=2 * WAITING_MAX_NODES as u64 {
            for directory in 1..=3 {
                waiting.add(node(id, directory));
            }
            tokio::time::advance(std::time::Duration::from_millis(1)).await;
        }
        let ids = waiting.list().iter().map(|node| node.id).collect::<Vec<_>>();
        let newest = WAITING_MAX_NODES as u64 + 1..=2 * WAITING_MAX_NODES as u64;
        assert_eq!(ids, newest.collect::<Vec<_>>());
        assert_eq!(waiting.with_id(ids[0]), [node(ids[0], 3)], "the last request of each node");
        waiting.add(node(1, 1));
        assert_eq!(waiting.with_id(1), [node(1, 1)], "a dropped node returns");
        tokio::time::advance(WAITING_MAX).await;
        assert_eq!(waiting.list(), []);
    }

    #[tokio::test(start_paused = true)]
    async fn nodes_with_the_same_id_have_separate_entries() {
        let waiting = WaitingNodes::default();
        let other = WaitingNode { fingerprint: [2; 32], directory: 9, ..node(3, 1) };
        waiting.add(node(3, 1));
        waiting.add(other.clone());
        assert_eq!(waiting.with_id(3), [node(3, 1), other.clone()]);
        waiting.remove(3, [1; 32]);
        assert_eq!(waiting.with_id(3), [other]);
    }

    #[tokio::test(start_paused = true)]
    async fn address_changes_are_limited_and_rejected_ones_do_not_count() {
        let waiting = WaitingNodes::default();
        assert!(waiting.try_move(3) && !waiting.try_move(3) && waiting.try_move(4));
        tokio::time::advance(ADDRESS_CHANGE_PAUSE / 2).await;
        assert!(!waiting.try_move(3));
        tokio::time::advance(ADDRESS_CHANGE_PAUSE / 2).await;
        assert!(waiting.try_move(3));
    }
}
