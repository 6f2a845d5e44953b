//! Questions that a server sends as requests of its own, as legacy versions do.
//!
//! A question reaches the host only while an admitted call is running, and under a random ID. On
//! stdio and on a session's own stream, a question does not name its call. It then belongs to all
//! of the session's running calls, and stays open until the last of them ends.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use authrai_scheduling::Permit;
use serde_json::{Value, json, value::RawValue};
use tokio::{runtime::Handle, sync::watch};

use super::{
    admitted::{Admitted, Party},
    form::Form,
    peer::{Peer, random_id},
};
use crate::{
    limits,
    mcp_names::{ELICIT, canceled},
    shared::CallerKey,
};

/// Why a question outside a call is canceled.
pub const NO_CALL: &str = "no admitted call is running on this replica";
const TOO_MANY: &str = "the caller has too many open questions or large bodies";

/// The admitted calls that are running on this replica. Shared between clones.
#[derive(Clone, Default)]
pub struct RunningCalls(Arc<Mutex<Table>>);

type Table = HashMap<Party, Vec<Arc<Call>>>;

/// An admitted call that has not ended.
pub struct Call {
    admitted: Arc<Admitted>,
    state: watch::Sender<CallState>,
}

/// What a running call has been asked so far.
#[derive(Default)]
pub struct CallState {
    open: Vec<Arc<Question>>,
    /// Why the gateway last canceled a question.
    why_canceled: Option<&'static str>,
}

/// A question that the host has yet to answer. Dropping it cancels it at the server.
pub struct Question {
    /// The ID that the host sees.
    handle: Value,
    /// The server's ID.
    pub id: Box<RawValue>,
    pub form: Form,
    pub admitted: Arc<Admitted>,
    /// `None` once the server needs no cancellation.
    pub peer: Option<Peer>,
    _memory: Permit<CallerKey>,
}

/// Handles the questions on one of a server's streams. A call is running until this is dropped.
pub struct Questions {
    running: RunningCalls,
    party: Party,
    /// `None` for a session's own stream.
    call: Option<Arc<Call>>,
    /// Whether a question on this stream may belong to any of the session's calls.
    is_session_wide: bool,
    /// Whether the host takes questions as requests.
    is_host_ready: bool,
}

impl CallState {
    /// Returns whether the server is waiting for the person, and so may stay silent.
    pub fn is_waiting(&self) -> bool {
        !self.open.is_empty()
    }
}

impl RunningCalls {
    /// Removes the open question with this handle. Also returns the calls that it belonged to.
    pub fn take(&self, party: &Party, handle: &Value) -> Option<(Question, Vec<Arc<Call>>)> {
        let table = self.lock();
        let mut question = None;
        let mut calls = Vec::new();
        for call in table.get(party)? {
            call.state.send_if_modified(|state| {
                let index = state.open.iter().position(|open| open.handle == *handle);
                let Some(index) = index else { return false };
                question = Some(state.open.swap_remove(index));
                calls.push(Arc::clone(call));
                true
            });
        }
        Some((Arc::into_inner(question?)?, calls))
    }

    fn lock(&self) -> MutexGuard<'_, Table> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Questions {
    /// Serves the stream of the `admitted` call, or else the session's own stream.
    pub fn new(
        running: RunningCalls,
        party: Party,
        peer: &Peer,
        admitted: Option<Arc<Admitted>>,
        is_host_ready: bool,
    ) -> Self {
        let call =
            admitted.map(|admitted| Arc::new(Call { admitted, state: watch::Sender::default() }));
        if let Some(call) = &call {
            running.lock().entry(party.clone()).or_default().push(Arc::clone(call));
        }

        let is_stdio = peer.endpoint.stdio().is_some();
        let is_session_wide = peer.session().is_some() && (is_stdio || call.is_none());
        Self { running, party, call, is_session_wide, is_host_ready }
    }

    /// Opens a question, and returns the request to send to the host.
    ///
    /// # Errors
    /// Returns why the question must be canceled instead.
    pub fn open(
        &self,
        peer: &Peer,
        id: &RawValue,
        method: &str,
        params: &str,
    ) -> Result<Value, &'static str> {
        let (form, shown) = Form::parse(method, &serde_json::from_str(params).unwrap_or_default())?;
        if !self.is_host_ready {
            return Err("the host has not declared form elicitation for this session");
        }

        let table = self.running.lock();
        let calls = self.candidates(&table);
        let admitted = Arc::clone(&calls.last().ok_or(NO_CALL)?.admitted);

        let mut memory = admitted.memory();
        memory.grow(id.get().len() + parsed_size(params.as_bytes())).map_err(|_| TOO_MANY)?;
        if calls.iter().any(|call| call.state.borrow().open.len() >= limits::QUESTIONS_MAX) {
            return Err(TOO_MANY);
        }

        let handle = random_id();
        let request = json!({"jsonrpc": "2.0", "id": handle, "method": ELICIT, "params": shown});
        let peer = Some(peer.clone());
        let question =
            Arc::new(Question { handle, id: id.to_owned(), form, admitted, peer, _memory: memory });
        for call in calls {
            call.state.send_modify(|state| state.open.push(Arc::clone(&question)));
        }
        Ok(request)
    }

    /// Closes a question that the server has given up on, and returns the host's notification.
    pub fn withdraw(&self, params: &str) -> Option<Value> {
        let params: Value = serde_json::from_str(params).ok()?;
        let id = params["requestId"].to_string();
        let handle = self.candidates(&self.running.lock()).iter().find_map(|call| {
            let state = call.state.borrow();
            state.open.iter().find(|open| open.id.get() == id).map(|open| open.handle.clone())
        })?;

        let (mut question, _) = self.running.take(&self.party, &handle)?;
        question.peer = None;
        let params = json!({"requestId": handle});
        Some(json!({"jsonrpc": "2.0", "method": "notifications/cancelled", "params": params}))
    }

    /// Records why a question was canceled, so that the caller reads it in the call's result.
    pub fn record_canceled(&self, why: &'static str) {
        record_canceled(self.candidates(&self.running.lock()), why);
    }

    pub fn why_canceled(&self) -> Option<&'static str> {
        self.call.as_ref()?.state.borrow().why_canceled
    }

    /// Watches the questions of this stream's call.
    pub fn subscribe(&self) -> Option<watch::Receiver<CallState>> {
        Some(self.call.as_ref()?.state.subscribe())
    }

    /// Returns the calls that may have caused a question on this stream.
    fn candidates<'a>(&'a self, table: &'a Table) -> &'a [Arc<Call>] {
        if self.is_session_wide {
            table.get(&self.party).map_or(&[], Vec::as_slice)
        } else {
            self.call.as_slice()
        }
    }
}

impl Drop for Questions {
    fn drop(&mut self) {
        let Some(call) = &self.call else { return };
        let mut table = self.running.lock();
        call.state.send_modify(|state| state.open.clear());

        let Some(calls) = table.get_mut(&self.party) else { return };
        calls.retain(|other| !Arc::ptr_eq(other, call));
        if calls.is_empty() {
            table.remove(&self.party);
        }
    }
}

impl Drop for Question {
    fn drop(&mut self) {
        if let Some(peer) = self.peer.take()
            && let Ok(runtime) = Handle::try_current()
        {
            let response = peer.response(&self.id, "result", &canceled());
            runtime.spawn(peer.deliver(response));
        }
    }
}

pub fn record_canceled(calls: &[Arc<Call>], why: &'static str) {
    for call in calls {
        call.state.send_modify(|state| state.why_canceled = Some(why));
    }
}

/// Returns the most memory that `json` takes once it is parsed.
pub fn parsed_size(json: &[u8]) -> usize {
    json.len() + authrai_json::values_at_most(json) * limits::VALUE_BYTES
}
