//! Repairs corruption found at runtime.
//!
//! A corrupt journal segment is [salvaged](Salvage), with the lost records fetched from another
//! voter. If no voter can supply a record, it is marked as a gap. The node keeps accepting writes
//! throughout.
//!
//! Any other corruption makes the store unreliable: the node stops, and is rebuilt from the other
//! members on its next startup. Without other voters, it can only report the corruption.
//!
//! Pruning the affected records also clears the corruption. If the other members cannot supply
//! records because they have pruned them, this node is about to prune them too.

use std::sync::Arc;
use std::time::Duration;

use authrai_sys::log_limit::log_limited;
use tokio::time::{Instant, sleep};

use super::fetch::{Fetch, FetchError};
use crate::base::error::Fatal;
use crate::base::limits::{
    JOURNAL_GAP_RECHECK_INTERVAL, JOURNAL_UNREADABLE_MAX, REPAIR_PAUSE, RETRY_PAUSE_MAX,
};
use crate::base::machine::Machine;
use crate::node::core::Core;
use crate::peer::link::Target;
use crate::store::journal::record::{RecordRange, Slice};
use crate::store::journal::salvage::Salvage;
use crate::store::rebuild;

/// Waits for corruption outside the journal, and stops the node if other voters can rebuild it.
pub(crate) async fn repair<M: Machine>(core: Arc<Core<M>>) {
    let mut damage = core.journal.damage.subscribe();
    let report = damage.wait_for(Option::is_some).await.map(|report| report.clone());
    // This cannot fail: the core owns the journal, which keeps the sender alive.
    let Ok(Some(fatal)) = report else { return };
    let damage = core.journal.damage.with_remedy(|| core.has_other_voters());
    let damage = damage.map(|damage| damage.to_string());
    tracing::error!(damage, "found damage in the store");

    while !core.has_other_voters() {
        sleep(REPAIR_PAUSE).await;
    }

    // Only a leader can rebuild this node. With two voters, the other cannot be elected without
    // this node's vote, so hand over leadership before stopping.
    while core.is_leader() {
        core.hand_over().await;
        sleep(RETRY_PAUSE_MAX).await;
    }
    core.request_rebuild(&fatal).await;
    core.fatal.fail(fatal);
}

/// Repairs damaged segments, and tries to fill gaps whenever a new voter might have their records.
pub(crate) async fn repair_journal<M: Machine>(core: Arc<Core<M>>) {
    let repairs = &core.journal.repairs;
    let mut members = core.members.subscribe();
    loop {
        tokio::select! {
            biased;
            () = repairs.due.notified() => {}
            Ok(()) = members.changed() => {}
            () = sleep(JOURNAL_GAP_RECHECK_INTERVAL) => {}
        }
        if !repairs.is_pending() && core.journal.gaps().is_empty() {
            continue;
        }

        let requested = repairs.begin();
        let retry_reads_until = Instant::now() + JOURNAL_UNREADABLE_MAX;
        while let Err(error) = repair_segments(&core, retry_reads_until).await {
            log_limited!(warn, "journal", "cannot finish repairing the journal; retrying", %error);
            core.release_pruned().await;
            sleep(REPAIR_PAUSE).await;
        }
        repairs.finish(requested);

        let events: u64 = core.journal.gaps().iter().map(RecordRange::len).sum();
        if events > 0 {
            tracing::error!(
                events,
                "audit events were lost to disk damage, and no other voter has them; \
                 `authrai cluster status` lists the gaps"
            );
        }
    }
}

/// Periodically verifies the newest snapshot, since corruption would otherwise go unnoticed until a
/// member needs it.
pub(crate) async fn check_snapshots<M: Machine>(core: Arc<Core<M>>, pause: Duration) {
    loop {
        sleep(pause).await;
        let snapshots = core.snapshots.clone();
        let checked = core.environment.tasks.spawn_blocking(move || snapshots.check_newest());
        if let Ok(Err(fatal)) = checked.await {
            core.journal.damage.report(&fatal);
        }
    }
}

/// Repairs damaged segments by asking the other voters for the lost records, one voter at a time.
/// Without other voters, salvages what is readable locally. Succeeds once nothing is missing, or
/// every voter has supplied what it has.
async fn repair_segments<M: Machine>(
    core: &Arc<Core<M>>,
    retry_reads_until: Instant,
) -> Result<(), FetchError> {
    let mut peers: Vec<_> = core.voters().into_iter().map(Some).collect();
    if peers.is_empty() {
        peers.push(None);
    }

    let mut result = Ok(());
    for peer in peers {
        for id in incomplete_segments(core).await? {
            // Keep the first error, but still try the remaining segments and peers.
            let salvaged = salvage(core, id, peer.as_ref(), retry_reads_until).await;
            if result.is_ok() {
                result = salvaged;
            }
        }
    }
    if incomplete_segments(core).await?.is_empty() { Ok(()) } else { result }
}

async fn incomplete_segments<M: Machine>(core: &Core<M>) -> Result<Vec<u64>, FetchError> {
    core.with_journal(|journal| Ok(journal.incomplete_segments())).await.map_err(FetchError::new)
}

async fn salvage<M: Machine>(
    core: &Arc<Core<M>>,
    id: u64,
    peer: Option<&Target>,
    retry_reads_until: Instant,
) -> Result<(), FetchError> {
    const UNREADABLE: &str = "the disk cannot read some records, and no copy has been found";

    let tasks = &core.environment.tasks;
    let journal = core.journal.clone();
    let begun = tasks.run_blocking(move || Salvage::begin(journal, id)).await;
    let Some(mut salvage) = begun.map_err(FetchError::new)? else { return Ok(()) };
    let may_recover = salvage.has_read_errors && Instant::now() < retry_reads_until;

    if let Some(peer) = peer {
        let mut fetch = Fetch::new(core, peer, salvage.lost.clone());
        while let Some(slices) = fetch.next().await? {
            if may_recover && slices.iter().any(Slice::has_lost_records) {
                return Err(FetchError::new(UNREADABLE));
            }
            let supplied = tasks.run_blocking(move || salvage.supply(slices)).await;
            salvage = supplied.map_err(FetchError::new)?;
        }
    } else if may_recover {
        return Err(FetchError::new(UNREADABLE));
    } else {
        salvage = tasks.run_blocking(move || salvage.give_up()).await.map_err(FetchError::new)?;
    }

    tasks.run_blocking(move || salvage.finish(M::follows)).await.map_err(FetchError::new)
}

impl<M: Machine> Core<M> {
    /// If `fatal` is corruption, marks this node for a rebuild on its next startup.
    pub(crate) async fn request_rebuild(&self, fatal: &Fatal) {
        let dir = self.data_dir.clone();
        let fatal = fatal.clone();
        // `request` logs its own failures.
        let _ = self.environment.tasks.spawn_blocking(move || rebuild::request(&dir, &fatal)).await;
    }
}
