//! Cost fixtures for providers, people, sessions, grants and SCIM users. One person has the maximum
//! number of sessions and grants.

use super::*;
use crate::{
    grant::*,
    identity_provider::*,
    person::*,
    scim_user::*,
    session::*,
    testing::{people_samples::*, upstream_samples::*},
    upstream::ReleaseUpstreamToken,
};

/// Adds a provider with an administrator, a member and an erased person, and a local person.
pub(super) fn add(world: &mut World) {
    world.events(ALICE, new_provider(1).into());
    world.events(ALICE, SetScimSecret { id: idp(1), secret_hash: Some(SCIM_SECRET) }.into());
    world.events(ALICE, new_person(4, &[Role::Member]).into());
    for (n, group) in [(1, "admin"), (2, "member"), (3, "member")] {
        world.join(n, &[group]);
    }
    world.events(ALICE, ErasePerson(usr(3)).into());
    world.accepts(&by_person(1, new_key(6, 1, Environment::Live)));
    world.accepts(&by_person(1, new_consent(1)));
    world.accepts(&by_provider(new_scim_user(1)));
    world.accepts(&by_holder(world.grant_token(40, 1, Presented::Code)));

    world.connect_account();
    world.events(NODE, claim_refresh(world.release_request(CONNECTED), 1).into());
    world.accepts(&by_person(2, account_consent(81, Some(STATE_HASH))));
    world.accepts(&by_person(2, account_consent(82, Some(STATE_HASH))));
    world.accepts(&by_person(2, claim_callback(82)));
}

pub(super) fn fill(state: &mut State) {
    let (person, user) =
        (Arc::clone(&state.people[&usr(1)]), Arc::clone(&state.scim_users[&scim(1)]));
    let (session, grant) =
        (Arc::clone(&state.sessions[&ses(1)]), Arc::clone(&state.grants[&grt(1)]));
    for n in 1_000..1_000 + MANY {
        let Account { subject, mac, .. } = account(n);
        let link = person.link.clone().map(|link| ProviderLink { mac, ..link });
        state.people.insert(Arc::new(Person { id: usr(n), link, ..Person::clone(&person) }));
        let owner = |most: usize| if n < 999 + most as u128 { usr(1) } else { usr(n) };
        state.sessions.insert(Arc::new(Session {
            id: ses(n),
            person: owner(limits::SESSIONS_PER_PERSON_MAX),
            secret_hash: hash_of(n),
            ..Session::clone(&session)
        }));
        let person = owner(limits::GRANTS_PER_PERSON_MAX);
        state.grants.insert(Arc::new(Grant { id: grt(n), person, ..Grant::clone(&grant) }));
        state.scim_users.insert(Arc::new(ScimUser {
            id: scim(n),
            user_name: subject.clone(),
            external_id: Some(subject),
            link: Some(mac),
            ..ScimUser::clone(&user)
        }));
    }
}

pub(super) fn commands(world: &World) -> Vec<Command> {
    let of_alice: [Action; 14] = [
        AdoptApiKey(key(6)).into(),
        new_provider(9).into(),
        update_provider(1, |it| it.enabled = Some(false)),
        SetScimSecret { id: idp(1), secret_hash: None }.into(),
        DeleteIdentityProvider(idp(1)).into(),
        new_person(9, &[Role::Member]).into(),
        new_link(4, 9).into(),
        suspend_person(1, true),
        RevokePersonTokens(usr(1)).into(),
        ReportLostDevice(usr(1)).into(),
        OffboardPerson(usr(1)).into(),
        ErasePerson(usr(1)).into(),
        UnblockPerson(usr(3)).into(),
        RevokeRefreshToken(grt(1), CODE_HASH).into(),
    ];
    let reuse = ReportReuse(use_of(1, Presented::Code));
    let end_key_session = EndKeySession {
        secret_hash: world.state.api_keys[&key(1)].secret_hash,
        session: KeySession { expires_at: T0 + 9, id: [7; 16] },
    };
    let others = [
        world.admit(1),
        world.sign_in(1, 9, &["admin", "finance"]),
        world.sign_in(9, 9, &["member"]),
        sign_in_with_link(4, 4, 9),
        by_person(1, EndSession(ses(1))),
        command(NODE, end_key_session.into()),
        by_person(1, new_consent(9)),
        by_person(2, new_host_consent(9, Some("https://host.example/client"))),
        by_person(1, EndGrant(grt(1))),
        by_holder(world.grant_token(9, 1, Presented::RefreshToken(1))),
        by_holder(world.asserted_token(9, 1)),
        by_provider(new_scim_user(9)),
        by_provider(EndScimSubject(account(2).mac)),
        by_provider(EndScimUser { id: scim(1), deletes: true, same_email: Default::default() }),
        command(Actor::Agent(agent(1)), reuse.into()),
        command(ALICE, set_gateway_secret(None)),
        by_person(2, claim_callback(81)),
        by_person(2, link_account(82)),
        command(NODE, claim_refresh(world.release_request(CONNECTED), 2).into()),
        command(NODE, finish_refresh(1).into()),
        command(NODE, disconnect_account(1).into()),
        command(NODE, ReleaseUpstreamToken(world.release_request(CONNECTED)).into()),
    ];
    of_alice.into_iter().map(|action| command(ALICE, action)).chain(others).collect()
}
