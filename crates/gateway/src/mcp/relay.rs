//! Relays the body of an MCP server's response, in envelopes that the gateway writes itself.

use authrai_call::folded;
use axum::{
    body::{Body, Bytes},
    http::StatusCode,
};
use futures_util::{StreamExt, stream};
use serde::Deserialize;
use serde_json::{Value, json, value::RawValue};
use tokio::task::JoinHandle;

use super::{
    inspector::INPUT_REQUESTED, line_breaks::move_escaped, peer::Peer, results::Envelope,
    scanner::Scanner,
};
use crate::{
    limits,
    rejection::{Rejection, UPSTREAM_INVALID},
    reply::Reply,
};

/// The notifications that are relayed to the client. Tool list changes are not, because the list
/// is pinned. Neither are requests for sampling, elicitation or roots.
const RELAYED: [&str; 6] = [
    "notifications/progress",
    "notifications/message",
    "notifications/resources/updated",
    "notifications/resources/list_changed",
    "notifications/prompts/list_changed",
    "notifications/subscriptions/acknowledged",
];

/// An empty SSE comment, which is sent when a chunk from the upstream contains nothing to relay.
pub const KEEP_ALIVE: &str = ":\n\n";

/// A server's request or notification.
#[derive(Deserialize)]
struct ServerMessage<'a> {
    id: Option<Box<RawValue>>,
    method: String,
    #[serde(borrow)]
    params: Option<&'a RawValue>,
}

/// A successful response in transit.
pub struct Relay {
    pub reply: Reply,
    pings: u64,
    scanner: Scanner,
    envelope: Envelope,
    peer: Peer,
    pongs: Vec<JoinHandle<()>>,
}

impl Relay {
    pub fn new(mut reply: Reply, envelope: Envelope, peer: Peer) -> Self {
        let scanner = Scanner::new(reply.headers());
        reply.discard_headers();
        Self { reply, pings: 0, scanner, envelope, peer, pongs: Vec::new() }
    }

    /// Returns whether this is a stream of notifications, which may stay silent.
    fn is_listening(&self) -> bool {
        self.is_stream() && self.reply.admission.deadline.is_none()
    }

    pub fn is_stream(&self) -> bool {
        self.scanner.is_stream()
    }

    /// Returns how many pings the upstream has sent.
    pub fn pings(&self) -> u64 {
        self.pings
    }

    /// Returns the caller's body, in the upstream's format.
    pub async fn into_body(mut self) -> Result<Body, Rejection> {
        if self.is_stream() {
            return Ok(Body::from_stream(stream::unfold(Some(self), async |relay| {
                relay?.next_events().await.map(|(events, rest)| (Ok::<_, Rejection>(events), rest))
            })));
        }

        let mut start = Vec::new();
        while start.len() <= limits::READ_AHEAD_BYTES {
            let Some(chunk) = self.next().await? else { return Ok(self.mask(start).into()) };
            start.extend_from_slice(&chunk);
        }

        let start = stream::iter([Ok::<_, Rejection>(self.mask(start))]);
        let rest = stream::try_unfold(self, async |mut relay: Self| {
            Ok(relay.next().await?.map(|chunk| (chunk, relay)))
        });
        Ok(Body::from_stream(start.chain(rest)))
    }

    /// Masks the secret again, in case it spanned two chunks.
    fn mask(&self, bytes: Vec<u8>) -> Bytes {
        self.reply.endpoint.mask(bytes.into())
    }

    /// Returns the next events, plus the relay if more may follow. A stream failure becomes an
    /// error event, so that the client does not have to wait for its own timeout.
    async fn next_events(mut self) -> Option<(Bytes, Option<Self>)> {
        match self.next().await {
            Ok(events) => Some((events?, Some(self))),
            Err(rejection) => {
                let message = self.envelope.message(&rejection);
                // The blank line ends any partial event.
                Some((format!("\n\nevent: message\ndata: {message}\n\n").into(), None))
            }
        }
    }

    /// Returns the next chunk of the caller's body. This method is cancel safe.
    pub async fn next(&mut self) -> Result<Option<Bytes>, Rejection> {
        if self.scanner.is_complete() {
            self.reply.drain().await;
            return Ok(None);
        }

        let chunk = if self.scanner.is_done() {
            None
        } else if self.scanner.is_waiting() && self.is_listening() {
            self.reply.next_event().await?
        } else {
            self.reply.next().await?
        };
        let chunk = chunk.ok_or_else(|| {
            outcome_unknown_error("its reply ended without a complete MCP response")
        })?;

        let was_waiting = self.scanner.is_waiting();
        self.scan(&chunk)?;
        let notifications = self.take_notifications()?;

        // A notification stream has no request, so any response on it is forged.
        let is_forged = self.envelope.id.is_null() && !self.scanner.is_waiting();
        if is_forged {
            return Ok(None);
        }
        Ok(Some(self.output(notifications, was_waiting)))
    }

    fn scan(&mut self, chunk: &[u8]) -> Result<(), Rejection> {
        self.scanner.push(chunk);
        if let Some(cause) = self.scanner.rejection_cause() {
            return Err(outcome_unknown_error(cause));
        }
        if self.scanner.is_complete() {
            self.reply.complete(self.scanner.is_error());
        }
        Ok(())
    }

    /// Handles buffered server messages, and returns the relayed notifications as events.
    fn take_notifications(&mut self) -> Result<String, Rejection> {
        let mut events = String::new();
        for json in self.scanner.take_messages() {
            let Ok(ServerMessage { id, method, params }) = serde_json::from_slice(&json) else {
                continue;
            };

            match id {
                Some(id) if method == "ping" => self.respond_to_ping(id),
                // The server would otherwise wait for a reply that never comes.
                Some(_) if !self.is_listening() && !self.scanner.is_done() => {
                    return Err(outcome_unknown_error(INPUT_REQUESTED));
                }
                _ if RELAYED.contains(&method.as_str()) => {
                    let params =
                        params.map(|json| format!(r#","params":{json}"#)).unwrap_or_default();
                    let message = format!(r#"{{"jsonrpc":"2.0","method":"{method}"{params}}}"#);
                    events += &format!("event: message\ndata: {message}\n\n");
                }
                _ => {}
            }
        }
        Ok(events)
    }

    /// Responds to a ping on the caller's behalf, so that the session survives token expiry.
    fn respond_to_ping(&mut self, id: Box<RawValue>) {
        self.pings += 1;
        self.pongs.retain(|pong| !pong.is_finished());
        if self.pongs.len() < limits::PINGS_MAX {
            self.pongs.push(tokio::spawn(self.peer.clone().pong(id)));
        }
    }

    /// Appends the newly scanned part of the response to `text`.
    fn output(&mut self, mut text: String, was_waiting: bool) -> Bytes {
        let (start, end) =
            if self.is_stream() { ("event: message\ndata: ", "\n\n") } else { ("", "") };
        if self.scanner.is_waiting() {
            if self.is_stream() && text.is_empty() {
                text += KEEP_ALIVE;
            }
        } else if was_waiting {
            text += &format!(r#"{start}{{"jsonrpc":"2.0","id":{},"#, self.envelope.id);
        }

        let mut output = Vec::with_capacity(text.len() + self.scanner.member().len());
        move_escaped(&mut text.into_bytes(), &mut output);
        self.scanner.move_member(&mut output);
        if self.scanner.is_complete() {
            output.extend(b"}".iter().chain(end.as_bytes()));
        }
        self.mask(output)
    }

    /// Reads a short response completely, and returns its `result` or `error` in an object.
    pub async fn into_response(mut self) -> Result<Value, Rejection> {
        while !self.scanner.is_done()
            && self.scanner.member().len() <= limits::MESSAGE_MAX_BYTES
            && let Some(chunk) = self.reply.next().await?
        {
            self.scan(&chunk)?;
            drop(self.scanner.take_messages());
        }
        self.reply.drain().await;

        let why = "did not respond as an MCP server. Check its url";
        let response =
            self.scanner.response().and_then(|json| self.reply.endpoint.mask_json(&json));
        response.ok_or_else(|| self.reply.endpoint.bad_gateway(UPSTREAM_INVALID, why))
    }
}

/// Reads and checks the body of an HTTP error response. The check is needed because clients act on
/// a JSON-RPC `error` in such a body, although they ignore a `result`.
pub async fn error_body(mut reply: Reply) -> Result<Bytes, Rejection> {
    let body = reply.start().await?;
    let endpoint = &reply.endpoint;
    let parsed = authrai_json::parse(&body, limits::BODY_JSON).unwrap_or_default();
    let is_text = !Scanner::new(reply.headers()).is_stream()
        && body
            .trim_ascii()
            .first()
            .is_none_or(|first| first.is_ascii_alphanumeric() || b"<\"".contains(first));

    if body.len() > limits::READ_AHEAD_BYTES || !(parsed.is_object() || is_text) {
        let cause =
            format!("it responded with {}, and a body that cannot be checked", reply.status());
        return Err(endpoint.with_quote(outcome_unknown_error(&cause), &body));
    }

    // Reserialize each member to normalize escapes and letter case.
    for (name, value) in parsed.as_object().into_iter().flatten() {
        let mut scanner = Scanner::default();
        scanner.push(json!({folded(name): value}).to_string().as_bytes());
        let Some(cause) = scanner.rejection_cause() else { continue };

        if cause == INPUT_REQUESTED {
            return Err(outcome_unknown_error(cause));
        }

        let rejection = if reply.status().is_client_error() {
            // Keep the status, because it tells a client to reconnect or to try another version.
            Rejection::new(reply.status(), UPSTREAM_INVALID, "The upstream rejected the request.")
        } else {
            outcome_unknown_error(cause)
        };
        return Err(endpoint.with_quote(rejection, &body));
    }

    let is_error = true;
    reply.complete(is_error);
    Ok(body)
}

fn outcome_unknown_error(cause: &str) -> Rejection {
    Rejection::outcome_unknown(StatusCode::BAD_GATEWAY, cause)
}
