//! Grants that may still be in use, keyed by node and boot, and their holders' reports.
//!
//! The table keeps every unexpired grant, not just each holder's newest. A newer lease may be lost
//! in transit, or be waiting for the holder's view, while the holder still uses the older one. One
//! process's report never counts for another.

use std::collections::BTreeMap;

use super::params::{BOOTS_PER_NODE_MAX, GRANTS_PER_HOLDER_MAX, Params};
use super::rules::{Rule, Rules};
use crate::base::clock::Reading;
use crate::base::ids::{Boot, NodeId};

/// Identifies a lease-holding process.
pub type HolderId = (NodeId, Boot);

/// Identifies a grant within its table.
pub(super) type GrantId = u64;

#[derive(Debug, Clone, Copy)]
struct Granted {
    id: GrantId,
    at: Reading,
    /// `None` until the read-index round is done.
    commit: Option<u64>,
}

#[derive(Debug, Default)]
struct HolderGrants {
    reported: u64,
    grants: Vec<Granted>,
}

/// A holder's leases, for status reporting.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LeaseStatus {
    /// The process that holds the leases.
    pub holder: HolderId,
    /// The highest log index that the holder's published view is known to have reached.
    pub reported: u64,
    /// The number of unexpired grants.
    pub grants: usize,
    /// The longest that any of these grants may remain in use, in nanoseconds.
    pub left_ns: u64,
}

/// The grants of one leader epoch.
#[derive(Debug)]
pub(super) struct Table {
    held: BTreeMap<HolderId, HolderGrants>,
    next_id: GrantId,
    wait_ns: u64,
    rules: Rules,
}

impl Table {
    pub(super) fn new(params: &Params, rules: Rules) -> Table {
        let wait_ns =
            if rules.keep(Rule::DriftCovered) { params.wait_ns } else { params.length_ns() };
        Table { held: BTreeMap::new(), next_id: 1, wait_ns, rules }
    }

    /// Records a grant starting at `now`. Returns `None` if the holder is at its limit.
    pub(super) fn record(&mut self, now: Reading, holder: HolderId) -> Option<GrantId> {
        self.prune(now);
        let holder = self.key(holder);
        let (node, _) = holder;
        if self.boots_of(node).count() >= BOOTS_PER_NODE_MAX && !self.held.contains_key(&holder) {
            return None;
        }

        let held = self.held.entry(holder).or_default();
        if !self.rules.keep(Rule::EveryGrant) {
            held.grants.clear();
        }
        if held.grants.len() >= GRANTS_PER_HOLDER_MAX {
            return None;
        }

        let id = self.next_id;
        self.next_id += 1;
        held.grants.push(Granted { id, at: now, commit: None });
        Some(id)
    }

    pub(super) fn set_commit(&mut self, holder: HolderId, id: GrantId, commit: u64) {
        let holder = self.key(holder);
        if let Some(held) = self.held.get_mut(&holder)
            && let Some(grant) = held.grants.iter_mut().find(|grant| grant.id == id)
        {
            grant.commit = Some(commit);
        }
    }

    /// Removes a grant that was not sent and never will be.
    pub(super) fn withdraw(&mut self, holder: HolderId, id: GrantId) {
        let holder = self.key(holder);
        if let Some(held) = self.held.get_mut(&holder) {
            held.grants.retain(|grant| grant.id != id);
        }
    }

    /// Records that the holder's published view has reached `published`.
    pub(super) fn report(&mut self, holder: HolderId, published: u64) {
        let holder = self.key(holder);
        if let Some(held) = self.held.get_mut(&holder) {
            held.reported = held.reported.max(published);
        }
    }

    /// Removes all grants of a holder that has released its leases.
    pub(super) fn release(&mut self, holder: HolderId) {
        let holder = self.key(holder);
        self.held.remove(&holder);
    }

    /// Finds the grants that block the revocation at `index`. A grant blocks it if the holder may
    /// still serve a view from before the revocation. Returns the nodes that received such grants,
    /// and the nanoseconds until the last of the grants expires.
    pub(super) fn blockers(&self, now: Reading, index: u64) -> (Vec<NodeId>, u64) {
        let mut nodes: Vec<NodeId> = Vec::new();
        let mut longest_ns = 0;
        for (&(node, _), held) in &self.held {
            if held.reported >= index {
                continue;
            }
            for grant in held.grants.iter().filter(|grant| self.blocks_revocation(grant, index)) {
                let left_ns = self.left_ns(now, grant.at);
                longest_ns = longest_ns.max(left_ns);
                // A grant is sent only once its commit index is known. Before that, its holder has
                // nothing to report.
                if left_ns > 0 && grant.commit.is_some() && nodes.last() != Some(&node) {
                    nodes.push(node);
                }
            }
        }
        (nodes, longest_ns)
    }

    /// Returns how much of the wait that began at `since` remains, in nanoseconds on the granter's
    /// clock.
    pub(super) fn left_ns(&self, now: Reading, since: Reading) -> u64 {
        let elapsed_ns = if self.rules.keep(Rule::GranterTakesShorter) {
            now.shortest_since(since)
        } else {
            now.longest_since(since)
        };
        self.wait_ns.saturating_sub(elapsed_ns)
    }

    /// Returns whether any process of `node` has an unexpired grant.
    pub(super) fn has_grant(&self, now: Reading, node: NodeId) -> bool {
        self.boots_of(node)
            .flat_map(|held| &held.grants)
            .any(|grant| self.left_ns(now, grant.at) > 0)
    }

    /// Returns the grants held by `node`, grouped by boot.
    fn boots_of(&self, node: NodeId) -> impl Iterator<Item = &HolderGrants> {
        self.held.range((node, Boot(0))..=(node, Boot(u64::MAX))).map(|(_, held)| held)
    }

    /// Returns every holder with an unexpired grant.
    pub(super) fn status(&self, now: Reading) -> Vec<LeaseStatus> {
        let mut leases = Vec::new();
        for (&holder, held) in &self.held {
            let remaining = held
                .grants
                .iter()
                .map(|grant| self.left_ns(now, grant.at))
                .filter(|left_ns| *left_ns > 0);
            let Some(left_ns) = remaining.clone().max() else { continue };

            let grants = remaining.count();
            leases.push(LeaseStatus { holder, reported: held.reported, grants, left_ns });
        }
        leases
    }

    fn blocks_revocation(&self, grant: &Granted, index: u64) -> bool {
        match grant.commit {
            None => self.rules.keep(Rule::WaitsForUnknown),
            Some(commit) => commit < index && self.rules.keep(Rule::WaitsForBelow),
        }
    }

    fn prune(&mut self, now: Reading) {
        let mut held = std::mem::take(&mut self.held);
        held.retain(|_, held| {
            held.grants.retain(|grant| self.left_ns(now, grant.at) > 0);
            !held.grants.is_empty()
        });
        self.held = held;
    }

    fn key(&self, (node, boot): HolderId) -> HolderId {
        if self.rules.keep(Rule::ByBoot) { (node, boot) } else { (node, Boot(0)) }
    }
}
