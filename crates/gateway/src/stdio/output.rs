//! Reads a process's standard output, and hands each message to the request that it belongs to.

use std::sync::Arc;

use authrai_sys::clock::Instant;
use axum::body::Bytes;
use serde::{Deserialize, de::IgnoredAny};
use serde_json::{Value, json};
use tokio::{
    process::ChildStdout,
    sync::{OwnedSemaphorePermit, Semaphore},
};

use super::{
    diagnostics::Diagnostics,
    lines::{Line, Lines},
    listeners::Listeners,
    process::{Event, Process},
    unread,
};
use crate::{limits, mcp_names::own_response, secrets::Secrets};

const SUBSCRIPTION_KEY: &str = "io.modelcontextprotocol/subscriptionId";
const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

/// The members that say what kind of message a line is.
#[derive(Deserialize)]
struct Head<'a> {
    #[serde(rename = "jsonrpc")]
    _version: IgnoredAny,
    #[serde(borrow)]
    id: Option<&'a serde_json::value::RawValue>,
    method: Option<String>,
}

/// Where a process's output goes.
pub struct Output<'a> {
    pub process: &'a Process,
    pub listeners: &'a Listeners,
    pub diagnostics: &'a Diagnostics,
    pub secrets: &'a Secrets,
}

impl Output<'_> {
    /// Reads until the pipe is closed, with backpressure from the caller.
    pub async fn read(&self, stdout: ChildStdout) {
        let room = Arc::new(Semaphore::new(limits::LINE_MAX_BYTES));
        let mut lines = Lines::new(stdout, limits::LINE_MAX_BYTES);

        while let Some(line) = lines.next().await {
            let Line::Complete(mut line) = line else {
                // There is no way to tell which request the line was for, so fail them all.
                let mebibytes = limits::LINE_MAX_BYTES >> 20;
                let cause = format!("it sent a message of more than {mebibytes} MiB");
                self.diagnostics.record("stdout", format!("[{cause}]").as_bytes());
                self.process.fail_all(&cause);
                continue;
            };

            if line.starts_with(BYTE_ORDER_MARK) {
                line.drain(..BYTE_ORDER_MARK.len());
            }
            // A carriage return would end a line in the event stream.
            line.retain(|byte| *byte != b'\r');
            line.shrink_to_fit();

            let charge = unread::charge(&line);
            let Ok(permit) = Arc::clone(&room).acquire_many_owned(charge).await else { return };
            let line = Bytes::from(line);
            if self.dispatch(&line, permit).is_none() {
                self.diagnostics.record("stdout", &line);
            }
        }
    }

    /// Returns `None` if the line is not a JSON-RPC message that can be used.
    fn dispatch(&self, line: &Bytes, permit: OwnedSemaphorePermit) -> Option<()> {
        // Check for an object first, because serde would also deserialize an array into `Head`.
        if !line.trim_ascii_start().starts_with(b"{") {
            return None;
        }

        let Head { id, method, .. } = serde_json::from_slice(line).ok()?;
        let Some(method) = method else {
            // Also accept an ID that the server echoed as a string or a float.
            let id: u64 = id?.get().trim_matches('"').trim_end_matches(".0").parse().ok()?;
            let response = Event::Response(self.mask_and_hold(line.clone(), permit));

            let mut state = self.process.state.lock();
            state.active_at = Instant::now();
            if let Some(pending) = state.pending.remove(&id) {
                let _ = pending.events.send(response);
            }
            return Some(());
        };

        if line.len() >= limits::MESSAGE_MAX_BYTES {
            return None;
        }

        let message: Value = serde_json::from_slice(line).ok()?;
        match id {
            Some(id) if id.get().len() > limits::IDENTIFIER_MAX_BYTES => return None,
            Some(_) => self.request(&method, &message["id"], line, permit),
            None => self.relay(&method, message, line, permit),
        }
        Some(())
    }

    /// Passes a server's request to the most recent admitted call, whose relay checks it. Responds
    /// itself to a ping, and if no such call is running.
    fn request(&self, method: &str, id: &Value, line: &Bytes, permit: OwnedSemaphorePermit) {
        let state = self.process.state.lock();
        let call = state.pending.values().rfind(|pending| pending.labels.is_admitted);
        if let Some(call) = call.filter(|_| method != "ping") {
            let _ = call.events.send(Event::Notification(self.mask_and_hold(line.clone(), permit)));
            return;
        }

        let (member, value) = own_response(method);
        self.process.notify(json!({"jsonrpc": "2.0", "id": id, member: value}));
    }

    fn relay(&self, method: &str, mut message: Value, line: &Bytes, permit: OwnedSemaphorePermit) {
        let state = self.process.state.lock();
        let mut calls = state.pending.values().filter(|pending| !pending.labels.is_subscription);
        let mut line = line.clone();

        let subscription = &message["params"]["_meta"][SUBSCRIPTION_KEY];
        let subscription = subscription.as_u64().or_else(|| subscription.as_str()?.parse().ok());
        let request = if let Some(id) = subscription {
            let Some(pending) = state.pending.get(&id) else { return };
            message["params"]["_meta"][SUBSCRIPTION_KEY] = pending.labels.id.clone();
            line = message.to_string().into();
            Some(pending)
        } else if method == "notifications/progress" {
            calls.find(|call| call.labels.progress_token == message["params"]["progressToken"])
        } else if method == "notifications/message" {
            // A log message does not name its request, so attach it to the most recent call.
            calls.next_back()
        } else {
            None
        };

        let notification = self.mask_and_hold(line, permit);
        match request {
            Some(pending) => {
                let _ = pending.events.send(Event::Notification(notification));
            }
            None => self.listeners.send(&self.process.session, &notification),
        }
    }

    /// Masks a message while it is whole, so that no chunk boundary can hide a secret.
    fn mask_and_hold(&self, line: Bytes, permit: OwnedSemaphorePermit) -> Bytes {
        unread::hold(self.secrets.mask(line), permit)
    }
}
