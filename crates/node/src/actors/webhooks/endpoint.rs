//! The endpoint actor, which delivers events to one webhook endpoint.
//!
//! It reads the tenant's events in order, starts the attempts selected by its [`DeliveryQueue`],
//! and reports the results to the recorder. Each endpoint has its own actor, so a slow or failing
//! endpoint does not delay others. Progress is kept in the replicated state, from which a restarted
//! actor resumes.

use std::{mem, sync::Arc, time::Duration};

use authrai_core::{
    Millis,
    id::{OrgId, WebhookId},
    webhook::{AttemptResult, DeliveryAttempt, Webhook, WebhookFormat},
};
use authrai_sys::{
    clock::{self, Instant},
    log_limit::log_limited,
};
use ractor::{Actor, ActorProcessingErr, ActorRef};
use tokio::{sync::mpsc, task::JoinSet};
use tokio_util::task::{AbortOnDropHandle, task_tracker::TaskTrackerToken};
use tracing::warn;

use super::{
    attempt::{self, NotSent, Sent},
    context::{DeliveryContext, EndpointView},
    queue::{DeliveryQueue, PlannedAttempt},
    recorder::Report,
    throttle::Throttle,
};
use crate::{audit::AuditError, delivery::topic, limits};

const PAUSE: Duration = Duration::from_millis(limits::WEBHOOK_PAUSE_MS);
/// The backoff after failing to read an event or a signing secret.
const PAUSE_UNREADABLE: Duration = Duration::from_millis(limits::WEBHOOK_PAUSE_UNREADABLE_MS);
/// The maximum timer duration. Bounds how late a retry can be after a wall clock change.
const TIMER_MAX: Duration = Duration::from_secs(60);

pub(super) enum EndpointMessage {
    /// Starts the attempts that are due.
    Check,
    AttemptEnded(Box<EndedAttempt>),
    /// A report was committed. Holds the event's sequence number, or `None` if the report contained
    /// no attempt.
    Recorded(Option<u64>),
}

pub(super) struct EndedAttempt {
    planned: Vec<PlannedAttempt>,
    result: Result<Sent, NotSent>,
    in_progress: TaskTrackerToken,
}

pub(super) struct EndpointActor;

pub(super) struct EndpointState {
    context: Arc<DeliveryContext>,
    reports: mpsc::Sender<Report>,
    id: WebhookId,
    org: OrgId,
    queue: DeliveryQueue,
    /// Aborted when dropped.
    attempts: JoinSet<()>,
    /// Whether the last attempt failed or was slow.
    is_struggling: bool,
    /// The position in the audit chain that was last reported to the recorder.
    reported: u64,
    /// When that position was reported, or 0 before the first report.
    reported_at: Millis,
    /// Whether a progress report, which contains no delivery attempt, is waiting to be committed.
    is_reporting: bool,
    timer: Option<AbortOnDropHandle<()>>,
    /// No event is read or sent before this time.
    paused_until: Instant,
    /// No message is sent to a chat before this time. Events are still read, for the next batch.
    quiet_until: Instant,
    /// Whether the next message already has its turn from the Teams pacer.
    has_turn: bool,
    throttle: Throttle,
    /// When the webhook was last updated. An update resets the throttle.
    updated_at: Millis,
}

impl Actor for EndpointActor {
    type Msg = EndpointMessage;
    type State = EndpointState;
    type Arguments = (Arc<DeliveryContext>, mpsc::Sender<Report>, EndpointView);

    async fn pre_start(
        &self,
        myself: ActorRef<EndpointMessage>,
        (context, reports, EndpointView { webhook, outbox, .. }): Self::Arguments,
    ) -> Result<EndpointState, ActorProcessingErr> {
        myself.send_message(EndpointMessage::Check)?;
        let mut queue = DeliveryQueue::new(&outbox);
        queue.combines = webhook.format.is_chat();

        Ok(EndpointState {
            id: webhook.id,
            org: webhook.tenant.org,
            queue,
            attempts: JoinSet::new(),
            is_struggling: outbox.progress.failing_since.is_some(),
            reported: outbox.progress.position,
            reported_at: 0,
            is_reporting: false,
            timer: None,
            paused_until: Instant::now(),
            quiet_until: Instant::now(),
            has_turn: false,
            throttle: Throttle::new(),
            updated_at: webhook.updated_at,
            context,
            reports,
        })
    }

    async fn handle(
        &self,
        myself: ActorRef<EndpointMessage>,
        message: EndpointMessage,
        state: &mut EndpointState,
    ) -> Result<(), ActorProcessingErr> {
        match message {
            EndpointMessage::Check => {}
            EndpointMessage::Recorded(None) => state.is_reporting = false,
            EndpointMessage::Recorded(Some(seq)) => state.queue.remove_recorded(seq),
            EndpointMessage::AttemptEnded(ended) => state.end_attempt(*ended, &myself).await?,
        }
        state.check(&myself).await
    }
}

impl EndpointState {
    fn view(&self) -> Option<EndpointView> {
        let view = self.context.node.views.load();
        EndpointView::of(&view.state, view.state.webhooks.get(&self.id)?)
    }

    /// Reads new events, starts the attempts that are due, and sets the timer for the next one.
    async fn check(
        &mut self,
        myself: &ActorRef<EndpointMessage>,
    ) -> Result<(), ActorProcessingErr> {
        // Reap finished tasks. Their results arrive separately, as messages.
        while self.attempts.try_join_next().is_some() {}

        // The webhooks actor will stop this actor if the endpoint was deleted or disabled.
        let Some(view) = self.view() else { return Ok(()) };
        self.queue.catch_up(&view.outbox);
        if self.has_events_to_read(&view) && !self.is_paused() {
            self.read_events(myself, &view).await?;
        }

        let wants_checkpoint = is_due(self.checkpoint_due_at(&view));
        if wants_checkpoint || is_due(self.position_due_at(&view)) {
            self.is_reporting = true;
            self.report(myself, None, wants_checkpoint).await?;
        }

        // The response that caused a pause may have come from a URL that has since been replaced.
        if self.updated_at != view.webhook.updated_at {
            self.updated_at = view.webhook.updated_at;
            self.throttle = Throttle::new();
        }
        if let Some(resume_at) = self.start_attempts(myself, &view) {
            self.set_timer(myself, resume_at);
            return Ok(());
        }

        let due = [
            self.queue.next_due(&view.outbox),
            self.checkpoint_due_at(&view),
            self.position_due_at(&view),
        ];
        if let Some(due_at) = due.into_iter().flatten().min() {
            let now = Instant::now();
            let wait = Duration::from_millis(due_at.saturating_sub(clock::now_ms()));
            // Wait at least `PAUSE` even if a retry is overdue. Such a retry is waiting for a free
            // slot, and starts as soon as another attempt finishes.
            self.set_timer(myself, now + wait.clamp(PAUSE, TIMER_MAX));
        }
        Ok(())
    }

    /// Returns when to request the next checkpoint, or `None` if none is needed.
    fn checkpoint_due_at(&self, view: &EndpointView) -> Option<Millis> {
        if self.is_reporting || !view.outbox.takes_checkpoint(&view.webhook, view.chain_end) {
            return None;
        }

        let every_ms = self.context.node.send_checkpoints_every.as_secs() * 1_000;
        let last = view.outbox.progress.checkpoint.as_ref();
        Some(last.map_or(0, |last| last.at.saturating_add(every_ms)))
    }

    /// Returns when to report progress that no delivery has reported, or `None` if there is no
    /// need.
    ///
    /// The position also advances past events that don't match the endpoint's filter, and those
    /// events cannot be pruned until the new position is reported. Without a retention period,
    /// reporting merely saves the next leader some reads.
    fn position_due_at(&self, view: &EndpointView) -> Option<Millis> {
        let unreported = self.queue.position().saturating_sub(self.reported);
        if self.is_reporting || unreported == 0 {
            return None;
        }
        if unreported >= limits::WEBHOOK_UNREPORTED_EVENTS_MAX {
            return Some(0);
        }

        let wait_s = view.retention?.min(limits::WEBHOOK_UNREPORTED_MAX_S);
        Some(self.reported_at + wait_s * 1_000)
    }

    fn has_events_to_read(&self, view: &EndpointView) -> bool {
        self.queue.needs_events() && self.queue.last_read() < view.chain_end
    }

    fn is_paused(&self) -> bool {
        Instant::now() < self.paused_until
    }

    /// Reads the next few events. Stops at the end of `view`, because the endpoint's filter may
    /// have changed after that point.
    async fn read_events(
        &mut self,
        myself: &ActorRef<EndpointMessage>,
        view: &EndpointView,
    ) -> Result<(), ActorProcessingErr> {
        let EndpointView { chain_end, webhook, outbox, .. } = view;
        let records = limits::WEBHOOK_QUEUE_MAX_RECORDS;
        let bytes = limits::WEBHOOK_QUEUE_MAX_BYTES;
        let after = self.queue.last_read();
        let audit = &self.context.node.audit;

        let entries = match audit.few_after(webhook.tenant, after, records, bytes).await {
            Ok(entries) => entries,
            Err(AuditError::Lost(gap)) if !self.context.node.handle.journal().is_repairing() => {
                // Queue the first lost event and skip the rest, so that the whole gap is recorded
                // as a single failed delivery.
                self.queue.add(outbox, after + 1, true);
                self.queue.add(outbox, gap.last, false);
                Vec::new()
            }
            Err(error) => {
                // Never skip an event that a repair might bring back.
                log_limited!(
                    error, &error,
                    "cannot read the audit log; new deliveries to this endpoint are stalled",
                    %error, webhook = %self.id
                );
                self.paused_until = Instant::now() + PAUSE_UNREADABLE;
                return Ok(());
            }
        };

        let latest = self.context.node.views.load_full();
        for entry in entries.into_iter().take_while(|entry| entry.seq <= *chain_end) {
            let matches_filter = topic::is_for(&latest.state, webhook, entry.seq, &entry.text)?;
            self.queue.add(outbox, entry.seq, matches_filter);
        }

        if self.has_events_to_read(view) {
            // None of these events matched the filter. Handle other messages before reading on.
            myself.send_message(EndpointMessage::Check)?;
        }
        Ok(())
    }

    /// Starts the attempts that are due. If they have to wait, returns until when.
    fn start_attempts(
        &mut self,
        myself: &ActorRef<EndpointMessage>,
        view: &EndpointView,
    ) -> Option<Instant> {
        let resume_at = self.paused_until.max(self.quiet_until).max(self.throttle.until);
        if Instant::now() < resume_at {
            return Some(resume_at);
        }

        self.queue.withheld_slots = self.throttle.withheld_slots;
        let planned = self.queue.start(&view.outbox, clock::now_ms());
        if !planned.is_empty()
            && let Some(turn_at) = self.next_turn(&view.webhook)
        {
            self.requeue(planned);
            return Some(turn_at);
        }

        let per_message = if self.queue.combines { usize::MAX } else { 1 };
        for planned in planned.chunks(per_message) {
            self.start_attempt(myself, planned.to_vec());
        }
        None
    }

    /// Returns when the next message has its turn, or `None` if it can be sent now.
    fn next_turn(&mut self, webhook: &Webhook) -> Option<Instant> {
        if webhook.format != WebhookFormat::Teams || mem::take(&mut self.has_turn) {
            return None;
        }

        let wait = self.context.teams_pacer.reserve(self.org, &webhook.url);
        self.quiet_until = Instant::now() + wait;
        self.has_turn = !wait.is_zero();
        self.has_turn.then_some(self.quiet_until)
    }

    fn start_attempt(&mut self, myself: &ActorRef<EndpointMessage>, planned: Vec<PlannedAttempt>) {
        let context = Arc::clone(&self.context);
        let id = self.id;
        let is_struggling = self.is_struggling;
        let in_progress = context.in_progress.token();
        let myself = myself.clone();

        self.attempts.spawn(async move {
            let result = attempt::make(&context, id, &planned, is_struggling).await;
            let ended = EndedAttempt { planned, result, in_progress };
            if myself.send_message(EndpointMessage::AttemptEnded(Box::new(ended))).is_err() {
                warn!(
                    webhook = %id,
                    "an endpoint actor stopped during a delivery, which may be sent again"
                );
            }
        });
    }

    async fn end_attempt(
        &mut self,
        ended: EndedAttempt,
        myself: &ActorRef<EndpointMessage>,
    ) -> Result<(), ActorProcessingErr> {
        let EndedAttempt { planned, result, in_progress } = ended;
        let Sent { attempts, status, retry_after } = match result {
            Ok(sent) => sent,
            Err(error) => {
                self.requeue(planned);
                let pause = match error {
                    NotSent::NotAllowed => PAUSE,
                    NotSent::Unreadable => PAUSE_UNREADABLE,
                };
                self.paused_until = Instant::now() + pause;
                return Ok(());
            }
        };

        if self.queue.combines {
            self.quiet_until = Instant::now() + Duration::from_millis(limits::CHAT_INTERVAL_MS);
        }
        if let Some(status) = status
            && self.throttle.adapt(status, retry_after)
        {
            self.requeue(planned);
            return Ok(());
        }
        for planned in planned {
            if attempts.iter().all(|attempt| attempt.seq != planned.seq) {
                self.queue.put_back(planned);
            }
        }

        // Report each result before marking the next event as finished. Otherwise the reported
        // position could move past that event, and the core would then ignore its result.
        for attempt in attempts {
            let has_failed = matches!(attempt.result, AttemptResult::Failed(_));
            self.is_struggling = has_failed || attempt.latency_ms >= limits::WEBHOOK_SLOW_MS;
            self.queue.end(attempt.seq, has_failed);
            let wants_checkpoint = false;
            self.report(myself, Some((attempt, in_progress.clone())), wants_checkpoint).await?;
        }
        Ok(())
    }

    fn requeue(&mut self, planned: Vec<PlannedAttempt>) {
        for attempt in planned {
            self.queue.put_back(attempt);
        }
    }

    /// Reports the position, and the result of an attempt if there is one.
    async fn report(
        &mut self,
        myself: &ActorRef<EndpointMessage>,
        attempt: Option<(DeliveryAttempt, TaskTrackerToken)>,
        wants_checkpoint: bool,
    ) -> Result<(), ActorProcessingErr> {
        let slot = self.context.result_slots.take(self.org, 1).await;
        self.reported = self.queue.position();
        self.reported_at = clock::now_ms();

        let (attempt, in_progress) = attempt.unzip();
        let seq = attempt.as_ref().map(|attempt| attempt.seq);
        let myself = myself.clone();
        let report = Report {
            webhook: self.id,
            position: self.reported,
            attempt,
            wants_checkpoint,
            // Ignore the error if the actor has stopped.
            on_recorded: Box::new(move || {
                drop(myself.send_message(EndpointMessage::Recorded(seq)));
            }),
            _in_progress: in_progress,
            _slot: slot,
        };
        self.reports.send(report).await.map_err(|_| "the recorder has stopped".into())
    }

    /// Resets the timer that triggers the next check for due attempts.
    fn set_timer(&mut self, myself: &ActorRef<EndpointMessage>, deadline: Instant) {
        let myself = myself.clone();
        let timer = tokio::spawn(async move {
            clock::sleep_until(deadline).await;
            // An error means that the actor has stopped.
            let _ = myself.send_message(EndpointMessage::Check);
        });
        self.timer = Some(AbortOnDropHandle::new(timer));
    }
}

fn is_due(due_at: Option<Millis>) -> bool {
    due_at.is_some_and(|at| at <= clock::now_ms())
}
