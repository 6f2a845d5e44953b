//! Golden encodings for upstreams and personal accounts.

use super::golden::check;
use crate::{
    Rejection, SecretHolders, UpstreamRejection,
    key_file::{Sealed, SecretLocation},
    testing::{client_samples::*, people_samples::*, upstream_samples::*, world::*},
    upstream::*,
};

#[test]
fn account_command_encodings_are_stable() {
    check(&[
        (
            set_gateway_secret(Some(GATEWAY_SECRET)),
            "01a300000000000000000000000000000008016a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a",
        ),
        (
            claim_callback(1).into(),
            "01d600000000000000000000000000000001000000000000000000000000000000085757575757575757575757575757575757575757575757575757575757575757",
        ),
        (
            link_account(1).into(),
            "01d700000000000000000000000000000001040101010100acacacacacacacacacacacacacacacacacacacacacacacacacacacacacacacac",
        ),
        (
            claim_refresh(a_release_request(), 2).into(),
            "01d86a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a0000000000000000000000000000005000000000000000000000000000000000000000000000000000000000000000001968747470733a2f2f6e6f7465732e6578616d706c652f6d637001010102020202020202020202020202020202",
        ),
        (
            finish_refresh(1).into(),
            "01d9000000000000000000000000000000500101010101010101010101010101010101040202020200",
        ),
        (
            disconnect_account(1).into(),
            "01da0000000000000000000000000000005001010101010101010101010101010101",
        ),
        (
            ReleaseUpstreamToken(a_release_request()).into(),
            "01db6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a6a0000000000000000000000000000005000000000000000000000000000000000000000000000000000000000000000001968747470733a2f2f6e6f7465732e6578616d706c652f6d6370",
        ),
    ]);
    check(&[(RefreshResult::Failed(3), "010203")]);
    check(&[(Rejection::from(UpstreamRejection::NotPending), "014105")]);
    check(&[
        (SecretLocation::Resource(res(1)), "010500000000000000000000000000000001"),
        (SecretLocation::Grant(grt(1)), "010600000000000000000000000000000001"),
    ]);
}

#[test]
fn upstream_encodings_are_stable() {
    let oauth = OAuthSettings {
        issuer: "b".into(),
        authorization_endpoint: "c".into(),
        token_endpoint: "d".into(),
        registration_endpoint: Some("e".into()),
        resource: Some("f".into()),
        scopes: vec!["g".into()],
        iss_parameter: true,
        parameters: [("h".into(), "i".into())].into(),
        client_id: Some("j".into()),
        token_endpoint_auth_method: Some(AuthMethod::ClientSecretPost),
    };
    let settings = UpstreamSettings { url: "a".into(), oauth: Some(oauth) };

    check(&[(
        Upstream { settings, client_secret: Some(Sealed(vec![9])) },
        "0101610101620163016401016501016601016701010168016901016a0103010109",
    )]);
    check(&[(
        GatewaySecret { hash: hash(2), set_by: SecretHolders::default() },
        "01020202020202020202020202020202020202020202020202020202020202020200000000",
    )]);
}

#[test]
fn account_encodings_are_stable() {
    let new = NewAccount { upstream: hash(1), sealed: Sealed(vec![2]), state_hash: Some(hash(3)) };
    let claimed = Account::new(&new, ses(4), 5).expect("valid").claimed([6; 16], 5);

    check(&[(
        new,
        "0101010101010101010101010101010101010101010101010101010101010101010102010303030303030303030303030303030303030303030303030303030303030303",
    )]);
    check(&[(
        claimed,
        "010101010101010101010101010101010101010101010101010101010101010101010201000000000000000000000000000000040103030303030303030303030303030303030303030303030303030303030303030001050106060606060606060606060606060606fb35750000fb1527fc40771b00",
    )]);
}
