//! Memory budgets for large bodies. A request body is charged until the request ends. A response
//! body is charged until its last byte has left all buffers.
//!
//! Each budget is a [`Limiter`] whose unit is the byte. Small bodies are not charged.

use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

use authrai_core::id::OrgId;
use authrai_scheduling::{Full, Limiter, Permit};
use axum::{
    body::{Body, Bytes, HttpBody},
    http::{HeaderValue, Method, header},
    response::Response,
};
use hyper::body::{Frame, SizeHint};
use parking_lot::Mutex;

use crate::{limits, problem::Problem, request::client::Client};

/// Response extension for a charge reserved before the response was built.
#[derive(Debug, Clone)]
pub struct Reserved(pub Arc<Permit<Client>>);

/// Marks the response to a read-only POST. The request changed nothing, so the response can safely
/// be replaced by an error.
#[derive(Debug, Clone, Copy)]
pub struct ChangesNothing;

impl ChangesNothing {
    /// Marks `response`. Responses too small to be charged are skipped, because inserting the
    /// marker allocates.
    pub fn mark(mut response: Response) -> Response {
        if chargeable_bytes(&response).is_some() {
            response.extensions_mut().insert(Self);
        }
        response
    }
}

/// Marks a response whose bytes are already in memory and are not charged.
#[derive(Debug, Clone, Copy)]
pub struct Shared;

/// A node's budgets. Unauthenticated clients have their own, so they cannot starve the others.
#[derive(Debug, Clone)]
pub struct Budgets {
    /// Request bodies from authenticated clients.
    pub requests: Limiter<Client>,
    /// Request bodies from unauthenticated clients.
    pub anonymous_requests: Limiter<Client>,
    /// Tool call bodies, keyed by person or agent. This keeps a single caller from using up their
    /// organization's share of `requests`.
    pub calls: Limiter<[u8; 16]>,
    /// Responses to authenticated clients.
    pub responses: Limiter<Client>,
    /// Responses to unauthenticated clients.
    pub anonymous_responses: Limiter<Client>,
}

impl Budgets {
    /// Checks that there is room for the response to a write. Call this first, because a write
    /// cannot be rejected after it has run.
    ///
    /// # Errors
    ///
    /// If the client's budget is exhausted.
    pub fn check_unread_responses(&self, client: Client) -> Result<(), Problem> {
        if self.responses_to(client).is_exhausted_by(&client) {
            return Err(too_much_unread(Full::Share));
        }
        Ok(())
    }

    fn responses_to(&self, client: Client) -> &Limiter<Client> {
        client.choose(&self.responses, &self.anonymous_responses)
    }
}

impl Default for Budgets {
    fn default() -> Self {
        Self {
            requests: Limiter::new(limits::REQUEST_BYTES),
            anonymous_requests: Limiter::new(limits::REQUEST_BYTES),
            calls: Limiter::new(limits::CALL_BYTES),
            responses: Limiter::new(limits::RESPONSE_BYTES),
            anonymous_responses: Limiter::new(limits::ANONYMOUS_RESPONSE_BYTES),
        }
    }
}

/// The charge for a request body. Clones share it.
#[derive(Debug, Clone)]
pub struct BodyCharge(Arc<Mutex<Charge>>);

#[derive(Debug)]
struct Charge {
    client: Permit<Client>,
    caller: Option<Permit<[u8; 16]>>,
}

impl BodyCharge {
    /// Creates an empty charge for a request from `client`.
    pub fn new(budgets: &Budgets, client: Client) -> Self {
        let budget = client.choose(&budgets.requests, &budgets.anonymous_requests);
        Self(Arc::new(Mutex::new(Charge { client: budget.empty_permit(client), caller: None })))
    }

    /// Charges the body to `org`'s share for calls and to `caller`, a person or agent ID, instead
    /// of the original client. The body must not have been read yet.
    pub fn move_to(&self, budgets: &Budgets, org: OrgId, caller: [u8; 16]) {
        *self.0.lock() = Charge {
            client: budgets.requests.empty_permit(Client::Calls(org)),
            caller: Some(budgets.calls.empty_permit(caller)),
        };
    }

    /// Charges `bytes` more.
    ///
    /// # Errors
    ///
    /// If a limit is reached.
    pub fn add(&self, bytes: usize) -> Result<(), Problem> {
        let mut charge = self.0.lock();
        if let Some(caller) = &mut charge.caller {
            caller.grow(bytes).map_err(too_many_bodies)?;
        }
        charge.client.grow(bytes).map_err(too_many_bodies)
    }
}

fn too_many_bodies(full: Full) -> Problem {
    Problem::limit_reached(
        full,
        "This node has reached its limit for large request bodies. No changes were made. Retry, \
         or use another node.",
        "You have reached your limit for large request bodies on this node. No changes were \
         made. Send fewer concurrent requests.",
    )
}

/// Charges `response` to `client` until the last byte is sent.
///
/// # Errors
///
/// If a limit is reached and the request made no changes.
pub fn charged(
    budgets: &Budgets,
    client: Client,
    method: &Method,
    mut response: Response,
) -> Result<Response, Problem> {
    let reserved = response.extensions_mut().remove::<Reserved>();
    if response.extensions().get::<Shared>().is_some() {
        return Ok(response);
    }
    let Some(bytes) = chargeable_bytes(&response) else { return Ok(response) };

    let charge = match reserved.and_then(|Reserved(charge)| Arc::into_inner(charge)) {
        Some(mut charge) => {
            charge.force(bytes);
            charge
        }
        None => {
            let can_be_rejected = method.is_safe()
                || response.status().is_client_error()
                || response.extensions().get::<ChangesNothing>().is_some();
            let mut charge = budgets.responses_to(client).empty_permit(client);
            match charge.grow(bytes) {
                Err(full) if can_be_rejected => return Err(too_much_unread(full)),
                // The write may have taken effect, so send its response even over budget.
                Err(_) => charge.force(bytes),
                Ok(()) => {}
            }
            charge
        }
    };

    let charge = Arc::new(charge);
    Ok(response.map(|body| Body::new(ChargedBody { body, charge })))
}

/// Returns the error for a client with too many unread responses.
pub fn too_much_unread(full: Full) -> Problem {
    Problem::limit_reached(
        full,
        "This node has reached its limit for large unread responses. Retry, or use another node.",
        "You have reached your limit for large unread responses on this node. Read them or close \
         their connections, then retry.",
    )
}

/// Returns the bytes to charge for `response`, or `None` if it is too small to count.
fn chargeable_bytes(response: &Response) -> Option<usize> {
    let Some(bytes) = response.body().size_hint().exact() else {
        let kind = response.headers().get(header::CONTENT_TYPE).map(HeaderValue::as_bytes);
        return Some(match kind {
            Some(kind) if kind.starts_with(b"text/event-stream") => limits::EVENT_STREAM_HELD_BYTES,
            _ => limits::STREAM_HELD_BYTES,
        });
    };

    let bytes = usize::try_from(bytes).unwrap_or(usize::MAX);
    (bytes > limits::UNCOUNTED_MAX_BYTES).then_some(bytes)
}

/// A body whose chunks share one charge.
struct ChargedBody {
    body: Body,
    charge: Arc<Permit<Client>>,
}

/// A chunk of a [`ChargedBody`].
struct ChargedBytes {
    bytes: Bytes,
    _charge: Arc<Permit<Client>>,
}

impl AsRef<[u8]> for ChargedBytes {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl HttpBody for ChargedBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        Pin::new(&mut self.body).poll_frame(cx).map_ok(|frame| {
            frame.map_data(|bytes| {
                Bytes::from_owner(ChargedBytes { bytes, _charge: Arc::clone(&self.charge) })
            })
        })
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests;
