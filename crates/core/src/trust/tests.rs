//! Trusted issuer and identity tests.

use std::collections::BTreeMap;

use authrai_token::Algorithm;

use crate::{
    api_key::*,
    id::*,
    limits,
    protected_resource::*,
    testing::{client_samples::*, world::*},
    token::*,
    trust::*,
    *,
};

const ISSUER: ResourceKind = ResourceKind::TrustedIssuer;

/// Builds a world in which an issuer's workloads authenticate as agent 1.
fn world_with_workload() -> World {
    let mut world = World::new();
    world.events(ALICE, new_issuer(1, IssuerKind::Workload).into());
    assert_eq!(world.events(ALICE, new_identity(1, 1, 1).into()), ["agent.identity_added"]);
    world
}

fn from_workload(n: u8, proof: WorkloadProof) -> Action {
    let source = TokenSource { workload: Some(proof), ..source() };
    new_token(n.into(), 1, S0, 300).with(|it| it.source = source).into()
}

#[test]
fn a_proof_counts_while_the_issuer_and_the_identity_are_unchanged() {
    let world = world_with_workload();
    let good = || proof(1, 1, 1);
    assert!(world.clone().run_as(ALICE, from_workload(2, good())).is_ok());
    let rejected = Rejection::ProofRejected;
    for (case, proof) in [
        ("other epoch", WorkloadProof { epoch: 1, ..good() }),
        ("unknown issuer", proof(2, 1, 1)),
        ("unknown identity", proof(1, 2, 1)),
        ("expired", WorkloadProof { expires_s: S0 - limits::FOREIGN_SKEW_S, ..good() }),
    ] {
        world.rejects(case, ALICE, from_workload(2, proof), rejected.clone());
    }
    let disable = UpdateTrustedIssuer { enabled: Some(false), ..update_issuer(1) };
    let rename = UpdateTrustedIssuer { name: Some("x".into()), ..update_issuer(1) };
    for change in [
        disable.into(),
        rename.into(),
        DeleteTrustedIssuer(tis(1)).into(),
        RemoveIdentity { agent: agent(1), id: idn(1) }.into(),
    ] {
        let mut changed = world.clone();
        changed.events(ALICE, change);
        changed.rejects("changed", ALICE, from_workload(2, good()), rejected.clone());
    }
}

#[test]
fn a_token_of_a_single_use_issuer_works_once() {
    let mut world = world_with_workload();
    world.events(ALICE, from_workload(2, proof(1, 1, 1)));
    world.events(ALICE, from_workload(3, proof(1, 1, 1)));
    let single = UpdateTrustedIssuer { single_use: Some(true), ..update_issuer(1) };
    world.events(ALICE, single.into());
    let proof = || WorkloadProof { epoch: 1, ..proof(1, 1, 1) };
    assert_eq!(world.events(ALICE, from_workload(4, proof())), ["token.issued", "-"]);
    world.rejects("second", ALICE, from_workload(5, proof()), Rejection::ProofRejected);
    // The token must be remembered for as long as it is valid.
    let expires_s = S0 + limits::SINGLE_USE_TTL_MAX_S + limits::FOREIGN_SKEW_S;
    let new = |expires_s| WorkloadProof { nonce: hash(9), expires_s, ..proof() };
    world.rejects("long", ALICE, from_workload(6, new(expires_s + 1)), Rejection::ProofRejected);
    world.events(ALICE, from_workload(6, new(expires_s)));
}

#[test]
fn a_second_agent_cannot_use_a_single_use_token_again() {
    let mut world = world_with_workload();
    world.events(ALICE, new_agent(4).into());
    world.events(ALICE, new_identity(2, 4, 1).into());
    let once = |identity| WorkloadProof { single_use: true, ..proof(1, identity, 1) };
    world.events(ALICE, from_workload(2, once(1)));
    let source = TokenSource { workload: Some(once(2)), ..source() };
    let again = Action::from(new_token(3, 4, S0, 300).with(|it| it.source = source));
    world.rejects("second agent", ALICE, again, Rejection::ProofRejected);
}

#[test]
fn a_tenant_trusts_an_issuer_once() {
    let mut world = world_with_workload();
    let second = |id, kind| CreateTrustedIssuer { id: tis(id), ..new_issuer(1, kind) };
    let spiffe = second(2, IssuerKind::Spiffe);
    world.rejects("same issuer", ALICE, spiffe.into(), Rejection::Exists(ISSUER));
    world.events(BOB, second(3, IssuerKind::Workload).into());
    for change in [update_issuer(1).into(), DeleteTrustedIssuer(tis(1)).into()] {
        world.rejects("other tenant", BOB, change, Rejection::NotFound(ISSUER));
    }
    let of_alice = new_identity(2, 3, 1);
    world.rejects("issuer of Alice", BOB, of_alice.into(), Rejection::NotFound(ISSUER));
}

#[test]
fn invalid_issuers_and_identities_are_rejected() {
    let world = world_with_workload();
    let sample = || new_issuer(2, IssuerKind::Workload);
    for (field, new) in [
        ("issuer", CreateTrustedIssuer { issuer: String::new(), ..sample() }),
        ("audiences", CreateTrustedIssuer { audiences: Vec::new(), ..sample() }),
        ("audiences", CreateTrustedIssuer { audiences: vec!["a".into(); 5], ..sample() }),
        ("algorithms", CreateTrustedIssuer { algorithms: Vec::new(), ..sample() }),
        ("max_age_seconds", CreateTrustedIssuer { max_age_s: 0, ..sample() }),
        ("jwks", CreateTrustedIssuer { keys: vec![named_key(1); 21], ..sample() }),
    ] {
        assert_eq!(invalid_field(world.state.decide(T0, &command(ALICE, new.into()))), field);
    }
    let stars = BTreeMap::from([("sub".into(), ClaimValue::Text("a*".repeat(5)))]);
    let many = (0..11).map(|n| (format!("c{n}"), ClaimValue::Number(n)));
    for claims in [BTreeMap::new(), many.collect(), stars] {
        let new = AddIdentity { claims, ..new_identity(2, 1, 1) };
        assert_eq!(invalid_field(world.state.decide(T0, &command(ALICE, new.into()))), "claims");
    }
}

#[test]
fn an_agent_has_a_limited_number_of_identities() {
    let mut world = world_with_workload();
    for n in 2..=limits::IDENTITIES_PER_AGENT_MAX as u128 {
        world.events(ALICE, new_identity(n, 1, 1).into());
    }
    let result = world.state.decide(T0, &command(ALICE, new_identity(99, 1, 1).into()));
    assert!(matches!(result, Err(Rejection::TooMany(_))), "{result:?}");
}

#[test]
fn only_a_key_that_can_write_agents_widens_a_trust_anchor() {
    let mut world = World::new();
    let permissions =
        [Permission::TrustedIssuersWrite, Permission::ResourcesWrite, Permission::PoliciesWrite];
    let permissions = permissions.into_iter().collect();
    world.events(ALICE, CreateApiKey { permissions, ..new_key(9, 1, Environment::Live) }.into());
    let pasted = CreateTrustedIssuer {
        keys: vec![named_key(1), named_key(2)],
        audiences: vec!["a".into(), "b".into()],
        single_use: true,
        ..new_issuer(1, IssuerKind::Workload)
    };
    let fetched = CreateTrustedIssuer {
        keys: Vec::new(),
        jwks_uri: Some("https://i2.example/keys".into()),
        enabled: false,
        dedicated: true,
        ..new_issuer(2, IssuerKind::Workload)
    };
    let service = |n, of| CreateResource { agent: Some(agent(of)), ..new_resource(n) };
    for action in [pasted.into(), fetched.into(), new_agent(4).into(), service(1, 1).into()] {
        world.events(ALICE, action);
    }
    let issuer = |n, change: fn(&mut UpdateTrustedIssuer)| {
        let mut update = update_issuer(n);
        change(&mut update);
        Action::from(update)
    };
    let serves = |agent| Action::from(UpdateResource { agent: Some(agent), ..update_resource(1) });
    for (action, widens) in [
        (new_issuer(3, IssuerKind::Spiffe).into(), true),
        (issuer(1, |it| it.keys = Some(vec![named_key(1), named_key(3)])), true),
        (issuer(1, |it| it.keys = Some(Vec::new())), true),
        (issuer(2, |it| it.keys = Some(vec![named_key(1)])), true),
        (issuer(2, |it| it.jwks_uri = Some(Some("https://i2.example/keys?mine".into()))), true),
        (issuer(2, |it| it.jwks_uri = Some(None)), true),
        (issuer(1, |it| it.audiences = Some(vec!["c".into()])), true),
        (issuer(1, |it| it.algorithms = Some(vec![Algorithm::Rs256])), true),
        (issuer(1, |it| it.max_age_s = Some(3_601)), true),
        (issuer(1, |it| it.single_use = Some(false)), true),
        (issuer(1, |it| it.dedicated = Some(true)), true),
        (issuer(2, |it| it.enabled = Some(true)), true),
        (service(2, 1).into(), true),
        (serves(Some(agent(4))), true),
        (issuer(1, |it| it.name = Some("x".into())), false),
        (issuer(1, |it| it.keys = Some(vec![named_key(2)])), false),
        (issuer(1, |it| it.audiences = Some(vec!["b".into()])), false),
        (issuer(1, |it| it.max_age_s = Some(60)), false),
        (issuer(1, |it| it.enabled = Some(false)), false),
        (issuer(2, |it| it.single_use = Some(true)), false),
        (issuer(2, |it| it.dedicated = Some(false)), false),
        (DeleteTrustedIssuer(tis(1)).into(), false),
        (new_resource(2).into(), false),
        (UpdateResource { name: Some("x".into()), ..update_resource(1) }.into(), false),
        (serves(None), false),
        (DeleteResource(res(1)).into(), false),
    ] {
        let decide = |actor| world.state.decide(T0, &command(actor, action.clone()));
        let result = decide(Actor::ApiKey(key(9)));
        let is_rejected =
            matches!(&result, Err(Rejection::Forbidden(why)) if why.contains("agents:write"));
        assert_eq!((is_rejected, result.is_ok()), (widens, !widens), "{action:?}");
        assert!(decide(ALICE).is_ok(), "{action:?}");
    }
}
