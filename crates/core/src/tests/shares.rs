//! Tests for cluster-wide limits: a tenant that holds as much as remains free gets no more, while
//! others still do.

use std::sync::Arc;

use super::{
    golden_plans::an_idempotency_record, golden_policy::an_approval, golden_webhook::a_webhook,
};
use crate::{
    agent::*,
    approval::*,
    id::*,
    idempotency::*,
    limits,
    policy::*,
    testing::{samples::*, world::*},
    token::*,
    *,
};

const BOB_TENANT: Tenant = Tenant::live(OrgId::from_ulid(2));

/// A cluster-wide limit, and a command that adds one record to it.
struct SharedLimit {
    name: &'static str,
    most: u64,
    /// Sets the usage of all tenants.
    fill: fn(&mut State, u64),
    /// Sets organization 1's usage.
    set_own: fn(&mut State, u64),
    /// Builds the command for this caller.
    command: fn(Actor) -> Command,
}

/// Returns the number of the agent that belongs to Alice or Bob.
fn agent_of(actor: Actor) -> u8 {
    if actor == ALICE { 1 } else { 3 }
}

fn issue(actor: Actor) -> Command {
    let signed = Some(signed(9, S0));
    let new = new_token(9, agent_of(actor).into(), S0, 300);
    command(actor, Action::IssueToken(new.with(|it| it.signed = signed)))
}

fn deny(actor: Actor) -> Command {
    let of = agent_of(actor).into();
    let denied = evaluation(of, S0, PolicyDecision::Deny(None));
    command(actor, Action::DenyToken(deny_token(9, of, denied)))
}

fn create_once(actor: Actor) -> Command {
    let claim = IdempotencyClaim { record: hash(1), request: hash(2), sealed: vec![] };
    Command { idempotency: Some(claim), ..command(actor, Action::CreateAgent(new_agent(9))) }
}

fn rotate(actor: Actor) -> Command {
    let change = RotateAgentKey {
        id: agent(agent_of(actor).into()),
        public_key: [9; 32],
        secret_hash: [9; 32],
    };
    command(actor, Action::RotateAgentKey(change))
}

fn create_webhook(actor: Actor) -> Command {
    command(actor, Action::CreateWebhook(new_webhook(9)))
}

/// Returns ids not used in [`World::new`].
fn ids(number: u64) -> impl Iterator<Item = u128> {
    (1_000..).take(usize::try_from(number).expect("few"))
}

fn hash_of(n: u128) -> Hash {
    let mut hash = [7; 32];
    hash[..16].copy_from_slice(&n.to_be_bytes());
    hash
}

fn shared_limits() -> Vec<SharedLimit> {
    vec![
        SharedLimit {
            name: "live tokens",
            most: limits::LIVE_TOKENS_MAX,
            fill: |state, all| state.tokens.lists.set_counts(ALICE_TENANT, 0, all),
            // The state has one live token.
            set_own: |state, own| {
                let all = state.tokens.lists.total();
                state.tokens.lists.set_counts(ALICE_TENANT, own - 1, all);
            },
            command: issue,
        },
        SharedLimit {
            name: "nonces",
            most: limits::NONCES_MAX as u64,
            fill: |state, all| {
                state.nonces.used.fill(ids(all).map(|n| (agent(1), hash_of(n))), &T0);
            },
            set_own: |state, own| {
                state.nonces.of_tenant.add(ALICE_TENANT, own);
            },
            command: issue,
        },
        SharedLimit {
            name: "denied requests",
            most: limits::DENIALS_MAX,
            fill: |state, all| {
                let one = (
                    (DenialReason::Policy(None), BOB_TENANT, capacity::Writer::Agent(agent(3))),
                    T0,
                );
                state.denials.reasons.fill(ids(all).map(u128::to_be_bytes), &one);
            },
            set_own: |state, own| {
                state.denials.of_tenant.add(ALICE_TENANT, own);
            },
            command: deny,
        },
        SharedLimit {
            name: "idempotency records",
            most: limits::IDEMPOTENCY_KEYS_MAX,
            fill: |state, all| {
                let one = Arc::new(an_idempotency_record());
                state.replies.records.fill(ids(all).map(hash_of), &one);
            },
            set_own: |state, own| state.replies.counts.add(org(1), own),
            command: create_once,
        },
        SharedLimit {
            name: "bytes of replies",
            most: limits::IDEMPOTENCY_BYTES_MAX,
            fill: |state, bytes| state.replies.bytes.add(OrgId::SYSTEM, bytes),
            set_own: |state, bytes| {
                state.replies.bytes.subtract(OrgId::SYSTEM, bytes);
                state.replies.bytes.add(org(1), bytes);
            },
            command: create_once,
        },
        SharedLimit {
            name: "retired secrets",
            most: limits::RETIRED_SECRETS_MAX,
            fill: |state, all| {
                state.retired_secrets.secrets.fill(ids(all).map(hash_of), &(org(2), T0));
            },
            set_own: |state, own| {
                state.retired_secrets.of_org.add(org(1), own);
            },
            command: rotate,
        },
        SharedLimit {
            name: "webhooks",
            most: limits::WEBHOOKS_MAX as u64,
            fill: |state, all| {
                let one = Arc::new(a_webhook());
                state.webhooks.table.fill(ids(all).map(WebhookId::from_ulid), &one);
            },
            set_own: |state, own| {
                let ids = ids(own).map(WebhookId::from_ulid);
                state.webhooks.table.fill_list(ALICE_TENANT, ids);
            },
            command: create_webhook,
        },
    ]
}

#[tier::nightly]
#[test]
fn a_tenant_that_holds_as_much_as_is_free_gets_no_more_and_others_do() {
    for SharedLimit { name, most, fill, set_own, command } in shared_limits() {
        // A reply is a few hundred bytes.
        let free = if name == "bytes of replies" { 10_000 } else { 90 };
        let mut filled = World::new().state;
        fill(&mut filled, most - free);
        let decide = |actor, number| {
            let mut state = filled.clone();
            set_own(&mut state, number);
            state.decide(T0, &command(actor))?.reply
        };
        let result = decide(ALICE, free);
        assert!(matches!(&result, Err(Rejection::TooMany(_))), "{name}: {result:?}");
        for (case, actor, number) in
            [("one record less", ALICE, free - 1), ("another organization", BOB, free)]
        {
            let result = decide(actor, number);
            assert!(result.is_ok(), "{name}, {case}: {result:?}");
        }
    }
}

#[test]
fn tenants_closed_approvals_are_evicted_for_its_new_ones() {
    let mut world = World::new();
    world.events(ALICE, Action::CreatePolicy(new_policy(1, vec![approval_rule()])));
    let approval = |n, status, tenant| {
        Arc::new(Approval { id: apr(n), status, tenant, expires_at: T0 + 9, ..an_approval() })
    };
    world.state.approvals.insert(approval(1, ApprovalStatus::Denied, ALICE_TENANT));
    world.state.approvals.insert(approval(2, ApprovalStatus::Pending, ALICE_TENANT));
    world.state.approvals.insert(approval(3, ApprovalStatus::Denied, BOB_TENANT));
    let others = approval(4, ApprovalStatus::Pending, BOB_TENANT);
    let room = 2;
    let ids = ids(limits::APPROVALS_MAX as u64 - 3 - room).map(apr);
    world.state.approvals.table.fill(ids, &others);
    let request_approval = |world: &mut World, n: u128| {
        let required = PolicyDecision::RequireApproval(RuleRef { policy: pol(1), rule: 0 }.into());
        let new = deny_token(n, 1, world.evaluate(1, Vec::new(), required));
        let new = new.with(|it| it.scope = vec![format!("s{n}")]);
        world.run_as(ALICE, Action::DenyToken(new)).map(|(_, events)| events)
    };
    assert_eq!(request_approval(&mut world, 50), Ok(vec!["-", "approval.requested"]));
    assert!(!world.state.approvals.contains(&apr(1)));
    let result = request_approval(&mut world, 51);
    assert!(matches!(result, Err(Rejection::TooMany(_))), "the tenant's other approvals are open");
    assert!(world.state.approvals.contains(&apr(3)), "another tenant's approval stays");
}
