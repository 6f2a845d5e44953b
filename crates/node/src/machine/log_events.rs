//! Converts the log's own events, such as membership changes, to state machine events.

use authrai_cluster::LogEvent;
use authrai_core::{Actor, cluster::ClusterEvent};

/// Returns the actor behind a change, and its event.
pub(super) fn to_cluster_event(event: &LogEvent) -> (Actor, ClusterEvent) {
    match event.clone() {
        LogEvent::Admitted { node, fingerprint, directory, voter, by } => {
            (operator(&by), ClusterEvent::NodeAdmitted(node, fingerprint, directory, voter))
        }
        LogEvent::Withdrawn { node } => (Actor::Setup, ClusterEvent::AdmissionWithdrawn(node)),
        LogEvent::Joined { node, address } => {
            (Actor::Node(node), ClusterEvent::NodeJoined(node, address))
        }
        LogEvent::Promoted { node } => (Actor::Node(node), ClusterEvent::NodePromoted(node)),
        LogEvent::Moved { node, address } => {
            (Actor::Node(node), ClusterEvent::NodeMoved(node, address))
        }
        LogEvent::Left { node } => (Actor::Setup, ClusterEvent::NodeRemoved(node)),
        LogEvent::VersionActivated { version } => {
            (Actor::Setup, ClusterEvent::VersionActivated(version))
        }
    }
}

/// Returns the operator with this id. An invalid id is attributed to cluster setup.
fn operator(id: &str) -> Actor {
    id.parse().map_or(Actor::Setup, Actor::Operator)
}
