//! Replays token requests and calls from the audit log under the current and proposed policies.
//!
//! A replay reads requests newest first (`past`), evaluates each like a live request
//! (`comparison`), counts the differences (`tally`), and names the changed rules that it could not
//! evaluate (`skipped`). It runs in short time slices on the short lane, and each slice goes
//! through the fair queue like any of the organization's evaluations.
//! No task outlives its caller, so the work stops when the client disconnects.

mod comparison;
mod past;
mod skipped;
mod tally;

pub use comparison::{Decision, Outcome};
pub use skipped::{SkipReason, SkippedRule};
pub use tally::{Change, Example, Group, Tally};

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::{Duration, Instant},
    vec,
};

use authrai_audit::Entry;
use authrai_core::{
    Millis,
    id::{ResourceId, Tenant},
    limits::POLICY_STEPS_PER_TENANT_MAX,
    policy::{ApplyPolicies, RuleRef},
    verify::View,
};
use authrai_scheduling::Full;

use super::{Policies, ResolvedRequest, cost_of, drafts::cost_of_rules};
use crate::{
    actors::CommandError,
    audit::{AuditError, AuditLog, RetainedFrom},
    limits::REPLAY_TURN_MS,
};

use comparison::{Comparison, Side};
use past::{Ineligible, PastRequest, Recorded};
use skipped::Skipped;

const TURN: Duration = Duration::from_millis(REPLAY_TURN_MS);
/// The cost of one [`TURN`] in the short lane.
const TURN_COST: u64 = cost_of(POLICY_STEPS_PER_TENANT_MAX);

/// Bounds on which requests a replay covers.
#[derive(Debug, Clone, Copy)]
pub struct ReplayBounds {
    /// The start of the period (inclusive).
    pub from: Millis,
    /// The end of the period (exclusive).
    pub to: Millis,
    /// The maximum number of requests, counting from the newest.
    pub requests_max: u64,
    /// When to stop if the replay has not finished.
    pub deadline: Instant,
}

/// Which limit in [`ReplayBounds`] stopped a replay before it covered the whole period.
#[derive(Debug, Clone, Copy)]
pub enum StopReason {
    /// The number of requests.
    Requests,
    /// The deadline.
    Time,
}

/// The result of a replay.
pub struct Replayed {
    /// The counts and groups.
    pub tally: Tally,
    /// The rules that the replay could not evaluate.
    pub skipped: BTreeMap<RuleRef, SkippedRule>,
    /// The states containing the current and the proposed policies.
    pub views: [Arc<View>; 2],
    /// The limit that cut the replay short, and the timestamp of the oldest request counted.
    pub stopped: Option<(StopReason, Millis)>,
    /// Where the audit log starts, if part of the period may have been pruned.
    pub pruned: Option<RetainedFrom>,
}

/// Why a replay failed.
#[derive(Debug, thiserror::Error)]
pub enum ReplayError {
    /// Too many replays are in progress.
    #[error("too many replays are in progress: {0}")]
    Busy(Full),
    /// The changes were rejected or could not be compiled.
    #[error(transparent)]
    Command(#[from] CommandError),
    /// The requests could not be read.
    #[error(transparent)]
    Audit(#[from] AuditError),
}

impl Policies {
    /// Replays `tenant`'s requests from `audit` under its current policies and with `changes`
    /// applied. Changed rules that cover any of `changed_resources` are reported as skipped.
    ///
    /// # Errors
    ///
    /// See [`ReplayError`].
    pub async fn replay(
        &self,
        audit: &AuditLog,
        tenant: Tenant,
        changes: ApplyPolicies,
        changed_resources: BTreeSet<ResourceId>,
        bounds: ReplayBounds,
    ) -> Result<Replayed, ReplayError> {
        let _permit = self.replays.enter(tenant.org).map_err(ReplayError::Busy)?;

        // Determine the scan's range before loading the view, so that the view contains the agent
        // of every scanned request.
        let (mut scan, unwritten) =
            audit.backwards(tenant, past::EVENTS, (bounds.from, bounds.to)).await?;
        let current = self.views.load_full();
        let proposed = self.preview(Arc::clone(&current), tenant, changes).await?;
        let sides =
            [self.compile_side(current, tenant).await?, self.compile_side(proposed, tenant).await?];

        let mut replay = self
            .run(tenant.org, TURN_COST, move || {
                Box::new(Replay::new(tenant, sides, &changed_resources, bounds))
            })
            .await?;
        replay.entries = unwritten.into_iter();

        let mut cost = TURN_COST;
        while replay.stopped.is_none() {
            if replay.is_idle() {
                let Some(entries) = audit.earlier(&mut scan).await? else { break };
                replay.entries = entries.into_iter();
            }
            if Instant::now() >= bounds.deadline {
                replay.stopped = Some(StopReason::Time);
                break;
            }

            let turn =
                self.run(tenant.org, cost, move || replay.turn().map(|elapsed| (replay, elapsed)));
            let (resumed, elapsed) = turn.await??;
            replay = resumed;
            // A turn's duration is not known in advance, so charge the next turn for the time that
            // this one took.
            cost = 1 + (TURN_COST as f64 * elapsed.div_duration_f64(TURN)) as u64;
        }

        Ok(replay.finish(scan.pruned))
    }

    async fn compile_side(&self, view: Arc<View>, tenant: Tenant) -> Result<Side, CommandError> {
        let cost = cost_of_rules(&view, tenant);
        let set = self.run(tenant.org, cost, self.compiler(Arc::clone(&view), tenant)).await?;
        Ok(Side::new(view, set))
    }
}

/// A replay in progress.
struct Replay {
    tenant: Tenant,
    sides: [Side; 2],
    /// Events read but not yet examined, newest first.
    entries: vec::IntoIter<Entry>,
    /// The request left unfinished by the last turn.
    open: Option<(Example, Comparison)>,
    requests_left: u64,
    /// The timestamp of the oldest request counted so far.
    reached: Millis,
    stopped: Option<StopReason>,
    tally: Tally,
    skipped: Skipped,
}

impl Replay {
    fn new(
        tenant: Tenant,
        sides: [Side; 2],
        changed_resources: &BTreeSet<ResourceId>,
        bounds: ReplayBounds,
    ) -> Self {
        let states = sides.each_ref().map(|side| &side.view.state);
        let skipped = Skipped::new(states, tenant, changed_resources);

        Self {
            tenant,
            sides,
            entries: Vec::new().into_iter(),
            open: None,
            requests_left: bounds.requests_max,
            reached: bounds.to,
            stopped: None,
            tally: Tally::default(),
            skipped,
        }
    }

    fn is_idle(&self) -> bool {
        self.open.is_none() && self.entries.len() == 0
    }

    /// Runs for one [`TURN`], or until more events are needed. Returns the elapsed time.
    fn turn(&mut self) -> Result<Duration, AuditError> {
        let began = Instant::now();
        while began.elapsed() < TURN && self.stopped.is_none() {
            let Some((example, mut comparison)) = self.open.take() else {
                let Some(entry) = self.entries.next() else { break };
                self.begin(&entry)?;
                continue;
            };
            let Some(result) = comparison.step(&self.sides, &mut self.skipped).transpose() else {
                self.open = Some((example, comparison));
                continue;
            };

            self.reached = example.at;
            match result {
                Ok(compared) => self.tally.add(example, compared),
                Err(reason) => self.tally.pass_over(reason, example.count),
            }
        }

        Ok(began.elapsed())
    }

    /// Starts comparing the request recorded in `entry`, if there is one and it can be replayed.
    fn begin(&mut self, entry: &Entry) -> Result<(), AuditError> {
        let recorded = PastRequest::read(entry).map_err(|what| AuditError::Damaged {
            chain: self.tenant,
            seq: entry.seq,
            what,
        })?;
        let past = match recorded {
            Recorded::Request(past) => *past,
            Recorded::Summary(count) => {
                self.tally.summarized += count;
                return Ok(());
            }
            Recorded::Nothing => return Ok(()),
        };

        let Some(left) = self.requests_left.checked_sub(1) else {
            self.stopped = Some(StopReason::Requests);
            return Ok(());
        };
        self.requests_left = left;

        let PastRequest { at, count, .. } = past;
        match self.resolve(past) {
            Ok(open) => self.open = Some(open),
            Err(reason) => {
                self.reached = at;
                self.tally.pass_over(reason, count);
            }
        }
        Ok(())
    }

    fn resolve(&self, mut past: PastRequest) -> Result<(Example, Comparison), Ineligible> {
        let view = &self.sides[0].view;
        let parties = past.resolve_parties(&view.state)?;
        let PastRequest { seq, at, count, request, origin, is_target_shortened, .. } = past;

        let mut resolved = ResolvedRequest::new(Arc::clone(view), request.clone(), parties);
        resolved.origin = origin;
        resolved.at = Some(at);
        Ok((Example { seq, at, count, request }, Comparison::new(resolved, is_target_shortened)))
    }

    fn finish(self, pruned: Option<RetainedFrom>) -> Replayed {
        Replayed {
            tally: self.tally,
            skipped: self.skipped.rules,
            views: self.sides.map(|side| side.view),
            stopped: self.stopped.map(|bound| (bound, self.reached)),
            pruned,
        }
    }
}
