//! The request pipeline that all protocols share: read, decide, forward.

use std::{pin::pin, sync::Arc};

use authrai_client::{Call, Caller, Decision, HeldCall};
use authrai_scheduling::{FairQueue, Permit, Slot};
use authrai_sys::clock::Instant;
use axum::{
    body::Body,
    http::{HeaderMap, StatusCode},
};
use futures_util::StreamExt;
use tokio::time::timeout;
use tracing::{Instrument, debug_span};

use crate::{
    config::BodyLimit,
    connector::Connector,
    credential::Credential,
    decision::{self, Decided},
    endpoint::{Endpoint, Outgoing},
    limits,
    outcome::{Outcome, Report},
    rejection::{CREDENTIAL_REJECTED, Rejection, UNAVAILABLE, UNREACHABLE},
    reply::{Admission, Reply},
    shared::{CallerKey, Shared, too_many, wait_for_turn},
    telemetry::{self, InFlight},
    upstream::{Upstream, may_request},
};

const MAYBE_CHARGED: &str = "Its decision may still have been recorded, so it may have been \
                             charged to a budget, and may have used up its approval.";
const CHARGED: &str = "The call had already been allowed, so it counts against any budget, and \
                       has used up any approval.";

/// A request in flight. Forwarding consumes it, so it reaches the upstream at most once.
pub struct Exchange {
    pub upstream: Arc<Upstream>,
    pub caller: Arc<Caller>,
    pub shared: Arc<Shared>,
    pub credential: Arc<Credential>,
    pub report: Arc<Report>,
    /// Counts the request against its caller's concurrency limit.
    pub permit: Arc<Permit<CallerKey>>,
    /// Whether the arguments are large enough that validating them could be slow.
    pub is_long: bool,
    connector: Arc<Connector>,
    /// Whether the request is a call that a node has allowed.
    is_allowed: bool,
    body: Permit<CallerKey>,
}

impl Exchange {
    /// Starts a request, unless its caller already has too many in flight.
    pub fn new(
        shared: &Arc<Shared>,
        connector: &Arc<Connector>,
        credential: &Arc<Credential>,
        report: &Arc<Report>,
    ) -> Result<Self, Rejection> {
        Ok(Self {
            permit: Arc::new(shared.admit(credential.keys.overall)?),
            upstream: Arc::clone(&credential.upstream),
            caller: Arc::clone(&credential.caller),
            shared: Arc::clone(shared),
            credential: Arc::clone(credential),
            report: Arc::clone(report),
            connector: Arc::clone(connector),
            is_long: false,
            is_allowed: false,
            body: shared.bodies.empty_permit(credential.keys.overall),
        })
    }

    /// Identifies the caller at this upstream.
    pub fn caller_key(&self) -> &CallerKey {
        &self.credential.keys.at_upstream
    }

    pub fn is_allowed(&self) -> bool {
        self.is_allowed
    }

    /// Makes this request part of a call that a node allowed earlier, as its event `seq` records.
    pub fn continue_call(&mut self, seq: Option<u64>) {
        self.is_allowed = true;
        let mut facts = self.report.facts.lock();
        facts.seq = seq;
        facts.is_counted = true;
    }

    /// Checks that the caller has `scope`, or can use it with an approval.
    pub fn require(&self, scope: &str) -> Result<(), Rejection> {
        if !may_request(&self.caller, scope) {
            return Err(self.upstream.insufficient_scope(&self.caller, Some(scope)));
        }
        Ok(())
    }

    /// Returns the caller's endpoint. Call this before the decision, so that an unusable account
    /// does not waste an approval.
    pub async fn connect(&self) -> Result<Arc<Endpoint>, Rejection> {
        self.connector.connect(&self.upstream, &self.caller).await
    }

    /// Returns the headers that identify the caller to the upstream, if `forward_identity` is set.
    pub async fn identity(&self) -> Result<HeaderMap, Rejection> {
        if !self.upstream.forwards_identity {
            return Ok(HeaderMap::new());
        }

        let _turn = self.wait_for_turn(&self.shared.decisions).await?;
        Box::pin(self.upstream.identity(&self.caller)).await
    }

    /// Reads a body, and charges for the memory that parsing it will take.
    pub async fn read(&mut self, body: Body, limit: BodyLimit) -> Result<Vec<u8>, Rejection> {
        let collecting = timeout(limits::BODY_TIMEOUT, self.collect(body, limit));
        let bytes = collecting.await.map_err(|_| Rejection::late_body())??;

        self.charge_parsing(&bytes)?;
        Ok(bytes)
    }

    /// Charges the caller for the memory needed to parse `bytes`.
    pub fn charge_parsing(&mut self, bytes: &[u8]) -> Result<(), Rejection> {
        self.is_long |= bytes.len() > limits::SHORT_BODY_MAX_BYTES;
        let values = authrai_json::values_at_most(bytes).min(limits::BODY_JSON.values);
        self.charge(values * limits::VALUE_BYTES)
    }

    /// Buffers the body. An oversized one is drained before it is rejected, because many clients
    /// only read the response once they have finished sending.
    async fn collect(&mut self, body: Body, limit: BodyLimit) -> Result<Vec<u8>, Rejection> {
        let mut chunks = body.into_data_stream();
        let mut bytes = Vec::new();
        let mut received = 0;

        while received <= 2 * limits::BODY_MAX_BYTES
            && let Some(chunk) = chunks.next().await
        {
            let chunk = chunk.map_err(|_| Rejection::incomplete_body())?;
            received += chunk.len();
            if received <= limit.bytes {
                self.charge(chunk.len())?;
                bytes.extend_from_slice(&chunk);
            }
        }

        self.report.facts.lock().request_bytes = received;
        if received > limit.bytes {
            let detail = format!(
                "The body exceeds the limit of {} bytes. The gateway's operator can raise it up to \
                 `max_body_bytes: {}`.",
                limit.bytes,
                limits::BODY_MAX_BYTES
            );
            return Err(Rejection::new(StatusCode::PAYLOAD_TOO_LARGE, "too_large", detail));
        }
        Ok(bytes)
    }

    /// Charges memory that the request holds until it has been forwarded.
    pub fn charge(&mut self, bytes: usize) -> Result<(), Rejection> {
        self.body.grow(bytes).map_err(|_| too_many("large bodies in flight. Send fewer at once"))
    }

    /// Runs `check` on the arguments. Large arguments can take seconds to validate, so they are
    /// checked on a blocking thread. Each caller can occupy only one such thread at a time.
    pub async fn validate<T>(
        &self,
        check: impl FnOnce() -> Result<T, Rejection>,
    ) -> Result<T, Rejection> {
        if !self.is_long {
            return check();
        }

        let _turn = self.wait_for_turn(&self.shared.validations).await?;
        tokio::task::block_in_place(check)
    }

    /// Requests a node's decision on a call to `tool`.
    pub async fn decide(
        &mut self,
        tool: &str,
        scope: &str,
        call: Call<'_>,
    ) -> Result<Decision, Rejection> {
        self.report.facts.lock().is_counted = true;
        let Decided { response, result } =
            decision::request(&self.shared, &self.credential, tool, scope, call).await?;
        let decision = self.credential.record(response, |decision| match decision {
            Decision::Allowed { caller, .. } => Some(caller),
            Decision::Denied { .. } | Decision::Throttled { .. } | Decision::Pending { .. } => None,
        });

        if let Ok(Decision::Allowed { seq, .. }) = decision {
            self.continue_call(Some(seq));
            self.report.facts.lock().result = result;
        }
        decision.map_err(|rejection| match rejection.code {
            UNAVAILABLE => rejection.with_note(MAYBE_CHARGED),
            _ => rejection,
        })
    }

    /// Looks up one of the caller's held calls by approval ID.
    pub async fn held_call(&self, approval_id: &str) -> Result<Option<HeldCall>, Rejection> {
        let _turn = self.wait_for_turn(&self.shared.decisions).await?;
        let held = self.upstream.verifier.held_call(self.caller.expose_token(), approval_id).await;
        match held {
            // A malformed ID is never sent to a node, so there may be no verdict to record.
            Ok(None) => Ok(None),
            held => self.credential.record(held, |_| None),
        }
    }

    async fn wait_for_turn(
        &self,
        queue: &FairQueue<CallerKey>,
    ) -> Result<Slot<CallerKey>, Rejection> {
        wait_for_turn(queue, *self.permit.key()).await
    }

    /// Verifies the token and applies the rate limit for requests that need no decision.
    pub async fn admit_undecided(&self) -> Result<(), Rejection> {
        Box::pin(self.credential.verify()).await?;
        self.shared.count_undecided(self.caller_key())
    }

    /// Sends the request upstream if its token is valid, and waits for the response's headers.
    pub async fn forward(
        self,
        endpoint: &Arc<Endpoint>,
        outgoing: Box<Outgoing>,
    ) -> Result<Reply, Rejection> {
        if !self.is_allowed {
            self.admit_undecided().await?;
        }

        let deadline = Instant::now() + self.upstream.max_call;
        let reply = self.send(endpoint, outgoing, self.admission(Some(deadline))).await;
        reply.map_err(|rejection| match rejection.code {
            UNREACHABLE | CREDENTIAL_REJECTED if self.is_allowed => rejection.with_note(CHARGED),
            _ => rejection,
        })
    }

    /// Requests a stream of notifications, which has no deadline. Unlike a call, this can be retried.
    pub async fn open_stream(
        &self,
        endpoint: &Arc<Endpoint>,
        outgoing: Box<Outgoing>,
    ) -> Result<Reply, Rejection> {
        self.admit_undecided().await?;
        self.send(endpoint, outgoing, self.admission(None)).await
    }

    /// Starts watching the token, which a node must have confirmed during this request.
    pub fn admission(&self, deadline: Option<Instant>) -> Admission {
        Admission {
            watch: self.shared.watcher.watch(&self.upstream.stream_verifier, &self.caller),
            deadline,
            report: Arc::clone(&self.report),
            _permit: Arc::clone(&self.permit),
            _gauge: InFlight::new(),
        }
    }

    async fn send(
        &self,
        endpoint: &Arc<Endpoint>,
        mut outgoing: Box<Outgoing>,
        admission: Admission,
    ) -> Result<Reply, Rejection> {
        let span = debug_span!("upstream", otel.kind = "client");
        if let Some(traceparent) = telemetry::traceparent(&span) {
            outgoing.headers.insert("traceparent", traceparent);
        }

        self.report.facts.lock().outcome = Outcome::Unknown;
        let result = self.report.result();
        if let Some(result) = &result {
            result.record_sending();
        }

        let response = admission.guard(pin!(endpoint.send(outgoing).instrument(span))).await;
        if let Some(result) = &result {
            match &response {
                // A process's status is made up by the gateway.
                Ok(_) if endpoint.stdio().is_some() => {}
                Ok(response) => result.record_status(response.status()),
                Err(error) if error.code == UNREACHABLE => result.record_unsent(),
                Err(error) if error.code == CREDENTIAL_REJECTED => {
                    result.record_status(StatusCode::UNAUTHORIZED);
                    let has_failed = true;
                    result.finish(has_failed);
                }
                Err(_) => {}
            }
        }

        // Reconnecting makes a node refresh the person's token, or revoke the grant if that fails.
        let is_rejected = response.as_ref().is_err_and(|error| error.code == CREDENTIAL_REJECTED);
        if is_rejected
            && let Err(disconnected) = self.connect().await
            && disconnected.status == StatusCode::UNAUTHORIZED
        {
            return Err(disconnected);
        }

        Ok(Reply::new(Arc::clone(&self.upstream), Arc::clone(endpoint), response?, admission))
    }
}
