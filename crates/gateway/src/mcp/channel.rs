//! Forwards one message to an MCP server, within the caller's session.

use std::sync::Arc;

use authrai_sys::clock::Instant;
use axum::{
    body::Body,
    http::{HeaderMap, HeaderValue, Method, StatusCode, header},
    response::{IntoResponse, Response},
};
use futures_util::TryFutureExt;
use serde_json::Value;
use tokio::time::sleep;
use tracing::Instrument;

use super::{
    admitted::{Admitted, Party},
    handshake::Handshake,
    headers::{ACCEPT, Param},
    keep_alive::{Forwarded, accepts_stream},
    message::Message,
    peer::Peer,
    questions::Questions,
    relay::{Relay, error_body},
    results::Envelope,
    rounds::StoredCall,
    session::{Seal, Sessions},
    streams::{Listener, Stream},
};
use crate::{
    endpoint::Outgoing,
    exchange::Exchange,
    limits,
    mcp_names::{HAS_FORMS, MODERN, SESSION, VERSION},
    rejection::{Rejection, UPSTREAM_INVALID},
    reply::Reply,
    stdio::InUse,
};

/// A caller's connection to an MCP server, for one message.
///
/// It never forwards a caller's `Last-Event-ID`. Servers keep the events of all sessions in one store,
/// so a caller who chooses the ID can replay another's results.
pub struct Channel {
    pub exchange: Exchange,
    pub sessions: Arc<Sessions>,
    pub peer: Peer,
    seal: Seal,
    accepts_stream: bool,
}

/// The upstream's unread response, and the status and headers for the caller.
struct Sent {
    head: Response,
    reply: Reply,
    peer: Peer,
}

impl Channel {
    /// Checks that any session in `incoming` is the caller's. The box keeps nested futures small.
    pub async fn new(
        exchange: Exchange,
        sessions: &Arc<Sessions>,
        incoming: &HeaderMap,
    ) -> Result<Box<Self>, Rejection> {
        let mut seal = sessions.seal(&exchange.credential);
        let mut headers = exchange.identity().await?;
        headers.insert(header::ACCEPT, ACCEPT);
        if let Some(id) = seal.unwrap(incoming)? {
            headers.append(SESSION, id);
        }
        // A clone would keep the connection's read buffer alive for as long as a stream is open.
        if let Some(version) = incoming.get(VERSION)
            && let Ok(version) = HeaderValue::from_bytes(version.as_bytes())
        {
            headers.append(VERSION, version);
        }

        let peer = Peer { endpoint: exchange.connect().await?, headers };
        let accepts_stream = accepts_stream(incoming);
        Ok(Box::new(Self { exchange, sessions: Arc::clone(sessions), peer, seal, accepts_stream }))
    }

    /// Starts a stdio server's process before a call is decided, so that a failure spends no approval
    /// or budget. Hold the result until the call is forwarded.
    pub async fn reserve_process(&self) -> Result<Option<InUse>, Rejection> {
        let Some(client) = self.peer.endpoint.stdio() else { return Ok(None) };
        if let Some(running) = client.running(&self.peer.headers)? {
            return Ok(Some(running));
        }

        self.exchange.admit_undecided().await?;
        Box::pin(client.start(&self.peer.headers)).await.map(Some)
    }

    pub fn has_session(&self) -> bool {
        self.peer.session().is_some()
    }

    /// Applies the capabilities that a message declares, to its new session or to its process.
    pub fn adopt_capabilities(&mut self, message: &Message) {
        if message.method == "initialize" {
            self.seal.has_forms = message.declares_forms();
        } else if message.declares_forms() && self.peer.endpoint.stdio().is_some() {
            self.peer.headers.insert(HAS_FORMS, HeaderValue::from_static("true"));
        }
    }

    /// Handles the questions on the stream of `call`, or else on the session's own stream.
    fn questions(&self, call: Option<Arc<Admitted>>) -> Questions {
        // Without a session, only a legacy host itself knows whether it has forms, so it is asked.
        let is_modern = self.peer.headers.get(VERSION).is_some_and(|version| version == MODERN);
        let is_host_ready = !is_modern && (self.seal.has_forms || !self.has_session());

        let party = Party::of(&self.exchange, &self.peer);
        Questions::new(self.sessions.running.clone(), party, call, is_host_ready)
    }

    /// Sends a notification or a response.
    pub async fn deliver(self: Box<Self>, outgoing: Box<Outgoing>) -> Result<Response, Rejection> {
        self.send(outgoing).await?.without_body().await
    }

    /// Ends the session.
    pub async fn close(self: Box<Self>) -> Result<Response, Rejection> {
        let sessions = Arc::clone(&self.sessions);
        let caller = *self.exchange.caller_key();
        let outgoing = self.peer.outgoing(Method::DELETE, None);
        let sent = self.send(outgoing).await?;

        if sent.is_success()
            && let Some(id) = sent.peer.session()
        {
            sessions.open.remove(&caller, id);
        }
        sent.without_body().await
    }

    /// Sends `initialize` or `server/discover`. An error response is relayed unchanged, because
    /// clients use it to detect the server's protocol version.
    pub async fn handshake(
        self: Box<Self>,
        message: &Message,
        pinned: &Handshake,
    ) -> Result<Response, Rejection> {
        if let Some(client) = self.peer.endpoint.stdio()
            && client.pool.program.prefers_initialize
            && self.peer.headers.contains_key(HAS_FORMS)
        {
            self.exchange.admit_undecided().await?;
            client.require_initialize().await?;
        }

        let outgoing = self.peer.post(message, &[]);
        let sent = if message.method == "initialize" {
            uncancelable(self.open_session(outgoing)).await?
        } else {
            self.send(outgoing).await?
        };
        if !sent.is_success() {
            return sent.relay_error().await;
        }

        let response =
            Relay::new(sent.reply, Envelope::default(), sent.peer).into_response().await?;
        let body = pinned.limit(&message.id, &response).to_string();
        let is_stream = false;
        Ok(attach_body(sent.head, is_stream, body.into()))
    }

    async fn open_session(self, outgoing: Box<Outgoing>) -> Result<Sent, Rejection> {
        let Self { exchange, sessions, peer, seal, .. } = self;
        exchange.credential.verify().await?;

        // Stdio sessions are limited by their processes instead.
        let permit = match peer.endpoint.stdio() {
            Some(_) => None,
            None => Some(sessions.open.reserve(&exchange, &peer).await?),
        };
        let reply = exchange.forward(&peer.endpoint, outgoing).await?;
        let mut sent = Sent::new(reply, peer)?;

        if sent.is_success()
            && let Some(id) = sent.session()
        {
            sent.add_session(&seal, &id);
            if let Some(permit) = permit {
                sessions.open.insert(id, permit);
            }
        } else {
            sent.relay_session(&seal);
        }
        Ok(sent)
    }

    /// Sends a request, and relays its notifications and its response. `params` lists the tool
    /// arguments that are mirrored in headers. Only an allowed call can ask questions.
    pub async fn request(
        self: Box<Self>,
        mut message: Message,
        params: &[Param],
        envelope: &Envelope,
    ) -> Result<Response, Rejection> {
        message.id = self.peer.request_id(&message.id);
        let outgoing = self.peer.post(&message, params);
        let id = message.id.take();

        let is_allowed = self.exchange.is_allowed();
        let admitted =
            is_allowed.then(|| Admitted::new(&self.exchange, &self.peer, message.tool()));
        let has_rounds = envelope.is_modern && message.declares_forms();
        // The closure owns the message, so one that is not stored is freed here.
        let stored = admitted.clone().filter(|_| has_rounds).map(|admitted| {
            Box::new(StoredCall::new(self.sessions.waiting.clone(), admitted, message, params))
        });
        self.relay(id, outgoing, envelope, admitted, stored).await
    }

    /// Sends the request with this `id`, and relays what the upstream sends back.
    pub async fn relay(
        self: Box<Self>,
        id: Value,
        outgoing: Box<Outgoing>,
        envelope: &Envelope,
        admitted: Option<Arc<Admitted>>,
        stored: Option<Box<StoredCall>>,
    ) -> Result<Response, Rejection> {
        let forwarded = self.accepts_stream.then(|| Forwarded {
            envelope: envelope.clone(),
            endpoint: Arc::clone(&self.peer.endpoint),
            report: Arc::clone(&self.exchange.report),
        });
        let response = Box::pin(self.response(id, outgoing, envelope.clone(), admitted, stored));

        match forwarded {
            Some(forwarded) => forwarded.respond(response).await,
            None => response.await,
        }
    }

    async fn response(
        self: Box<Self>,
        id: Value,
        outgoing: Box<Outgoing>,
        envelope: Envelope,
        admitted: Option<Arc<Admitted>>,
        stored: Option<Box<StoredCall>>,
    ) -> Result<Response, Rejection> {
        let questions = admitted.map(|call| self.questions(Some(call)));
        let Sent { head, mut reply, peer } = self.send(outgoing).await?;
        match head.status() {
            status if status.is_success() => {
                let relay = Box::new(
                    Relay::new(reply, envelope, peer).asking(questions, stored).resuming(id),
                );
                Ok(attach_body(head, relay.is_stream(), relay.into_body().await?))
            }
            // A proxy in front of the upstream returns these if the upstream fails mid-request, so
            // the call may have run.
            status if matches!(status.as_u16(), 502..=504) => {
                let unknown =
                    Rejection::outcome_unknown(status, &format!("it responded with {status}"));
                Err(peer.endpoint.with_quote(unknown, &reply.start().await?))
            }
            _ => {
                let body = Box::pin(error_body(reply)).await?;
                let body = String::from_utf8_lossy(&body);
                Ok(head.map(|_| body.replace(&id.to_string(), &envelope.id.to_string()).into()))
            }
        }
    }

    /// Opens a stream of notifications with `subscriptions/listen`.
    pub async fn subscribe(self, message: Message) -> Result<Response, Rejection> {
        uncancelable(async move {
            let outgoing = self.peer.post(&message, &[]);
            let reply = self.exchange.open_stream(&self.peer.endpoint, outgoing).await?;
            self.relay_stream(reply, message.id, None).await
        })
        .await
    }

    /// Opens the session's own stream of notifications, or takes over its parked one.
    pub async fn listen(self) -> Result<Response, Rejection> {
        self.exchange.credential.verify().await?;
        let admission = self.exchange.admission(None);
        let session = self.peer.session().and_then(|id| self.seal.wrap(id));

        if let Some(id) = &session
            && let Some(mut stream) = self.sessions.parked.claim(id).await
        {
            stream.relay.reply.admission = admission;
            let is_stream = true;
            return Ok(attach_body(Response::default(), is_stream, self.listener(stream, session)));
        }

        // Most servers allow one stream per session, and another replica may have parked it.
        let deadline = Instant::now() + limits::HANDOVER_TIMEOUT;
        loop {
            let outgoing = self.peer.outgoing(Method::GET, None);
            let reply = self.exchange.open_stream(&self.peer.endpoint, outgoing).await?;
            let may_be_parked = reply.status() == StatusCode::CONFLICT
                && self.sessions.are_shared
                && Instant::now() < deadline;
            let should_retry = may_be_parked
                && tokio::select! {
                    () = sleep(limits::HANDOVER_INTERVAL) => true,
                    () = self.exchange.shared.stopping.cancelled() => false,
                    _ = admission.watch.lapsed() => false,
                };
            if !should_retry {
                return self.relay_stream(reply, Value::Null, session).await;
            }
        }
    }

    async fn relay_stream(
        self,
        reply: Reply,
        id: Value,
        session: Option<HeaderValue>,
    ) -> Result<Response, Rejection> {
        let mut sent = Sent::new(reply, self.peer.clone())?;
        sent.relay_session(&self.seal);
        if !sent.is_success() {
            return sent.relay_error().await;
        }

        let questions = session.is_some().then(|| self.questions(None));
        let envelope = Envelope { id, ..Envelope::default() };
        let mut relay = Relay::new(sent.reply, envelope, sent.peer).asking(questions, None);
        let is_stream = relay.is_stream();
        if !is_stream {
            relay.reply.admission.deadline = Some(Instant::now() + self.exchange.upstream.max_call);
            return Ok(attach_body(sent.head, is_stream, Box::new(relay).into_body().await?));
        }
        Ok(attach_body(sent.head, is_stream, self.listener(Stream::new(relay), session)))
    }

    fn listener(&self, stream: Stream, session: Option<HeaderValue>) -> Body {
        let is_error = false;
        stream.relay.reply.complete(is_error);

        let stopping = self.exchange.shared.stopping.clone();
        Listener { stream, stopping, parked: self.sessions.parked.clone(), session }.into_body()
    }

    async fn send(self: Box<Self>, outgoing: Box<Outgoing>) -> Result<Sent, Rejection> {
        // A request outside a session could open one, so it normally runs to completion. Calls are
        // the exception, because a client without a session cancels a call by disconnecting.
        if self.has_session() || self.exchange.is_allowed() {
            return self.forward(outgoing).await;
        }
        uncancelable(self.forward(outgoing)).await
    }

    async fn forward(self: Box<Self>, outgoing: Box<Outgoing>) -> Result<Sent, Rejection> {
        let reply = self.exchange.forward(&self.peer.endpoint, outgoing).await?;
        let mut sent = Sent::new(reply, self.peer)?;
        sent.relay_session(&self.seal);
        Ok(sent)
    }
}

impl Sent {
    fn new(reply: Reply, peer: Peer) -> Result<Self, Rejection> {
        if reply.status().is_redirection() {
            let why = "redirects, which the gateway does not follow. Update its url";
            return Err(reply.endpoint.bad_gateway(UPSTREAM_INVALID, why));
        }

        // The gateway asks for no compression, and could not inspect a compressed body.
        let mut head = reply.head();
        head.headers_mut().remove(header::CONTENT_ENCODING);
        Ok(Self { head, reply, peer })
    }

    fn is_success(&self) -> bool {
        self.head.status().is_success()
    }

    fn session(&self) -> Option<HeaderValue> {
        self.reply.headers().get(SESSION).map(|id| self.reply.mask_header(id))
    }

    /// Adds the sealed session ID to the caller's response.
    fn add_session(&mut self, seal: &Seal, id: &HeaderValue) {
        if let Some(sealed) = seal.wrap(id) {
            self.head.headers_mut().append(SESSION, sealed);
        }
    }

    /// Relays the response's session ID if it matches the request's. A different ID is withheld,
    /// because only sessions opened by `initialize` count against the caller's limit.
    fn relay_session(&mut self, seal: &Seal) {
        let Some(id) = self.session() else { return };
        if self.peer.session() == Some(&id) {
            self.add_session(seal, &id);
        } else if !self.is_success() {
            // The Python SDK opens a session even for a request that it rejects.
            tokio::spawn(self.peer.in_session(id).close());
        }
    }

    async fn without_body(self) -> Result<Response, Rejection> {
        if !self.is_success() {
            return self.relay_error().await;
        }

        let is_error = false;
        self.reply.complete(is_error);
        Ok(self.head.status().into_response())
    }

    /// Relays an error response.
    async fn relay_error(self) -> Result<Response, Rejection> {
        let body = error_body(self.reply).await?;
        Ok(self.head.map(|_| body.into()))
    }
}

/// Runs a request to completion even if the caller disconnects. Otherwise, a session that it opens
/// would be neither counted nor closed.
fn uncancelable<T: Send + 'static>(
    request: impl Future<Output = Result<T, Rejection>> + Send + 'static,
) -> impl Future<Output = Result<T, Rejection>> {
    tokio::spawn(request.in_current_span()).unwrap_or_else(|_| {
        Err(Rejection::outcome_unknown(StatusCode::BAD_GATEWAY, "the gateway is stopping"))
    })
}

/// Adds a body that the gateway has written.
fn attach_body(mut head: Response, is_stream: bool, body: Body) -> Response {
    let media_type = if is_stream { "text/event-stream" } else { "application/json" };
    head.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(media_type));
    head.map(|_| body)
}
