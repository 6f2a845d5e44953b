//! Golden encodings for OAuth clients, protected resources, trusted issuers and token contexts.

use std::sync::Arc;

use authrai_token::{Algorithm, NamedKey, Point, PublicKey, RsaKey, SkippedKey};

use super::{
    golden::check,
    golden_people::{an_on_behalf_of, some_secret_holders},
};
use crate::{
    agent::*,
    approval::*,
    grant::*,
    policy::*,
    protected_resource::*,
    reply::*,
    testing::{client_samples::*, people_samples::*, samples::*, world::*},
    token::*,
    trust::*,
    *,
};

pub(crate) fn client_settings() -> ClientSettings {
    ClientSettings {
        keys: vec![
            named_key(2),
            NamedKey { id: None, key: PublicKey::P256(Point { x: [3; 32], y: [4; 32] }) },
            NamedKey { id: None, key: PublicKey::Rsa(RsaKey { n: vec![5], e: vec![6] }) },
        ],
        allowed_scope: Some(vec!["a".into()]),
        default_scope: None,
        max_delegation_depth: 7,
        redirect_uris: vec!["b".into()],
        public_client: true,
        metadata_url: Some("c".into()),
    }
}

pub(crate) fn a_resource() -> ProtectedResource {
    ProtectedResource {
        id: res(1),
        tenant: ALICE_TENANT,
        identifier: "a".into(),
        key: "b".into(),
        name: "c".into(),
        name_key: Default::default(),
        scopes: vec![ResourceScope { name: "d".into(), description: Some("e".into()) }],
        default_scope: Some(vec!["d".into()]),
        token_format: TokenFormat::Prefixed,
        agent: Some(agent(1)),
        documentation: Some("f".into()),
        token_ttl_s: 4,
        moves: 1,
        person_claims: PersonClaim::ALL.into(),
        tools: Some(vec![Tool {
            name: "g".into(),
            scope: "d".into(),
            summary: Some("h".into()),
            audit_arguments: vec!["i".into()],
            title: Some("j".into()),
            signature: crate::protected_resource::Signature::from_schema(&serde_json::json!({
                "properties": {"i": {"type": "integer", "enum": [1, 2], "default": 1}},
                "required": ["i"],
            }))
            .ok(),
            units: [("i".into(), "k/100".parse().expect("a unit"))].into(),
            hidden: true,
        }]),
        allowed_people: AllowedPeople::Groups(vec!["g".into()]),
        created_at: 2,
        updated_at: 3,
        upstream: None,
        upstream_set_by: SecretHolders::default(),
        gateway_secret: None,
        edits: Default::default(),
    }
}

pub(crate) fn a_trusted_issuer() -> TrustedIssuer {
    TrustedIssuer {
        id: tis(1),
        tenant: ALICE_TENANT,
        name: "a".into(),
        kind: IssuerKind::Spiffe,
        issuer: "b".into(),
        audiences: vec!["c".into()],
        keys: vec![named_key(2)],
        jwks_uri: Some("d".into()),
        algorithms: Algorithm::ALL.to_vec(),
        max_age_s: 3,
        single_use: true,
        enabled: false,
        epoch: 4,
        created_at: 5,
        updated_at: 6,
        dedicated: true,
        skipped_keys: vec![SkippedKey { id: None, reason: "e".into() }],
        set_by: some_secret_holders(),
        edits: Default::default(),
    }
}

pub(crate) fn an_identity() -> Identity {
    Identity {
        id: idn(1),
        tenant: ALICE_TENANT,
        agent: agent(1),
        issuer: tis(1),
        claims: new_identity(1, 1, 1).claims,
        set_by: some_secret_holders(),
        created_at: 2,
    }
}

pub(crate) fn a_token_context() -> TokenContext {
    TokenContext {
        ancestors: [Ancestor { id: tok(1), agent: agent(2), signing_key: 3, token_epoch: 4 }]
            .into(),
        may_act: Some(agent(3)),
        on_behalf_of: Some(an_on_behalf_of()),
    }
}

pub(crate) fn an_approval_source() -> ApprovalSource {
    ApprovalSource {
        parent: Some(tok(1)),
        on_behalf_of: Some(an_on_behalf_of()),
        subject: "a".into(),
        may_act: Some(agent(2)),
    }
}

#[test]
fn client_action_encodings_are_stable() {
    let client = ClientChanges {
        keys: Some(vec![named_key(1)]),
        allowed_scope: Some(None),
        default_scope: Some(Some(vec!["a".into()])),
        max_delegation_depth: Some(2),
        redirect_uris: Some(vec!["b".into()]),
        public_client: Some(true),
    };
    let full = TokenSource {
        grant: GrantType::JwtBearer,
        client_auth: ClientAuth::Workload,
        may_act: Some(agent(2)),
        workload: Some(proof(1, 2, 3)),
        basis: Basis::Grant(use_of(4, Presented::Code)),
        requested_scope: vec!["a".into()],
        ..source()
    };
    let denied = evaluation(1, 2, PolicyDecision::Deny(None));
    let request = deny_token(1, 1, denied);
    check::<Action>(&[
        (
            new_client(1).into(),
            "011400000000000000000000000000000001074167656e7420310b656e67696e656572696e670001066f70656e6169000001047465616d04626c756501010101010101010101010101010101010101010101010101010101010101010001010101010101010101010101010101010101010101010101010101010101010100000008000000",
        ),
        (
            update_client(1, client).into(),
            "011500000000000000000000000000000001000000000000000000010101026b31010101010101010101010101010101010101010101010101010101010101010101010001010101610102010101620101",
        ),
        (
            exchanged(new_token(1, 1, S0, 300), tok(1)).into(),
            "011e00000000000000000000000000000001020764622e72656164066d61696c2e2afb2c0103616e790000000103021468747470733a2f2f617574682e6578616d706c650200000000000000000000000000000001000000000001000000000001010101010101010101010101010101010101010101010101010101010101010000fd00bffa1d9f010000000000000000000000000000000000013afe9ebccc92f5c3cb02482e3e39d65d299271e8b42958a860ad1ce21bc3138a00000000000000000000000000000001fc601d456afc8c1e456a",
        ),
        (
            request.with(|it| it.source = full).into(),
            "012000000000000000000000000000000001020764622e72656164066d61696c2e2afb2c0103616e790000000104041468747470733a2f2f617574682e6578616d706c65040000000000000000000000000000000401acacacacacacacacacacacacacacacacacacacacacacacacacacacacacacacac4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e01010000000000000000000000000000000201000000000000000000000000000000010000000000000000000000000000000002036a6f62030303030303030303030303030303030303030303030303030303030303030301fc601d456afc8c1e456a00000101610002000000000001010101010101010101010101010101010101010101010101010101010101010000fbd007000000000000000000000000000000011468747470733a2f2f617574682e6578616d706c65",
        ),
        (
            UseAssertion(signed(1, S0)).into(),
            "012400fc601d456a000101010101010101010101010101010101010101010101010101010101010101",
        ),
        (
            new_resource(1).into(),
            "01a0000000000000000000000000000000011368747470733a2f2f52312e6578616d706c652f1268747470733a2f2f72312e6578616d706c650a5265736f757263652031020764622e72656164000864622e77726974650000010000fb840300000200",
        ),
        (
            UpdateResource { agent: Some(None), ..update_resource(1) }.into(),
            "01a10000000000000000000000000000000100000000000100000000000000",
        ),
        (DeleteResource(res(1)).into(), "01a200000000000000000000000000000001"),
        (
            new_issuer(1, IssuerKind::Workload).into(),
            "01aa00000000000000000000000000000001084973737565722031011268747470733a2f2f69312e6578616d706c65011468747470733a2f2f617574682e6578616d706c650101026b31010101010101010101010101010101010101010101010101010101010101010101000104fb100e00010000",
        ),
        (
            UpdateTrustedIssuer { jwks_uri: Some(None), ..update_issuer(1) }.into(),
            "01ab000000000000000000000000000000010000000100000000000000",
        ),
        (DeleteTrustedIssuer(tis(1)).into(), "01ac00000000000000000000000000000001"),
        (
            new_identity(1, 2, 3).into(),
            "01af000000000000000000000000000000010000000000000000000000000000000200000000000000000000000000000003020372756e020e0373756201036a6f62",
        ),
        (
            RemoveIdentity { agent: agent(1), id: idn(2) }.into(),
            "01b00000000000000000000000000000000100000000000000000000000000000002",
        ),
    ]);
}

#[test]
fn client_outcome_encodings_are_stable() {
    check(&[
        (
            Outcome::Resource(Arc::new(a_resource())),
            "013c0000000000000000000000000000000100000000000000000000000000000001010161016201630101640101650101016402010000000000000000000000000000000101016604040102030401010167016401016a010200070000000001010169030101010131000102013101320000010169016b020101680101690103010167010203000000000000",
        ),
        (
            Outcome::TrustedIssuer(Arc::new(a_trusted_issuer())),
            "013d00000000000000000000000000000001000000000000000000000000000000010101610201620101630101026b320102020202020202020202020202020202020202020202020202020202020202020101640901020304050607080903010004050601010001650101000000000000000000000000000000010102000000000000000000000000000000020301000000000000000000000000000000010401000000000000000000000000000000030402000000000000000000000000000000020400",
        ),
        (
            Outcome::Identity(Arc::new(an_identity())),
            "013e0000000000000000000000000000000100000000000000000000000000000001010000000000000000000000000000000100000000000000000000000000000001020372756e020e0373756201036a6f62010100000000000000000000000000000001010200000000000000000000000000000002030100000000000000000000000000000001040100000000000000000000000000000003040200000000000000000000000000000002040002",
        ),
    ]);
    check(&[
        (Rejection::NotFound(ResourceKind::ProtectedResource), "01020d"),
        (Rejection::NotFound(ResourceKind::TrustedIssuer), "01020e"),
        (Rejection::Exists(ResourceKind::Identity), "013c0f"),
        (Rejection::ProofRejected, "013d"),
    ]);
}

#[test]
fn p384_point_and_boolean_encodings_are_stable() {
    check(&[(PublicKey::P384(Point { x: vec![5], y: vec![6] }), "010401050106")]);
    check(&[(ClaimValue::Boolean(true), "010301")]);
}
