//! Sample OAuth clients, protected resources, trusted issuers and derived tokens.

use std::collections::{BTreeMap, BTreeSet};

use authrai_token::{Algorithm, NamedKey, PublicKey};

use crate::{
    agent::*, id::*, limits, protected_resource::*, testing::world::*, token::*, trust::*,
};

pub fn res(n: u128) -> ResourceId {
    ResourceId::from_ulid(n)
}

pub fn tis(n: u128) -> TrustedIssuerId {
    TrustedIssuerId::from_ulid(n)
}

pub fn idn(n: u128) -> IdentityId {
    IdentityId::from_ulid(n)
}

pub fn named_key(n: u8) -> NamedKey {
    NamedKey { id: Some(format!("k{n}")), key: PublicKey::Ed25519([n; 32]) }
}

/// An agent with the maximum delegation depth.
pub fn new_client(n: u8) -> CreateAgent {
    let client = ClientSettings { max_delegation_depth: 8, ..ClientSettings::default() };
    CreateAgent { client, ..new_agent(n) }
}

pub fn update_client(n: u128, client: ClientChanges) -> UpdateAgent {
    UpdateAgent { client, ..update_agent(n) }
}

pub fn new_resource(n: u8) -> CreateResource {
    let scope = |name: &str| ResourceScope { name: name.into(), description: None };
    CreateResource {
        id: res(n.into()),
        identifier: format!("https://R{n}.example/"),
        key: format!("https://r{n}.example"),
        name: format!("Resource {n}"),
        name_key: Default::default(),
        scopes: vec![scope("db.read"), scope("db.write")],
        default_scope: None,
        token_format: TokenFormat::Jwt,
        agent: None,
        documentation: None,
        token_ttl_s: limits::GRANT_TOKEN_TTL_DEFAULT_S,
        person_claims: BTreeSet::new(),
        tools: None,
        allowed_people: AllowedPeople::Everyone,
        upstream: None,
    }
}

pub fn update_resource(n: u128) -> UpdateResource {
    UpdateResource {
        identifier: None,
        id: res(n),
        name: None,
        name_key: Default::default(),
        scopes: None,
        default_scope: None,
        token_format: None,
        agent: None,
        documentation: None,
        token_ttl_s: None,
        person_claims: None,
        tools: None,
        allowed_people: None,
        upstream: None,
    }
}

pub fn new_issuer(n: u8, kind: IssuerKind) -> CreateTrustedIssuer {
    CreateTrustedIssuer {
        id: tis(n.into()),
        name: format!("Issuer {n}"),
        kind,
        issuer: format!("https://i{n}.example"),
        audiences: vec!["https://auth.example".into()],
        keys: vec![named_key(n)],
        jwks_uri: None,
        algorithms: vec![Algorithm::EdDsa],
        max_age_s: 3_600,
        single_use: false,
        enabled: true,
        dedicated: false,
        skipped_keys: Vec::new(),
    }
}

pub fn update_issuer(n: u128) -> UpdateTrustedIssuer {
    UpdateTrustedIssuer {
        id: tis(n),
        name: None,
        audiences: None,
        keys: None,
        jwks_uri: None,
        algorithms: None,
        max_age_s: None,
        single_use: None,
        enabled: None,
        dedicated: None,
        skipped_keys: None,
    }
}

pub fn new_identity(n: u128, of: u128, issuer: u128) -> AddIdentity {
    AddIdentity {
        id: idn(n),
        agent: agent(of),
        issuer: tis(issuer),
        claims: BTreeMap::from([
            ("run".into(), ClaimValue::Number(7)),
            ("sub".into(), ClaimValue::Text("job".into())),
        ]),
    }
}

/// Returns the proof that a token of an unchanged issuer is valid.
pub fn proof(issuer: u128, identity: u128, nonce: u8) -> WorkloadProof {
    WorkloadProof {
        issuer: tis(issuer),
        epoch: 0,
        identity: idn(identity),
        subject: "job".into(),
        nonce: hash(nonce),
        issued_s: Some(S0),
        expires_s: S0 + 300,
        single_use: false,
    }
}

/// Returns the source of a token that an agent requests for itself.
pub fn source() -> TokenSource {
    TokenSource::new(GrantType::ClientCredentials, ClientAuth::Key, "https://auth.example".into())
}

/// Returns the command that issues `token` in exchange for `parent`.
pub fn exchanged(token: IssueToken, parent: TokenId) -> IssueToken {
    let grant = GrantType::TokenExchange;
    token.with(|request| {
        request.source = TokenSource { grant, basis: Basis::Exchange(parent), ..source() }
    })
}

/// Returns the command that issues a token that agent `may_act` can exchange.
pub fn delegable(token: IssueToken, may_act: u128) -> IssueToken {
    token.with(|request| request.source = TokenSource { may_act: Some(agent(may_act)), ..source() })
}
