//! A process's shared state: its users and pending requests.

use std::{
    collections::BTreeMap,
    path::PathBuf,
    sync::{Arc, OnceLock},
    time::Duration,
};

use authrai_sys::clock::Instant;
use axum::body::Bytes;
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::{
    io::AsyncWriteExt,
    process::ChildStdin,
    sync::{SetOnce, mpsc},
};
use tokio_util::sync::CancellationToken;

use super::{
    lines::frame,
    owner::{Owner, Share},
    session::Session,
};
use crate::limits;

/// Why a process did not become ready.
#[derive(Debug, Clone)]
pub enum StartError {
    /// The process responded to the handshake with this error message.
    Rejected(Bytes),
    /// The process failed to start or to respond. `cause` explains why and suggests a fix. Only the
    /// operator may see `last_lines`.
    Failed { cause: String, last_lines: Vec<String> },
}

/// An event that is delivered to a pending request.
pub enum Event {
    Notification(Bytes),
    Response(Bytes),
    /// No response will arrive. Holds the cause as a clause.
    Lost(String),
}

/// Something to write to standard input.
pub enum Input {
    /// The pending request with this ID. It is skipped if it was canceled while in the queue.
    Request(u64),
    Message(Value),
}

/// The caller's identifiers for a request. The process sees a fresh ID instead, so that a late
/// response cannot be matched to the wrong request.
#[derive(Default)]
pub struct Labels {
    pub id: Value,
    pub progress_token: Value,
    pub is_subscription: bool,
    /// Whether a node has decided the request, so that the server may ask questions during it.
    pub is_admitted: bool,
}

/// A request that is awaiting its response.
pub struct Pending {
    pub labels: Labels,
    pub events: mpsc::UnboundedSender<Event>,
    unwritten: Option<String>,
}

pub struct State {
    pub pending: BTreeMap<u64, Pending>,
    /// When the process last responded.
    pub active_at: Instant,
    next_id: u64,
    users: usize,
}

pub struct Process {
    pub owner: Owner,
    pub share: Share,
    pub session: Session,
    /// The response to the handshake.
    pub started: SetOnce<Result<Bytes, StartError>>,
    /// Canceled once the process stops accepting requests.
    pub stopping: CancellationToken,
    /// Canceled once the whole process group has exited.
    pub exited: CancellationToken,
    /// Its temporary directory, if it left files there.
    pub leftovers: OnceLock<PathBuf>,
    input: mpsc::Sender<Input>,
    pub state: Mutex<State>,
}

/// Protects a process from idle shutdown and eviction.
pub struct InUse {
    pub process: Arc<Process>,
}

/// The events of one request. Dropping it cancels the request.
pub struct Events {
    receiver: mpsc::UnboundedReceiver<Event>,
    id: u64,
    in_use: InUse,
}

impl Process {
    /// Creates a process that is already in use, and the input queue for [`Process::write`].
    pub fn create(owner: Owner, session: Session) -> (InUse, mpsc::Receiver<Input>) {
        let (input, queue) = mpsc::channel(limits::PROCESS_QUEUE_MAX);
        let state =
            State { pending: BTreeMap::new(), active_at: Instant::now(), next_id: 1, users: 1 };

        let process = Self {
            share: owner.share(),
            owner,
            session,
            started: SetOnce::new(),
            stopping: CancellationToken::new(),
            exited: CancellationToken::new(),
            leftovers: OnceLock::new(),
            input,
            state: Mutex::new(state),
        };
        (InUse { process: Arc::new(process) }, queue)
    }

    /// Marks the process as in use. Returns `None` if it is stopping.
    pub fn try_use(self: &Arc<Self>) -> Option<InUse> {
        let mut state = self.state.lock();
        if self.stopping.is_cancelled() {
            return None;
        }

        state.users += 1;
        Some(InUse { process: Arc::clone(self) })
    }

    /// Returns how long the process has been idle, or `None` if it is in use.
    pub fn idle_time(&self) -> Option<Duration> {
        let state = self.state.lock();
        (state.users == 0).then(|| state.active_at.elapsed())
    }

    pub fn stop_if_idle_for(&self, duration: Duration) {
        let state = self.state.lock();
        if state.users == 0 && state.active_at.elapsed() >= duration {
            self.stopping.cancel();
        }
    }

    /// Queues a request. Returns `None`, having sent nothing, if the process is stopping.
    pub async fn request(
        self: &Arc<Self>,
        method: &str,
        params: &str,
        labels: Labels,
    ) -> Option<Events> {
        let in_use = self.try_use()?;
        let permit = self.input.reserve().await.ok()?;
        let (events, receiver) = mpsc::unbounded_channel();

        let mut state = self.state.lock();
        if self.stopping.is_cancelled() {
            return None;
        }
        let id = state.next_id;
        state.next_id += 1;

        let json =
            format!(r#"{{"jsonrpc":"2.0","id":{id},"method":"{method}","params":{params}}}"#);
        state.pending.insert(id, Pending { labels, events, unwritten: Some(json) });
        permit.send(Input::Request(id));
        Some(Events { receiver, id, in_use })
    }

    /// Queues a notification or a response, unless the process has stopped reading.
    pub fn notify(&self, message: Value) {
        let _ = self.input.try_send(Input::Message(message));
    }

    /// Cancels a request, given the ID that was sent to the process.
    pub fn cancel(&self, id: u64, reason: &str) {
        let Some(pending) = self.state.lock().pending.remove(&id) else { return };
        let _ = pending.events.send(Event::Lost("it was then canceled".to_owned()));

        // Notify the process only if the request was already written. MCP does not allow canceling
        // the handshake.
        if pending.unwritten.is_none() && self.started.initialized() {
            let params = json!({"requestId": id, "reason": reason});
            self.notify(
                json!({"jsonrpc": "2.0", "method": "notifications/cancelled", "params": params}),
            );
        }
    }

    /// Ends every pending request.
    pub fn fail_all(&self, cause: &str) {
        for pending in std::mem::take(&mut self.state.lock().pending).into_values() {
            let _ = pending.events.send(Event::Lost(cause.to_owned()));
        }
    }

    /// Writes whole lines until the pipe breaks.
    pub async fn write(&self, mut queue: mpsc::Receiver<Input>, mut stdin: ChildStdin) {
        while let Some(input) = queue.recv().await {
            let json = match input {
                Input::Message(message) => Some(message.to_string()),
                Input::Request(id) => self
                    .state
                    .lock()
                    .pending
                    .get_mut(&id)
                    .and_then(|pending| pending.unwritten.take()),
            };

            if let Some(json) = json
                && stdin.write_all(&frame(&json)).await.is_err()
            {
                return;
            }
        }
    }
}

impl Events {
    pub async fn next(&mut self) -> Event {
        self.receiver.recv().await.unwrap_or_else(|| Event::Lost("its process ended".to_owned()))
    }
}

impl Drop for Events {
    fn drop(&mut self) {
        self.in_use.process.cancel(self.id, "the caller can no longer receive the result");
    }
}

impl Drop for InUse {
    fn drop(&mut self) {
        self.process.state.lock().users -= 1;
    }
}
