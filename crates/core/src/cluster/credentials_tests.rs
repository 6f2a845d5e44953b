//! Tests each kind of credential after a restore, and after its suspension is lifted.

use std::sync::Arc;

use crate::{
    approval::*,
    cluster::*,
    dns_domain::*,
    idempotency::*,
    identity_provider::*,
    person::*,
    protected_resource::*,
    testing::{client_samples::*, people_samples::*, samples::*, world::*},
    tests::golden_policy::an_approval,
    token::*,
    trust::*,
    upstream::SetGatewaySecret,
    webhook::*,
    *,
};

/// Returns a state in which every kind of credential works.
fn complete() -> World {
    let mut world = World::new();
    world.events(ALICE, new_provider(1).into());
    world.events(ALICE, SetScimSecret { id: idp(1), secret_hash: Some(SCIM_SECRET) }.into());
    world.events(ALICE, new_person(2, &[Role::Member]).into());
    world.join(1, &["member"]);
    world.events(ALICE, new_issuer(1, IssuerKind::Workload).into());
    world.events(ALICE, new_issuer(2, IssuerKind::Workload).into());
    world.events(ALICE, new_identity(2, 1, 2).into());
    world.events(ALICE, new_identity(1, 1, 1).into());
    world.events(ALICE, CreateResource { agent: Some(agent(1)), ..new_resource(1) }.into());
    world.events(ALICE, SetGatewaySecret { id: res(1), secret_hash: Some(hash(8)) }.into());
    world.accepts(&by_person(1, new_consent(1)));
    world.events(ALICE, new_webhook(1).into());
    let claim = IdempotencyClaim { record: hash(1), request: hash(2), sealed: vec![3] };
    let once = Command { idempotency: Some(claim), ..command(ALICE, new_agent(10).into()) };
    world.run(&once).expect("accepted");
    world.state.domains.insert(Arc::new(a_domain()));
    world
        .state
        .approvals
        .insert(Arc::new(Approval { status: ApprovalStatus::Approved, ..an_approval() }));
    world
}

fn restored() -> World {
    let mut world = complete();
    world.events(SETUP, new_restore(1).into());
    world.events(NODE, new_signing_key(2).into());
    world
}

fn lift(world: &mut World, suspension: Suspension) -> Vec<&'static str> {
    world.events(OPERATOR, LiftSuspension(suspension).into())
}

fn is_accepted(world: &World, proof: &WorkloadProof) -> bool {
    proof.check(&world.state, T0, &world.state.agents[&agent(1)]).is_ok()
}

/// Whether a pre-restore credential of this kind still works. `None` for node-level kinds, which
/// are covered by `tests/e2e/oauth/test_restored_clients.py` and the cluster crate.
fn works(world: &World, kind: CredentialKind) -> Option<bool> {
    let state = &world.state;
    let issue = |signed| {
        let signing_key = if state.restored.is_some() { sig(2) } else { sig(1) };
        let new = hashed(IssueToken { signing_key, ..new_token(9, 1, S0, 300) })
            .with(|it| it.signed = signed);
        world.clone().run_as(ALICE, world.current(new).into()).is_ok()
    };
    let accepts = |command: Command| world.rejection(&command).is_none();
    let single_use = WorkloadProof { single_use: true, ..proof(2, 2, 1) };
    Some(match kind {
        CredentialKind::SigningKey => state.signing_keys.by_id(sig(1))?.revoked_at.is_none(),
        CredentialKind::Token => state.tokens.lists.total() > 0,
        CredentialKind::OperatorKey => state.operator_keys.by_secret(&hash(101)).is_some(),
        CredentialKind::ApiKey => world.clone().run_as(ALICE, new_agent(9).into()).is_ok(),
        CredentialKind::Agent => issue(None),
        CredentialKind::TrustedIssuer => is_accepted(world, &proof(2, 2, 1)),
        CredentialKind::IdentityProvider => {
            accepts(world.sign_in(1, 9, &["member"])) || accepts(by_provider(new_scim_user(1)))
        }
        CredentialKind::LocalPerson => accepts(command(SETUP, new_link(2, 9).into())),
        CredentialKind::PersonSession => {
            world.has_session(1) || accepts(sign_in_with_link(2, 2, 9))
        }
        CredentialKind::Grant => world.has_grant(1),
        CredentialKind::Identity => is_accepted(world, &proof(1, 1, 1)),
        CredentialKind::Resource => {
            state.is_service_at(ALICE_TENANT, SERVICE, agent(1))
                || state.is_service(ALICE_TENANT, agent(1))
        }
        CredentialKind::Upstream => state.resource_of_gateway(&hash(8)).is_ok(),
        CredentialKind::Domain => state.shown_domains(org(1)).next().is_some(),
        CredentialKind::Webhook => state.webhooks[&wh(1)].disabled.is_none(),
        CredentialKind::Approval => {
            state.approvals.values().any(|it| it.status == ApprovalStatus::Approved)
        }
        CredentialKind::Signature => issue(Some(signed(1, S0))),
        CredentialKind::SingleUseToken => is_accepted(world, &single_use),
        CredentialKind::IdempotencyKey => state.replies != IdempotencyRecords::default(),
        CredentialKind::Session | CredentialKind::NodeCertificate => return None,
    })
}

#[test]
fn no_credential_works_after_a_restore_and_only_the_suspended_ones_return() {
    let (before, after, mut lifted) = (complete(), restored(), restored());
    lift(&mut lifted, Suspension::All);
    for (kind, name, effect) in CredentialKind::TABLE {
        let Some(worked) = works(&before, *kind) else { continue };
        let found = (worked, works(&after, *kind), works(&lifted, *kind));
        assert_eq!(found, (true, Some(false), Some(effect.starts_with("suspended"))), "{name}");
    }
}

#[test]
fn each_trust_anchor_is_reinstated_individually() {
    for (anchor, kind) in [
        (TrustAnchor::Issuer(tis(2)), CredentialKind::TrustedIssuer),
        (TrustAnchor::Issuer(tis(1)), CredentialKind::Identity),
        (TrustAnchor::Identity(idn(1)), CredentialKind::Identity),
        (TrustAnchor::Provider(idp(1)), CredentialKind::IdentityProvider),
        (TrustAnchor::Person(usr(2)), CredentialKind::LocalPerson),
        (TrustAnchor::Resource(res(1)), CredentialKind::Resource),
        (TrustAnchor::Resource(res(1)), CredentialKind::Upstream),
        (TrustAnchor::Domain(dom(1)), CredentialKind::Domain),
        (TrustAnchor::Webhook(wh(1)), CredentialKind::Webhook),
    ] {
        assert_eq!(anchor.to_string().parse(), Ok(anchor));
        let mut world = restored();
        lift(&mut world, Suspension::ApiKey(key(1)));
        lift(&mut world, Suspension::Agent(agent(1)));
        for other in world.state.suspended_anchors.without(&anchor) {
            lift(&mut world, Suspension::Anchor(other));
        }
        assert_eq!(works(&world, kind), Some(false), "{anchor}");
        assert_eq!(
            lift(&mut world, Suspension::Anchor(anchor)),
            ["trust_anchor.suspension_lifted"]
        );
        assert_eq!(works(&world, kind), Some(true), "{anchor}");
        assert!(lift(&mut world, Suspension::Anchor(anchor)).is_empty(), "{anchor} again");
    }
}

#[test]
fn what_a_tenant_revokes_again_is_not_reinstated_with_the_rest() {
    let mut world = restored();
    lift(&mut world, Suspension::ApiKey(key(1)));
    world.events(ALICE, UpdateWebhook { enabled: Some(false), ..update_webhook(1) }.into());
    world.events(ALICE, RemoveIdentity { agent: agent(1), id: idn(1) }.into());
    world.events(ALICE, RemoveIdentity { agent: agent(1), id: idn(2) }.into());
    world.events(ALICE, DeleteTrustedIssuer(tis(2)).into());
    world.events(ALICE, DeleteResource(res(1)).into());
    world.events(ALICE, DeleteDomain(dom(1)).into());
    world.events(ALICE, DeleteIdentityProvider(idp(1)).into());
    world.events(ALICE, ErasePerson(usr(2)).into());
    assert!(world.state.suspended_anchors.iter().eq([&TrustAnchor::Issuer(tis(1))]));
    lift(&mut world, Suspension::All);
    assert_eq!(works(&world, CredentialKind::Webhook), Some(false));
}
