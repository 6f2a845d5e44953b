//! DTOs of trusted issuers.

use authrai_core::{
    id::TrustedIssuerId,
    limits,
    trust::{IssuerKind, UpdateTrustedIssuer},
};
use authrai_token::{Algorithm, KeySet};
use serde::Serialize;
use serde_json::{Map, Value};
use utoipa::ToSchema;

use super::{
    jwks::{key_set, to_jwks},
    name, schema, time,
};
use crate::api::extract::{Checked, request_body, rules};

fn kind(value: Value) -> Checked<IssuerKind> {
    rules::one_of(IssuerKind::ALL, IssuerKind::as_str)(value)
}

/// The rule for URLs of issuers and of their keys, and for audiences.
fn url(value: Value) -> Checked<String> {
    rules::text(1..=limits::ISSUER_MAX_CHARS)(value)
}

fn audiences(value: Value) -> Checked<Vec<String>> {
    rules::set(1..=limits::AUDIENCES_MAX, url)(value)
}

fn algorithms(value: Value) -> Checked<Vec<Algorithm>> {
    let known = rules::one_of(Algorithm::ALL, Algorithm::as_str);
    rules::set(1..=Algorithm::ALL.len(), known)(value)
}

fn age(value: Value) -> Checked<u64> {
    rules::integer(1..=limits::FOREIGN_TOKEN_AGE_MAX_S, "seconds")(value)
}

request_body! {
    /// The fields with which you trust a platform.
    pub struct CreateTrustedIssuer {
        /// A name that describes the issuer.
        required name: String as schema::Name = name,
        /// The form of its tokens: `spiffe` for JWT-SVIDs, and `workload` for all others.
        required kind: IssuerKind as schema::IssuerKind = kind,
        /// The `iss` of its tokens, which is an https URL; for `spiffe`, `spiffe://` and the trust
        /// domain.
        required issuer: String as schema::IssuerUrl = url,
        /// The accepted values of `aud`. Defaults to the issuer of your own tokens.
        optional audiences: Vec<String> as schema::Audiences = audiences,
        /// The public keys of the issuer (RFC 7517). By default, each node fetches them. Keys that
        /// are not usable are skipped.
        optional jwks: KeySet as schema::TrustedJwks = key_set(limits::TRUSTED_KEYS_MAX),
        /// The URL of the keys, instead of `jwks`. By default, the OpenID configuration of the
        /// issuer names it.
        optional jwks_uri: String as schema::IssuerUrl = url,
        /// The accepted algorithms. Defaults to all.
        optional algorithms: Vec<Algorithm> as schema::Algorithms = algorithms,
        /// The highest age of a token, in seconds. Defaults to 3600.
        optional max_age_seconds: u64 as schema::ForeignTokenAge = age,
        /// Whether each token of the issuer works once. Defaults to false, because platforms give a
        /// workload the same token several times.
        optional single_use: bool,
        /// Whether tokens of the issuer are accepted. Defaults to true.
        optional enabled: bool,
        /// Whether only your own workloads get tokens of the issuer. Defaults to false: each
        /// identity then needs a `sub` with no `*` except at its end, or the owner at an issuer
        /// that is known to be shared.
        optional dedicated: bool,
    }
}

impl CreateTrustedIssuer {
    /// Returns the command. `audience` is the accepted `aud` if the request names none.
    pub fn into_command(
        self,
        id: TrustedIssuerId,
        audience: String,
    ) -> authrai_core::trust::CreateTrustedIssuer {
        let KeySet { keys, skipped } = self.jwks.unwrap_or_default();
        authrai_core::trust::CreateTrustedIssuer {
            id,
            name: self.name,
            kind: self.kind,
            issuer: self.issuer,
            audiences: self.audiences.unwrap_or_else(|| vec![audience]),
            keys,
            jwks_uri: self.jwks_uri,
            algorithms: self.algorithms.unwrap_or_else(|| Algorithm::ALL.to_vec()),
            max_age_s: self.max_age_seconds.unwrap_or(limits::FOREIGN_TOKEN_AGE_DEFAULT_S),
            single_use: self.single_use.unwrap_or(false),
            enabled: self.enabled.unwrap_or(true),
            dedicated: self.dedicated.unwrap_or(false),
            skipped_keys: skipped,
        }
    }
}

request_body! {
    /// Changes to a trusted issuer, as a JSON merge patch (RFC 7396): omitted fields keep their
    /// values, and null removes a value.
    pub struct PatchTrustedIssuer {
        /// A name that describes the issuer.
        changeable name: String as schema::Name = name,
        /// The accepted values of `aud`.
        changeable audiences: Vec<String> as schema::Audiences = audiences,
        /// The public keys of the issuer, which replace `jwks_uri`. With null, each node fetches
        /// them.
        clearable jwks: KeySet as schema::TrustedJwks = key_set(limits::TRUSTED_KEYS_MAX),
        /// The URL of the keys, which replaces `jwks`.
        clearable jwks_uri: String as schema::IssuerUrl = url,
        /// The accepted algorithms.
        changeable algorithms: Vec<Algorithm> as schema::Algorithms = algorithms,
        /// The highest age of a token, in seconds.
        changeable max_age_seconds: u64 as schema::ForeignTokenAge = age,
        /// Whether each token of the issuer works once.
        changeable single_use: bool,
        /// Whether tokens of the issuer are accepted.
        changeable enabled: bool,
        /// Whether only your own workloads get tokens of the issuer. With false, the identities
        /// that rely on this no longer work.
        changeable dedicated: bool,
    }
}

impl PatchTrustedIssuer {
    /// Returns the command for the trusted issuer with this id. A new source of keys removes the other one,
    /// because old keys must not stay trusted.
    pub fn into_update(self, id: TrustedIssuerId) -> UpdateTrustedIssuer {
        let (keys, jwks_uri) = match (self.jwks, self.jwks_uri) {
            (Some(Some(keys)), None) => (Some(keys), Some(None)),
            (None, Some(Some(url))) => (Some(KeySet::default()), Some(Some(url))),
            (keys, url) => (keys.map(Option::unwrap_or_default), url),
        };
        let (keys, skipped_keys) = keys.map(|set| (set.keys, set.skipped)).unzip();
        UpdateTrustedIssuer {
            id,
            name: self.name,
            audiences: self.audiences,
            keys,
            jwks_uri,
            algorithms: self.algorithms,
            max_age_s: self.max_age_seconds,
            single_use: self.single_use,
            enabled: self.enabled,
            dedicated: self.dedicated,
            skipped_keys,
        }
    }
}

/// A trusted issuer: a platform whose tokens agents can use.
#[derive(Debug, Serialize, ToSchema)]
pub struct TrustedIssuer {
    /// The unique identifier of the trusted issuer.
    pub id: schema::TrustedIssuerId,
    /// A name that describes the issuer.
    pub name: String,
    /// The purpose of its tokens.
    pub kind: schema::IssuerKind,
    /// The `iss` of its tokens; for `spiffe`, the trust domain.
    pub issuer: String,
    /// The accepted values of `aud`.
    pub audiences: Vec<String>,
    /// The public keys of the issuer, or null if each node fetches them.
    #[schema(required)]
    pub jwks: Option<schema::TrustedJwks>,
    /// The keys that were sent in `jwks`, and are not usable.
    pub skipped_keys: Vec<SkippedKey>,
    /// The URL of the keys, or null if the OpenID configuration of the issuer names it.
    #[schema(required)]
    pub jwks_uri: Option<String>,
    /// The accepted algorithms.
    pub algorithms: schema::Algorithms,
    /// The highest age of a token, in seconds.
    pub max_age_seconds: schema::ForeignTokenAge,
    /// Whether each token of the issuer works once.
    pub single_use: bool,
    /// Whether tokens of the issuer are accepted.
    pub enabled: bool,
    /// Whether only your own workloads get tokens of the issuer.
    pub dedicated: bool,
    /// The time at which the trust began.
    pub created_at: schema::Timestamp,
    /// The time of the last change.
    pub updated_at: schema::Timestamp,
}

/// A key that verifies no token.
#[derive(Debug, Serialize, ToSchema)]
pub struct SkippedKey {
    /// The `kid` of the key, or null if it has none.
    #[schema(required)]
    pub kid: Option<String>,
    /// The rule that the key breaks.
    #[schema(examples("must be an RSA key of 2048 to 4096 bits; it has 1024"))]
    pub reason: String,
}

impl From<&authrai_token::SkippedKey> for SkippedKey {
    fn from(key: &authrai_token::SkippedKey) -> Self {
        Self { kid: key.id.clone(), reason: key.reason.clone() }
    }
}

impl From<&authrai_core::trust::TrustedIssuer> for TrustedIssuer {
    fn from(issuer: &authrai_core::trust::TrustedIssuer) -> Self {
        let algorithms = issuer.algorithms.iter().map(|algorithm| algorithm.as_str());
        Self {
            id: schema::TrustedIssuerId(issuer.id.to_string()),
            name: issuer.name.clone(),
            kind: schema::IssuerKind(issuer.kind.as_str()),
            issuer: issuer.issuer.clone(),
            audiences: issuer.audiences.clone(),
            jwks: (!issuer.keys.is_empty()).then(|| schema::TrustedJwks(to_jwks(&issuer.keys))),
            skipped_keys: issuer.skipped_keys.iter().map(SkippedKey::from).collect(),
            jwks_uri: issuer.jwks_uri.clone(),
            algorithms: schema::Algorithms(algorithms.collect()),
            max_age_seconds: schema::ForeignTokenAge(issuer.max_age_s),
            single_use: issuer.single_use,
            enabled: issuer.enabled,
            dedicated: issuer.dedicated,
            created_at: time(issuer.created_at),
            updated_at: time(issuer.updated_at),
        }
    }
}

request_body! {
    /// A token of a trusted issuer to try.
    pub struct CheckToken {
        /// A JWT of the issuer, in its compact form.
        required token: String as schema::ForeignToken = rules::string,
    }
}

/// The result of trying a token.
#[derive(Debug, Serialize, ToSchema)]
pub struct CheckedToken {
    /// Whether the token would be accepted.
    pub ok: bool,
    /// The claims of the token; empty if it is no JWT.
    #[schema(value_type = Object)]
    pub claims: Map<String, Value>,
    /// The id of the agent that can use the token, or null if there is none.
    #[schema(required)]
    pub agent_id: Option<schema::AgentId>,
    /// The reasons why the token would be refused.
    #[schema(examples(json!(["aud is [\"other\"], wanted one of [\"https://auth.example.com\"]"])))]
    pub problems: Vec<String>,
}
