//! Audit event tests.

use serde_json::json;

use crate::{
    agent::*,
    api_key::*,
    id::*,
    signing_key::*,
    testing::{people_samples::*, world::*},
    token::*,
    *,
};

/// Runs an action, and returns the names and data of its audited events.
fn audited(
    world: &mut World,
    actor: Actor,
    action: Action,
) -> Vec<(&'static str, serde_json::Value)> {
    let decision =
        world.state.decide(world.state.clock, &command(actor, action)).expect("accepted");
    let audited = decision
        .events
        .iter()
        .filter_map(|event| Some((event.fact.name()?, data_of(&event.fact))))
        .collect();
    decision.events.iter().for_each(|event| world.state.apply(event));
    audited
}

#[test]
fn the_event_of_an_issued_token_shows_its_claims() {
    let mut world = World::new();
    let mut new = new_token(2, 1, S0, 300);
    new.request.intent = Some("nightly".into());
    let events = audited(&mut world, ALICE, Action::IssueToken(hashed(new)));
    let data = json!({
        "scope": ["db.read", "mail.*"],
        "target_service": "any",
        "intent": "nightly",
        "ttl": 300,
        "expires_at": "2026-07-01T14:05:00Z",
        "kid": sig(1).to_string(),
        "grant_type": "client_credentials",
        "client_auth": "key",
        "issuer": "https://auth.example",
        "trusted_issuer_id": null,
        "external_subject": null,
        "root_token_id": null,
        "parent_token_id": null,
        "subject": agent(1).to_string(),
        "act": null,
        "may_act": null,
    });
    assert_eq!(events, [("token.issued", data)]);
}

#[test]
fn the_event_of_a_token_shows_the_request_where_it_differs_from_the_token() {
    let mut world = World::new();
    let new = new_token(2, 1, S0, 300).with(|it| {
        it.ttl_s = 900;
        it.target_service = "https://a.example/?key=secret".into();
        it.source.requested_scope = vec!["db.read".into(), "db.write".into()];
    });
    let events = audited(&mut world, ALICE, new.into());
    let asked = json!({
        "scope": ["db.read", "db.write"], "ttl": 900, "is_target_shortened": true,
    });
    assert_eq!((&events[0].1["ttl"], &events[0].1["request"]), (&json!(300), &asked));
}

#[test]
fn the_event_of_an_update_shows_the_old_and_the_new_values_of_the_changed_fields() {
    let mut world = World::new();
    let owner = json!({ "from": world.state.agents[&agent(1)].owner, "to": "ops" });
    let change = UpdateAgent { owner: Some("ops".into()), paused: Some(true), ..update_agent(1) };
    assert_eq!(
        audited(&mut world, ALICE, Action::UpdateAgent(change)),
        [
            ("agent.updated", json!({ "name": "Agent 1", "changes": { "owner": owner } })),
            ("agent.paused", json!({ "name": "Agent 1", "status": "paused" })),
        ]
    );
    let events = audited(&mut world, OPERATOR, update_key(1, None, Some(false)));
    assert_eq!(events[0].1["changes"], json!({ "enabled": { "from": true, "to": false } }));
}

#[test]
fn an_event_belongs_to_the_chain_of_the_tenant_that_it_concerns() {
    let world = World::new();
    let chain = |actor, action| {
        world.state.decide(T0, &command(actor, action)).expect("accepted").events[0].chain
    };
    let test_key = Action::CreateApiKey(new_key(9, 1, Environment::Test));
    let test_tenant = Tenant { org: org(1), environment: Environment::Test };
    for (actor, action, expected) in [
        (OPERATOR, Action::CreateOrganization(new_org(9)), Tenant::SYSTEM),
        (OPERATOR, Action::CreateOperatorKey(new_operator(9)), Tenant::SYSTEM),
        (OPERATOR, RevokeSigningKey(sig(1)).into(), Tenant::SYSTEM),
        (NODE, Action::RegisterSigningKey(new_signing_key(9)), Tenant::SYSTEM),
        (ALICE, test_key.clone(), ALICE_TENANT),
        (OPERATOR, test_key, ALICE_TENANT),
        (ALICE_TEST, RevokeAgent(agent(2)).into(), test_tenant),
        (ALICE, RevokeToken(TokenRef::Id(tok(1))).into(), ALICE_TENANT),
    ] {
        assert_eq!(chain(actor, action.clone()), expected, "{action:?}");
    }
}

#[test]
fn events_show_no_hash_of_a_secret() {
    let mut world = World { state: State { clock: T0, ..State::default() } };
    let mut actions = genesis();
    actions.push(command(BOB, rotate_key(3, 50, 9)));
    actions.push(command(OPERATOR, DeleteApiKey(key(2)).into()));
    let hashes = (0..=255u8).map(|n| hex::encode(hash(n))).collect::<Vec<_>>();
    for Command { actor, action, .. } in actions {
        let is_signing_key = matches!(action, Action::RegisterSigningKey(_));
        for (name, data) in audited(&mut world, actor, action) {
            let text = data.to_string();
            let shows_hash = hashes.iter().any(|hash| text.contains(hash));
            // The only key material shown is a signing key's public key.
            assert_eq!(shows_hash, is_signing_key, "{name}");
        }
    }
}

#[test]
fn an_actor_has_a_type_and_an_id_in_json() {
    for (actor, expected) in [
        (ALICE, json!({ "type": "api_key", "id": key(1).to_string() })),
        (OPERATOR, json!({ "type": "operator_key", "id": op(1).to_string() })),
        (Actor::Node(u64::MAX), json!({ "type": "node", "id": "18446744073709551615" })),
        (Actor::Person(usr(1)), json!({ "type": "person", "id": usr(1).to_string() })),
        (Actor::Provider(idp(1)), json!({ "type": "identity_provider", "id": idp(1).to_string() })),
        (SETUP, json!({ "type": "setup", "id": "setup" })),
        (Actor::Agent(agent(1)), json!({ "type": "agent", "id": agent(1).to_string() })),
    ] {
        assert_eq!(actor.to_json(None), expected.to_string().into_bytes());
    }
}
