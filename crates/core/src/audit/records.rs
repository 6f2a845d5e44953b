//! What the state keeps of the audit log: the ends of each chain, the settings, and the log keys.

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

/// Returns the origin of the checkpoints of a chain: `{cluster id}/{org_id}/{live|test}`.
pub fn origin(cluster: &[u8; 16], tenant: Tenant) -> String {
    format!("{}/{}/{}", hex::encode(cluster), tenant.org, tenant.environment.as_str())
}

/// The positions in one chain. `pruned.seq` ≤ `archived` < `uploading` ≤ `head.seq`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChainState {
    /// The end of the chain.
    pub head: Head,
    /// The end of the events that have left the nodes. Its edge is all that stays of them.
    pub pruned: Head,
    /// The archive's position: the next object begins after this event. Earlier events were read back
    /// from the archive, or were pruned while there was none.
    pub archived: u64,
    /// The last event of the next object, from the start of its upload until it is read back.
    pub uploading: Option<u64>,
}

impl ChainState {
    /// Returns the sequence number of the oldest event that the nodes have.
    pub const fn first_seq(&self) -> u64 {
        self.pruned.seq.saturating_add(1)
    }

    /// Returns whether the positions are in their order, and the edges have their lengths.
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
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum Retention {
        1 => Forever(()),
        2 => Seconds(Seconds),
    }
}

impl Retention {
    /// Returns the period; `None` if it never ends.
    pub const fn seconds(self) -> Option<Seconds> {
        match self {
            Self::Forever(()) => None,
            Self::Seconds(seconds) => Some(seconds),
        }
    }

    /// Returns whether events expire earlier than under `other`.
    pub fn is_shorter_than(self, other: Self) -> bool {
        self.seconds().is_some_and(|own| other.seconds().is_none_or(|other| own < other))
    }
}

/// The spelling of the configuration and the API: `forever`, or a number of the largest unit that is exact.
impl fmt::Display for Retention {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(period) = self.seconds() else { return f.write_str("forever") };
        let mut units = [('d', 86_400), ('h', 3_600), ('m', 60)].into_iter();
        let (unit, seconds) = units.find(|it| period.is_multiple_of(it.1)).unwrap_or(('s', 1));
        write!(f, "{}{unit}", period / seconds)
    }
}

impl Default for Retention {
    fn default() -> Self {
        Self::Forever(())
    }
}

/// Where old events go, and when. The settings are in the state, so that every leader obeys the same.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AuditSettings {
    /// The store of the archive; `None` if there is no archive.
    pub archive_url: Option<String>,
    /// The retention of the cluster's own chain, and of each organisation without its own.
    pub retention: Retention,
    /// The retentions that an operator has set for single organisations.
    pub retention_of: OrdMap<OrgId, Retention>,
}

/// An Ed25519 key that signs checkpoints, and nothing else.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogKey {
    pub public_key: [u8; 32],
    /// The private half, sealed under the key file.
    pub sealed: Vec<u8>,
    pub created_at: Millis,
    /// The time at which the next key was registered.
    pub replaced_at: Option<Millis>,
}

impl LogKey {
    /// Returns the time from which a replaced key no longer signs.
    pub fn signs_until(&self) -> Option<Millis> {
        self.replaced_at.map(|at| at.saturating_add(limits::LOG_KEY_OVERLAP_S * 1_000))
    }

    /// Returns whether the key signs checkpoints at `at`.
    pub fn signs_at(&self, at: Millis) -> bool {
        self.signs_until().is_none_or(|until| at < until)
    }
}

/// The log key and those that it has replaced. They outlast a restore, so that the monitor of a tenant
/// recognises the restored cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogKeys {
    /// The name in signatures, which all keys share; empty before the first key.
    pub name: String,
    /// The newest key comes first.
    pub keys: Vec<LogKey>,
}
