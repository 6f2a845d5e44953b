//! Tests that command cost does not grow with the state. Each command must be decided and applied
//! within a time limit in a state whose tenant and cluster are at their limits, or large enough
//! that a full scan would exceed it.
//!
//! The limit is a ratio between two measurements from the same run. Each is the minimum of several
//! samples of this thread's CPU time, so slow or busy machines give the same result.

mod batches;
mod clients;
mod large_items;
mod people;

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use crate::{
    agent::*,
    api_key::*,
    approval::*,
    audit::*,
    billing::*,
    change_set::{ApplyChanges, Change, Contain, Precondition},
    cluster::*,
    dns_domain::*,
    id::*,
    idempotency::*,
    limits,
    operator_key::*,
    organization::*,
    policy::*,
    protected_resource::*,
    signing_key::*,
    testing::{audit_samples::*, call_samples::*, client_samples::*, samples::*, world::*},
    tests::{
        golden_calls::an_attempt,
        golden_plans::an_idempotency_record,
        golden_policy::an_approval,
        golden_webhook::{a_delivery, a_webhook},
    },
    token::*,
    trust::*,
    webhook::*,
    *,
};

/// How much slower a command may be in the large state than in the small one, or than the median
/// command there. A map of 100,000 records is about four times deeper than a map of ten, and less
/// cache-resident.
const BUDGET: u32 = 16;
const TRIES: usize = 15;
const MANY: u128 = 30_000;

/// Returns the maximum number of throttles per evaluation, plus an approval rule.
fn rules() -> Vec<Rule> {
    let throttles = 1..=limits::THROTTLES_PER_EVALUATION_MAX as u64;
    throttles.map(|limit| throttle(limit, Per::Agent)).chain([approval_rule()]).collect()
}

fn delivery(seq: u64) -> Arc<Delivery> {
    let id = DeliveryId::from_ulid(seq.into());
    Arc::new(Delivery { id, seq, status: DeliveryStatus::Failed, ..a_delivery() })
}

/// Returns a state with few records of each kind.
fn small() -> World {
    let mut world = World::new();
    let mut plans = new_plans();
    plans.push(new_plan("huge", 3, None));
    for (actor, action) in [
        (OPERATOR, SetPlans(plans).into()),
        (ALICE, Action::CreateApiKey(new_key(5, 1, Environment::Live))),
        (ALICE, Action::CreatePolicy(new_policy(1, rules()))),
        (ALICE, Action::CreateWebhook(new_webhook(1))),
        (ALICE, new_domain(1, "a.example")),
        (ALICE, new_client(4).into()),
        (ALICE, new_issuer(1, IssuerKind::Workload).into()),
        (ALICE, new_identity(1, 4, 1).into()),
        (ALICE, new_resource(1).into()),
        (OPERATOR, Action::CreateOperatorKey(new_operator(2))),
        (NODE, Action::RegisterSigningKey(new_signing_key(2))),
        (NODE, Action::RegisterSigningKey(new_signing_key(3))),
        (OPERATOR, audit_settings(true).into()),
        (NODE, BeginUpload { chain: Tenant::SYSTEM, first: 1, last: 1 }.into()),
        (NODE, FinishUpload { chain: Tenant::SYSTEM, first: 1, last: 1 }.into()),
        (NODE, BeginUpload { chain: Tenant::SYSTEM, first: 2, last: 2 }.into()),
    ] {
        world.run_as(actor, action).expect("accepted");
    }
    clients::add_chain(&mut world);
    people::add(&mut world);
    add_current_approval(&mut world);
    let outbox = world.state.webhooks.outboxes.get_mut(&wh(1)).expect("created");
    Arc::make_mut(outbox).log.push_back(delivery(1));
    world
}

/// Adds a pending approval for agent 1 as it is now.
fn add_current_approval(world: &mut World) {
    let context_digest =
        world.state.approval_digest(&world.state.agents[&agent(1)], &"any".into(), None);
    let approval = Approval { context_digest, ..Approval::clone(&pending(1, agent(1))) };
    world.state.approvals.insert(Arc::new(approval));
}

fn pending(n: u128, of: AgentId) -> Arc<Approval> {
    Arc::new(Approval {
        id: apr(n),
        agent: of,
        status: ApprovalStatus::Pending,
        created_at: T0,
        expires_at: T0 + 600_000,
        call: None,
        reviews: Vec::new(),
        decided_by: None,
        decided_at: None,
        token: None,
        rule_digests: RuleDigests::default(),
        ..an_approval()
    })
}

/// Returns a denied approval for the same request as in [`commands`], but for an older version of
/// the agent.
fn denied_for_old_agent(n: u128) -> Arc<Approval> {
    Arc::new(Approval {
        scope: new_token(9, 1, S0, 300).request.scope,
        ttl_s: Some(300),
        target_service: "any".into(),
        intent: None,
        context_digest: hash_of(n),
        rule: RuleRef { policy: pol(1), rule: limits::THROTTLES_PER_EVALUATION_MAX as u16 },
        ..Approval::clone(&denied(n, agent(1)))
    })
}

fn denied(n: u128, of: AgentId) -> Arc<Approval> {
    let status = ApprovalStatus::Denied;
    Arc::new(Approval { status, decided_at: Some(T0), ..Approval::clone(&pending(n, of)) })
}

fn hash_of(n: u128) -> Hash {
    let mut hash = [0xa5; 32];
    hash[..16]
        .copy_from_slice(&n.wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835).to_be_bytes());
    hash
}

/// Returns a state with many records of each kind, most of them of one tenant.
fn large() -> World {
    let mut world = small();
    let state = &mut world.state;
    let sample_agent = Arc::clone(&state.agents[&agent(1)]);
    let policy = Arc::clone(&state.policies[&pol(1)]);
    let signing_key = Arc::clone(state.signing_keys.by_id(sig(2)).expect("registered"));
    let api_key = Arc::clone(&state.api_keys[&key(5)]);
    let organization = Arc::clone(&state.organizations[&org(1)]);
    let new_id = |n: u128| 1_000 + n;
    let revoked_key = state.signing_keys.by_id(sig(3)).expect("registered").number;
    for n in 0..MANY {
        let id = agent(new_id(n));
        state.agents.insert(Arc::new(Agent { id, ..Agent::clone(&sample_agent) }));
        state.approvals.insert(pending(new_id(n), id));
        state.approvals.insert(denied_for_old_agent(new_id(n + MANY)));
        let hash = hash_of(n);
        let record = LiveToken {
            id: tok(new_id(n)),
            agent: agent(1),
            signing_key: 0,
            token_epoch: sample_agent.token_epoch,
            expires_at: (S0 + 3_600) as u32,
            revoked: false,
        };
        let details = TokenDetails {
            id: record.id,
            agent: agent(1),
            hash,
            signing_key: sig(1),
            scope: ["a".to_owned()].into(),
            target_service: "b".into(),
            intent: None,
            issued_at: S0,
            expires_at: S0 + 3_600,
        };
        state.list_token(record, &details);
        // Every agent has a token signed by the key that one command revokes.
        let (id_of_each, hash_of_each) = (tok(new_id(n + MANY)), hash_of(n + 4 * MANY));
        let record = LiveToken { id: id_of_each, agent: id, signing_key: revoked_key, ..record };
        let details = TokenDetails {
            id: id_of_each,
            agent: id,
            hash: hash_of_each,
            signing_key: sig(3),
            ..details
        };
        state.list_token(record, &details);
        state.denials.insert(
            [n as u8; 16],
            DenialReason::Policy(None),
            ALICE_TENANT,
            capacity::Writer::Agent(agent(1)),
            T0 + 9,
        );
        state.attempts.insert(n.to_be_bytes(), call::Attempt { until: T0 + 9, ..an_attempt() });
        state.agents.suspended.insert(id);
        let window = Window { ends_at: T0 + 600_000, count: Amount::whole(1), charged_at: T0 };
        let counted = Counted::Agent(id);
        state.policies.insert_window(&ThrottleKey { policy: pol(1), rule: hash, counted }, window);
        let reply = IdempotencyRecord { id: hash, expires_at: T0 + 9, ..an_idempotency_record() };
        state.replies.insert(Arc::new(reply));
        state.retired_secrets.insert(hash_of(n + MANY), org(2), T0 + 9);
    }
    clients::fill(state);
    people::fill(state);
    // Fill approvals to the limit, so that the next one evicts another.
    for n in 2 * MANY..limits::APPROVALS_PER_TENANT_MAX as u128 {
        state.approvals.insert(denied(new_id(n), agent(1)));
    }
    for n in 0..10_000 {
        state.nonces.insert(ALICE_TENANT, agent(1), hash_of(n), T0 + 600_000);
    }
    for n in 0..limits::POLICIES_PER_TENANT_MAX as u128 - 2 {
        state.policies.insert(Arc::new(Policy { id: pol(new_id(n)), ..Policy::clone(&policy) }));
    }
    for n in 0..limits::API_KEYS_PER_ORGANIZATION_MAX as u128 - 10 {
        let (id, secret_hash) = (key(new_id(n)), hash_of(n + 2 * MANY));
        state.api_keys.insert(Arc::new(ApiKey { id, secret_hash, ..ApiKey::clone(&api_key) }));
    }
    for n in 0..limits::SIGNING_KEYS_MAX as u128 - 10 {
        state.signing_keys.insert(Arc::new(SigningKey {
            id: sig(new_id(n)),
            number: new_id(n) as u32,
            public_key: hash_of(n + 3 * MANY),
            ..SigningKey::clone(&signing_key)
        }));
    }
    for n in 0..MANY {
        state.organizations.insert(Arc::new(Organization {
            id: org(new_id(n)),
            ..Organization::clone(&organization)
        }));
    }
    for n in 0..limits::WEBHOOKS_PER_ORGANIZATION_MAX as u128 - 2 {
        state.webhooks.insert(Arc::new(Webhook {
            id: wh(new_id(n)),
            previous: None,
            disabled: None,
            ..a_webhook()
        }));
        state.webhooks.insert_outbox(wh(new_id(n)), Arc::new(Outbox::starting_after(0)));
    }
    world
}

fn planned(world: &World, changes: Vec<Change>) -> Action {
    let precondition = Precondition::of(&world.state, ALICE_TENANT, &changes);
    let overwrite: Vec<_> =
        world.state.marks.iter().map(|(_, mark)| mark).take(limits::CHANGES_MAX).collect();
    ApplyChanges {
        precondition,
        changes,
        clear: overwrite.clone(),
        overwrite,
        is_by_hand: Default::default(),
    }
    .into()
}

/// Returns the command that revokes the tokens of these agents by containment.
fn contain(agents: impl Iterator<Item = u128>) -> Action {
    let revoke = |n| (change_set::Suspension::RevokeAgentTokens(agent(n)), Environment::Live);
    Contain { org: org(1), steps: agents.map(revoke).collect() }.into()
}

/// Returns every command except [`UNMEASURED`], in a form both states accept.
fn commands(world: &World) -> Vec<Command> {
    let most = limits::THROTTLES_PER_EVALUATION_MAX as u16;
    let rule = |rule| RuleRef { policy: pol(1), rule };
    let evaluation = |decision| world.evaluate(1, (0..most).map(rule).collect(), decision);
    let issue = IssueToken {
        evaluation: evaluation(PolicyDecision::Allow(None)),
        ..new_token(9, 1, S0, 300).with(|it| it.signed = Some(signed(9, S0)))
    };
    let deny = deny_token(9, 1, evaluation(PolicyDecision::RequireApproval(rule(most).into())));
    let mut call = world.call(9, 40);
    call.evaluation.result.throttles = charges(1, (0..most).map(rule));
    let domain = &world.state.domains[&dom(1)];
    let check = RecordDomainCheck {
        id: [1; 16],
        domain: domain.id,
        challenge: domain.challenge,
        epoch: domain.epoch,
        seen: TxtLookup::Texts(vec![domain.txt_value()]),
    };
    let approver = Actor::ApiKey(key(5));
    let report = RecordDeliveries {
        endpoints: vec![EndpointProgress {
            webhook: wh(1),
            position: 3,
            attempts: vec![],
            wants_checkpoint: false,
        }],
    };
    let secret = SealedSecret { version: 2, sealed: vec![1; 72] };
    let retry = RetryDelivery { webhook: wh(1), delivery: DeliveryId::from_ulid(1) };
    vec![
        (OPERATOR, Action::CreateOrganization(new_org(9))),
        (OPERATOR, update_org(1, Some("New"))),
        (OPERATOR, SetDefaultOrganization(DefaultOrganization::Only(org(2))).into()),
        (ALICE, deny_by_default().into()),
        (OPERATOR, restrict_org(1, Some(true))),
        // Also deletes the organization's webhooks and domains, which are at their limits: 5 ms.
        (OPERATOR, DeleteOrganization(org(2)).into()),
        (ALICE, Action::CreateApiKey(new_key(9, 1, Environment::Live))),
        (ALICE, update_key(4, None, Some(false))),
        (ALICE, rotate_key(4, 77, 60)),
        (ALICE, DeleteApiKey(key(4)).into()),
        (NODE, TouchApiKeys(vec![(key(1), T0)]).into()),
        (NODE, crate::testing::call_samples::new_results([1]).into()),
        (ALICE, Action::CreateAgent(new_agent(9))),
        (ALICE, Action::UpdateAgent(UpdateAgent { paused: Some(true), ..update_agent(1) })),
        (
            ALICE,
            Action::RotateAgentKey(RotateAgentKey {
                id: agent(1),
                public_key: [9; 32],
                secret_hash: [9; 32],
            }),
        ),
        (ALICE, RevokeAgentTokens(agent(1)).into()),
        (ALICE, RevokeAgent(agent(1)).into()),
        (ALICE, Action::IssueToken(hashed(issue))),
        (ALICE, RevokeToken(TokenRef::Id(tok(1))).into()),
        (ALICE, Action::DenyToken(deny)),
        (NODE, Action::RegisterSigningKey(new_signing_key(9))),
        (NODE, RetireSigningKey(sig(2)).into()),
        (OPERATOR, RevokeSigningKey(sig(3)).into()),
        (OPERATOR, Action::CreateOperatorKey(new_operator(9))),
        (OPERATOR, DeleteOperatorKey(op(2)).into()),
        (SETUP, replace_operator(2, 9).into()),
        (ALICE, Action::CreatePolicy(new_policy(9, rules()))),
        (ALICE, Action::UpdatePolicy(UpdatePolicy { name: Some("q".into()), ..update_policy(1) })),
        (ALICE, DeletePolicy(pol(1)).into()),
        (ALICE, apply_policies([PolicyCommand::Create(new_policy(9, rules()))])),
        (ALICE, planned(world, vec![Change::CreateAgent(new_agent(9))])),
        (ALICE, contain(1..2)),
        (approver, Approve::new(apr(1)).into()),
        (approver, DenyApproval::new(apr(1), None).into()),
        (NODE, Tick.into()),
        (ALICE, Action::CreateWebhook(new_webhook(9))),
        (ALICE, Action::UpdateWebhook(UpdateWebhook { enabled: Some(false), ..update_webhook(1) })),
        (ALICE, DeleteWebhook(wh(1)).into()),
        (
            ALICE,
            Action::RotateWebhookSecret(RotateWebhookSecret { id: wh(1), secret, grace_s: 60 }),
        ),
        (NODE, Action::RecordDeliveries(report)),
        (ALICE, Action::RetryDelivery(retry)),
        (ALICE, new_domain(9, "b.example")),
        (ALICE, DeleteDomain(dom(1)).into()),
        (ALICE, Action::RecordDomainCheck(check)),
        (OPERATOR, SetPlans(vec![new_plan("other", 7, None)]).into()),
        (ALICE, Action::ChangePlan(ChangePlan { org: org(1), plan: "huge".into() })),
        (OPERATOR, LiftSuspension(Suspension::All).into()),
        (OPERATOR, key_file::ReserveKeyVersion { above: 1 }.into()),
        (OPERATOR, activation(2, 1).into()),
        (NODE, resealing(1, 2).into()),
        (NODE, new_log_key(1).into()),
        (NODE, hardware_report(512).into()),
        (OPERATOR, memory_capacity(64).into()),
        (OPERATOR, audit_settings(false).into()),
        (
            OPERATOR,
            SetRetention { org: org(1), retention: Some(Retention::Seconds(1)), confirmed: true }
                .into(),
        ),
        (NODE, BeginUpload { chain: ALICE_TENANT, first: 1, last: 1 }.into()),
        (NODE, FinishUpload { chain: Tenant::SYSTEM, first: 2, last: 2 }.into()),
        (NODE, prune(Tenant::SYSTEM, 1).into()),
        (NODE, Action::RecordClusterOperation(an_operation(ClusterOperation::KeyFileGiven(2)))),
    ]
    .into_iter()
    .chain(clients::commands(world))
    .map(|(actor, action)| command(actor, action))
    .chain(people::commands(world))
    .chain([by_caller(call)])
    .collect()
}

/// The first command of a restored cluster. Its cost grows with the backup, but it is applied only
/// once, before the cluster serves requests.
const UNMEASURED: &str = "Restore";

/// Returns this thread's CPU time, which other threads and processes do not affect.
fn thread_time() -> Duration {
    let time = rustix::time::clock_gettime(rustix::time::ClockId::ThreadCPUTime);
    Duration::new(time.tv_sec.unsigned_abs(), u32::try_from(time.tv_nsec).unwrap_or_default())
}

/// Returns the fastest of several runs of deciding and applying the command.
fn time(world: &World, command: &Command) -> Duration {
    let tries = (0..TRIES).map(|_| {
        let mut world = world.clone();
        let began = thread_time();
        let result = world.run(command);
        let took = thread_time().saturating_sub(began);
        assert!(result.is_ok(), "{result:?}: {command:?}");
        took
    });
    tries.min().unwrap_or_default()
}

/// Returns the median time of all commands in the small state.
fn median_time(small: &World) -> Duration {
    median(commands(small).iter().map(|command| time(small, command)).collect())
}

fn median(mut times: Vec<Duration>) -> Duration {
    times.sort_unstable();
    times[times.len() / 2]
}

#[tier::nightly]
#[test]
fn the_cost_of_a_command_does_not_grow_with_the_state() {
    let (small, large) = (small(), large());
    let (small_commands, large_commands) = (commands(&small), commands(&large));
    let names = small_commands.iter().map(|it| it.action.variant()).chain([UNMEASURED]);
    assert_eq!(names.collect::<BTreeSet<_>>(), BTreeSet::from(Action::VARIANTS));
    let small_times: Vec<Duration> =
        small_commands.iter().map(|command| time(&small, command)).collect();
    let median = median(small_times.clone());
    let mut slow = Vec::new();
    for (command, small_time) in large_commands.iter().zip(&small_times) {
        let large_time = time(&large, command);
        if large_time > median.max(*small_time) * BUDGET {
            slow.push(format!("{:?}: {small_time:?}, then {large_time:?}", command.action));
        }
    }
    assert!(slow.is_empty(), "more than {BUDGET} times {median:?}:\n{}", slow.join("\n"));
}
