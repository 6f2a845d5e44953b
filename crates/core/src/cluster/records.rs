//! Records of the restore that created a cluster, and the trust anchors it suspends.

use std::{fmt, str::FromStr, sync::Arc};

use serde::{Deserialize, Serialize};

use crate::{
    Hash, Head, Millis,
    codec::stored_enum,
    id::{
        DomainId, IdentityId, PersonId, ProviderId, ResourceId, Tenant, TrustedIssuerId, WebhookId,
    },
};

/// The backup a cluster was restored from.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupOrigin {
    /// The id of the old cluster.
    pub cluster: [u8; 16],
    /// The log index of the backup.
    pub index: u64,
    /// When the backup was taken.
    pub at: Millis,
    /// SHA-256 of the file.
    pub sha256: Hash,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restoration {
    /// The id of the new cluster.
    pub cluster: [u8; 16],
    pub backup: BackupOrigin,
    /// When the restore happened.
    pub at: Millis,
}

/// The point from which a restored cluster continues an audit chain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Continuation {
    pub restoration: Arc<Restoration>,
    pub chain: Tenant,
    /// The head of the chain in the backup.
    pub from: Head,
}

/// Counts of what a restore suspended or expired.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RestoreSummary {
    /// Suspended API keys.
    pub api_keys: u64,
    /// Suspended agents.
    pub agents: u64,
    /// Suspended trust anchors, including the webhooks.
    pub trust_anchors: u64,
    /// Disabled webhooks.
    pub webhooks: u64,
    /// Expired approvals.
    pub approvals: u64,
}

stored_enum! {
    /// A record that is not a caller itself but grants access to others. Displays as its id.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
    pub enum TrustAnchor {
        /// A trusted issuer, whose tokens identify agents.
        1 => Issuer(TrustedIssuerId),
        /// An identity that maps a workload to an agent.
        2 => Identity(IdentityId),
        /// A protected resource whose agent may exchange and introspect tokens issued for it.
        3 => Resource(ResourceId),
        /// A domain, which verdicts show while it is verified.
        4 => Domain(DomainId),
        /// A webhook endpoint, which receives events.
        5 => Webhook(WebhookId),
        /// An identity provider, whose tokens sign people in.
        6 => Provider(ProviderId),
        /// A local person, who can receive sign-in links and own working keys.
        7 => Person(PersonId),
    }
}

impl fmt::Display for TrustAnchor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Issuer(id) => id.fmt(f),
            Self::Identity(id) => id.fmt(f),
            Self::Resource(id) => id.fmt(f),
            Self::Domain(id) => id.fmt(f),
            Self::Webhook(id) => id.fmt(f),
            Self::Provider(id) => id.fmt(f),
            Self::Person(id) => id.fmt(f),
        }
    }
}

impl FromStr for TrustAnchor {
    type Err = ();

    fn from_str(id: &str) -> Result<Self, ()> {
        id.parse()
            .map(Self::Issuer)
            .or_else(|_| id.parse().map(Self::Identity))
            .or_else(|_| id.parse().map(Self::Resource))
            .or_else(|_| id.parse().map(Self::Domain))
            .or_else(|_| id.parse().map(Self::Webhook))
            .or_else(|_| id.parse().map(Self::Provider))
            .or_else(|_| id.parse().map(Self::Person))
            .map_err(drop)
    }
}
