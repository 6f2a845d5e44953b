//! Uploads a chain's next archive object.
//!
//! The object's range is committed before the upload, so a new leader retries the same object.
//! Existing files are never overwritten. Instead, the files are read back. If they contain the same
//! events as this node's log, under a checkpoint signed by the cluster, the upload counts as
//! successful no matter which node wrote them.
//!
//! Events that were lost to disk damage are left out, as are neighboring events that cannot be
//! proven without them. Anyone who verifies the archive is told about the gap.

use std::{io, ops::RangeInclusive};

use authrai_audit::archive::{Archive, ArchiveError, Lines, Object, ObjectName};
use authrai_core::{
    Head, Millis, State,
    audit::{self, BeginUpload, ChainState, FinishUpload},
    id::Tenant,
};
use authrai_tlog::{Receipt, VerifierKey};
use tokio::task::spawn_blocking;

use crate::{
    actors::{
        NodeContext,
        archive::scheduler::{JobScheduler, LeaderJob, TurnError},
    },
    audit::{Gap, SignError},
    limits::{AUDIT_CHUNK_MAX_BYTES, UPLOAD_CHUNK_MAX_RECORDS, UPLOAD_DUE_EVENTS},
};

/// The upload job.
#[derive(Clone)]
pub(super) struct Upload {
    archive: Archive,
    every_ms: Millis,
}

#[derive(Default, Clone, Copy)]
pub(super) struct ChainProgress {
    /// The position of the oldest unarchived event, as of the last turn.
    oldest_seq: u64,
    /// That event's timestamp.
    oldest_at: Millis,
    has_uploaded: bool,
}

impl ChainProgress {
    /// Returns the timestamp of the oldest unarchived event, if a turn has read it.
    fn waits_since(&self, chain: &ChainState) -> Option<Millis> {
        (self.oldest_seq == chain.archived + 1).then_some(self.oldest_at)
    }
}

impl LeaderJob for Upload {
    type ChainProgress = ChainProgress;

    fn is_due(&self, state: &State, tenant: Tenant, progress: &ChainProgress, now: Millis) -> bool {
        let chain = state.chain(tenant);
        let backlog = chain.head.seq - chain.archived;

        // Archive each event before its retention period ends.
        let half_retention =
            state.retention(tenant.org).seconds().map(|seconds| seconds * 1_000 / 2);
        let wait_ms = self.every_ms.min(half_retention.unwrap_or(Millis::MAX));

        // A new leader uploads one object immediately to find out whether the store accepts its
        // writes.
        let is_trial = tenant == Tenant::SYSTEM && !progress.has_uploaded;
        let is_urgent = is_trial || chain.uploading.is_some() || backlog >= UPLOAD_DUE_EVENTS;
        let has_waited =
            progress.waits_since(&chain).is_none_or(|since| now.saturating_sub(since) >= wait_ms);
        backlog > 0 && (is_urgent || has_waited)
    }

    async fn turn(
        &self,
        node: &NodeContext,
        tenant: Tenant,
        progress: &mut ChainProgress,
    ) -> Result<(), TurnError> {
        let chain = node.views.load().state.chain(tenant);
        let first = chain.archived + 1;
        if first > chain.head.seq {
            return Ok(());
        }
        if progress.waits_since(&chain).is_none() {
            // `is_due` needs the oldest event's timestamp but must not read from disk, so this turn
            // only looks it up.
            progress.oldest_at = node.audit.time_of(tenant, first).await?;
            progress.oldest_seq = first;
            return Ok(());
        }

        let (objects, last) = self.prepare(node, tenant, &chain).await?;
        node.propose(BeginUpload { chain: tenant, first, last }).await?;
        for (object, head) in objects {
            let name = object.name.clone();
            self.archive.create(object).await?;
            self.read_back(node, &name, &head).await?;
        }

        if node.views.load().state.audit.archive_url.as_deref() != Some(self.archive.url()) {
            return Err(TurnError::Transient("the cluster's archive has changed".into()));
        }
        node.propose(FinishUpload { chain: tenant, first, last }).await?;
        progress.has_uploaded = true;
        Ok(())
    }
}

impl Upload {
    pub fn new(archive: Archive, node: &NodeContext) -> Self {
        Self { archive, every_ms: node.archive.every.as_secs() * 1_000 }
    }

    /// Builds the objects for the next range, and returns them with the range's last event. A range
    /// without gaps yields exactly one object.
    async fn prepare(
        &self,
        node: &NodeContext,
        tenant: Tenant,
        chain: &ChainState,
    ) -> Result<(Vec<(Object, Head)>, u64), TurnError> {
        let first = chain.archived + 1;
        let end = chain.uploading.unwrap_or(chain.head.seq);
        let parts = Gap::around(&node.audit.unprovable(tenant), first..=end);
        let has_gap = parts.first() != Some(&(first..=end));
        if has_gap && node.handle.journal().is_repairing() {
            return Err(TurnError::NeedsOperator(
                "events are missing on the leader, and another voter may have them. Start or \
                 remove any voter that is down"
                    .into(),
            ));
        }

        if chain.uploading.is_none() {
            return match parts.first() {
                Some(seqs) if *seqs.start() == first => {
                    let is_committed = false;
                    let (lines, last) = compress(node, tenant, seqs.clone(), is_committed).await?;
                    Ok((vec![build_object(node, tenant, first, last, lines).await?], last))
                }
                Some(later) => Ok((Vec::new(), later.start() - 1)),
                None => Ok((Vec::new(), end)),
            };
        }

        if has_gap {
            // The whole object may have been uploaded before the damage.
            let origin = audit::origin(&node.handle.status().cluster_id, tenant);
            match self.archive.fetch(&ObjectName { origin, first, last: end }).await {
                Ok(object) => return verify_object(node, object).await.map(|_| (Vec::new(), end)),
                Err(ArchiveError::Missing { .. }) => {}
                Err(error) => return Err(error.into()),
            }
        }

        let is_committed = true;
        let mut objects = Vec::new();
        for seqs in parts {
            let (lines, last) = compress(node, tenant, seqs.clone(), is_committed).await?;
            objects.push(build_object(node, tenant, *seqs.start(), last, lines).await?);
        }
        Ok((objects, end))
    }

    /// Checks that the object is in the archive and ends at `head`.
    async fn read_back(
        &self,
        node: &NodeContext,
        name: &ObjectName,
        head: &Head,
    ) -> Result<(), TurnError> {
        let object = self.archive.fetch(name).await?;
        if verify_object(node, object).await? == *head {
            return Ok(());
        }

        let what =
            "its events differ from those on the nodes, even though it is signed with the log key"
                .into();
        Err(ArchiveError::Damaged { file: name.lines_file(), what }.into())
    }
}

impl JobScheduler<Upload> {
    /// Returns the timestamp of the oldest unarchived event.
    pub fn backlog_since(&self, state: &State) -> Option<Millis> {
        self.progress()
            .filter_map(|(tenant, progress)| progress.waits_since(&state.chain(tenant)))
            .min()
    }
}

/// Verifies an object against the cluster's log keys, and returns the head that it ends at.
async fn verify_object(node: &NodeContext, object: Object) -> Result<Head, TurnError> {
    let log = node.views.load().state.log_keys.clone();
    let keys: Vec<_> =
        log.keys.iter().map(|key| VerifierKey::new(&log.name, key.public_key)).collect();
    let checked = run_blocking(move || Ok(object.check(&keys, |_| {}))).await??;
    Ok(checked.head)
}

/// Returns an object's compressed lines and its last sequence number. If the range is already
/// committed, the object covers all of `seqs`. Otherwise the object ends early once it is full.
async fn compress(
    node: &NodeContext,
    tenant: Tenant,
    seqs: RangeInclusive<u64>,
    is_committed: bool,
) -> Result<(Vec<u8>, u64), TurnError> {
    let (first, end) = seqs.into_inner();
    let has_room = move |lines: &Lines, last: u64| last < end && (is_committed || !lines.is_full());
    let mut lines = run_blocking(Lines::new).await?;
    let mut last = first - 1;

    while has_room(&lines, last) {
        let entries = node
            .audit
            .few_after(tenant, last, UPLOAD_CHUNK_MAX_RECORDS, AUDIT_CHUNK_MAX_BYTES)
            .await?;
        (lines, last) = run_blocking(move || {
            for entry in entries {
                if has_room(&lines, last) {
                    lines.push(&entry)?;
                    last = entry.seq;
                }
            }
            Ok((lines, last))
        })
        .await?;
    }

    Ok((run_blocking(|| lines.finish()).await?, last))
}

/// Builds the object from these lines, and returns it with the head that its checkpoint signs.
async fn build_object(
    node: &NodeContext,
    tenant: Tenant,
    first: u64,
    last: u64,
    lines: Vec<u8>,
) -> Result<(Object, Head), TurnError> {
    let head = node.audit.head_at(tenant, last).await?;
    let (event, path) = node.audit.receipt(tenant, first, last).await?;
    let checkpoint = node.log_signer.checkpoint(&node.views.load().state, tenant, &head)?;
    let receipt = Receipt { extra: event.json().into_bytes(), index: first - 1, path, checkpoint };

    let origin = audit::origin(&node.handle.status().cluster_id, tenant);
    let name = ObjectName { origin, first, last };
    Ok((Object { name, lines, proof: receipt.to_string().into_bytes() }, head))
}

async fn run_blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Result<T, TurnError> {
    let result = spawn_blocking(work).await.unwrap_or_else(|error| Err(error.into()));
    result.map_err(|error| {
        TurnError::NeedsOperator(format!("zstd failed: {error}. Restart the node"))
    })
}

impl From<ArchiveError> for TurnError {
    fn from(error: ArchiveError) -> Self {
        Self::NeedsOperator(match &error {
            ArchiveError::Store { .. } => error.to_string(),
            ArchiveError::Missing { file } => format!(
                "{file} is missing from the archive right after being uploaded; the upload will \
                 be retried. Check what is deleting it"
            ),
            ArchiveError::Damaged { .. } => format!(
                "{error}. The nodes still have these events but never overwrite files: delete \
                 both of the object's files, or choose a new prefix with `authrai cluster \
                 update-settings --archive-url URL`"
            ),
        })
    }
}

impl From<SignError> for TurnError {
    fn from(error: SignError) -> Self {
        match error {
            SignError::NoKey => Self::Transient(error.to_string()),
            SignError::Sealed => Self::NeedsOperator(error.to_string()),
        }
    }
}
