//! Replicated audit log state: chain positions, settings and log keys.

use std::fmt;

use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use super::Head;
use crate::{
    Millis, Seconds,
    codec::stored_enum,
    id::{OrgId, Tenant},
    limits,
};

/// Returns a chain's checkpoint origin: `{cluster id}/{org_id}/{live|test}`.
pub fn origin(cluster: &[u8; 16], tenant: Tenant) -> String {
    format!("{}/{}/{}", hex::encode(cluster), tenant.org, tenant.environment.as_str())
}

/// How far a chain has been written, archived and pruned. The positions satisfy `pruned.seq` ≤
/// `archived` < `uploading` ≤ `head.seq`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChainState {
    /// The end of the chain.
    pub head: Head,
    /// The chain's head as of the last pruned event. It stands in for the pruned events, which the
    /// nodes no longer store.
    pub pruned: Head,
    /// The next archive object begins after this event. Earlier events were either read back from
    /// the archive or pruned while no archive was configured.
    pub archived: u64,
    /// The last event in the archive object that is being uploaded. Cleared once the object has
    /// been read back.
    pub uploading: Option<u64>,
}

impl ChainState {
    /// Returns the sequence number of the oldest retained event.
    pub const fn first_seq(&self) -> u64 {
        self.pruned.seq.saturating_add(1)
    }

    /// Whether the positions are ordered and the edges have the right lengths.
    pub(crate) fn is_well_formed(&self) -> bool {
        let positions = [
            self.pruned.seq,
            self.archived,
            self.uploading.unwrap_or(self.archived),
            self.head.seq,
        ];
        positions.is_sorted() && self.head.is_well_formed() && self.pruned.is_well_formed()
    }
}

stored_enum! {
    /// How long the nodes keep an event.
    #[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
    pub enum Retention {
        #[default]
        1 => Forever,
        2 => Seconds(Seconds),
    }
}

impl Retention {
    /// Returns the retention period, or `None` for forever.
    pub const fn seconds(self) -> Option<Seconds> {
        match self {
            Self::Forever => None,
            Self::Seconds(seconds) => Some(seconds),
        }
    }

    /// Returns whether events expire earlier than under `other`.
    pub fn is_shorter_than(self, other: Self) -> bool {
        self.seconds().is_some_and(|period| other.seconds().is_none_or(|other| period < other))
    }
}

/// Uses the configuration and API format: `forever`, or the period in the largest unit that divides
/// it exactly.
impl fmt::Display for Retention {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(period) = self.seconds() else { return f.write_str("forever") };
        let (unit, seconds) = [('d', 86_400), ('h', 3_600), ('m', 60)]
            .into_iter()
            .find(|(_, seconds)| period.is_multiple_of(*seconds))
            .unwrap_or(('s', 1));
        write!(f, "{}{unit}", period / seconds)
    }
}

/// Archive and retention settings. They are replicated so that every leader applies the same ones.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AuditSettings {
    /// The archive's URL, or `None` if archiving is off.
    pub archive_url: Option<String>,
    /// Retention for the cluster's own chain, and the default for organizations.
    pub retention: Retention,
    /// Per-organization overrides set by an operator.
    pub retention_of: OrdMap<OrgId, Retention>,
}

/// An Ed25519 key that signs checkpoints, and nothing else.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogKey {
    pub public_key: [u8; 32],
    /// The private key, sealed with the key file.
    pub sealed: Vec<u8>,
    pub created_at: Millis,
    /// When the next key was registered.
    pub replaced_at: Option<Millis>,
}

impl LogKey {
    /// Returns when a replaced key stops signing.
    pub fn signs_until(&self) -> Option<Millis> {
        self.replaced_at.map(|at| at.saturating_add(limits::LOG_KEY_OVERLAP_S * 1_000))
    }

    /// Returns whether the key signs checkpoints at `at`.
    pub fn signs_at(&self, at: Millis) -> bool {
        self.signs_until().is_none_or(|until| at < until)
    }
}

/// The current log key and its predecessors. They survive a restore so that a tenant's monitor
/// recognizes the restored cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogKeys {
    /// The signer name shared by all keys. Empty until the first key is registered.
    pub name: String,
    /// The keys, newest first.
    pub keys: Vec<LogKey>,
}
