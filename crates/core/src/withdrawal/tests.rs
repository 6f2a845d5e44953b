//! Tests of withdrawn access. `tests/integration/api/policies/conflicts.rs` covers each kind of
//! object.

use std::sync::Arc;

use super::{ObjectKey, ObjectKind, Withdrawal, Withdrawals};
use crate::{
    Action, Rejection,
    agent::{CreateAgent, RevokeAgent, UpdateAgent},
    change_set::{ApplyChanges, Change, Precondition},
    limits,
    testing::world::*,
};

fn apply(world: &World, change: Change, overwrite: Vec<ObjectKey>) -> Action {
    let changes = vec![change];
    let precondition = Precondition::of(&world.state, ALICE_TENANT, &changes);
    ApplyChanges { precondition, changes, overwrite }.into()
}

#[test]
fn an_apply_cannot_undo_what_was_withdrawn_after_its_plan() {
    let mut world = World::new();
    let update = UpdateAgent { name: Some("new".into()), paused: Some(false), ..update_agent(1) };
    let planned = apply(&world, Change::UpdateAgent(update), Vec::new());

    world.events(ALICE, UpdateAgent { paused: Some(true), ..update_agent(1) }.into());
    world.rejects("paused", ALICE, planned, Rejection::ConfigurationChanged(()));
}

#[test]
fn a_revocation_is_remembered_after_the_agent_is_removed() {
    let mut world = World::new();
    let mailer = |id| CreateAgent { name: "mailer".into(), ..new_agent(id) };
    world.events(ALICE, mailer(8).into());
    world.events(ALICE, RevokeAgent(agent(8)).into());
    world.tick_until(T0 + 2_000 * limits::REVOKED_AGENT_RETENTION_S);
    assert!(!world.state.agents.contains(&agent(8)));

    let unnamed = apply(&world, Change::CreateAgent(mailer(9)), Vec::new());
    world.rejects("revoked", ALICE, unnamed, Rejection::ConfigurationChanged(()));

    let object = ObjectKey::new(ObjectKind::Agent, "mailer");
    let named = apply(&world, Change::CreateAgent(mailer(9)), vec![object]);
    world.events(ALICE, named);
    assert_eq!(world.state.withdrawals.get(ALICE_TENANT, object), None);
}

#[test]
fn the_encoding_of_a_withdrawal_is_stable() {
    let object = ObjectKey::new(ObjectKind::Agent, "a");
    let record = Withdrawal { object, terms: vec![[3; 8]], is_gone: true, updated_at: 4 };

    // `golden_changes.rs` pins the key.
    let mut expected = crate::codec::encode(&object);
    expected.extend([1, 3, 3, 3, 3, 3, 3, 3, 3, 1, 4]);
    assert_eq!(crate::codec::encode(&record), expected);
}

#[test]
fn revoked_agents_displace_only_the_oldest_revoked_agents() {
    let object = |number: u64| ObjectKey::new(ObjectKind::Agent, &number.to_string());
    let mut withdrawals = Withdrawals::default();
    for number in 0..1_000 {
        let terms = vec![[0; 8]; 1_000];
        let record =
            Withdrawal { object: object(number), terms, is_gone: number > 0, updated_at: number };
        withdrawals.insert(ALICE_TENANT, Arc::new(record));
    }

    let kept = [0, 1, 999].map(|number| withdrawals.get(ALICE_TENANT, object(number)).is_some());
    assert_eq!(kept, [true, false, true]);
    assert!(withdrawals.bytes.total() < 5_000_000);

    withdrawals.remove_tenant(ALICE_TENANT);
    assert_eq!(withdrawals, Withdrawals::default());
}
