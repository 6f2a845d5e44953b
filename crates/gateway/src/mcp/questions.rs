//! Questions that a server sends as requests of its own, as legacy versions do.
//!
//! A question reaches the host only while an admitted call is running, and under a random ID. On
//! stdio and on a session's own stream, a question does not name its call. It then belongs to all
//! of the session's running calls: it stays open until the last of them ends, and its answer must
//! be able to continue each.

use std::{collections::HashMap, sync::Arc};

use authrai_scheduling::Permit;
use parking_lot::Mutex;
use serde_json::{Value, json, value::RawValue};
use tokio::runtime::Handle;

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
pub struct RunningCalls(Arc<Mutex<HashMap<Party, Running>>>);

/// One party's calls, and their open questions by the ID that the host sees.
#[derive(Default)]
struct Running {
    calls: Vec<Arc<Admitted>>,
    questions: HashMap<Value, Question>,
}

/// A question that the host has yet to answer. Dropping it cancels it at the server.
pub struct Question {
    /// The server's ID.
    pub id: Box<RawValue>,
    pub form: Form,
    /// The calls that may have asked it.
    pub calls: Vec<Arc<Admitted>>,
    /// `None` once the server needs no cancellation.
    pub peer: Option<Peer>,
    _memory: Permit<CallerKey>,
}

/// Handles the questions on one of a server's streams. A call is running until this is dropped.
pub struct Questions {
    running: RunningCalls,
    party: Party,
    /// `None` for a session's own stream.
    pub call: Option<Arc<Admitted>>,
    /// Whether the host takes questions as requests.
    is_host_ready: bool,
}

impl RunningCalls {
    /// Removes the open question with this handle.
    pub fn take(&self, party: &Party, handle: &Value) -> Option<Question> {
        self.0.lock().get_mut(party)?.questions.remove(handle)
    }
}

impl Questions {
    /// Serves the stream of `call`, or else the session's own stream.
    pub fn new(
        running: RunningCalls,
        party: Party,
        call: Option<Arc<Admitted>>,
        is_host_ready: bool,
    ) -> Self {
        // Without a session, no other stream asks for the call, so only its own questions need it.
        let is_listed = is_host_ready || party.session.is_some();
        if is_listed && let Some(call) = &call {
            running.0.lock().entry(party.clone()).or_default().calls.push(Arc::clone(call));
        }
        Self { running, party, call, is_host_ready }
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

        let calls = self.candidates(peer);
        let mut memory = calls.last().ok_or(NO_CALL)?.memory();
        memory.grow(id.get().len() + parsed_size(params.as_bytes())).map_err(|_| TOO_MANY)?;

        let mut table = self.running.0.lock();
        let running = table.get_mut(&self.party).ok_or(NO_CALL)?;
        if running.questions.len() >= limits::QUESTIONS_MAX.max(running.calls.len()) {
            return Err(TOO_MANY);
        }

        let handle = random_id();
        let request = json!({"jsonrpc": "2.0", "id": handle, "method": ELICIT, "params": shown});
        let peer = Some(peer.clone());
        let question = Question { id: id.to_owned(), form, calls, peer, _memory: memory };
        running.questions.insert(handle, question);
        Ok(request)
    }

    /// Returns the calls that may have caused a question on this stream from `peer`.
    pub fn candidates(&self, peer: &Peer) -> Vec<Arc<Admitted>> {
        let is_stdio_session = peer.endpoint.stdio().is_some() && peer.session().is_some();
        if let Some(call) = &self.call
            && !is_stdio_session
        {
            return vec![Arc::clone(call)];
        }
        self.running.0.lock().get(&self.party).map_or(Vec::new(), |running| running.calls.clone())
    }
}

impl Drop for Questions {
    fn drop(&mut self) {
        let Some(call) = &self.call else { return };
        let mut table = self.running.0.lock();
        let Some(Running { calls, questions }) = table.get_mut(&self.party) else { return };

        // A call is listed twice if its next round has already started.
        if let Some(index) = calls.iter().position(|other| Arc::ptr_eq(other, call)) {
            calls.swap_remove(index);
        }
        let is_running = |asker: &Arc<Admitted>| calls.iter().any(|call| Arc::ptr_eq(call, asker));
        questions.retain(|_, question| question.calls.iter().any(is_running));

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

/// Returns the most memory that `json` takes once it is parsed.
pub fn parsed_size(json: &[u8]) -> usize {
    json.len() + authrai_json::values_at_most(json) * limits::VALUE_BYTES
}
