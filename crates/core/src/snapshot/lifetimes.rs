//! Lists every kind of record, and shows when it leaves the state. `docs/sizing.md` summarizes
//! this for users.

use std::{collections::BTreeMap, sync::Arc};

use super::contents::{Record, records};
use crate::{
    audit::{Retention, SetAuditSettings, SetRetention},
    cluster::{ClusterOperation, TrustAnchor},
    id::{Environment, Tenant},
    idempotency::IdempotencyClaim,
    key_file::ReserveKeyVersion,
    organization::DeleteOrganization,
    person::ErasePerson,
    policy::{Per, PolicyDecision, RuleRef},
    testing::{
        audit_samples::*, call_samples::*, client_samples::*, people_samples::*, samples::*,
        world::*,
    },
    tests::golden_webhook::a_delivery,
    token::{IssueToken, RevokeToken, TokenRef},
    trust::IssuerKind,
    webhook::OpenRetry,
    *,
};

const DAY_S: Seconds = 86_400;
const RETENTION_S: Seconds = 90 * DAY_S;

/// A record's maximum lifetime.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Lasts {
    NoTime,
    AnHour,
    ADay,
    EightDays,
    FortyDays,
    TheRetention,
    /// Until someone deletes it or its owner. A limit bounds the number of such records.
    Indefinitely,
}

use Lasts::*;

const CHECKPOINTS: [(Lasts, Seconds); 7] = [
    (NoTime, 0),
    (AnHour, 3_600),
    (ADay, DAY_S),
    (EightDays, 8 * DAY_S),
    (FortyDays, 40 * DAY_S),
    (TheRetention, RETENTION_S),
    (Indefinitely, 400 * DAY_S),
];

/// Each record kind, its lifetime if nothing is deleted, and how long it outlives its
/// organization's deletion. Tokens in this world last five minutes.
const LIFETIMES: &[(&str, Lasts, Lasts)] = &[
    // These expire.
    ("RetiredSecret", AnHour, AnHour),
    ("Tokens", AnHour, AnHour),
    ("TokenRevokedAt", AnHour, AnHour),
    ("TokenOrigin", AnHour, AnHour),
    ("Nonce", AnHour, AnHour),
    ("Denied", AnHour, AnHour),
    ("Attempt", AnHour, AnHour),
    ("DenialSeries", AnHour, AnHour),
    ("DenialBudget", AnHour, AnHour),
    ("ThrottleWindow", AnHour, NoTime),
    ("StoredReply", ADay, ADay),
    ("ClusterEventDay", ADay, ADay),
    ("WriterEventDay", ADay, ADay),
    // A little more than a day.
    ("ReportedPage", EightDays, EightDays),
    ("RevokedTarget", FortyDays, FortyDays),
    // An erased local person's session is only removed by expiry.
    ("Session", ADay, ADay),
    // The test never redeems this grant's code. A redeemed grant lasts as long as the consent
    // specifies.
    ("Grant", AnHour, NoTime),
    ("Approval", EightDays, NoTime),
    ("OrphanedKeys", FortyDays, NoTime),
    // These end with their organization.
    ("ApiKey", Indefinitely, NoTime),
    ("SuspendedApiKey", Indefinitely, NoTime),
    ("Policy", Indefinitely, NoTime),
    ("Webhook", Indefinitely, NoTime),
    ("OutboxProgress", Indefinitely, NoTime),
    ("OpenRetry", Indefinitely, NoTime),
    ("Delivery", Indefinitely, NoTime),
    ("Domain", Indefinitely, NoTime),
    ("ProtectedResource", Indefinitely, NoTime),
    ("TrustedIssuer", Indefinitely, NoTime),
    ("SuspendedAnchor", Indefinitely, NoTime),
    ("IdentityProvider", Indefinitely, NoTime),
    ("Person", Indefinitely, NoTime),
    ("ScimUser", Indefinitely, NoTime),
    // These wait for the tokens of their environment.
    ("SuspendedAgent", Indefinitely, AnHour),
    ("Agent", Indefinitely, AnHour),
    ("LastToken", Indefinitely, AnHour),
    ("Identity", Indefinitely, AnHour),
    // These are removed only after all the records above that refer to the organization.
    ("Settings", Indefinitely, ADay),
    ("Mark", Indefinitely, ADay),
    ("PolicyEpoch", Indefinitely, ADay),
    ("TokenCount", Indefinitely, ADay),
    ("EventDay", Indefinitely, ADay),
    // These end with the audit log.
    ("Organization", Indefinitely, TheRetention),
    ("Chain", Indefinitely, TheRetention),
    ("Retention", Indefinitely, TheRetention),
    ("Deletion", NoTime, TheRetention),
    // These are cluster-wide singletons.
    ("Singles", Indefinitely, Indefinitely),
    ("RemovedOrganizations", NoTime, Indefinitely),
    ("Restoration", Indefinitely, Indefinitely),
    ("LogKeys", Indefinitely, Indefinitely),
    ("AuditSettings", Indefinitely, Indefinitely),
    ("Capacity", Indefinitely, Indefinitely),
    ("KeyVersions", Indefinitely, Indefinitely),
    ("DefaultOrganization", Indefinitely, Indefinitely),
    // These are also cluster-wide, and bounded by `OPERATOR_KEYS_MAX`, `SIGNING_KEYS_MAX`,
    // `PLANS_MAX` and `CLUSTER_OPERATIONS_REMEMBERED_MAX`.
    ("OperatorKey", Indefinitely, Indefinitely),
    ("SigningKey", Indefinitely, Indefinitely),
    ("Plan", Indefinitely, Indefinitely),
    ("RecentOperation", Indefinitely, Indefinitely),
];

fn add_configuration(world: &mut World) {
    let retention = Some(Retention::Seconds(RETENTION_S));
    for (actor, action) in [
        (OPERATOR, SetAuditSettings { retention, ..audit_settings(false) }.into()),
        (OPERATOR, SetRetention { org: org(2), retention, confirmed: true }.into()),
        (OPERATOR, ReserveKeyVersion { above: 1 }.into()),
        (NODE, new_log_key(1).into()),
        (NODE, hardware_report(512).into()),
        (NODE, an_operation(ClusterOperation::KeyFileGiven(2)).into()),
        (ALICE_TEST, deny_by_default().into()),
        (ALICE, new_webhook(1).into()),
        (ALICE, new_domain(1, "a.example")),
        (ALICE, new_issuer(1, IssuerKind::Workload).into()),
        (ALICE, new_identity(1, 1, 1).into()),
        (ALICE, new_policy(1, vec![throttle(9, Per::Agent), approval_rule()]).into()),
        (BOB, rotate_key(3, 50, 0)),
    ] {
        world.events(actor, action);
    }
    let outbox = Arc::make_mut(world.state.webhooks.outboxes.get_mut(&wh(1)).expect("created"));
    outbox.open.insert(1, OpenRetry { attempts: 1, due_at: T0 });
    outbox.log.push_back(Arc::new(a_delivery()));
}

fn add_people(world: &mut World) {
    world.accepts(&by_provider(new_scim_user(1)));
    world.accepts(&by_person(1, new_consent(1)));
    world.events(ALICE, new_person(2, &[Role::Admin]).into());
    world.accepts(&sign_in_with_link(2, 2, 2));
    world.accepts(&by_person(2, new_key(5, 1, Environment::Live)));
    world.events(ALICE, ErasePerson(usr(2)).into());
}

fn add_requests(world: &mut World) {
    let rule = |rule| RuleRef { policy: pol(1), rule };
    world.accepts(&by_holder(world.asserted_token(2, 1)));
    world.accepts(&by_holder(world.service_token(4, 1)));
    world.accepts(&by_caller(world.call(4, 4)));
    let evaluation = world.evaluate(1, vec![rule(0)], PolicyDecision::Allow(None));
    world.events(ALICE, hashed(IssueToken { evaluation, ..new_token(3, 1, S0, 300) }).into());
    world.events(ALICE, RevokeToken(TokenRef::Id(tok(1))).into());
    world.events(ALICE, record_rejection(1, 1).into());
    let evaluation = world.evaluate(1, Vec::new(), PolicyDecision::RequireApproval(rule(1).into()));
    world.events(ALICE, deny_token(2, 1, evaluation).into());
    let claim = IdempotencyClaim { record: hash(1), request: hash(1), sealed: Vec::new() };
    world.accepts(&Command { idempotency: Some(claim), ..command(ALICE, new_agent(4).into()) });
}

fn world_with_everything() -> World {
    let mut world = World::with_people();
    add_configuration(&mut world);
    add_people(&mut world);
    add_requests(&mut world);
    world.events(NODE, new_results([1]).into());
    let state = &mut world.state;
    state.version = crate::Version(2);
    state.organizations.default = Some(crate::organization::DefaultOrganization::Only(org(1)));
    state.restored = Some(Arc::new(a_restoration()));
    state.api_keys.suspended.insert(key(2));
    state.agents.suspended.insert(agent(4));
    state.suspended_anchors.insert(TrustAnchor::Issuer(tis(1)));
    world
}

/// Returns the kinds of records in `state`. The cluster's own chain never ends.
fn kinds(state: &State) -> impl Iterator<Item = &'static str> {
    let records = records(state).filter(|it| !matches!(it, Record::Chain((Tenant::SYSTEM, _))));
    records.map(|record| record.variant())
}

/// Returns how long each kind of record that ever occurs in `world` lasts.
fn observe(mut world: World) -> BTreeMap<&'static str, Lasts> {
    let mut lifetimes = BTreeMap::new();
    for (lasts, seconds) in CHECKPOINTS {
        lifetimes.extend(kinds(&world.state).map(|kind| (kind, lasts)));
        world.tick_until(T0 + seconds * 1000);
    }
    lifetimes
}

#[test]
fn every_kind_of_record_has_an_end() {
    let mut listed: Vec<_> = LIFETIMES.iter().map(|(kind, ..)| *kind).chain(["End"]).collect();
    let mut all = Record::VARIANTS.to_vec();
    listed.sort_unstable();
    all.sort_unstable();
    assert_eq!(listed, all, "say when each kind of record leaves the state");

    let mut world = world_with_everything();
    let (kept, before) = (observe(world.clone()), kinds(&world.state).collect::<Vec<_>>());
    for id in [org(1), org(2)] {
        world.events(OPERATOR, DeleteOrganization(id).into());
    }
    let deleted = observe(world);
    let mut wrong = Vec::new();
    for &(kind, if_kept, if_deleted) in LIFETIMES {
        assert!(before.contains(&kind) || deleted.contains_key(kind), "the world lacks a {kind}");
        let found = [&kept, &deleted].map(|it| it.get(kind).copied().unwrap_or(NoTime));
        wrong.extend((found != [if_kept, if_deleted]).then_some((kind, found)));
    }
    assert_eq!(wrong, []);
}
