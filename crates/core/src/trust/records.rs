//! Trusted issuers, and the identities of agents there, as the state keeps them.

use std::{collections::BTreeMap, sync::Arc};

use authrai_token::{Algorithm, NamedKey, SkippedKey};
use imbl::OrdSet;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{
    Backers, Millis, Seconds,
    codec::{self, stored_enum, stored_tags},
    collections::{Counts, Record, Table, deref_to_table},
    id::{AgentId, IdentityId, OrgId, Tenant, TrustedIssuerId},
    limits,
};

stored_tags! {
    /// The purpose of the tokens of an issuer.
    pub enum IssuerKind {
        /// They identify workloads, such as the pods of a Kubernetes cluster.
        1 => Workload = "workload",
        /// They identify workloads of a SPIFFE trust domain.
        2 => Spiffe = "spiffe",

    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrustedIssuer {
    pub id: TrustedIssuerId,
    /// The tenant that trusts the issuer.
    pub tenant: Tenant,
    /// A name for people.
    pub name: String,
    /// The purpose of its tokens.
    pub kind: IssuerKind,
    /// The `iss` of its tokens, or `spiffe://` and the trust domain.
    pub issuer: String,
    /// The accepted values of `aud`, 1 to 4.
    pub audiences: Vec<String>,
    /// Its keys; none if a node fetches them.
    pub keys: Vec<NamedKey>,
    /// The URL of its keys, if it is not in the metadata of the issuer.
    pub jwks_uri: Option<String>,
    /// The accepted algorithms.
    pub algorithms: Vec<Algorithm>,
    /// The highest age of a token.
    pub max_age_s: Seconds,
    /// Whether each of its tokens works once.
    pub single_use: bool,
    /// Whether its tokens are accepted.
    pub enabled: bool,
    /// Advances with each change.
    pub epoch: u32,
    /// The time of creation.
    pub created_at: Millis,
    /// The time of the last change.
    pub updated_at: Millis,
    /// Whether only workloads of the tenant get its tokens.
    pub dedicated: bool,
    /// The keys that were given with [`TrustedIssuer::keys`], and are not usable.
    pub skipped_keys: Vec<SkippedKey>,
    /// The parties that have decided which of its tokens are accepted.
    pub set_by: Backers,
}

impl TrustedIssuer {
    /// Returns the first field by which this issuer accepts a token that `old` refuses, if there is one.
    pub(super) fn widened_field(&self, old: &Self) -> Option<&'static str> {
        fn has_more<T: PartialEq>(new: &[T], old: &[T]) -> bool {
            new.iter().any(|one| !old.contains(one))
        }
        // Without keys in the record, a node fetches them.
        let starts_fetching = self.keys.is_empty() && !old.keys.is_empty();
        [
            ("jwks_uri", self.jwks_uri != old.jwks_uri && self.keys.is_empty()),
            ("jwks", has_more(&self.keys, &old.keys) || starts_fetching),
            ("audiences", has_more(&self.audiences, &old.audiences)),
            ("algorithms", has_more(&self.algorithms, &old.algorithms)),
            ("max_age_seconds", self.max_age_s > old.max_age_s),
            ("single_use", old.single_use && !self.single_use),
            ("enabled", self.enabled && !old.enabled),
            ("dedicated", self.dedicated && !old.dedicated),
        ]
        .into_iter()
        .find_map(|(field, is_wider)| is_wider.then_some(field))
    }
}

impl Record for TrustedIssuer {
    type Id = TrustedIssuerId;
    type List = Tenant;

    fn place(&self) -> (Self::List, Self::Id) {
        (self.tenant, self.id)
    }

    fn quota(&self) -> (OrgId, u64) {
        (self.tenant.org, codec::encoded_len(self) as u64 + limits::ITEM_INDEX_BYTES)
    }
}

pub type TrustedIssuers = Table<TrustedIssuer>;

stored_enum! {
    /// The required value of a claim.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub enum ClaimValue {
        /// A text, in which `*` matches any sequence of characters.
        1 => Text(String),
        /// A whole number.
        2 => Number(i64),
        /// True or false.
        3 => Boolean(bool),
    }
}

impl ClaimValue {
    /// Returns the value as a token has it.
    pub fn to_json(&self) -> Value {
        match self {
            Self::Text(text) => text.as_str().into(),
            Self::Number(number) => (*number).into(),
            Self::Boolean(value) => (*value).into(),
        }
    }
}

/// An identity of an agent at a trusted issuer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    pub id: IdentityId,
    /// The tenant of the agent.
    pub tenant: Tenant,
    pub agent: AgentId,
    pub issuer: TrustedIssuerId,
    /// The claims that a token must have, by name or JSON pointer (RFC 6901).
    pub claims: BTreeMap<String, ClaimValue>,
    /// The parties that have added the identity.
    pub set_by: Backers,
    /// The time of creation.
    pub created_at: Millis,
}

impl Record for Identity {
    type Id = IdentityId;
    type List = AgentId;

    fn place(&self) -> (Self::List, Self::Id) {
        (self.agent, self.id)
    }

    fn quota(&self) -> (OrgId, u64) {
        (self.tenant.org, codec::encoded_len(self) as u64 + limits::ITEM_INDEX_BYTES)
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Identities {
    table: Table<Identity>,
    by_issuer: OrdSet<(TrustedIssuerId, IdentityId)>,
    /// The number of identities at each issuer.
    pub(super) at_issuer: Counts<TrustedIssuerId>,
}

deref_to_table!(Identities, Identity);

impl Identities {
    /// Returns the identities at an issuer, the oldest first.
    pub fn at(&self, issuer: TrustedIssuerId) -> impl Iterator<Item = &Arc<Identity>> {
        let first = (issuer, IdentityId([0; 16]));
        let last = (issuer, IdentityId([u8::MAX; 16]));
        self.by_issuer.range(first..=last).filter_map(|(_, id)| self.get(id))
    }

    pub(crate) fn insert(&mut self, identity: Arc<Identity>) {
        self.remove(identity.id);
        self.by_issuer.insert((identity.issuer, identity.id));
        self.at_issuer.add(identity.issuer, 1);
        self.table.insert(identity);
    }

    pub(crate) fn remove(&mut self, id: IdentityId) {
        let Some(old) = self.table.remove(&id) else { return };
        self.by_issuer.remove(&(old.issuer, id));
        self.at_issuer.subtract(old.issuer, 1);
    }
}
