//! Random commands for restores, lifting suspensions, and cluster operations.

use authrai_core::{
    agent::*,
    cluster::*,
    testing::{client_samples::*, people_samples::*, samples::*, world::*},
    webhook::*,
    *,
};
use proptest::{prelude::*, sample::select};

/// Generates the commands. A restore keeps the operator key's id, so that operators can still issue
/// commands afterward.
pub(super) fn restorations() -> impl Strategy<Value = Action> {
    prop_oneof![
        2 => (1u8..20).prop_map(|n| Action::Restore(new_restore(n))),
        3 => Just(LiftSuspension(Suspension::All).into()),
        2 => (1u128..6).prop_map(|n| LiftSuspension(Suspension::ApiKey(key(n))).into()),
        3 => (1u128..4).prop_flat_map(|n| select(vec![
            TrustAnchor::Issuer(tis(n)),
            TrustAnchor::Identity(idn(n)),
            TrustAnchor::Resource(res(n)),
            TrustAnchor::Domain(dom(n)),
            TrustAnchor::Webhook(wh(n)),
            TrustAnchor::Provider(idp(n)),
            TrustAnchor::Person(usr(n)),
        ]))
        .prop_map(|anchor| LiftSuspension(Suspension::Anchor(anchor)).into()),
        1 => (0u8..100, select(vec![
            ClusterOperation::LeaderChangeOrdered(2),
            ClusterOperation::NodeRemovalOrdered(2),
            ClusterOperation::VersionActivationOrdered,
            ClusterOperation::ClockConfirmed(2),
            ClusterOperation::BackupOrdered(2),
            ClusterOperation::KeyFileGiven(3),
        ]))
        .prop_map(|(id, operation)| {
            Action::RecordClusterOperation(RecordClusterOperation { id: [id; 16], operation })
        }),
        3 => select(vec![1u128, 2, 3, 9]).prop_map(|n| {
            LiftSuspension(Suspension::Agent(agent(n))).into()
        }),
    ]
}

/// Asserts the suspension invariants that hold after any command.
pub(super) fn assert_suspensions_are_valid(state: &State) {
    assert!(state.api_keys.suspended.iter().all(|id| state.api_keys.contains(id)));
    for id in &state.agents.suspended {
        assert_ne!(state.agents[id].status, AgentStatus::Revoked);
        assert_eq!(state.tokens.lists.live_of_agent(*id), 0, "a suspended agent has a live token");
    }
    assert!(state.suspended_anchors.iter().all(|anchor| state.find_anchor(*anchor).is_ok()));
    for webhook in state.webhooks.values() {
        let is_restored = matches!(webhook.disabled, Some((DisabledReason::Restored, _)));
        assert_eq!(state.is_suspended(TrustAnchor::Webhook(webhook.id)), is_restored);
    }
    let is_any_suspended = state.suspended() != (0, 0);
    assert!(!is_any_suspended || state.restored.is_some());
}
