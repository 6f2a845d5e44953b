//! Streams new audit events as server-sent events.
//!
//! A stream never skips an event. If it cannot send the next one, its last message says why.

use std::time::Duration;

use authrai_api_base::{
    auth::{caller::still_permitted, perm},
    extract::Query,
    objects::{Reader, names::Names},
    problem::{ApiResult, Problem, ProblemBody},
};
use authrai_api_types::audit::{AuditMessage, ChainQuery, StreamQuery};
use authrai_audit::Entry;
use authrai_core::id::OrgId;
use authrai_node::audit::AuditError;
use authrai_scheduling::Permit;
use axum::{
    extract::FromRequestParts,
    http::{HeaderName, request::Parts},
    response::{
        IntoResponse, Response,
        sse::{Event, Sse},
    },
};
use futures_util::stream;
use tokio::time::Instant;

use crate::{
    endpoint::{Endpoint, Forwarding, Routes, routes},
    limits,
    routes::audit::{Auditor, too_many},
};

/// The last event that a reconnecting client received.
static LAST_EVENT_ID: HeaderName = HeaderName::from_static("last-event-id");

pub(crate) fn router() -> Routes {
    Routes::new()
        // The response never ends, so it cannot be relayed.
        .route(routes!(follow), Endpoint::READ.with_forwarding(Forwarding::Never))
}

/// Stream the audit log
///
/// Streams events as they happen, as server-sent events. Each message's `id` is the event's `seq`,
/// `event` is its name, and `data` is the whole event as JSON.
///
/// Events that refer to objects are preceded by a `names` message without an `id`. Its data maps
/// IDs to current names, like `names` in a page.
///
/// A client that reconnects with the `Last-Event-ID` header misses no events. Without that header
/// or `after_seq`, the stream starts at the next event. The first message is the comment
/// `after <seq>`, which gives the starting position. A keepalive comment is sent after 15 seconds
/// without an event.
///
/// The stream ends when the key becomes invalid or the node shuts down. If an event is corrupted,
/// or is pruned before the client reads it, the stream ends with a `problem` message whose data has
/// `code` and `detail`.
#[utoipa::path(
    get, path = "/v1/audit/stream", tag = "Audit Log", operation_id = "streamAuditLog",
    params(
        StreamQuery, ChainQuery,
        ("Last-Event-ID" = Option<u64>, Header, description = "The `seq` of the last event you \
            received. Takes precedence over `after_seq`."),
    ),
    responses(
        (status = 200, description = "A stream of messages, each with these fields.",
         body = AuditMessage, content_type = "text/event-stream"),
        (status = 410, description = "Events after this position were pruned.",
         body = ProblemBody, content_type = "application/problem+json"),
        (status = 429, description = "Too many open streams.",
         body = ProblemBody, content_type = "application/problem+json",
         headers(("Retry-After" = u64))),
    ),
    security(("api_key" = ["audit:read"]), ("operator_key" = [])),
)]
async fn follow(
    auditor: Auditor,
    LastEventId(last_event_id): LastEventId,
    Query((chain, query)): Query<(ChainQuery, StreamQuery)>,
) -> ApiResult<Response> {
    let auditor = auditor.of(&chain)?;
    let app = &auditor.app;
    let tenant = auditor.tenant;
    let permit = app.audit.stream_permit(tenant).map_err(|full| too_many(full, "streams"))?;
    let after = last_event_id.or(query.after_seq).unwrap_or_else(|| app.audit.head(tenant));
    app.audit.check_kept_after(tenant, after)?;

    let subscriber = Subscriber {
        applied: app.handle.applied_watch(),
        auditor,
        after,
        queue: Vec::new().into_iter(),
        has_begun: false,
        ended: false,
        _permit: permit,
    };
    let events = stream::unfold(subscriber, |mut subscriber| async {
        let event = subscriber.next().await?;
        Some((Ok::<_, std::convert::Infallible>(event), subscriber))
    });

    // nginx buffers responses by default, and so do proxies that compress them.
    let unbuffered = [("x-accel-buffering", "no"), ("cache-control", "no-store, no-transform")];
    Ok((unbuffered, Sse::new(events)).into_response())
}

struct LastEventId(Option<u64>);

impl<S: Send + Sync> FromRequestParts<S> for LastEventId {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Problem> {
        let Some(value) = parts.headers.get(&LAST_EVENT_ID) else { return Ok(Self(None)) };
        let seq = value.to_str().ok().and_then(|text| text.parse().ok());
        seq.map(|seq| Self(Some(seq))).ok_or_else(|| {
            Problem::invalid_field(
                "Last-Event-ID",
                "must be the ID of an event in this stream, which is a whole number",
            )
        })
    }
}

/// A client following the stream.
struct Subscriber {
    auditor: Auditor,
    applied: tokio::sync::watch::Receiver<u64>,
    /// The sequence number of the last event read.
    after: u64,
    queue: std::vec::IntoIter<Entry>,
    has_begun: bool,
    ended: bool,
    _permit: Permit<OrgId>,
}

impl Subscriber {
    /// Returns the next message, or `None` at the end of the stream.
    async fn next(&mut self) -> Option<Event> {
        if !self.has_begun {
            self.has_begun = true;
            // Tells the client immediately that the stream is working.
            return Some(Event::default().comment(format!("after {}", self.after)));
        }

        // Changes to other chains also wake the stream, and must not postpone the keepalive.
        let due = Instant::now() + Duration::from_secs(limits::AUDIT_STREAM_KEEP_ALIVE_S);
        loop {
            if let Some(entry) = self.queue.next() {
                return Some(sse(&entry).unwrap_or_else(|what| {
                    self.fail(AuditError::Damaged {
                        chain: self.auditor.tenant,
                        seq: entry.seq,
                        what,
                    })
                }));
            }

            self.applied.borrow_and_update();
            let Auditor { app, tenant, presented, .. } = &self.auditor;
            if self.ended || app.stopping.is_cancelled() {
                return None;
            }

            let read = app.audit.after(*tenant, self.after).await;
            // Checked after every read, so that no event from after the key's revocation is sent.
            let reader = still_permitted::<perm::AuditRead>(app, presented)?;
            match read {
                Ok(entries) => {
                    self.after = entries.last().map_or(self.after, |last| last.seq);
                    let names = names(&self.auditor, reader, &entries).await;
                    self.queue = entries.into_iter();
                    if names.is_some() {
                        return names;
                    }
                }
                Err(error) => return Some(self.fail(error)),
            }

            if self.queue.len() == 0 && !self.wait(due).await {
                return Some(Event::default().comment("alive"));
            }
        }
    }

    /// Waits until there may be new events. Returns false if a keepalive is due. Changes are
    /// batched, so a busy node does not reread every chain after each one.
    async fn wait(&mut self, due: Instant) -> bool {
        tokio::select! {
            changed = self.applied.changed() => {
                self.ended |= changed.is_err();
                tokio::time::sleep(Duration::from_millis(limits::AUDIT_STREAM_GATHER_MS)).await;
                true
            }
            () = self.auditor.app.stopping.cancelled() => true,
            () = tokio::time::sleep_until(due) => false,
        }
    }

    /// Ends the stream and returns its last message.
    fn fail(&mut self, error: AuditError) -> Event {
        self.ended = true;
        self.queue = Vec::new().into_iter();
        let Problem { code, detail, .. } = error.into();
        let problem = serde_json::json!({ "code": code.name, "detail": detail });
        Event::default().event("problem").data(problem.to_string())
    }
}

/// Returns the `names` message for `entries`, if they need one. It has no ID, so it does not
/// advance the client's position. An event can hold thousands of URLs, so lookups run on an audit
/// log thread.
async fn names(auditor: &Auditor, reader: Reader, entries: &[Entry]) -> Option<Event> {
    if entries.is_empty() {
        return None;
    }

    let json: String = entries.iter().map(|entry| entry.text.as_str()).collect();
    let view = auditor.view();
    let names = auditor
        .app
        .audit
        .run(auditor.tenant, 1, move || Names::in_json(&view.state, &reader, &json))
        .await
        .ok()?;
    if names.is_empty() {
        return None;
    }

    let data = serde_json::to_string(&names).ok()?;
    Some(Event::default().event("names").data(data))
}

fn sse(entry: &Entry) -> Result<Event, String> {
    let name = entry.fields()?.event;
    Ok(Event::default().id(entry.seq.to_string()).event(name).data(entry.json()))
}
