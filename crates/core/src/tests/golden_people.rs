//! Golden encodings for identity providers, people, sessions, grants and SCIM users.

use std::sync::Arc;

use super::golden::check;
use crate::{
    api_key::*,
    grant::*,
    identity_provider::*,
    person::*,
    reply::*,
    scim_user::*,
    session::*,
    testing::{client_samples::*, people_samples::*, world::*},
    token::*,
    trust::*,
    *,
};

pub(crate) fn some_secret_holders() -> SecretHolders {
    SecretHolders::default()
        .with(Party::Person(usr(2)))
        .into_link_issuers()
        .with(Party::ApiKey(key(1)))
        .with_source(Party::ApiKey(key(3)))
        .exposed_until(4)
}

pub(crate) fn an_on_behalf_of() -> OnBehalfOf {
    OnBehalfOf { person: usr(1), epoch: 2, grant: Some(grt(3)) }
}

fn changes() -> ProviderChanges {
    ProviderChanges {
        name: Some("a".into()),
        client_id: Some(Some("b".into())),
        sealed_client_secret: Some(Some(vec![1])),
        scopes: Some(texts(&["c"])),
        groups_claim: Some("d".into()),
        groups: Some(texts(&["e"])),
        absent_groups_are_empty: Some(true),
        groups_can_approve: Some(true),
        required_claims: Some([("f".into(), ClaimValue::Number(2))].into()),
        role_mappings: Some([("g".into(), Role::ALL.into())].into()),
        default_role: Some(Some(Role::Auditor)),
        accept_id_jag: Some(false),
        keys: Some(vec![named_key(3)]),
        enabled: Some(true),
    }
}

pub(crate) fn a_provider() -> IdentityProvider {
    let mut world = World::with_people();
    world.events(ALICE, update_provider(1, |it| *it = changes()));
    IdentityProvider {
        scim_secret_set_by: SecretHolders::default(),
        created_at: 4,
        updated_at: 5,
        edits: Default::default(),
        ..IdentityProvider::clone(&world.state.identity_providers[&idp(1)])
    }
}

pub(crate) fn a_person() -> Person {
    Person {
        is_matched_by_email: Default::default(),
        id: usr(1),
        org: org(1),
        link: Some(ProviderLink {
            provider: idp(2),
            subject: "a".into(),
            mac: hash(3),
            revision: 4,
        }),
        name: Some("b".into()),
        email: Some("c".into()),
        groups: texts(&["d"]),
        unknown_groups: Some(UnknownGroups::TooMany),
        roles: [Role::Approver].into(),
        roles_set_by: [(Role::Approver, some_secret_holders())].into(),
        readmitted_by: SecretHolders::default(),
        status: PersonStatus::Suspended,
        is_suspended_by_scim: true,
        awaits_sign_in: false,
        epoch: 5,
        offboarded_epoch: 4,
        sign_in_link: Some(SignInLink {
            created_by: None,
            secret_hash: hash(6),
            issuers: some_secret_holders(),
            sponsors: vec![Sponsor { party: Party::Person(usr(2)), epoch: 1 }],
            expires_at: 7,
        }),
        last_sign_in_at: Some(8),
        created_at: 9,
        updated_at: 10,
        edits: Default::default(),
    }
}

pub(crate) fn a_session() -> Session {
    Session {
        id: ses(1),
        org: org(1),
        person: usr(2),
        epoch: 3,
        secret_hash: hash(4),
        link_issuers: some_secret_holders(),
        sponsors: vec![Sponsor { party: Party::Person(usr(2)), epoch: 1 }],
        created_at: 5,
        expires_at: 6,
    }
}

pub(crate) fn a_grant() -> Grant {
    Grant {
        resource_moves: 1,
        id: grt(1),
        tenant: ALICE_TENANT,
        person: usr(2),
        epoch: 3,
        link_issuers: some_secret_holders(),
        sponsors: vec![Sponsor { party: Party::Person(usr(2)), epoch: 1 }],
        agent: agent(4),
        client: GrantClient {
            id: "a".into(),
            name: "b".into(),
            proof: ClientProof::KeysAt("c".into()),
            redirect_uri: "r".into(),
        },
        resource: res(5),
        scope: texts(&["d"]),
        on_approval: texts(&["e"]),
        agent_epoch: 11,
        code_hash: hash(12),
        refresh_hash: Some(hash(13)),
        key_versions: [14, 15],
        generation: 6,
        generation_since: 7,
        created_at: 8,
        last_used_at: 9,
        expires_at: 10,
        account: None,
    }
}

pub(crate) fn a_scim_user() -> ScimUser {
    ScimUser {
        id: scim(1),
        org: org(1),
        provider: idp(2),
        user_name: "a".into(),
        user_name_key: Default::default(),
        external_id: Some("b".into()),
        link: Some(hash(3)),
        status: ScimStatus::Inactive,
        has_reactivated: true,
        attributes: "{}".into(),
        version: 4,
        created_at: 5,
        updated_at: 6,
    }
}

#[test]
fn people_action_encodings_are_stable() {
    let sign_in = SignIn {
        account: account(1),
        groups: texts(&["a"]),
        unknown_groups: None,
        session: new_session(2),
    };
    let change =
        UpdatePerson { id: usr(1), roles: Some([Role::Admin].into()), suspended: Some(false) };
    check::<Action>(&[
        (AdoptApiKey(key(1)).into(), "010f00000000000000000000000000000001"),
        (
            new_provider(1).into(),
            "01b4000000000000000000000000000000011268747470733a2f2f70312e6578616d706c65037375620a50726f76696465722031000003066f70656e696405656d61696c0770726f66696c650667726f757073010766696e616e6365000000050561646d696e010508617070726f76657201020761756469746f72010309646576656c6f7065720104066d656d62657201010001000101",
        ),
        (
            update_provider(1, |it| *it = changes()),
            "01b5000000000000000000000000000000010101610101016201010101010101630101640101016501010101010101660204010101670501020304050101030100010101026b330103030303030303030303030303030303030303030303030303030303030303030101",
        ),
        (DeleteIdentityProvider(idp(1)).into(), "01b600000000000000000000000000000001"),
        (
            SetScimSecret { id: idp(1), secret_hash: Some(hash(2)) }.into(),
            "01b700000000000000000000000000000001010202020202020202020202020202020202020202020202020202020202020202",
        ),
        (
            new_person(1, &[Role::Member]).into(),
            "01be00000000000000000000000000000001000000000000000000000000000000010e70726976617465206e616d6520310115707269766174652d31406578616d706c652e636f6d01016c6c6c6c6c6c6c6c6c6c6c6c6c6c6c6c00000000000000000000000000000001",
        ),
        (
            new_link(1, 2).into(),
            "01bf000000000000000000000000000000016c6c6c6c6c6c6c6c6c6c6c6c6c6c6c6c00000000000000000000000000000002",
        ),
        (change.into(), "01c0000000000000000000000000000000010101050100"),
        (OffboardPerson(usr(1)).into(), "01c500000000000000000000000000000001"),
        (
            EndScimSubject(hash(1)).into(),
            "01cf0101010101010101010101010101010101010101010101010101010101010101",
        ),
        (RevokePersonTokens(usr(1)).into(), "01c100000000000000000000000000000001"),
        (ErasePerson(usr(1)).into(), "01c200000000000000000000000000000001"),
        (UnblockPerson(usr(1)).into(), "01c300000000000000000000000000000001"),
        (
            AdmitPerson { id: usr(1), account: account(2) }.into(),
            "01c400000000000000000000000000000001000000000000000000000000000000010011707269766174652d7375626a6563742d326d6d6d6d6d6d6d6d6d6d6d6d6d6d6d6d00000000000000000000000000000002010e70726976617465206e616d6520320115707269766174652d32406578616d706c652e636f6d",
        ),
        (
            sign_in.into(),
            "01c8000000000000000000000000000000010011707269766174652d7375626a6563742d316d6d6d6d6d6d6d6d6d6d6d6d6d6d6d6d00000000000000000000000000000001010e70726976617465206e616d6520310115707269766174652d31406578616d706c652e636f6d01016100000000000000000000000000000000027373737373737373737373737373737300000000000000000000000000000002",
        ),
        (
            sign_in_with_link(1, 2, 3).action,
            "01c96c6c6c6c6c6c6c6c6c6c6c6c6c6c6c6c00000000000000000000000000000002000000000000000000000000000000037373737373737373737373737373737300000000000000000000000000000003",
        ),
        (EndSession(ses(1)).into(), "01ca00000000000000000000000000000001"),
        (
            PutScimUser { replaces: Some(2), ..new_scim_user(1) }.into(),
            "01cd0000000000000000000000000000000101020e707269766174652d757365722d310111707269766174652d7375626a6563742d316d6d6d6d6d6d6d6d6d6d6d6d6d6d6d6d0000000000000000000000000000000101197b22646973706c61794e616d65223a2270726976617465227d",
        ),
        (
            EndScimUser { id: scim(1), deletes: true, same_email: Default::default() }.into(),
            "01ce0000000000000000000000000000000101",
        ),
    ]);
}

#[test]
fn grant_action_encodings_are_stable() {
    let used = use_of(1, Presented::RefreshToken(2));
    check::<Action>(&[
        (
            new_consent(1).into(),
            "01d2000000000000000000000000000000010000000000000000000000000000000100206167656e745f303030303030303030303030303030303030303030303030303106436c69656e7402056170703a2f00000000000000000000000000000001010764622e72656164010864622e7772697465fc80510100acacacacacacacacacacacacacacacacacacacacacacacacacacacacacacacac0000",
        ),
        (
            new_host_consent(1, Some("a")).into(),
            "01d20000000000000000000000000000000100000000000000000000000000000001010101610c686f73742e6578616d706c656868686868686868686868686868686800000000000000000000000000000001206167656e745f303030303030303030303030303030303030303030303030303106436c69656e7401056170703a2f00000000000000000000000000000001010764622e72656164010864622e7772697465fc80510100acacacacacacacacacacacacacacacacacacacacacacacacacacacacacacacac0000",
        ),
        (EndGrant(grt(1)).into(), "01d300000000000000000000000000000001"),
        (
            RevokeRefreshToken(grt(1), CODE_HASH).into(),
            "01d400000000000000000000000000000001acacacacacacacacacacacacacacacacacacacacacacacacacacacacacacacac",
        ),
        (
            ReportReuse(used).into(),
            "01d50000000000000000000000000000000102024e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e01",
        ),
    ]);
    let asserted = AssertedPerson {
        provider: idp(1),
        revision: 2,
        person: usr(3),
        epoch: 4,
        nonce: hash(5),
        issued_s: 6,
        expires_s: 7,
    };
    check(&[
        (
            Basis::Assertion(Box::new(asserted)),
            "01030000000000000000000000000000000102000000000000000000000000000000030405050505050505050505050505050505050505050505050505050505050505050607",
        ),
        (
            Basis::Grant(used),
            "01040000000000000000000000000000000102024e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e\
             4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e\
             4e4e4e4e01",
        ),
    ]);
    check(&[(
        ClientProof::Keys(vec![named_key(1)]),
        "01030101026b31010101010101010101010101010101010101010101010101010101010101010101",
    )]);
    check(&[(
        (GrantType::AuthorizationCode, GrantType::RefreshToken, ClientAuth::None),
        "01050605",
    )]);
}

#[test]
fn people_outcome_encodings_are_stable() {
    let (person, session) = (Arc::new(a_person()), Some(Arc::new(a_session())));
    check(&[
        (
            Outcome::IdentityProvider(Arc::new(a_provider())),
            "013f0000000000000000000000000000000100000000000000000000000000000001126874747073\
             3a2f2f70312e6578616d706c65037375620161010162010101010163016401016501010101660204\
             0101670501020304050103000101026b330103030303030303030303030303030303030303030303\
             0303030303030303030301015c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c5c\
             5c5c5c5c000000000000010100000000000000000000000000000001fd00bffa1d9f010000000000\
             010100000000000000000000000000000001fd00bffa1d9f01000000000000000101000101010167\
             010405",
        ),
        (
            Outcome::Person(Arc::clone(&person)),
            "01400000000000000000000000000000000100000000000000000000000000000001010000000000\
             00000000000000000000020161030303030303030303030303030303030303030303030303030303\
             03030303030401016201016301016401040102010201010000000000000000000000000000000101\
             02000000000000000000000000000000020301000000000000000000000000000000010401000000\
             00000000000000000000000003040200000000000000000000000000000002040000000000020100\
             05040106060606060606060606060606060606060606060606060606060606060606060001010000\
             00000000000000000000000000010102000000000000000000000000000000020301000000000000\
             00000000000000000001040100000000000000000000000000000003040200000000000000000000\
             000000000002040001020000000000000000000000000000000201070108090a",
        ),
        (
            Outcome::SignedIn(SignedIn { person, session }),
            "01410000000000000000000000000000000100000000000000000000000000000001010000000000\
             00000000000000000000020161030303030303030303030303030303030303030303030303030303\
             03030303030401016201016301016401040102010201010000000000000000000000000000000101\
             02000000000000000000000000000000020301000000000000000000000000000000010401000000\
             00000000000000000000000003040200000000000000000000000000000002040000000000020100\
             05040106060606060606060606060606060606060606060606060606060606060606060001010000\
             00000000000000000000000000010102000000000000000000000000000000020301000000000000\
             00000000000000000001040100000000000000000000000000000003040200000000000000000000\
             000000000002040001020000000000000000000000000000000201070108090a0100000000000000\
             00000000000000000100000000000000000000000000000001000000000000000000000000000000\
             02030404040404040404040404040404040404040404040404040404040404040404010100000000\
             00000000000000000000000101020000000000000000000000000000000203010000000000000000\
             00000000000000010401000000000000000000000000000000030402000000000000000000000000\
             000000020400010200000000000000000000000000000002010506",
        ),
        (
            Outcome::Grant(Arc::new(a_grant())),
            "01420000000000000000000000000000000100000000000000000000000000000001010000000000000000000000000000000203010100000000000000000000000000000001010200000000000000000000000000000002030100000000000000000000000000000001040100000000000000000000000000000003040200000000000000000000000000000002040001020000000000000000000000000000000201000000000000000000000000000000040b01610162040163017200000000000000000000000000000005010101640101650c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c010d0d0d0d0d0d0d0d0d0d0d0d0d0d0d0d0d0d0d0d0d0d0d0d0d0d0d0d0d0d0d0d0e0f060708090a00",
        ),
        (
            Outcome::ScimUser(Arc::new(a_scim_user())),
            "014300000000000000000000000000000001000000000000000000000000000000010000000000000000000000000000000201610101620103030303030303030303030303030303030303030303030303030303030303030201027b7d040506",
        ),
    ]);
    check(&[([PersonStatus::Active, PersonStatus::Suspended, PersonStatus::Erased], "01010203")]);
    check(&[([ScimStatus::Active, ScimStatus::Inactive, ScimStatus::Deleted], "01010203")]);
    check(&[
        (Rejection::NotFound(ResourceKind::IdentityProvider), "010210"),
        (Rejection::NotFound(ResourceKind::Person), "010211"),
        (Rejection::NotFound(ResourceKind::Session), "010212"),
        (Rejection::NotFound(ResourceKind::Grant), "010213"),
        (Rejection::NotFound(ResourceKind::ScimUser), "010214"),
        (Rejection::PersonRejected(PersonRejection::ProviderChanged), "013e01"),
        (Rejection::PersonRejected(PersonRejection::Suspended), "013e02"),
        (Rejection::PersonRejected(PersonRejection::Erased), "013e03"),
        (Rejection::PersonRejected(PersonRejection::Deprovisioned), "013e04"),
        (Rejection::PersonRejected(PersonRejection::NoRole), "013e05"),
        (Rejection::PersonRejected(PersonRejection::LinkNotValid), "013e06"),
        (Rejection::GrantRejected(GrantRejection::Ended), "013f01"),
        (Rejection::GrantRejected(GrantRejection::Expired), "013f02"),
        (Rejection::GrantRejected(GrantRejection::Reused), "013f03"),
    ]);
}
