//! Signing key tests.

use crate::{id::*, signing_key::*, testing::world::*, *};

const KIND: ResourceKind = ResourceKind::SigningKey;

fn published(world: &World, at: Millis) -> Vec<SigningKeyId> {
    world.state.signing_keys.published(at).map(|key| key.id).collect()
}

#[test]
fn a_signing_key_is_published_until_its_last_token_has_expired() {
    let mut world = World::new();
    let second = Action::RegisterSigningKey(new_signing_key(2));
    assert_eq!(world.events(NODE, second.clone()), ["signing_key.registered"]);
    assert!(world.events(NODE, second).is_empty());
    assert_eq!(world.state.signing_keys.by_id(sig(2)).map(|key| key.number), Some(1));
    assert_eq!(published(&world, T0), [sig(1), sig(2)]);
    for key in [sig(1), sig(2)] {
        assert_eq!(world.events(NODE, RetireSigningKey(key).into()), ["signing_key.retired"]);
        assert!(world.events(NODE, RetireSigningKey(key).into()).is_empty());
    }
    assert_eq!(published(&world, T0), [sig(1)], "the second key signed no token");
    assert_eq!(published(&world, T0 + 299_999), [sig(1)]);
    assert_eq!(published(&world, T0 + 300_000), []);
}

#[test]
fn the_revocation_of_a_signing_key_unpublishes_it_and_revokes_its_tokens() {
    let mut world = World::new();
    let revoke = Action::from(RevokeSigningKey(sig(1)));
    assert_eq!(world.events(OPERATOR, revoke.clone()), ["signing_key.revoked"]);
    assert!(world.events(OPERATOR, revoke).is_empty());
    assert_eq!(published(&world, T0), []);
    assert_eq!(world.tokens(None, 0, 9), (vec![], 0));
    let record = world.state.signing_keys.by_id(sig(1)).expect("revoked keys are kept");
    assert_eq!((record.revoked_at, record.last_expiry), (Some(T0), S0 + 300));
    assert!(world.events(NODE, RetireSigningKey(sig(1)).into()).is_empty());
}

#[test]
fn invalid_signing_key_commands_are_rejected() {
    let world = World::new();
    let other_key = RegisterSigningKey { public_key: [9; 32], ..new_signing_key(1) };
    let same_key = RegisterSigningKey { id: sig(9), ..new_signing_key(1) };
    let taken = Rejection::IdTaken(KIND);
    let unknown = Rejection::NotFound(KIND);
    let node_2 = Actor::Node(2);
    world.assert_rejected(vec![
        ("same id, another key", NODE, Action::RegisterSigningKey(other_key), taken.clone()),
        ("same key, another id", NODE, Action::RegisterSigningKey(same_key), taken.clone()),
        ("the key of another node", node_2, Action::RegisterSigningKey(new_signing_key(1)), taken),
        (
            "retiring the key of another node",
            node_2,
            RetireSigningKey(sig(1)).into(),
            unknown.clone(),
        ),
        ("retiring an unknown key", OPERATOR, RetireSigningKey(sig(9)).into(), unknown.clone()),
        ("revoking an unknown key", OPERATOR, RevokeSigningKey(sig(9)).into(), unknown),
    ]);
    let mut full = world.clone();
    full.state.signing_keys.next_number = u32::MAX;
    let result = full.run_as(NODE, Action::RegisterSigningKey(new_signing_key(2)));
    assert!(matches!(result, Err(Rejection::TooMany(_))), "{result:?}");
}
