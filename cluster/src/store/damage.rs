//! Corruption found at runtime, and its remedy.
//!
//! A node with known corruption serves reads but acknowledges no client writes. Journal segments
//! are not tracked here, because the state does not depend on them.

use std::sync::Arc;

use tokio::sync::watch;

use crate::base::error::{DamagedPart, Fatal};

/// Corruption that a node has found in its data.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("damaged {what} at {place}: {detail}; {remedy}")]
pub struct Damage {
    /// The damaged part.
    pub what: DamagedPart,
    /// Where the corruption is, such as a file, a log index or a record.
    pub place: String,
    /// A description of the damage.
    pub detail: String,
    pub remedy: Remedy,
}

/// How corruption will be repaired.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Remedy {
    /// The node stops, and fetches all its data from the other members on its next startup.
    #[error("the node is stopping; start it again to fetch all its data from the other members")]
    Restart,
    /// No other node has a copy. An operator must recreate the cluster from a backup.
    #[error(
        "no other node has a copy; this node serves reads but accepts no writes; check the disk, \
         and restore a backup into a new data directory"
    )]
    Backup,
}

/// Holds the first corruption found. Clones share it.
#[derive(Clone, Debug, Default)]
pub(crate) struct DamageCell(Arc<watch::Sender<Option<Fatal>>>);

impl DamageCell {
    /// Records `fatal` if it reports corruption and none is recorded yet.
    pub(crate) fn report(&self, fatal: &Fatal) {
        if !matches!(fatal, Fatal::Damaged { .. }) {
            return;
        }

        self.0.send_if_modified(|recorded| {
            if recorded.is_some() {
                return false;
            }
            tracing::error!(
                damage = %fatal,
                "this node has found damage in its data and is not acknowledging writes"
            );
            *recorded = Some(fatal.clone());
            true
        });
    }

    pub(crate) fn get(&self) -> Option<Fatal> {
        self.0.borrow().clone()
    }

    pub(crate) fn subscribe(&self) -> watch::Receiver<Option<Fatal>> {
        self.0.subscribe()
    }

    /// Returns the corruption and its remedy. `others` says whether other members have copies of
    /// this node's data.
    pub(crate) fn with_remedy(&self, others: impl FnOnce() -> bool) -> Option<Damage> {
        let Fatal::Damaged { what, place, detail, .. } = self.get()? else { return None };
        let remedy = if others() { Remedy::Restart } else { Remedy::Backup };
        Some(Damage { what, place, detail, remedy })
    }
}
