//! Tests of people.

use crate::{
    person::*,
    testing::{client_samples::*, world::*},
    token::*,
    trust::*,
    *,
};

/// Returns a world in which Alice's tenant trusts an identity provider, and a token on behalf of a person.
fn world_with_person() -> (World, PersonId) {
    let mut world = World::new();
    world.events(ALICE, new_issuer(1, IssuerKind::IdentityProvider).into());
    world.events(ALICE, for_person(2, 300).into());
    (world, PersonId::of("https://i1.example", "job"))
}

fn for_person(n: u8, ttl: Seconds) -> IssueToken {
    let person = Some(proof(1, None, n));
    let token = new_token(n.into(), 1, S0, ttl);
    token.with(|it| it.source = TokenSource { person, ..source() })
}

fn standing(world: &World, n: u128) -> OriginStatus {
    world.state.standing(world.state.tokens.get(&tok(n)).expect("a record"))
}

#[test]
fn revoking_a_person_ends_every_token_on_their_behalf_but_no_later_one() {
    let (mut world, person) = world_with_person();
    let parent = tok(2);
    world.events(ALICE, exchanged(new_token(3, 1, S0, 300), parent).into());
    assert_eq!(world.events(ALICE, RevokePerson(person).into()), ["subject.revoked"]);
    assert_eq!([2, 3].map(|n| standing(&world, n)), [OriginStatus::Ended; 2]);
    assert_eq!(standing(&world, 1), OriginStatus::Valid);
    // In the same millisecond as the revocation.
    world.events(ALICE, for_person(4, 300).into());
    assert_eq!(standing(&world, 4), OriginStatus::Valid);
    assert_eq!(world.events(ALICE, RevokePerson(person).into()), ["subject.revoked"]);
    assert_eq!(standing(&world, 4), OriginStatus::Ended);
    assert_eq!(world.events(ALICE, RevokePerson(person).into()), [""; 0]);
}

#[test]
fn another_organization_cannot_revoke_the_person() {
    let (mut world, person) = world_with_person();
    assert_eq!(world.events(BOB, RevokePerson(person).into()), [""; 0]);
    assert_eq!(standing(&world, 2), OriginStatus::Valid);
}

#[test]
fn a_person_is_forgotten_after_the_last_token() {
    let (mut world, person) = world_with_person();
    world.events(ALICE, RevokePerson(person).into());
    world.state.clock = T0 + 299_000;
    world.events(NODE, Tick.into());
    assert_eq!(world.state.persons.known.len(), 1);
    world.state.clock = T0 + 3_600_000;
    world.events(NODE, Tick.into());
    assert_eq!(world.state.persons.known.len(), 0);
    assert!(world.state.tokens.get(&tok(2)).is_none(), "the revocation was forgotten early");
}
