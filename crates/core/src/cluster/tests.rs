//! Tests that a restore revokes or suspends all access.

use std::sync::Arc;

use crate::{
    agent::*,
    api_key::*,
    approval::*,
    cluster::*,
    id::*,
    idempotency::*,
    limits,
    operator_key::*,
    reply::*,
    testing::{client_samples::*, samples::*, world::*},
    tests::{golden::check, golden_policy::an_approval},
    token::*,
    webhook::*,
    *,
};

const LATER: Millis = T0 + 60_000;

/// Builds a world with extra credentials, and restores it a minute later.
fn restored() -> World {
    let mut world = World::new();
    world.events(ALICE, Action::CreateWebhook(new_webhook(1)));
    world.events(ALICE, new_domain(1, "a.example"));
    world.events(OPERATOR, Action::CreateOperatorKey(new_operator(2)));
    world.events(BOB, RevokeAgent(agent(3)).into());
    let mut world = world.at(LATER);
    world.events(SETUP, Action::Restore(new_restore(1)));
    world
}

fn lift(suspension: Suspension) -> Action {
    LiftSuspension(suspension).into()
}

#[test]
fn every_chain_records_the_restore() {
    let mut world = World::new();
    let chains: Vec<Tenant> = world.state.chains.keys().copied().collect();
    assert_eq!(
        chains.len(),
        4,
        "one for the cluster, two for organization 1, one for organization 2"
    );
    let action = command(SETUP, Action::Restore(new_restore(1)));
    let decision = world.state.decide(LATER, &action).expect("accepted");
    for chain in chains {
        let is_restored =
            |event: &&Event| event.chain == chain && event.fact.name() == Some("cluster.restored");
        let mut events = decision.events.iter().filter(is_restored);
        let data = data_of(&events.next().expect("an event").fact);
        assert!(events.next().is_none(), "a single event");
        assert_eq!(data["backup_index"], 7);
        // Tenants must not see cluster-wide counts.
        assert_eq!(data["agents_suspended"].is_null(), chain != Tenant::SYSTEM);
    }
    // Retrying the command is a no-op, but restoring to another cluster is not.
    world.run(&action).expect("accepted");
    assert!(world.events(SETUP, Action::Restore(new_restore(1))).is_empty());
    assert!(!world.events(SETUP, Action::Restore(new_restore(2))).is_empty());
}

#[test]
fn all_signing_keys_and_tokens_of_the_backup_are_revoked() {
    let world = restored();
    assert!(world.state.signing_keys.values().all(|key| key.revoked_at == Some(LATER)));
    assert_eq!(world.state.tokens.lists.total(), 0);
    assert_eq!(world.state.signing_keys.published(LATER).count(), 0);
    // New keys sign.
    let mut world = world;
    world.events(NODE, Action::RegisterSigningKey(new_signing_key(2)));
    assert_eq!(world.state.signing_keys.published(LATER).count(), 1);
}

#[test]
fn a_new_operator_key_replaces_those_of_the_backup() {
    let world = restored();
    assert!(world.state.operator_keys.values().map(|key| key.id).eq([op(1)]));
    for old in [hash(101), hash(102)] {
        assert!(world.state.operator_keys.by_secret(&old).is_none());
        // A late command cannot restore the secret.
        let late = CreateOperatorKey { secret_hash: old, ..new_operator(3) };
        let taken = Rejection::IdTaken(ResourceKind::OperatorKey);
        world.rejects("retired", OPERATOR, Action::CreateOperatorKey(late), taken);
    }
    assert!(world.state.operator_keys.by_secret(&hash(151)).is_some());
    let reused = Restore { operator_key: new_operator(1), ..new_restore(2) };
    let taken = Rejection::IdTaken(ResourceKind::OperatorKey);
    World::new().rejects("the secret of an old key", SETUP, Action::Restore(reused), taken);
}

#[test]
fn an_api_key_can_do_nothing_until_its_suspension_is_lifted() {
    let mut world = restored();
    let create = || Action::CreateAgent(new_agent(9));
    let suspended = Rejection::CallerSuspended;
    world.assert_rejected(vec![
        ("Alice", ALICE, create(), suspended.clone()),
        ("Bob", BOB, create(), suspended.clone()),
        ("deleting itself", ALICE, DeleteApiKey(key(1)).into(), suspended.clone()),
        ("without the permission", CLERK, create(), suspended.clone()),
    ]);
    assert_eq!(world.state.suspended(), (4, 2), "Bob's agent is revoked, and so not suspended");
    let lift_one = lift(Suspension::ApiKey(key(1)));
    let (outcome, events) = world.run_as(OPERATOR, lift_one).expect("lifted");
    assert_eq!(events, ["api_key.suspension_lifted"]);
    let left = SuspensionsLifted {
        api_keys: 1,
        agents: 0,
        api_keys_left: 3,
        agents_left: 2,
        trust_anchors: 0,
        trust_anchors_left: 2,
    };
    assert_eq!(outcome, Outcome::SuspensionsLifted(left));
    world.events(ALICE, create());
    world.rejects("another key", BOB, create(), suspended);
    // Updating a key does not lift its suspension.
    world.events(ALICE, update_key(4, Some("n"), None));
    assert!(world.state.api_keys.is_suspended(key(4)));
    // New keys are not suspended, and deleted keys do not count.
    world.events(ALICE, Action::CreateApiKey(new_key(9, 1, Environment::Live)));
    assert!(!world.state.api_keys.is_suspended(key(9)));
    world.events(ALICE, DeleteApiKey(key(4)).into());
    assert_eq!(world.state.suspended(), (2, 2));
}

#[test]
fn a_key_is_suspended_while_one_of_its_ancestors_is() {
    let mut world = World::new();
    world.events(ALICE, Action::CreateApiKey(new_key(9, 1, Environment::Live)));
    let mut world = world.at(LATER);
    world.events(SETUP, Action::Restore(new_restore(1)));
    let child = Actor::ApiKey(key(9));
    world.events(OPERATOR, lift(Suspension::ApiKey(key(9))));
    let create = || Action::CreateAgent(new_agent(9));
    world.rejects("the creator is suspended", child, create(), Rejection::CallerSuspended);
    world.events(OPERATOR, lift(Suspension::ApiKey(key(1))));
    assert_eq!(world.events(child, create()), ["agent.created"]);
}

#[test]
fn an_agent_gets_no_token_until_its_suspension_is_lifted() {
    let mut world = restored();
    world.events(NODE, Action::RegisterSigningKey(new_signing_key(2)));
    world.events(OPERATOR, lift(Suspension::ApiKey(key(1))));
    let now_s = LATER / 1000;
    let token = || {
        let new = IssueToken { signing_key: sig(2), ..new_token(9, 1, now_s, 300) };
        Action::IssueToken(hashed(new))
    };
    let suspended = Rejection::AgentSuspended;
    world.rejects("suspended", ALICE, token(), suspended.clone());
    // Permission to update the agent is not enough to lift the suspension.
    for paused in [true, false] {
        let change = UpdateAgent { paused: Some(paused), ..update_agent(1) };
        world.events(ALICE, Action::UpdateAgent(change));
    }
    world.rejects("still suspended", ALICE, token(), suspended);
    let events = world.events(OPERATOR, lift(Suspension::Agent(agent(1))));
    assert_eq!(events, ["agent.suspension_lifted"]);
    assert!(world.events(ALICE, token()).contains(&"token.issued"));
    // Revoking an agent clears its suspension.
    world.events(OPERATOR, lift(Suspension::ApiKey(key(2))));
    world.events(ALICE_TEST, RevokeAgent(agent(2)).into());
    assert_eq!(world.state.suspended().1, 0);
}

#[test]
fn only_an_operator_can_lift_a_suspension() {
    let mut world = restored();
    let forbidden = |why: &str| Rejection::Forbidden(why.into());
    let all = || lift(Suspension::All);
    world.assert_rejected(vec![
        ("a node", NODE, all(), forbidden("a node cannot do this")),
        ("setup", SETUP, all(), forbidden("setup cannot do this")),
        ("an API key", ALICE, all(), Rejection::CallerSuspended),
        (
            "unknown key",
            OPERATOR,
            lift(Suspension::ApiKey(key(99))),
            Rejection::NotFound(ResourceKind::ApiKey),
        ),
        (
            "unknown agent",
            OPERATOR,
            lift(Suspension::Agent(agent(99))),
            Rejection::NotFound(ResourceKind::Agent),
        ),
        (
            "a restoration by an operator",
            OPERATOR,
            Action::Restore(new_restore(2)),
            forbidden("an operator key cannot do this"),
        ),
    ]);
    assert_eq!(world.events(OPERATOR, all()), ["cluster.suspensions_lifted"]);
    assert_eq!(world.state.suspended(), (0, 0));
    for repeated in [all(), lift(Suspension::ApiKey(key(1))), lift(Suspension::Agent(agent(1)))] {
        assert!(world.events(OPERATOR, repeated).is_empty());
    }
    let forbidden = forbidden("an API key cannot do this");
    world.rejects("an API key that is no longer suspended", ALICE, all(), forbidden);
}

#[test]
fn webhooks_domains_and_signatures_from_the_backup_are_not_trusted() {
    let mut world = restored();
    // The webhook could have been deleted after the backup, and the domain lost.
    let webhook = &world.state.webhooks[&wh(1)];
    assert_eq!(webhook.disabled, Some((DisabledReason::Restored, LATER)));
    assert!(world.state.domains.values().all(|domain| domain.last_checked_at.is_none()));
    // The nonce could have been used after the backup, so a signature must postdate the restore by
    // more than the allowed clock skew.
    world.events(NODE, Action::RegisterSigningKey(new_signing_key(2)));
    world.events(OPERATOR, lift(Suspension::All));
    let at = LATER + 10_000;
    let mut world = world.at(at);
    let skew = limits::ISSUED_AT_SKEW_MAX_S;
    let signed_request = |nonce: u8, created_s: Seconds| {
        let mut new = new_token(u128::from(nonce), 1, at / 1000, 300);
        new.signing_key = sig(2);
        new = hashed(new);
        new.request.signed = Some(signed(nonce, created_s));
        Action::IssueToken(new)
    };
    let out_of_time = Rejection::SignatureOutsideWindow(at / 1000);
    for created_s in [LATER / 1000 - 1, LATER / 1000, LATER / 1000 + skew] {
        world.rejects("an old signature", ALICE, signed_request(9, created_s), out_of_time.clone());
    }
    world.events(ALICE, signed_request(10, LATER / 1000 + skew + 1));
}

#[test]
fn restore_expires_open_approvals_and_drops_idempotency_records() {
    for status in ApprovalStatus::ALL {
        let mut world = World::new();
        let approval = Approval { status, expires_at: LATER * 2, ..an_approval() };
        let id = approval.id;
        world.state.approvals.insert(Arc::new(approval));
        let mut world = world.at(LATER);
        world.events(SETUP, Action::Restore(new_restore(1)));
        let is_open = matches!(status, ApprovalStatus::Pending | ApprovalStatus::Approved);
        let expected = if is_open { ApprovalStatus::Expired } else { status };
        assert_eq!(world.state.approvals[&id].status, expected);
    }
    let mut world = World::new();
    let claim = IdempotencyClaim { record: hash(1), request: hash(2), sealed: vec![3] };
    let once = |n| Command {
        idempotency: Some(claim.clone()),
        ..command(ALICE, Action::CreateAgent(new_agent(n)))
    };
    world.run(&once(10)).expect("accepted");
    world.events(SETUP, Action::Restore(new_restore(1)));
    assert_eq!(world.state.replies, IdempotencyRecords::default());
    world.events(OPERATOR, lift(Suspension::All));
    world.run(&once(11)).expect("a new command");
    assert!(world.state.agents.contains(&agent(11)));
}

#[test]
fn restoration_encodings_are_stable() {
    check(&[
        (
            Action::Restore(new_restore(1)),
            "0196010101010101010101010101010101010909090909090909090909090909090907fd00bffa1d9f0100000808080808080808080808080808080808080808080808080808080808080808000000000000000000000000000000010a4f70657261746f7220319797979797979797979797979797979797979797979797979797979797979797046f30303101",
        ),
        (lift(Suspension::All), "019701"),
        (lift(Suspension::ApiKey(key(1))), "01970200000000000000000000000000000001"),
        (lift(Suspension::Agent(agent(1))), "01970300000000000000000000000000000001"),
        (
            lift(Suspension::Anchor(TrustAnchor::Issuer(tis(1)))),
            "0197040100000000000000000000000000000001",
        ),
        (
            lift(Suspension::Anchor(TrustAnchor::Identity(idn(1)))),
            "0197040200000000000000000000000000000001",
        ),
        (
            lift(Suspension::Anchor(TrustAnchor::Resource(res(1)))),
            "0197040300000000000000000000000000000001",
        ),
        (
            lift(Suspension::Anchor(TrustAnchor::Domain(dom(1)))),
            "0197040400000000000000000000000000000001",
        ),
        (
            lift(Suspension::Anchor(TrustAnchor::Webhook(wh(1)))),
            "0197040500000000000000000000000000000001",
        ),
    ]);
    let lifted = SuspensionsLifted {
        api_keys: 1,
        agents: 2,
        api_keys_left: 3,
        agents_left: 4,
        trust_anchors: 5,
        trust_anchors_left: 6,
    };
    check(&[
        (
            Outcome::Restored(Arc::new(a_restoration())),
            "0132010101010101010101010101010101010909090909090909090909090909090907fd00bffa1d9f010000080808080808080808080808080808080808080808080808080808080808080802",
        ),
        (Outcome::SuspensionsLifted(lifted), "0133010203040506"),
    ]);
    check(&[(Rejection::CallerSuspended, "0132"), (Rejection::AgentSuspended, "0133")]);
}
