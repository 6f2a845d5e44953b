//! Changes to the cluster itself, for the state machine to record in its history.
//!
//! Every event derives from a log entry, so all nodes record the same events at the same entries.

use super::cluster_state::ClusterState;
use super::ids::Fingerprint;
use super::types::{Admit, Admitted};

/// A cluster change made by one log entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LogEvent {
    /// An operator admitted a node as a member or as a voter.
    Admitted {
        /// The id of the admitted node.
        node: u64,
        /// SHA-256 of the node's certificate.
        fingerprint: Fingerprint,
        /// The id of the node's data directory.
        directory: u64,
        /// Whether the node becomes a voter.
        voter: bool,
        /// The name of the operator.
        by: String,
    },
    /// An admission was withdrawn by an operator, or because the member being replaced came back.
    Withdrawn {
        /// The id of the node that was admitted.
        node: u64,
    },
    /// A node joined as a learner.
    Joined {
        /// The id of the new member.
        node: u64,
        /// `host:port` at which peers reach the node.
        address: String,
    },
    /// A member became a voter.
    Promoted {
        /// The id of the new voter.
        node: u64,
    },
    /// A member's address changed.
    Moved {
        /// The id of the member.
        node: u64,
        /// The new address, as `host:port`.
        address: String,
    },
    /// A node was removed from the cluster.
    Left {
        /// The id of the removed node.
        node: u64,
    },
    /// A new state machine version was activated.
    VersionActivated {
        /// The version that is active from the next entry on.
        version: u32,
    },
}

impl LogEvent {
    /// Returns the event for an operator's admission decision.
    pub(crate) fn of_admission(Admit { node, admitted, by, .. }: Admit) -> LogEvent {
        match admitted {
            Some(Admitted { fingerprint, directory, voter }) => {
                LogEvent::Admitted { node, fingerprint, directory, voter, by }
            }
            None => LogEvent::Withdrawn { node },
        }
    }

    /// Returns the events for the differences between two states, sorted by node id.
    pub(crate) fn between(before: &ClusterState, after: &ClusterState) -> Vec<LogEvent> {
        let ids = &before.ids() | &after.ids();
        ids.into_iter().flat_map(|node| LogEvent::of_member(before, after, node)).collect()
    }

    fn of_member(before: &ClusterState, after: &ClusterState, node: u64) -> Vec<LogEvent> {
        let mut events = Vec::new();
        match (before.member(node), after.member(node)) {
            (_, None) => return vec![LogEvent::Left { node }],
            (None, Some(new)) => {
                events.push(LogEvent::Joined { node, address: new.address.clone() });
            }
            (Some(old), Some(new)) if old.address != new.address => {
                events.push(LogEvent::Moved { node, address: new.address.clone() });
            }
            (Some(_), Some(_)) => {}
        }

        if after.is_voter(node) && !before.is_voter(node) {
            events.push(LogEvent::Promoted { node });
        }
        events
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::base::types::{Member, Membership, StoredMembership};

    fn state(voters: &[&[u64]], nodes: &[(u64, &str)]) -> ClusterState {
        let voters = voters.iter().map(|ids| ids.iter().copied().collect()).collect();
        let member = |address: &str| Member::new(address.into(), 1);
        let nodes = nodes.iter().map(|(id, at)| (*id, member(at))).collect::<BTreeMap<_, _>>();
        let membership = Membership::new(voters, nodes).expect("valid");
        ClusterState {
            membership: StoredMembership::new(None, membership),
            ..ClusterState::default()
        }
    }

    #[test]
    fn each_member_change_is_one_event() {
        let alone = state(&[&[1]], &[(1, "a")]);
        let two = state(&[&[1]], &[(1, "a"), (2, "b")]);
        let changing = state(&[&[1], &[1, 2]], &[(1, "a"), (2, "b")]);
        let both = state(&[&[1, 2]], &[(1, "a"), (2, "b")]);
        let moved = state(&[&[1, 2]], &[(1, "a"), (2, "c")]);
        let joined = LogEvent::Joined { node: 2, address: "b".into() };
        for (before, after, events) in [
            (&alone, &two, vec![joined.clone()]),
            (&two, &changing, vec![LogEvent::Promoted { node: 2 }]),
            (&changing, &both, vec![]),
            (&both, &moved, vec![LogEvent::Moved { node: 2, address: "c".into() }]),
            (&moved, &alone, vec![LogEvent::Left { node: 2 }]),
            (&alone, &both, vec![joined, LogEvent::Promoted { node: 2 }]),
        ] {
            assert_eq!(LogEvent::between(before, after), events);
        }
    }
}
