//! Scripted log entries for the cases that random commands rarely or never reach.

use std::rc::Rc;

use authrai_core::{
    agent::CreateAgent,
    api_key::AdoptApiKey,
    audit::{BeginUpload, FinishUpload},
    billing::{ChangePlan, PlanLimits, Quota, SetPlans},
    call::{CallResult, ResultKind},
    cluster::{ClusterOperation, LiftSuspension, Suspension, TrustAnchor},
    grant::{Presented, ReportReuse},
    id::EventId,
    idempotency::IdempotencyClaim,
    organization::DeleteOrganization,
    person::OffboardPerson,
    policy::{Amount, Charge, Per, RuleRef, UpdatePolicy},
    protected_resource::{Tool, UpdateResource},
    testing::{
        audit_samples::*, call_samples::*, client_samples::*, people_samples::*, samples::*,
        upstream_samples::*, world::*,
    },
    webhook::*,
    *,
};

use super::{
    Input, log_events,
    recorder::{Recorder, Trial},
};
use crate::machine::tests::people_commands;

/// `plain` has only organizations, keys and agents. `populated` also has people and policies.
pub(super) fn record(recorder: &mut Recorder, plain: &Rc<Trial>, populated: &Rc<Trial>) {
    cluster_operations(recorder, plain);
    archive(recorder, plain);
    failed_delivery(recorder, plain);
    personal_account(recorder, plain);
    batch(recorder, plain);
    storage_quota(recorder, plain);
    full_disks(recorder, plain);
    expired_reply(recorder, plain);
    organization_removal(recorder, populated);
    reversals(recorder, populated);
    on_behalf_of(recorder, plain);
    by_email_address(recorder, populated);
    budget_in_euros(recorder, plain);
    results(recorder, plain);
    carried_keys(recorder, plain);

    // Person 1 created key 20.
    recorder.keep(&populated.then(command(ALICE, AdoptApiKey(key(20)).into())));
    recorder.keep(&populated.then(command(ALICE, OffboardPerson(usr(1)).into())));
}

/// Deactivates a SCIM user that is linked to nobody, and then lets an administrator confirm that.
fn by_email_address(recorder: &mut Recorder, populated: &Rc<Trial>) {
    let mut linked = populated.state().people.values();
    let person =
        linked.find(|it| populated.state().lacks_scim_user(idp(1), it)).expect("a person").id;

    let same_email = Since::new([person].into());
    let user = scim_user::PutScimUser { active: false, same_email, ..new_scim_user(77) };
    let matched = populated.then_all([by_provider(user)]);
    assert!(*matched.state().people[&person].is_matched_by_email);

    let confirm = suspend_person(u128::from_be_bytes(person.0), true);
    recorder.keep(&matched.then(command(ALICE, confirm)));
}

/// Stores every kind of record that has the key of a target or a name.
fn carried_keys(recorder: &mut Recorder, plain: &Rc<Trial>) {
    let ready = plain.then_all(people_commands::setup());
    let version = ready.state().version;
    let target = Target::from("HTTPS://R1.example/?é").for_log(ready.state(), ALICE_TENANT);
    let token = ready.world().service_token(30, 1).with(|request| request.target_service = target);
    let denial = token::RecordRejection {
        id: [3; 16],
        request: token.request.clone().into(),
        reason: token::DenialReason::NotAllowed(token::Rejected::Scope),
    };

    let name = "Bänk".to_owned();
    let name_key = spelling::current::resource_name_key(&name, version);
    let user_name_key = spelling::current::user_name_key(&name, version);
    let user =
        scim_user::PutScimUser { user_name: name.clone(), user_name_key, ..new_scim_user(78) };
    let rename = UpdateResource { name: Some(name), name_key, ..update_resource(1) };

    let stored = ready.then_all([
        by_holder(token),
        command(ALICE, denial.into()),
        command(ALICE, rename.into()),
        by_provider(user),
    ]);
    recorder.keep(&stored.then_tick(1));
}

/// Charges a fraction to a budget, and restarts its count with a new unit and with a new cost.
fn budget_in_euros(recorder: &mut Recorder, plain: &Rc<Trial>) {
    let set_unit = |unit: &str| {
        let units = [("cents".into(), unit.parse().expect("a unit"))].into();
        let tools = Some(Some(vec![Tool { units, ..new_tool("refund", "db.read") }]));
        command(ALICE, UpdateResource { tools, ..update_resource(1) }.into())
    };
    let rules = vec![budget("b", 100, Per::Agent)];
    let ready = plain
        .then_all(people_commands::setup())
        .then_all([set_unit("EUR"), command(ALICE, new_policy(9, rules).into())]);
    let issued = ready.then_all([by_holder(ready.world().service_token(30, 1))]);

    let mut call = issued.world().call(1, 30);
    let cost = Amount::parse("19.99").expect("an amount");
    call.evaluation.result.throttles.push(Charge::new(
        RuleRef { policy: pol(9), rule: 0 },
        agent(1),
        cost,
    ));
    let restarted = issued.then_all([by_caller(call), set_unit("EUR/100")]);
    assert!(!restarted.state().policies[&pol(9)].restarts.is_empty());

    let rules = Some(new_policy(9, vec![budget("c", 100, Per::Agent)]).rules);
    recorder.keep(
        &restarted.then_all([command(ALICE, UpdatePolicy { rules, ..update_policy(9) }.into())]),
    );
}

/// Records every kind of result and of rejected call, and lets the memory of the results expire.
fn results(recorder: &mut Recorder, plain: &Rc<Trial>) {
    let ready = plain.then_all(people_commands::setup());
    let issued = ready.then_all([by_holder(ready.world().service_token(30, 1))]);
    for part in token::Rejected::ALL.into_iter().filter(|part| part.added_in() > Version::FIRST) {
        let call = issued.world().call(1, 30);
        let rejected = call.with(|request| request.rejected = Since::new(Some(part)));
        recorder.keep(&issued.then(by_caller(rejected)));
    }

    let mut report = new_results([1]);
    for (kind, seq) in ResultKind::ALL.into_iter().zip(1..) {
        report.results.push(CallResult { seq, kind, duration_ms: 1, http_status: None });
    }
    let reported = issued.then(command(NODE, report.into()));
    recorder.keep(&reported);
    recorder.keep(&reported.then_tick(25));
}

/// Records commands that undo an earlier restriction.
fn reversals(recorder: &mut Recorder, populated: &Rc<Trial>) {
    let restored = populated.then(command(SETUP, new_restore(1).into()));
    for suspension in [
        Suspension::All,
        Suspension::Agent(agent(1)),
        Suspension::ApiKey(key(1)),
        Suspension::Anchor(TrustAnchor::Provider(idp(1))),
    ] {
        recorder.keep(&restored.then(command(OPERATOR, LiftSuspension(suspension).into())));
    }

    let suspended = populated.then(command(ALICE, suspend_person(2, true)));
    recorder.keep(&suspended.then(command(ALICE, suspend_person(2, false))));

    let change_plan =
        |plan: &str| command(BOB, ChangePlan { org: org(2), plan: plan.into() }.into());
    recorder.keep(&populated.then(change_plan("small")).then(change_plan("big")));
}

/// Stores a reply, and retries the command after the reply has expired.
fn expired_reply(recorder: &mut Recorder, plain: &Rc<Trial>) {
    let claim = IdempotencyClaim { record: hash(1), request: hash(2), sealed: vec![7; 3] };
    let create = Command { idempotency: Some(claim), ..command(ALICE, new_agent(9).into()) };
    recorder.keep(&plain.then(create.clone()).then_tick(25).then(create));
}

fn cluster_operations(recorder: &mut Recorder, plain: &Rc<Trial>) {
    for input in (0..log_events().len()).map(Input::LogEvent).chain([Input::Skip]) {
        recorder.keep(&plain.then_input(input));
    }

    for (actor, operation) in [
        (OPERATOR, ClusterOperation::LeaderChangeOrdered(2)),
        (OPERATOR, ClusterOperation::NodeRemovalOrdered(2)),
        (OPERATOR, ClusterOperation::VersionActivationOrdered),
        (OPERATOR, ClusterOperation::ClockConfirmed(2)),
        (OPERATOR, ClusterOperation::BackupOrdered(2)),
        (NODE, ClusterOperation::KeyFileGiven(2)),
    ] {
        recorder.keep(&plain.then(command(actor, an_operation(operation).into())));
    }
}

fn archive(recorder: &mut Recorder, plain: &Rc<Trial>) {
    let chain = ALICE_TENANT;
    recorder.keep(&plain.then_all([
        command(NODE, new_log_key(1).into()),
        command(NODE, resealing(1, 2).into()),
        command(OPERATOR, audit_settings(true).into()),
        command(NODE, BeginUpload { chain, first: 1, last: 2 }.into()),
        command(NODE, FinishUpload { chain, first: 1, last: 2 }.into()),
        command(NODE, prune(chain, 2).into()),
    ]));
}

/// Retries a failed delivery, before and after its event is pruned.
fn failed_delivery(recorder: &mut Recorder, plain: &Rc<Trial>) {
    let subscribed = plain
        .then_all([command(ALICE, new_webhook(1).into()), command(ALICE, new_agent(9).into())]);
    let seq = subscribed.state().chain_end(ALICE_TENANT);

    let failure = FailedAttempt { fault: DeliveryError::ALL[0], status: None, body: None };
    let attempts = vec![DeliveryAttempt {
        seq,
        event: EventId([1; 16]),
        event_name: "agent.created".into(),
        number: 1,
        at: T0,
        latency_ms: 5,
        result: AttemptResult::Failed(failure),
        retry_at: None,
    }];
    let progress =
        EndpointProgress { webhook: wh(1), position: seq, attempts, wants_checkpoint: true };
    let failed =
        subscribed.then(command(NODE, RecordDeliveries { endpoints: vec![progress] }.into()));

    let delivery = failed.state().webhooks.outboxes[&wh(1)].log[0].id;
    let retry = command(ALICE, RetryDelivery { webhook: wh(1), delivery }.into());
    recorder.keep(&failed.then(retry.clone()));

    let pruned = failed
        .then(command(OPERATOR, audit_settings(false).into()))
        .then(command(NODE, prune(ALICE_TENANT, seq).into()));
    recorder.keep(&pruned.then(retry));
}

/// Admits a person from an ID-JAG, and reports an authorization code that was used twice.
fn on_behalf_of(recorder: &mut Recorder, plain: &Rc<Trial>) {
    let consented = plain.then_all(people_commands::setup());

    let default_role =
        update_provider(1, |changes| changes.default_role = Some(Some(Role::Member)));
    let open = consented.then(command(ALICE, default_role));
    let admitted = open.then(open.world().admit(7));
    recorder.keep(&admitted.then(by_holder(admitted.world().asserted_token(2, 7))));

    let redeemed = consented.then(by_holder(consented.world().grant_token(2, 1, Presented::Code)));
    let reuse = ReportReuse(use_of(1, Presented::Code));
    recorder.keep(&redeemed.then(command(Actor::Agent(agent(1)), reuse.into())));
}

fn personal_account(recorder: &mut Recorder, plain: &Rc<Trial>) {
    let mut connected = plain.then_all(people_commands::setup());
    for step in CONNECTING {
        connected = connected.then_all([step(&connected.world())]);
    }

    // An account is not refreshed again right after it got its tokens.
    let claim = claim_refresh(connected.world().release_request(CONNECTED), 1);
    let claimed = connected.then_at(T0 + 120_000, vec![command(NODE, claim.into())]);
    recorder.keep(&claimed.then(command(NODE, finish_refresh(1).into())));
    recorder.keep(&claimed.then(command(NODE, disconnect_account(1).into())));
}

/// Records token requests that share an entry. One reuses a nonce, and one has the wrong tenant.
fn batch(recorder: &mut Recorder, plain: &Rc<Trial>) {
    let signed_token =
        |n| new_token(n, 1, S0, 300).with(|request| request.signed = Some(signed(1, S0)));
    let requests = vec![
        command(ALICE, signed_token(2).into()),
        command(ALICE, signed_token(3).into()),
        command(BOB, new_token(4, 1, S0, 300).into()),
        command(BOB, new_token(5, 3, S0, 300).into()),
    ];
    recorder.keep(&plain.then_at(T0, requests.clone()).then_at(T0, requests));
}

/// Records one write that is accepted a byte below the storage quota, and rejected exactly at it.
fn storage_quota(recorder: &mut Recorder, plain: &Rc<Trial>) {
    // Each webhook reserves room for its outbox, so a few small commands exceed the smallest quota.
    let webhooks = u8::try_from(limits::STATE_BYTES_BASE / limits::OUTBOX_BYTES + 2).expect("few");
    let filled = plain.then_all((1..=webhooks).map(|n| command(BOB, new_webhook(n).into())));

    let padded = |length| {
        let agent = CreateAgent { description: Some("x".repeat(length)), ..new_agent(8) };
        filled.then_all([command(BOB, agent.into())])
    };
    let used = |length| padded(length).state().state_bytes(org(2));

    // A quota is a multiple of the allowance per token.
    let length = (300..=limits::DESCRIPTION_MAX_CHARS)
        .find(|length| used(*length).is_multiple_of(limits::STATE_BYTES_PER_TOKEN))
        .expect("a length");
    let quota = used(length);
    assert_eq!(used(length - 1), quota - 1);

    let mut plan = new_plan("big", 2, Some(0));
    let base = PlanLimits { agents: Some(8), ..plan.limits };
    let tokens = (quota - base.state_bytes().expect("a quota")) / limits::STATE_BYTES_PER_TOKEN;
    plan.limits = PlanLimits { tokens_per_month: Some(tokens), ..base };
    let set_quota = command(OPERATOR, SetPlans(vec![plan]).into());
    let write = command(BOB, new_agent(9).into());

    recorder.keep(&padded(length - 1).then_all([set_quota.clone(), write.clone()]));

    let full = padded(length).then_all([set_quota]).then(write);
    let [Err(Rejection::PlanLimitReached(reached))] = full.effects.replies.as_slice() else {
        panic!("the quota was not reached: {:?}", full.effects.replies);
    };
    assert_eq!((reached.quota, reached.usage, reached.limit), (Quota::StateBytes, quota, quota));
    recorder.keep(&full);
}

fn full_disks(recorder: &mut Recorder, plain: &Rc<Trial>) {
    let mut report = hardware_report(512);
    report.hardware.disk_level = authrai_core::capacity::DiskLevel::AlmostFull;

    let reported = plain.then_all([command(NODE, report.into())]);
    recorder.keep(&reported.then(command(ALICE, new_agent(9).into())));
}

/// Deletes the organization that has the most kinds of records, and waits for its removal.
fn organization_removal(recorder: &mut Recorder, populated: &Rc<Trial>) {
    let mut last = populated.then_all([
        command(OPERATOR, audit_settings(false).into()),
        command(OPERATOR, DeleteOrganization(org(1)).into()),
    ]);
    for _ in 0..8 {
        last = last.then_tick(24);
    }
    recorder.keep(&last);
}
