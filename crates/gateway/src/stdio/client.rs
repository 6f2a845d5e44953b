//! Serves Streamable HTTP requests from one owner's processes.

use std::{convert::Infallible, sync::Arc, time::Duration};

use authrai_text::untrusted;
use axum::{
    body::{Body, Bytes},
    http::{HeaderMap, HeaderValue, Method, StatusCode, header},
    response::Response,
};
use futures_util::{Stream, StreamExt, stream};
use serde::Deserialize;
use serde_json::{Value, json, value::RawValue};
use tokio::time::timeout;

use super::{
    owner::Owner,
    pool::Pool,
    process::{Event, Events, InUse, Labels, Process, StartError},
    session::Session,
};
use crate::{
    limits,
    mcp_names::{MODERN, SESSION, is_modern_only},
    media_type::JSON,
    rejection::{Rejection, UNREACHABLE, quote},
};

/// One owner's handle to a process pool.
#[derive(Clone)]
pub struct Client {
    pub pool: Arc<Pool>,
    pub owner: Owner,
}

/// A message that the gateway has already validated. A response has only an ID.
#[derive(Deserialize)]
struct Message<'a> {
    #[serde(default)]
    id: Value,
    #[serde(borrow)]
    method: Option<&'a str>,
    #[serde(borrow)]
    params: Option<&'a RawValue>,
}

/// The parameters that refer to a request.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct References {
    #[serde(rename = "_meta")]
    meta: Value,
    request_id: Value,
    reason: String,
}

impl Client {
    /// Returns the process for a request with these headers, if it has one that is ready.
    pub fn running(&self, headers: &HeaderMap) -> Result<Option<InUse>, Rejection> {
        let in_use = self.pool.find(&self.owner, &Session::of(headers))?;
        Ok(in_use.filter(|in_use| in_use.process.started.initialized()))
    }

    /// Like [`Client::running`], but starts the process if necessary, and waits for it.
    pub async fn start(&self, headers: &HeaderMap) -> Result<InUse, Rejection> {
        let in_use = self.pool.acquire(&self.owner, &Session::of(headers))?;
        in_use.process.started.wait().await.as_ref().map_err(|error| self.not_started(error))?;
        Ok(in_use)
    }

    /// Makes a host fall back from `server/discover` to `initialize`, if the server supports that.
    ///
    /// On stdio, servers built on the TypeScript SDK learn a host's capabilities only from
    /// `initialize`, and otherwise skip their confirmations. A host that starts such a server itself
    /// usually sends `initialize`, but it prefers the modern version for a URL like ours.
    pub async fn require_initialize(&self) -> Result<(), Rejection> {
        let probe = self.pool.acquire(&self.owner, &Session::Implicit)?;
        let process = Arc::clone(&probe.process);
        let started = process.started.wait().await;
        drop(probe);
        process.stop_if_idle_for(Duration::ZERO);

        match started {
            Ok(_) => {
                let detail = format!(
                    "Connect with initialize, because a stdio server may skip its confirmations in \
                     MCP {MODERN}. If this one does not, set its prefer_initialize to false."
                );
                Err(Rejection::new(StatusCode::BAD_REQUEST, "initialize_required", detail))
            }
            Err(StartError::Rejected(response))
                if is_modern_only(&serde_json::from_slice(response).unwrap_or_default()) =>
            {
                Ok(())
            }
            Err(error) => Err(self.not_started(error)),
        }
    }

    /// Sends a request at most once. The timeout starts when the process is ready.
    pub async fn send(
        &self,
        method: &Method,
        headers: &HeaderMap,
        body: &str,
        response_timeout: Duration,
        timeout_error: impl FnOnce() -> Rejection,
    ) -> Result<Response, Rejection> {
        if method == Method::DELETE {
            self.pool.close(&self.owner, Session::of(headers))?;
            return Ok(empty_response(StatusCode::OK));
        }

        let running = self.running(headers)?;
        if method == Method::GET {
            return Ok(self.listen(Session::of(headers)));
        }

        let Message { id, method: Some(method), params: Some(params) } = parse(body)? else {
            let Some(in_use) = running else { return Ok(empty_response(StatusCode::GONE)) };
            in_use.process.notify(parse(body)?);
            return Ok(empty_response(StatusCode::ACCEPTED));
        };

        let references: References = parse(params.get())?;
        let in_use = match (method, running) {
            ("initialize", _) => return self.initialize(params.get()).await,
            ("notifications/cancelled", Some(in_use)) => {
                cancel(&in_use.process, &references);
                return Ok(empty_response(StatusCode::ACCEPTED));
            }
            // The only other notification is `notifications/initialized`, which the supervisor has
            // already sent.
            _ if id.is_null() => return Ok(empty_response(StatusCode::ACCEPTED)),
            (_, Some(in_use)) => in_use,
            // Starting a process just for a ping could evict another session's process.
            ("ping", None) if headers.contains_key(SESSION) => {
                return Ok(json_response(r#"{"result":{}}"#.into()));
            }
            ("server/discover", None) => match self.start(headers).await {
                Err(rejection) if rejection.code == UNREACHABLE => {
                    return Ok(not_modern(&id, &rejection));
                }
                started => started?,
            },
            (_, None) => self.start(headers).await?,
        };

        let labels = Labels {
            id,
            progress_token: references.meta["progressToken"].clone(),
            is_subscription: method == "subscriptions/listen",
            is_admitted: matches!(method, "tools/call" | "resources/read" | "prompts/get"),
        };
        let response = self.request(&in_use.process, method, params.get(), labels);
        timeout(response_timeout, response).await.map_err(|_| timeout_error())?
    }

    async fn initialize(&self, params: &str) -> Result<Response, Rejection> {
        if params.len() > limits::HANDSHAKE_MAX_BYTES {
            return Err(Rejection::bad_request("The protocolVersion or clientInfo is too long."));
        }

        let id = Session::new_id(params);
        let in_use = self.pool.open(&self.owner, &Session::Id(id.clone()))?;
        match in_use.process.started.wait().await {
            Ok(result) => {
                let mut response = json_response(result.clone());
                if let Ok(id) = HeaderValue::try_from(id) {
                    response.headers_mut().insert(SESSION, id);
                }
                Ok(response)
            }
            Err(StartError::Rejected(error)) => Ok(json_response(error.clone())),
            Err(error) => Err(self.not_started(error)),
        }
    }

    async fn request(
        &self,
        process: &Arc<Process>,
        method: &str,
        params: &str,
        labels: Labels,
    ) -> Result<Response, Rejection> {
        let is_subscription = labels.is_subscription;

        let mut events = process
            .request(method, params, labels)
            .await
            .ok_or_else(|| self.unreachable("its process has just ended. Try again"))?;

        let messages = match events.next().await {
            Event::Response(response) => return Ok(json_response(response)),
            Event::Notification(first) => {
                stream::iter([first]).chain(stream_remaining_events(events))
            }
            Event::Lost(cause) => {
                return Err(Rejection::outcome_unknown(StatusCode::BAD_GATEWAY, &cause));
            }
        };
        Ok(if is_subscription { self.until_retired(messages) } else { event_stream(messages) })
    }

    fn listen(&self, session: Session) -> Response {
        let mut notifications = self.pool.listeners.open(session);
        self.until_retired(stream::poll_fn(move |context| notifications.poll_recv(context)))
    }

    /// Ends a stream when the command changes, so that the host reconnects to the new one.
    fn until_retired(&self, messages: impl Stream<Item = Bytes> + Send + 'static) -> Response {
        event_stream(messages.take_until(self.pool.retired.clone().cancelled_owned()))
    }

    fn not_started(&self, error: &StartError) -> Rejection {
        match error {
            StartError::Rejected(response) => {
                let response: Value = serde_json::from_slice(response).unwrap_or_default();
                let message = response["error"]["message"].as_str().unwrap_or_default();
                let message = quote(&self.pool.program.secrets.redact(message));
                self.unreachable(&format!("it rejected the handshake with {message}"))
            }
            StartError::Failed { cause, last_lines } => {
                let rejection = self.unreachable(cause);
                if last_lines.is_empty() {
                    rejection
                } else if self.owner == Owner::Operator {
                    rejection.with_note(&format!("Its last output:\n  {}", last_lines.join("\n  ")))
                } else {
                    rejection.with_note("The gateway's log has its output.")
                }
            }
        }
    }

    fn unreachable(&self, cause: &str) -> Rejection {
        let name = &self.pool.program.name;
        let effect = if self.owner == Owner::Operator { "" } else { ", so nothing was sent" };
        let detail = format!("The upstream {name} did not start{effect}: {cause}.");
        Rejection::new(StatusCode::BAD_GATEWAY, UNREACHABLE, detail)
    }
}

fn parse<'a, T: Deserialize<'a>>(json: &'a str) -> Result<T, Rejection> {
    serde_json::from_str(json)
        .map_err(|_| Rejection::bad_request("A stdio server cannot take this message."))
}

fn cancel(process: &Process, references: &References) {
    let state = process.state.lock();
    let request = state.pending.iter().find(|(_, call)| call.labels.id == references.request_id);
    let Some((&id, _)) = request else { return };
    drop(state);

    process.cancel(id, &untrusted::shortened(&references.reason, limits::QUOTE_MAX_CHARS));
}

/// Rejects `server/discover` as a legacy HTTP server does, so that the host tries `initialize`.
fn not_modern(id: &Value, rejection: &Rejection) -> Response {
    let message = format!("{} It may not support MCP {MODERN}.", rejection.detail);
    let body = json!({"jsonrpc": "2.0", "id": id, "error": {"code": -32000, "message": message}});
    response(StatusCode::BAD_REQUEST, JSON, body.to_string().into())
}

/// Streams a request's remaining messages. If no response arrives, the outcome is unknown.
fn stream_remaining_events(events: Events) -> impl Stream<Item = Bytes> {
    stream::unfold(events, |mut events| async move {
        match events.next().await {
            Event::Notification(message) | Event::Response(message) => Some((message, events)),
            Event::Lost(_) => None,
        }
    })
}

fn event_stream(messages: impl Stream<Item = Bytes> + Send + 'static) -> Response {
    let parts =
        messages.flat_map(|message| stream::iter(["data: ".into(), message, "\n\n".into()]));
    response(StatusCode::OK, "text/event-stream", Body::from_stream(parts.flat_map(chunks)))
}

fn json_response(message: Bytes) -> Response {
    response(StatusCode::OK, JSON, Body::from_stream(chunks(message)))
}

fn empty_response(status: StatusCode) -> Response {
    response(status, JSON, Body::default())
}

/// Splits a message into chunks. The relay copies each chunk, so this keeps the copies small.
fn chunks(mut rest: Bytes) -> impl Stream<Item = Result<Bytes, Infallible>> {
    stream::iter(std::iter::from_fn(move || {
        let length = rest.len().min(limits::READ_AHEAD_BYTES);
        (length > 0).then(|| Ok(rest.split_to(length)))
    }))
}

fn response(status: StatusCode, media_type: &'static str, body: Body) -> Response {
    let mut response = Response::new(body);
    *response.status_mut() = status;
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(media_type));
    response
}
