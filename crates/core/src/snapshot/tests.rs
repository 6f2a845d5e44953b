//! Tests for snapshot record encodings and for rejecting inconsistent states.

use std::sync::Arc;

use super::contents::{Record, Singles};
use crate::{
    Party, State,
    api_key::ApiKey,
    audit::{
        Retention,
        tests::{a_chain, some_log_keys},
    },
    billing::{EventDay, Plans},
    capacity::{budgets::Budget, requester::Requester},
    cluster::TrustAnchor,
    id::{Tenant, WebhookId},
    limits,
    organization::{Deletion, Organization, Removed},
    person::Person,
    policy::{Counted, Window},
    scim_user::ScimUser,
    session::Session,
    testing::{client_samples::*, people_samples::*, samples::*, world::*},
    tests::{
        golden::*, golden_calls::*, golden_clients::*, golden_people::*, golden_plans::*,
        golden_policy::*, golden_webhook::*,
    },
    token::{DenialReason, DenialSeries, LiveToken, TokenBlock, TokenDetails},
    webhook::OpenRetry,
};

/// Returns a listed token, and one that is not.
fn a_token_block() -> TokenBlock {
    let mut state = State::default();
    state.agents.insert(Arc::new(an_agent()));
    state.signing_keys.insert(Arc::new(a_signing_key()));
    state.tokens.insert(ALICE_TENANT, hash(3), a_live_token());
    let details = TokenDetails { intent: Some("c".into()), ..a_token() };
    state.tokens.describe(ALICE_TENANT, &details, details.access(some_secret_holders(), true, 1));
    state.tokens.insert(
        ALICE_TENANT,
        hash(4),
        LiveToken { id: tok(2), revoked: true, ..a_live_token() },
    );
    state.token_blocks().next().expect("a block")
}

#[test]
fn snapshot_record_encodings_are_stable() {
    let singles = Singles { clock: 1, next_signing_key: 2, expired_through: (3, tok(4)) };
    check(&[
        (
            Record::EventDay((org(1), EventDay { day: 2, bytes: 3 })),
            "01c8000000000000000000000000000000010203",
        ),
        (Record::Singles(singles), "010101020300000000000000000000000000000004"),
        (
            Record::Organization(Arc::new(an_organization())),
            "01020000000000000000000000000000000101610162010203",
        ),
        (
            Record::ApiKey(Arc::new(an_api_key())),
            "01030000000000000000000000000000000100000000000000000000000000000001020161fcffffff070303030303030303030303030303030303030303030303030303030303030303046162636401040404040404040404040404040404040404040404040404040404040404040405010601070001010000000000000000000000000000000801010100000000000000000000000000000001010200000000000000000000000000000002010000000000000000000000000000000300000001020000000000000000000000000000000102",
        ),
        (
            Record::OperatorKey(Arc::new(an_operator_key())),
            "01040000000000000000000000000000000101610202020202020202020202020202020202020202020202020202020202020202046162636403",
        ),
        (
            Record::RetiredSecret((hash(1), org(3), 2)),
            "010501010101010101010101010101010101010101010101010101010101010101010000000000000000000000000000000302",
        ),
        (
            Record::Agent(Arc::new(an_agent())),
            "010600000000000000000000000000000001000000000000000000000000000000010101610162000000010163010164016503030303030303030303030303030303030303030303030303030303030303030003040506070108000301026b3201020202020202020202020202020202020202020202020202020202020202020200020303030303030303030303030303030303030303030303030303030303030303040404040404040404040404040404040404040404040404040404040404040400030105010601010161000701016201010163010101720101000000000000000000000000000000010102000000000000000000000000000000020100000000000000000000000000000003000000",
        ),
        (
            Record::SigningKey(Arc::new(a_signing_key())),
            "010700000000000000000000000000000001020304040404040404040404040404040404040404040404040404040404040404040501060007",
        ),
        (
            Record::Tokens(a_token_block()),
            "01086000000000000000000000000000000001030303030303030303030303030303030303030303030303030303030303030300000000000000000000000000000002040404040404040404040404040404040404040404040404040404040404040402000203060001050001016300020306010001016201016101010000000000000000000000000000000101020000000000000000000000000000000201000000000000000000000000000000030101",
        ),
        (Record::TokenRevokedAt((tok(1), 2)), "01090000000000000000000000000000000102"),
        (
            Record::Chain((Tenant::SYSTEM, Arc::new(a_chain()))),
            "010b0000000000000000000000000000000001040101010101010101010101010101010101010101010101010101010101010101010202020202020202020202020202020202020202020202020202020202020202010101010101010101010101010101010101010101010101010101010101010101010202020202020202020202020202020202020202020202020202020202020202020103",
        ),
        (Record::KeyVersions(crate::key_file::KeyVersions::default()), "01f0010100"),
        (
            Record::LogKeys(Arc::new(some_log_keys())),
            "01e6016e0101010101010101010101010101010101010101010101010101010101010101010102030104",
        ),
        (
            Record::AuditSettings((Some("s3://b".into()), Retention::Seconds(9))),
            "01e7010673333a2f2f620209",
        ),
        (
            Record::Retention((org(1), Retention::Forever(()))),
            "01e80000000000000000000000000000000101",
        ),
        (Record::LastToken((agent(1), 2)), "010f0000000000000000000000000000000102"),
        (Record::End(3), "010c03"),
        (
            Record::Policy(Arc::new(a_policy())),
            "011400000000000000000000000000000001000000000000000000000000000000010101610064010301016e010163010202010101740101016500000101016100000000000001010163010101016201016d0201030405",
        ),
        (Record::PolicyEpoch((Tenant::SYSTEM, 2)), "0115000000000000000000000000000000000102"),
        (
            Record::ThrottleWindow((
                a_throttle_key(Counted::Agent(agent(1))),
                Window { ends_at: 3, count: 4 },
            )),
            "011600000000000000000000000000000001020202020202020202020202020202020202020202020202020202020202020201000000000000000000000000000000010304",
        ),
        (
            Record::ThrottleWindow((
                a_throttle_key(Counted::Owner("a".into())),
                Window { ends_at: 3, count: 4 },
            )),
            "01160000000000000000000000000000000102020202020202020202020202020202020202020202020202020202020202020201610304",
        ),
        (
            Record::ThrottleWindow((
                a_throttle_key(Counted::Organization(())),
                Window { ends_at: 3, count: 4 },
            )),
            "0116000000000000000000000000000000010202020202020202020202020202020202020202020202020202020202020202030304",
        ),
        (
            Record::Approval(Arc::new(an_approval())),
            "011700000000000000000000000000000001000000000000000000000000000000010100000000000000000000000000000001010161010201620100000000000000000000000000000000010203030303030303030303030303030303030303030303030303030303030303030101740101690101010101010101010101010101010101010101010101010101010101010101020202020202020202020202020202020201027b7d01016e02013301010100010001000000000000000000000000000000010201000000000000000000000000000000010201010161016401010000000000000000000000000000000101020000000000000000000000000000000201000000000000000000000000000000030101000000000000000000000000000000020100000000030009000163050405010100000000000000000000000000000002010601000000000000000000000000000000010007070707070707070707070707070707070707070707070707070707070707070000",
        ),
        (
            Record::Nonce((agent(1), hash(2), 3)),
            "011800000000000000000000000000000001020202020202020202020202020202020202020202020202020202020202020203",
        ),
        (
            Record::Denied(([1; 16], DenialReason::Policy(Some(a_rule_ref())), ALICE_TENANT, 3)),
            "01190101010101010101010101010101010101010000000000000000000000000000000102000000000000000000000000000000010103",
        ),
        (
            Record::Denied(([1; 16], DenialReason::Throttled(a_throttled()), ALICE_TENANT, 3)),
            "01190101010101010101010101010101010102000000000000000000000000000000010203040506000000000000000000000000000000010103",
        ),
        (
            Record::Webhook(Arc::new(a_webhook())),
            "011e00000000000000000000000000000001000000000000000000000000000000010101016e01750201020161016201010163090101640201030101010405010206070801090a0101000000000000000000000000000000010102000000000000000000000000000000020100000000000000000000000000000003000000",
        ),
        (
            Record::OutboxProgress((WebhookId::from_ulid(1), a_progress())),
            "011f00000000000000000000000000000001010203040105010000000000000000000000000000000000000000000000000000000000000000000006",
        ),
        (
            Record::OpenRetry((WebhookId::from_ulid(1), 2, OpenRetry { attempts: 3, due_at: 4 })),
            "012000000000000000000000000000000001020304",
        ),
        (
            Record::Delivery((WebhookId::from_ulid(1), 2, Arc::new(a_delivery()))),
            "01210000000000000000000000000000000102000000000000000000000000000000010200000000000000000000000000000003016101040501060701c80102010162",
        ),
        (
            Record::Domain(Arc::new(a_domain())),
            "0128000000000000000000000000000000010000000000000000000000000000000103612e620202020202020202020202020202020202020202020202020202020202020202020101010163010303030303030303030303030303030301040506010700",
        ),
        (Record::Plan(Arc::new(a_plan())), "012d0161016201010200010304010000"),
        (
            Record::TokenCount((org(1), a_token_count())),
            "012e00000000000000000000000000000001fbfe5e02",
        ),
        (
            Record::Answer((hash(1), Arc::new(an_idempotency_record()))),
            "012f0101010101010101010101010101010101010101010101010101010101010101000000000000000000000000000000010202020202020202020202020202020202020202020202020202020202020202020102010303",
        ),
        (
            Record::Restoration(Arc::new(a_restoration())),
            "013c010101010101010101010101010101010909090909090909090909090909090907fd00bffa1d9f010000080808080808080808080808080808080808080808080808080808080808080802",
        ),
        (Record::SuspendedApiKey(key(1)), "013d00000000000000000000000000000001"),
        (Record::RecentOperation((2, [1; 16])), "01dc0201010101010101010101010101010101"),
        (
            Record::SuspendedAnchor(TrustAnchor::Issuer(tis(1))),
            "01be0100000000000000000000000000000001",
        ),
        (Record::SuspendedAgent(agent(1)), "013e00000000000000000000000000000001"),
        (
            Record::TokenOrigin((tok(1), Arc::new(a_token_context()))),
            "010d000000000000000000000000000000010100000000000000000000000000000001000000000000000000000000000000020304010000000000000000000000000000000301000000000000000000000000000000010201000000000000000000000000000000030101740101690101010101010101010101010101010101010101010101010101010101010101020202020202020202020202020202020201027b7d01016e02013301",
        ),
        (
            Record::ProtectedResource(Arc::new(a_resource())),
            "01470000000000000000000000000000000100000000000000000000000000000001010161016201630101640101650101016402010000000000000000000000000000000101016604040102030401010167016401016a010200070000000001010169030101010131000102013101320000010169016b020101680101690103010167010203",
        ),
        (
            Record::TrustedIssuer(Arc::new(a_trusted_issuer())),
            "014800000000000000000000000000000001000000000000000000000000000000010101610201620101630101026b320102020202020202020202020202020202020202020202020202020202020202020101640901020304050607080903010004050601010001650101000000000000000000000000000000010102000000000000000000000000000000020100000000000000000000000000000003",
        ),
        (
            Record::Identity(Arc::new(an_identity())),
            "01490000000000000000000000000000000100000000000000000000000000000001010000000000000000000000000000000100000000000000000000000000000001020372756e020e0373756201036a6f62010100000000000000000000000000000001010200000000000000000000000000000002010000000000000000000000000000000302",
        ),
        (
            Record::Settings((ALICE_TENANT, some_settings())),
            "014c000000000000000000000000000000010102010001010161000001",
        ),
    ]);
}

#[test]
fn denial_series_budget_and_attempt_encodings_are_stable() {
    let series = DenialSeries {
        tenant: ALICE_TENANT,
        key: hash(2),
        agent: agent(3),
        policy: None,
        is_of_calls: true,
        data: "{}".into(),
        first_seq: Some(4),
        opened_at: 5,
        count: 6,
        first_at: 7,
        last_at: 8,
    };
    check(&[
        (
            Record::DenialSeries(Arc::new(series)),
            "011a00000000000000000000000000000001010202020202020202020202020202020202020202020202020202020202020202000000000000000000000000000000030001027b7d010405060708",
        ),
        (
            Record::Budget((Budget::Approvals(Requester::Delegate(agent(1))), 4)),
            "011b02030000000000000000000000000000000104",
        ),
        (
            Record::Budget((Budget::Calls(Requester::Person(usr(1))), 4)),
            "011b05020000000000000000000000000000000104",
        ),
        (
            Record::Attempt(([1; 16], an_attempt())),
            "011c01010101010101010101010101010101000000000000000000000000000000010102020202020202020202020202020202020202020304",
        ),
    ]);
}

#[test]
fn pending_removal_encodings_are_stable() {
    check(&[
        (
            Record::Deletion((org(1), Deletion { last_event_at: 2, due_at: Some(3) })),
            "014d00000000000000000000000000000001020103",
        ),
        (
            Record::RemovedOrganizations(Removed { count: 1, oldest: org(2), newest: org(3) }),
            "014e010000000000000000000000000000000200000000000000000000000000000003",
        ),
        (
            Record::OrphanedKeys((Party::Person(usr(1)), 3)),
            "014f020000000000000000000000000000000103",
        ),
    ]);
}

#[test]
fn people_snapshot_encodings_are_stable() {
    check(&[
        (
            Record::TokenConsumed((tok(1), hash(2))),
            "010e000000000000000000000000000000010202020202020202020202020202020202020202020202020202020202020202",
        ),
        (
            Record::IdentityProvider(Arc::new(a_provider())),
            "01500000000000000000000000000000000100000000000000000000000000000001126874747073\
             3a2f2f70312e6578616d706c65037375620161010162010101010163016401016501010101660204\
             0101670501020304050103000101026b330103030303030303030303030303030303030303030303\
             0303030303030303030301015c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c\
             5c5c5c5c000000000001000000000000000000000000000000010000010000000000000000000000\
             00000000010101000101010167010405",
        ),
        (
            Record::Person(Arc::new(a_person())),
            "01510000000000000000000000000000000100000000000000000000000000000001010000000000\
             00000000000000000000020161030303030303030303030303030303030303030303030303030303\
             03030303030401016201016301016401040102020100050401060606060606060606060606060606\
             06060606060606060606060606060606060001010000000000000000000000000000000101020000\
             00000000000000000000000000020100000000000000000000000000000003010200000000000000\
             00000000000000000201070108090a",
        ),
        (
            Record::Session(Arc::new(a_session())),
            "01520000000000000000000000000000000100000000000000000000000000000001000000000000000000000000000000020304040404040404040404040404040404040404040404040404040404040404040101000000000000000000000000000000010102000000000000000000000000000000020100000000000000000000000000000003010200000000000000000000000000000002010506",
        ),
        (
            Record::Grant(Arc::new(a_grant())),
            "01530000000000000000000000000000000100000000000000000000000000000001010000000000000000000000000000000203010100000000000000000000000000000001010200000000000000000000000000000002010000000000000000000000000000000301020000000000000000000000000000000201000000000000000000000000000000040b01610162040163017200000000000000000000000000000005010101640101650c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c010d0d0d0d0d0d0d0d0d0d0d0d0d0d0d0d0d0d0d0d0d0d0d0d0d0d0d0d0d0d0d0d0e0f060708090a",
        ),
        (
            Record::ScimUser(Arc::new(a_scim_user())),
            "015400000000000000000000000000000001000000000000000000000000000000010000000000000000000000000000000201610101620103030303030303030303030303030303030303030303030303030303030303030201027b7d040506",
        ),
        (
            Record::SuspendedAnchor(TrustAnchor::Provider(idp(1))),
            "01be0600000000000000000000000000000001",
        ),
        (
            Record::SuspendedAnchor(TrustAnchor::Person(usr(1))),
            "01be0700000000000000000000000000000001",
        ),
    ]);
}

/// No command leads to these states, but a bug could. Writing their snapshots succeeds.
#[test]
fn snapshot_of_an_inconsistent_state_fails_its_check() {
    type Damage = fn(&mut State);
    let cases: [(&str, Damage); 10] = [
        ("two people with one link", |state| {
            state.people.insert(Arc::new(a_person()));
            state.people.insert(Arc::new(Person { id: usr(2), ..a_person() }));
        }),
        ("two sessions with one secret", |state| {
            state.sessions.insert(Arc::new(a_session()));
            state.sessions.insert(Arc::new(Session { id: ses(2), ..a_session() }));
        }),
        ("two SCIM users with one name", |state| {
            state.scim_users.insert(Arc::new(a_scim_user()));
            let (external_id, link) = (None, None);
            state.scim_users.insert(Arc::new(ScimUser {
                id: scim(2),
                external_id,
                link,
                ..a_scim_user()
            }));
        }),
        ("the consumption of an unknown token", |state| {
            state.tokens.consumed.insert(tok(9), hash(1));
        }),
        ("an agent without its organization", |state| {
            state.organizations.remove(org(1));
        }),
        ("a token without its agent", |state| {
            state.agents.remove(agent(1));
        }),
        ("two API keys with one secret", |state| {
            let one = state.api_keys.get(&key(1)).unwrap().secret_hash;
            let two = Arc::clone(state.api_keys.get(&key(2)).unwrap());
            let two = ApiKey { secret_hash: one, ..(*two).clone() };
            state.api_keys.insert(Arc::new(two));
        }),
        ("an organization on an unknown plan", |state| {
            state.plans = Plans::default();
        }),
        ("a signing key from the future", |state| state.signing_keys.next_number = 0),
        ("a record that is too large", |state| {
            let some = Arc::clone(state.organizations.values().next().unwrap());
            let name = "x".repeat(limits::STORED_ITEM_MAX_BYTES);
            state.organizations.insert(Arc::new(Organization { name, ..(*some).clone() }));
        }),
    ];
    let (whole, mut bytes) = (World::new().state, Vec::new());
    super::write(&whole, &mut bytes).expect("written");
    super::check(&whole, &mut bytes.as_slice()).expect("the state without damage reads back");
    for (case, damage) in cases {
        let mut state = whole.clone();
        damage(&mut state);
        let mut bytes = Vec::new();
        if super::write(&state, &mut bytes).is_ok() {
            assert!(super::read(&mut bytes.as_slice()).is_err(), "{case}: restored");
            assert!(super::check(&state, &mut bytes.as_slice()).is_err(), "{case}: accepted");
        }
    }
}
