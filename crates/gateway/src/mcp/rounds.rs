//! Questions that a server returns as an `input_required` result, as modern versions do.
//!
//! The host answers by repeating its request. The gateway keeps the admitted call and the server's
//! `requestState`, and gives the host a single-use handle instead. It then forwards the stored
//! call, and takes nothing but the checked answers from the second request.

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
};

use authrai_scheduling::Permit;
use authrai_sys::clock::timeout_at;
use axum::http::{HeaderMap, Method};
use parking_lot::Mutex;
use serde_json::{Map, Value, json};
use tokio_util::task::AbortOnDropHandle;

use super::{
    admitted::{Admitted, Party, mismatched_answer},
    form::Form,
    headers::{Param, mirror},
    message::Message,
    peer::{Peer, random_id},
};
use crate::{
    endpoint::Outgoing,
    mcp_names::{ELICIT, canceled},
    rejection::Rejection,
    shared::CallerKey,
    stdio::InUse,
};

/// The calls that await an answer on this replica, by handle. Shared between clones.
#[derive(Clone, Default)]
pub struct WaitingCalls(Arc<Mutex<HashMap<Value, Waiting>>>);

/// A call that awaits the answers to `round`.
pub struct Waiting {
    pub call: StoredCall,
    pub round: Round,
    _request: Permit<CallerKey>,
    _memory: Permit<CallerKey>,
    /// Only the process that wrote a `requestState` may be able to read it.
    pub process: Option<InUse>,
    _expiry: AbortOnDropHandle<()>,
}

/// An admitted call, kept so that it can be sent again with answers.
pub struct StoredCall {
    /// The progress token of the request that has continued the call. The server never sees it.
    pub progress_token: Option<Value>,
    pub admitted: Arc<Admitted>,
    waiting: WaitingCalls,
    pub message: Message,
    /// The headers that mirror the message. The others come from the request that continues it.
    mirrored: HeaderMap,
    _memory: Permit<CallerKey>,
}

/// The questions in one `input_required` result.
pub struct Round {
    state: Option<String>,
    /// Each question's form, or why it is canceled.
    forms: BTreeMap<String, Result<Form, &'static str>>,
}

impl Round {
    /// Reads a server's result. Also returns the `inputRequests` to send to the host. Returns
    /// `None` if the result is malformed, or asks for sampling or roots, which have no `cancel`.
    pub fn parse(result: &Value) -> Option<(Self, Map<String, Value>)> {
        let mut forms = BTreeMap::new();
        let mut requests = Map::new();
        for (key, request) in result["inputRequests"].as_object().into_iter().flatten() {
            if request["method"] != ELICIT {
                return None;
            }

            let form = Form::parse(ELICIT, &request["params"]).map(|(form, shown)| {
                requests.insert(key.clone(), json!({"method": ELICIT, "params": shown}));
                form
            });
            forms.insert(key.clone(), form);
        }

        let state = result["requestState"].as_str().map(str::to_owned);
        let is_valid =
            result["resultType"] == "input_required" && (state.is_some() || !forms.is_empty());
        is_valid.then_some((Self { state, forms }, requests))
    }

    pub fn why_canceled(&self) -> Option<&'static str> {
        self.forms.values().find_map(|form| form.as_ref().err().copied())
    }

    /// Returns the `inputResponses` for the server, or `None` if an answer does not match its form.
    fn check(&self, responses: &Value) -> Option<Map<String, Value>> {
        let mut answers = Map::new();
        for (key, form) in &self.forms {
            let answer = match form {
                Ok(form) => form.check(&responses[key])?,
                Err(_) => canceled(),
            };
            answers.insert(key.clone(), answer);
        }
        Some(answers)
    }
}

impl StoredCall {
    /// Keeps `message`. `params` lists the tool arguments that are mirrored in headers.
    pub fn new(
        waiting: WaitingCalls,
        admitted: Arc<Admitted>,
        mut message: Message,
        params: &[Param],
    ) -> Self {
        let mirrored = mirror(&message, params).collect();

        // Only the arguments' original text is forwarded, so free their parsed form.
        if let Some(arguments) = message.params.get_mut("arguments") {
            *arguments = Value::Null;
        }

        // The request's body has already passed the limit, and the call has been charged.
        let mut memory = admitted.memory();
        memory.force(message.to_json().len());

        Self { progress_token: None, admitted, waiting, message, mirrored, _memory: memory }
    }

    /// Builds the request that answers `round`, and returns it with its ID.
    pub fn repeat(
        &self,
        peer: &Peer,
        round: &Round,
        responses: &Value,
    ) -> Result<(Value, Box<Outgoing>), Rejection> {
        let answers = round.check(responses).ok_or_else(mismatched_answer)?;
        let mut message = Message { id: random_id(), ..self.message.clone() };
        if !answers.is_empty() {
            message.params["inputResponses"] = answers.into();
        }
        if let Some(state) = &round.state {
            message.params["requestState"] = json!(state);
        }

        let mut outgoing = peer.outgoing(Method::POST, Some(message.to_json()));
        outgoing.headers.extend(self.mirrored.clone());
        Ok((message.id, outgoing))
    }

    /// Keeps the call until the host answers `round`, which takes up `bytes`. Returns the handle,
    /// or `None` if the caller has reached a limit.
    pub fn wait(self, peer: &Peer, round: Round, bytes: usize) -> Option<Value> {
        // The current request still has its own permit, which leaves room for an answer later.
        let request = self.admitted.request_permit()?;
        let mut memory = self.admitted.memory();
        memory.grow(bytes).ok()?;
        let process =
            peer.endpoint.stdio().and_then(|client| client.running(&peer.headers).ok()?);

        let handle = random_id();
        let waiting = self.waiting.clone();
        let mut calls = waiting.0.lock();
        let expiry =
            tokio::spawn(waiting.clone().expire(handle.clone(), Arc::clone(&self.admitted)));
        let entry = Waiting {
            call: self,
            round,
            _request: request,
            _memory: memory,
            process,
            _expiry: AbortOnDropHandle::new(expiry),
        };
        calls.insert(handle.clone(), entry);
        Some(handle)
    }
}

impl WaitingCalls {
    /// Consumes a handle, unless it is another caller's or belongs to another method.
    pub fn take(&self, party: &Party, message: &Message) -> Option<Waiting> {
        let handle = &message.params["requestState"];
        let mut calls = self.0.lock();
        let call = &calls.get(handle)?.call;

        let is_own = call.admitted.party == *party && call.message.method == message.method;
        if is_own && message.version() == call.message.version() {
            calls.remove(handle)
        } else {
            None
        }
    }

    async fn expire(self, handle: Value, admitted: Arc<Admitted>) {
        let _ = timeout_at(admitted.expires_at, admitted.watch.revoked()).await;
        self.0.lock().remove(&handle);
    }
}
